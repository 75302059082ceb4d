/**
 * Runs a command from the sources of a checkout, or from the built files of an installed package.
 * An old Node.js must be able to load this file and its callers: see check-node.mjs.
 */
import './check-node.mjs'
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'

/** Node.js' own exit code for a top-level `await` that can never end. */
const UNSETTLED = 13

/**
 * Calls the exported function `main` of `file`, a source path relative to `binUrl`, with the command
 * line. Its result, if any, becomes the exit code.
 */
export async function launch(binUrl, file, main) {
  const source = new URL(file, binUrl)
  const isCheckout = existsSync(source)
  // Caches the compiled sources between runs. Worker threads use the cache through the environment
  // variable. Without it each thread loads the compiler, which costs 200 ms at its start and 15 MB
  // of memory.
  const { enableCompileCache, getCompileCacheDir } = process.getBuiltinModule('node:module')
  enableCompileCache()
  const cacheDirectory = getCompileCacheDir()
  if (cacheDirectory !== undefined && process.env.NODE_COMPILE_CACHE === undefined) {
    process.env.NODE_COMPILE_CACHE = dirname(cacheDirectory)
  }
  // The reader of the pipe has exited, as with `mqadmin topicList | head`.
  process.stdout.on('error', (error) => {
    if (error.code !== 'EPIPE') throw error
    process.exit(0)
  })
  // A command that has nothing left to wait for, but has not returned, must not report success.
  const failUnsettled = () => {
    console.error('RingLedger: the command ended before it was done; please report this as a bug')
    process.exit(UNSETTLED)
  }
  process.once('beforeExit', failUnsettled)
  if (isCheckout) await import('../../packages/base/src/source-resolver.ts')
  const command = await import(isCheckout ? source.href : source.href.replace(/\.ts$/, '.js'))
  const code = await command[main](process.argv.slice(2))
  process.off('beforeExit', failUnsettled)
  if (code !== undefined) process.exitCode = code
}
