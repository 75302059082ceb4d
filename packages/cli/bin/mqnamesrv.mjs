#!/usr/bin/env node
import { launch } from '../../../bin/js/launch.mjs'

launch(import.meta.url, '../src/commands/mqnamesrv.ts', 'mqnamesrvMain')
