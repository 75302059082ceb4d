#!/usr/bin/env node
import { start } from './start.mjs'

start('mqadmin', 'cli/bin/mqadmin.mjs')
