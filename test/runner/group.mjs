/** Lets several test files run in one process, and measures what each of them costs. */
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { cpuSeconds } from './cpu-time.mjs'

/** The name of the tests that wait for the files and separate them. They test nothing. */
export const LOADING = 'the files of this process are loaded'

/** By file: its loading and its tests. */
const costs = {}
let last = { seconds: 0, cpuSeconds: 0 }

/** Everything since the last call was for this file. */
function charge(file) {
  const now = { seconds: process.uptime(), cpuSeconds: cpuSeconds() }
  costs[file] ??= { seconds: 0, cpuSeconds: 0 }
  for (const name of Object.keys(now)) costs[file][name] += now[name] - last[name]
  last = now
}

/** Loads the files one after another; their tests begin when all are there. */
export function load(files, costsPath) {
  // Not inside of the test, which would become the parent of theirs.
  const loaded = loadEach(files, costsPath)
  test(LOADING, () => loaded)
}

async function loadEach(files, costsPath) {
  for (const file of files) {
    try {
      await import(file)
    } catch (error) {
      // With the name that it has when it fails in a process of its own.
      test(file, () => {
        throw error
      })
    }
    charge(file)
    test(LOADING, () => charge(file))
  }
  test(LOADING, () => writeFileSync(costsPath, JSON.stringify(costs)))
}
