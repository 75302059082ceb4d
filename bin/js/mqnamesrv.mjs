#!/usr/bin/env node
import { start } from './start.mjs'

start('mqnamesrv', 'cli/bin/mqnamesrv.mjs')
