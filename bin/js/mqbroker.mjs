#!/usr/bin/env node
import { start } from './start.mjs'

start('mqbroker', 'cli/bin/mqbroker.mjs')
