#!/usr/bin/env node
import { launch } from './launch.mjs'

// Each read from disk occupies a thread of this pool. Earlier versions of Node.js may have started
// it to load this file, and the variable would then overstate its size.
if (Number.parseInt(process.versions.node, 10) >= 26) process.env.UV_THREADPOOL_SIZE ??= '36'

await launch(import.meta.url, 'src/commands/mqbroker.ts', 'mqbrokerMain')
