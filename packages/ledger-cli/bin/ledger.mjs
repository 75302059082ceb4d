#!/usr/bin/env node
/**
 * Starts `ledger` from the built files of the package, or from the sources in a checkout. Plain
 * JavaScript, so that an old Node can parse it and report the required version.
 */
import { existsSync } from 'node:fs'
import * as nodeModule from 'node:module'
import { fileURLToPath } from 'node:url'

/** The sources need a Node.js that runs TypeScript; the built files run on an older one. */
const OLDEST_NODE = { sources: '24', built: '22.12' }
const SOURCES = new URL('../src/main.ts', import.meta.url)
/** In the package of the command, and in `ringledger`, which has all commands. */
const BUILT = ['../dist/main.js', '../src/main.js'].map((path) => new URL(path, import.meta.url))
const PINNED = fileURLToPath(new URL('../../../node_modules/.bin/node', import.meta.url))

async function main() {
  const isCheckout = existsSync(SOURCES)
  const oldest = isCheckout ? OLDEST_NODE.sources : OLDEST_NODE.built
  const [major, minor] = process.versions.node.split('.').map(Number)
  const [oldestMajor, oldestMinor = 0] = oldest.split('.').map(Number)
  if (major < oldestMajor || (major === oldestMajor && minor < oldestMinor)) {
    if (isCheckout && existsSync(PINNED)) return reExec()
    process.stderr.write(`ledger needs Node ${oldest} or newer; this is ${process.versions.node}\n`)
    process.exitCode = 1
    return
  }
  nodeModule.enableCompileCache?.()
  // The reader of the pipe has exited, as with `ledger tail | head`.
  process.stdout.on('error', (error) => {
    if (error.code !== 'EPIPE') throw error
    process.exit(0)
  })
  const { ledgerProcess } = await import((isCheckout ? SOURCES : BUILT.find(existsSync)).href)
  const code = await ledgerProcess(process.argv.slice(2))
  if (code !== 0) process.exitCode = code
}

async function reExec() {
  const { runInstead } = await import(new URL('../../../bin/js/run-instead.mjs', import.meta.url))
  runInstead(PINNED, [fileURLToPath(import.meta.url)])
}

await main()
