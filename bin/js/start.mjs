/**
 * Starts a command of the installed package `ringledger`. This directory has a file for each, with
 * a first line for Node.js: yarn starts commands with Node.js, whatever they are written in. They
 * are not built, because npm links commands even if it may run no build. Node.js 20 can run them.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { prepareOrExit, ROOT } from './prepare.mjs'
import { runInstead } from './run-instead.mjs'

/** `file` is the launcher of the command, a path below `dist`. */
export async function start(name, file) {
  process.env.RINGLEDGER_COMMAND = batchFileOf(name) ?? process.argv[1]
  // A checkout that was installed as a folder runs its sources, with the Node.js that it brings.
  if (existsSync(join(ROOT, 'pnpm-lock.yaml'))) return runInstead(join(ROOT, 'bin', name), [])
  const node = prepareOrExit()
  const launcher = join(ROOT, 'dist', file)
  if (node !== process.execPath) return runInstead(node, [launcher])
  await import(pathToFileURL(launcher).href)
}

/** On Windows, npm installs a command as a batch file, which does not pass on its own path. */
function batchFileOf(name) {
  const places = [join(ROOT, '..', '.bin', name), join(ROOT, '..', '..', name)]
  return places.find((path) => existsSync(`${path}.cmd`))
}
