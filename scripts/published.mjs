/**
 * What each published package consists of. Paths are below `packages`, and a built file has the
 * same path below the package's `dist`.
 * - `libraries`: what programs import. Only these have declarations.
 * - `commonJs`: libraries that are also built as CommonJS, which is all that Jest loads by default.
 * - `commands`: they share their bundled code with the libraries.
 * - `threads`: each is bundled alone, so that it loads only its own code.
 * - `copied`: what the built files need in addition to themselves.
 */
import { globSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const ROOT = dirname(import.meta.dirname)
export const PACKAGES = join(ROOT, 'packages')

const workersOf = (folders) => globSync(`${folders}/src/**/*.worker.ts`, { cwd: PACKAGES }).sort()
const WASM = ['hot-path/hot-path.wasm']

/** The package of the root directory; its package.json has the entry points. */
export const RINGLEDGER = {
  libraries: [
    'engine/src/index.ts',
    'ledger-cli/src/client/index.ts',
    'ledger-cli/src/server/index.ts',
  ],
  commonJs: ['cli/src/dev/index.ts', 'messaging/src/index.ts'],
  commands: [
    'cli/src/commands/mqshutdown.ts',
    'cli/src/quick-start/quick-start.ts',
    'cli/src/sqs/main.ts',
    'ledger-cli/src/main.ts',
  ],
  threads: [
    'cli/src/commands/mqadmin.ts',
    'cli/src/commands/mqbroker.ts',
    'cli/src/commands/mqnamesrv.ts',
    'cli/src/dev/main.ts',
    'cli/src/relay/main.ts',
    ...workersOf('*'),
  ],
  copied: ['cli/bin', 'console/page', 'ledger-cli/bin', ...WASM],
}

/** The parts that are also published alone, by their folders. */
export const PARTS = {
  engine: {
    libraries: ['engine/src/index.ts'],
    threads: workersOf('{engine,io}'),
    copied: WASM,
  },
  'ledger-cli': {
    libraries: ['ledger-cli/src/index.ts'],
    commands: ['ledger-cli/src/main.ts'],
    threads: workersOf('{engine,io,ledger-cli}'),
    copied: ['ledger-cli/bin', ...WASM],
  },
  messaging: { commonJs: ['messaging/src/index.ts'] },
  ring: { libraries: ['ring/src/index.ts'] },
}
