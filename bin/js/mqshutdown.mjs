#!/usr/bin/env node
import { start } from './start.mjs'

start('mqshutdown', 'cli/bin/mqshutdown.mjs')
