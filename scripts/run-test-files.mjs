/**
 * Runs test files in the given order, which `node --test` does not keep. The first argument has the
 * options of `run` of node:test as JSON, and two more. `filesPerProcess` neighbours share a
 * process, which loads what they have in common once. `isUnit` forbids sockets, threads and
 * processes.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { run } from 'node:test'
import { report } from './test-reporter.mjs'

/** Each fake broker has large buffers. By default V8 would collect the whole heap every 64 MB. */
const UNIT_HEAP = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=256',
  '--min-semi-space-size=32',
]

const [json, ...names] = process.argv.slice(2)
const { filesPerProcess = 1, isUnit = false, ...options } = JSON.parse(json)
const files = names.map((name) => resolve(name))
const scratch = mkdtempSync(join(tmpdir(), 'ringledger-groups-'))
/** The files of each process, by the file that it begins with. */
const groups = new Map()

/** Hooks and mocks outside of a `describe` or test would also work on the other files. */
function needsOwnProcess(file) {
  return /^(before|after|mock\b)/m.test(readFileSync(file, 'utf8'))
}

function addGroup(group) {
  if (group.length === 1) return groups.set(group[0], group)
  const path = join(scratch, `${groups.size}.test.mjs`)
  const loader = new URL('test-group.mjs', import.meta.url).href
  writeFileSync(path, `import { load } from '${loader}'\nload(${JSON.stringify(group)})\n`)
  groups.set(path, group)
}

function makeGroups() {
  const group = []
  for (const file of files) {
    if (filesPerProcess === 1 || needsOwnProcess(file)) addGroup([file])
    else if (group.push(file) === filesPerProcess) addGroup(group.splice(0))
  }
  if (group.length > 0) addGroup(group)
}

makeGroups()
const preload = (name) => ['--import', new URL(name, import.meta.url).href]
const execArgv = [
  // What a failed test left open would keep its file, and with it the whole run, from ending.
  '--test-force-exit',
  ...preload('test-output.mjs'),
  ...(isUnit ? [...UNIT_HEAP, ...preload('test-unit-guard.mjs')] : preload('test-lane.mjs')),
]
const results = run({ ...options, files: [...groups.keys()], execArgv })
for await (const text of report(results, groups)) process.stdout.write(text)
rmSync(scratch, { recursive: true, force: true })
