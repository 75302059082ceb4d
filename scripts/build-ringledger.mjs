/**
 * Builds the package `ringledger` into `dist`. npm calls this as `prepare`, also for an install
 * from a git URL or a folder; if npm runs no scripts, the first command calls it with `--copy`.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, realpathSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { exitUnlessBuildable } from '../bin/js/prepare.mjs'
import { bootstrap } from './bootstrap.mjs'
import { adaptExamples } from './packed-examples.mjs'
import { RINGLEDGER, ROOT } from './published.mjs'

export async function buildRingledger() {
  // The bundler may not be installed yet when this file is loaded.
  const { build } = await import('./build.mjs')
  await build(RINGLEDGER, join(ROOT, 'dist'))
}

/** npm builds a git URL in a clone of its own, which it deletes afterwards. */
const IS_CLONE_OF_NPM = /_cacache[\\/]tmp[\\/]git-clone/.test(ROOT)

const IS_COPY = process.argv[2] === '--copy'

/** Gets the compiler. Nothing else is installed yet for a folder, nor for a global install. */
async function installCompiler() {
  // These say where the package goes; here they would install the checkout itself.
  for (const name of ['global', 'location', 'prefix', 'local_prefix', 'global_prefix']) {
    delete process.env[`npm_config_${name}`]
  }
  if (!IS_CLONE_OF_NPM && !IS_COPY) return await bootstrap()
  const install = ['install', '--ignore-scripts', '--no-save', '--include=dev']
  const { status, error } = spawnSync('npm', install, { cwd: ROOT, stdio: 'inherit' })
  if (error !== undefined || status !== 0)
    throw new Error('cannot install the compiler', { cause: error })
}

/**
 * A global install of a git URL makes the package's directory a link to npm's clone and then
 * unpacks the package there, so it would be deleted with the clone. This makes the link a directory
 * again.
 */
function replaceLinkToClone(prefix) {
  const target = join(prefix, 'lib', 'node_modules', 'ringledger')
  if (!existsSync(target) || realpathSync(target) !== realpathSync(ROOT)) return
  rmSync(target)
  mkdirSync(target)
}

/**
 * pnpm calls this in the checkout, which runs its sources. npm calls it once too often for a global
 * install of a git URL: in the clone, before the package is packed. `--always` is for the tests.
 */
async function prepare() {
  const { npm_config_user_agent: agent = '', npm_config_prefix: prefix = '' } = process.env
  const isNeedless = agent.startsWith('pnpm') || process.env._PACOTE_NO_PREPARE_ !== undefined
  if (isNeedless && !IS_COPY && process.argv[2] !== '--always') return
  exitUnlessBuildable()
  if (IS_CLONE_OF_NPM && prefix !== '') replaceLinkToClone(prefix)
  if (IS_CLONE_OF_NPM) adaptExamples(ROOT)
  if (!existsSync(join(ROOT, 'node_modules', '.bin', 'tsc'))) await installCompiler()
  await buildRingledger()
  // npm packs its clone next, and only a package that is not built needs the sources.
  if (IS_CLONE_OF_NPM) rmSync(join(ROOT, 'packages'), { recursive: true })
}

if (import.meta.main) await prepare()
