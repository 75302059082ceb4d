#!/usr/bin/env node
import { launch } from '../../../bin/js/launch.mjs'

// Each read from disk occupies a thread of this pool.
if (!process.env.UV_THREADPOOL_SIZE) process.env.UV_THREADPOOL_SIZE = '36'

launch(import.meta.url, '../src/commands/mqbroker.ts', 'mqbrokerMain')
