#!/usr/bin/env node
import { start } from './start.mjs'

start('ledger', 'ledger-cli/bin/ledger.mjs')
