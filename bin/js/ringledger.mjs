#!/usr/bin/env node
import { start } from './start.mjs'

start('ringledger', 'cli/bin/quick-start.mjs')
