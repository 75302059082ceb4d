/** Preloaded as `reported-cores.mjs?N`, it makes Node.js report N cores. */
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'

os.availableParallelism = () => Number(new URL(import.meta.url).search.slice(1))
syncBuiltinESMExports()
