/**
 * Starts a command of the installed package `ringledger`. This directory has a file for each, with
 * a first line for Node.js: yarn starts commands with Node.js, whatever they are written in. They
 * are not built, because npm links commands even if it may run no build. An old Node.js must be able
 * to load them and this file: see check-node.mjs.
 */
import './check-node.mjs'
import { existsSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '..', '..')

/** `file` is the launcher of the command, a path below `dist` or `packages`. */
export async function start(name, file) {
  process.env.RINGLEDGER_COMMAND = batchFileOf(name) || process.argv[1]
  // A checkout that was installed as a folder runs its sources.
  if (existsSync(join(ROOT, 'pnpm-lock.yaml'))) {
    const { bootstrap } = await import('../../scripts/bootstrap.mjs')
    await bootstrap({ isStart: true })
    return await import(`../../packages/${file}`)
  }
  if (!existsSync(join(ROOT, 'dist'))) (await import('./prepare.mjs')).buildOrExit()
  await import(`../../dist/${file}`)
}

/** On Windows, npm installs a command as a batch file, which does not pass on its own path. */
function batchFileOf(name) {
  const places = [join(ROOT, '..', '.bin', name), join(ROOT, '..', '..', name)]
  return places.find((path) => existsSync(`${path}.cmd`))
}
