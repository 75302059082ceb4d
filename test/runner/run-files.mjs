/**
 * Runs test files in one process, which loads what they have in common once. The first argument has
 * the options as JSON: `timeoutMs` for each test, `isUnit` to forbid sockets, threads and
 * processes, `hasBuiltThreads`, and `resultPath` for the counts, the failures and the costs of
 * files that share the process.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { run } from 'node:test'
import { Report } from './reporter.mjs'

/** Each fake broker has large buffers. By default V8 would collect the whole heap every 64 MB. */
const UNIT_HEAP = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=256',
  '--min-semi-space-size=32',
  // Node.js deadlocks at its exit if a compiler thread waits for a collection (nodejs/node#54918).
  '--expose-gc',
  "--import=data:text/javascript,process.on('exit', () => gc())",
]

const [json, ...names] = process.argv.slice(2)
const { timeoutMs, isUnit = false, hasBuiltThreads = false, resultPath } = JSON.parse(json)
const files = names.map((name) => resolve(name))
const scratch = mkdtempSync(join(tmpdir(), 'ringledger-group-'))
const costsPath = join(scratch, 'costs.json')

function groupFile() {
  const path = join(scratch, 'group.test.mjs')
  const loader = new URL('group.mjs', import.meta.url).href
  const call = `load(...${JSON.stringify([files, costsPath])})`
  writeFileSync(path, `import { load } from '${loader}'\n${call}\n`)
  return path
}

const entry = files.length === 1 ? files[0] : groupFile()
const preload = (name) => ['--import', new URL(name, import.meta.url).href]
const execArgv = [
  // What a failed test left open would keep its file, and with it the whole run, from ending.
  '--test-force-exit',
  ...preload('output.mjs'),
  ...(isUnit ? [...UNIT_HEAP, ...preload('unit-guard.mjs')] : preload('lane.mjs')),
  ...(hasBuiltThreads ? preload('built-threads.mjs') : []),
]
const report = new Report(entry, files)
for await (const event of run({ timeout: timeoutMs, files: [entry], execArgv })) {
  process.stdout.write(report.onEvent(event))
}
process.stdout.write(report.end())
const costs = existsSync(costsPath) ? JSON.parse(readFileSync(costsPath, 'utf8')) : {}
if (resultPath) writeFileSync(resultPath, JSON.stringify({ ...report.result, costs }))
rmSync(scratch, { recursive: true, force: true })
