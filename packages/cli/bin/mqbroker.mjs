#!/usr/bin/env node
import { launch } from './launch.mjs'

// Each read from disk occupies a thread of this pool, which reads its size at its first use.
process.env.UV_THREADPOOL_SIZE ??= '36'

await launch(import.meta.url, 'src/commands/mqbroker.ts', 'mqbrokerMain')
