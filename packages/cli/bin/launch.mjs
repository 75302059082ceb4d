/**
 * Starts a command from the sources of the checkout, or from the built files of an installed
 * package. An old Node re-executes it with the one installed in the checkout. Plain JavaScript, so
 * that Node 20 can run it.
 */
import { existsSync } from 'node:fs'
import * as nodeModule from 'node:module'
import { basename, dirname } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The sources need a Node.js that runs TypeScript; the built files run on an older one. */
const OLDEST_NODE = { sources: '24', built: '22.12' }
const PINNED = fileURLToPath(new URL('../../../node_modules/.bin/node', import.meta.url))

/**
 * Calls the exported function `main` of `file`, a path below packages/cli, with the command line.
 * Its result, if any, becomes the exit code.
 */
export async function launch(binUrl, file, main) {
  const source = new URL(`../${file}`, import.meta.url)
  const isCheckout = existsSync(source)
  const oldest = isCheckout ? OLDEST_NODE.sources : OLDEST_NODE.built
  const [major, minor] = process.versions.node.split('.').map(Number)
  const [oldestMajor, oldestMinor = 0] = oldest.split('.').map(Number)
  if (major < oldestMajor || (major === oldestMajor && minor < oldestMinor)) {
    await reExec(fileURLToPath(binUrl), isCheckout, oldest)
    return
  }
  // Caches the compiled sources between runs. Worker threads use the cache through the environment
  // variable. Without it each thread loads the compiler, which costs 200 ms at its start and 15 MB
  // of memory.
  nodeModule.enableCompileCache?.()
  const cacheDirectory = nodeModule.getCompileCacheDir?.()
  if (cacheDirectory !== undefined) process.env.NODE_COMPILE_CACHE ??= dirname(cacheDirectory)
  // The reader of the pipe has exited, as with `mqadmin topicList | head`.
  process.stdout.on('error', (error) => {
    if (error.code !== 'EPIPE') throw error
    process.exit(0)
  })
  if (isCheckout) await import('@ringledger/base/source-resolver')
  const command = await import(isCheckout ? source.href : source.href.replace(/\.ts$/, '.js'))
  const code = await command[main](process.argv.slice(2))
  if (code !== undefined) process.exitCode = code
}

async function reExec(bin, isCheckout, oldest) {
  if (!existsSync(PINNED)) {
    const name = basename(process.env.RINGLEDGER_COMMAND ?? bin, '.mjs')
    const need = `needs Node ${oldest} or newer; this is ${process.versions.node}`
    const way = isCheckout ? ': run `node scripts/bootstrap.mjs` in the checkout' : ''
    process.stderr.write(`${name} ${need}${way}\n`)
    process.exitCode = 1
    return
  }
  const { runInstead } = await import(new URL('../../../bin/js/run-instead.mjs', import.meta.url))
  runInstead(PINNED, [bin])
}
