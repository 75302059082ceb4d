/**
 * `npm test`: checks RingLedger in a few minutes. `--all` (`npm run test:all`) adds the slower
 * suites, and `--unit` runs only the unit tests. Other arguments select packages, folders or files,
 * which `--watch` runs again on every change. The run continues after failures, and ends with their
 * names and `N passed, N failed, N skipped`. Each stage has a time limit, so the total is bounded.
 */
import { spawn, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { NODE } from './bootstrap.mjs'

const ROOT = dirname(dirname(fileURLToPath(import.meta.url)))
const BIN = join(ROOT, 'node_modules', '.bin')
const MINUTE = 60_000
const KILL_GRACE_MS = 10_000
const LOWEST_PRIORITY = '19'
/**
 * Every process here loads the same sources: what Node made of them is kept, which saves half of
 * it.
 */
const COMPILE_CACHE = process.env.NODE_COMPILE_CACHE ?? join(tmpdir(), 'node-compile-cache')
/** These take longest, so they begin first: at the end no file works alone. */
const LONGEST = [
  'test/upgrade/opens-apache-stores.test.ts',
  'test/pack/pack.test.ts',
  'test/clients/leader-change.test.ts',
  'test/upgrade/opens-in-apache.test.ts',
  'test/clients/java.test.ts',
  'test/upgrade/master-slave.test.ts',
  'test/upgrade/group.test.ts',
  'test/power/power-loss.test.ts',
  'test/upgrade/plain-there-and-back.test.ts',
  'test/quick-start/quick-start.test.ts',
  'test/chaos/maintenance.test.ts',
]
/** The kinds of tests beside the code, by the end of their names. */
const SUFFIXES = { slow: '.slow.test.ts', integration: '.integration.test.ts', unit: '.test.ts' }
const ARGUMENTS = process.argv.slice(2)
const RUNS_ALL = ARGUMENTS.includes('--all')
const RUNS_UNIT = ARGUMENTS.includes('--unit')
const PATHS = ARGUMENTS.filter((word) => !['--all', '--unit', '--watch'].includes(word))
const SELECTED = [...new Set(PATHS.flatMap(selectedFiles))]
if (ARGUMENTS.includes('--watch')) watch(SELECTED)
const SCRATCH = mkdtempSync(join(tmpdir(), 'ringledger-tests-'))
const UNIT_SCRATCH = memoryDirectory() ?? SCRATCH
const total = { passed: 0, failed: 0, skipped: 0 }
const failures = []
/** Asked to stop: what has not begun does not begin. */
let interrupted = false

/**
 * On a disk, unit tests spend half of their time in syncs. macOS has no /dev/shm, and that of a
 * container is too small. It may be mounted noexec, because unit tests start no process.
 */
function memoryDirectory() {
  try {
    const { bavail, bsize } = statfsSync('/dev/shm')
    return bavail * bsize < 2 ** 31 ? undefined : mkdtempSync('/dev/shm/ringledger-tests-')
  } catch {
    return undefined
  }
}

function environment() {
  const env = { ...process.env, NODE_COMPILE_CACHE: COMPILE_CACHE }
  env.PATH = `${BIN}${delimiter}${process.env.PATH}`
  if (RUNS_ALL && process.env.CI === 'true') env.RINGLEDGER_TESTS_NEED = 'everything'
  return env
}

/** Starts a program at the lowest priority. Its output is printed in one piece when it exits. */
function spawnInBackground(command, args, options) {
  const child = spawn('nice', ['-n', LOWEST_PRIORITY, command, ...args], options)
  // Linux shares the CPUs equally between sessions first, unless a session has its own priority.
  const sessionPriority = `/proc/${child.pid}/autogroup`
  try {
    writeFileSync(sessionPriority, LOWEST_PRIORITY)
  } catch (error) {
    if (error.code !== 'ENOENT') process.stdout.write(`  ${sessionPriority}: ${error.message}\n`)
  }
  const output = []
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => output.push(part))
  child.on('close', () => process.stdout.write(Buffer.concat(output)))
  return child
}

/** Runs one program in a process group of its own; ends the whole group at the limit. */
function run(command, args, limitMs, { extraEnv = {}, isBackground = false } = {}) {
  const options = { cwd: ROOT, env: { ...environment(), ...extraEnv }, detached: true }
  const child = isBackground
    ? spawnInBackground(command, args, options)
    : spawn(command, args, { ...options, stdio: 'inherit' })
  const signal = (name) => {
    try {
      process.kill(-child.pid, name)
    } catch (error) {
      if (error.code !== 'ESRCH') throw error
    }
  }
  const forward = () => {
    interrupted = true
    signal('SIGTERM')
  }
  process.on('SIGINT', forward)
  process.on('SIGTERM', forward)
  let late = false
  const limit = setTimeout(() => {
    late = true
    process.stdout.write(`  not done after ${limitMs / MINUTE} minutes: stopped\n`)
    signal('SIGTERM')
    setTimeout(() => signal('SIGKILL'), KILL_GRACE_MS).unref()
  }, limitMs)
  return new Promise((resolve) => {
    const done = (ok) => {
      clearTimeout(limit)
      process.off('SIGINT', forward)
      process.off('SIGTERM', forward)
      resolve(ok && !late)
    }
    child.on('error', (error) => {
      process.stdout.write(`  ${command}: ${error.message}\n`)
      done(false)
    })
    child.on('close', (code) => done(code === 0))
  })
}

/** A stage that is one program. Its exit code is the result, and counts as one test. */
function check(name, seconds, command, args, { limitMinutes = 10, isBackground = false } = {}) {
  const begin = async () => {
    const startMs = Date.now()
    const ok = await run(command, args, limitMinutes * MINUTE, { isBackground })
    total[ok ? 'passed' : 'failed']++
    if (!ok) failures.push(name)
    const taken = ((Date.now() - startMs) / 1000).toFixed(1)
    process.stdout.write(`  ${ok ? 'ok' : 'FAILED'} ${name}, ${taken} s\n`)
  }
  return { name, seconds, begin }
}

/**
 * A stage of test files. `testMinutes` limits a test, a `describe` with all that is in it, and the
 * process of a file. Only what hangs may reach it, on slow machines, too.
 */
function tests(name, seconds, files, { limitMinutes, testMinutes, ready, env, ...grouping }) {
  const begin = async () => {
    await ready
    const countsPath = join(SCRATCH, `${name.replaceAll(' ', '-')}.json`)
    // Whole processes wait most of the time; all the same, a third file makes the whole no shorter.
    const options = JSON.stringify({
      concurrency: 2,
      timeout: testMinutes * MINUTE,
      ...grouping,
    })
    const args = [join(ROOT, 'scripts', 'run-test-files.mjs'), options, ...files]
    const extraEnv = { ...env, RINGLEDGER_TEST_COUNTS: countsPath }
    if (grouping.isUnit) extraEnv.TMPDIR = UNIT_SCRATCH
    const ok = await run(NODE, args, limitMinutes * MINUTE, { extraEnv })
    let result = { counts: { passed: 0, failed: 0, skipped: 0 }, failures: [] }
    try {
      result = JSON.parse(readFileSync(countsPath, 'utf8'))
    } catch {
      process.stdout.write('  the test run ended without a result\n')
    }
    const { counts } = result
    failures.push(...result.failures)
    if (!ok && counts.failed === 0) {
      counts.failed = 1
      failures.push(`${name}: exited abnormally`)
    }
    for (const key of Object.keys(total)) total[key] += counts[key]
  }
  return { name: `${name}, ${files.length} files`, seconds, begin }
}

function testFiles(directory) {
  const found = []
  for (const entry of readdirSync(join(ROOT, directory), { withFileTypes: true })) {
    const path = `${directory}/${entry.name}`
    if (entry.name === 'node_modules') continue
    if (entry.isDirectory()) found.push(...testFiles(path))
    else if (entry.name.endsWith('.test.ts')) found.push(path)
  }
  return found.sort()
}

function exitWithUsage(problem) {
  process.stderr.write(`${problem}\nUsage: npm test -- [--watch] PACKAGE|FOLDER|FILE...\n`)
  process.exit(2)
}

/** The tests of a folder, a package or a file. A source file selects the tests beside it. */
function selectedFiles(word) {
  const given = resolve(process.env.INIT_CWD ?? '.', word)
  for (const path of [given, join(ROOT, 'packages', word)]) {
    const name = relative(ROOT, path) || '.'
    const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory()
    const beside = Object.values(SUFFIXES).map((end) => name.replace(/(\.test)?\.ts$/, end))
    const isTest = (file) => file.endsWith('.test.ts') && existsSync(join(ROOT, file))
    const files = isFolder ? testFiles(name) : beside.filter(isTest)
    if (files.length > 0) return files
  }
  exitWithUsage(`no test file matches ${word}`)
}

function watch(files) {
  if (files.length === 0) exitWithUsage('--watch needs a package, a folder or a file')
  const options = { cwd: ROOT, env: environment(), stdio: 'inherit' }
  process.exit(spawnSync(NODE, ['--test', '--watch', ...files], options).status ?? 1)
}

function longestFirst(files) {
  const first = LONGEST.filter((path) => files.includes(path))
  return [...first, ...files.filter((path) => !first.includes(path))]
}

function seedArguments(runner, from, seeds) {
  return [runner, '--from', String(from), '--seeds', String(seeds), '--jobs', '2']
}

const LOG_SIM = 'test/sim/run.ts'
const BROKER_SIM = 'test/sim/broker/run.ts'
const LIMITS = { limitMinutes: 25, testMinutes: 15 }
const PROCESS_LIMITS = { limitMinutes: 70, testMinutes: 20 }
/** Loading the sources takes longer than most of these files. */
const SMALL_FILES = { ...LIMITS, filesPerProcess: 10 }
const KINDS = {
  unit: {
    name: 'unit tests',
    seconds: 60,
    limits: { ...LIMITS, filesPerProcess: 30, isUnit: true },
  },
  slow: { name: 'slow unit tests', seconds: 80, limits: { ...LIMITS, isUnit: true } },
  integration: { name: 'integration tests', seconds: 200, limits: SMALL_FILES },
  house: { name: 'house rules', seconds: 10, limits: SMALL_FILES },
  system: { name: 'whole processes', seconds: 2000, limits: PROCESS_LIMITS },
}
const ALL_FILES = ['packages', 'bench', 'test'].flatMap(testFiles)

function kindOf(path) {
  if (path.startsWith('test/')) return path.startsWith('test/house/') ? 'house' : 'system'
  return Object.keys(SUFFIXES).find((kind) => path.endsWith(SUFFIXES[kind]))
}

/** The stage that runs those of `files` that are of this kind. */
function testsOfKind(kind, files = ALL_FILES, options = {}) {
  const { name, seconds, limits } = KINDS[kind]
  const [all, own] = [ALL_FILES, files].map((some) => some.filter((path) => kindOf(path) === kind))
  const ownSeconds = (seconds * own.length) / all.length
  return tests(name, ownSeconds, longestFirst(own), { ...limits, ...options })
}

function firstStages() {
  const compiler = join(BIN, 'tsc')
  return [
    check('format and lint', 5, join(BIN, 'biome'), ['check', '.']),
    check('types', 5, compiler, ['-p', 'tsconfig.json', '--noEmit']),
    check('types of the console', 1, compiler, ['-p', 'packages/cli/page']),
    testsOfKind('house'),
    testsOfKind('unit'),
    testsOfKind('slow'),
  ]
}

/** `ready` resolves when the real clients have been fetched. */
function promises(ready) {
  return tests('promises of the README', 30, testFiles('test/promises'), { ...LIMITS, ready })
}

/** The rest of `npm test`. A slow machine runs only the seeds that it begins within a minute. */
function quickStages(ready) {
  const share = (runner, seeds) => [...seedArguments(runner, 1, seeds), '--minutes', '1']
  return [
    check('a share of the simulation', 20, NODE, share(LOG_SIM, 60)),
    check('whole brokers in the simulation', 15, NODE, share(BROKER_SIM, 12)),
    promises(ready),
  ]
}

/** These need only CPU time: no port and no real clock, so they can wait for any length of time. */
function simulations() {
  const mutations = ['--mutate', 'all', '--jobs', '2']
  const options = { limitMinutes: PROCESS_LIMITS.limitMinutes, isBackground: true }
  return Object.entries({
    'the simulation of the log': seedArguments(LOG_SIM, 1, 600),
    'the simulation finds bugs': [LOG_SIM, ...mutations],
    'whole brokers in the simulation': seedArguments(BROKER_SIM, 1, 40),
    'several broker groups in the simulation': seedArguments(BROKER_SIM, 1_000_000, 2),
    'the group address in the simulation': seedArguments(BROKER_SIM, 500_000, 8),
    'the continuous backup in the simulation': seedArguments(BROKER_SIM, 50_000, 6),
    'the history in the simulation': seedArguments(BROKER_SIM, 75_000, 4),
    'the simulation finds bugs in brokers': [BROKER_SIM, ...mutations],
    'exhaustive search': ['test/search/run.ts', '--quick'],
  }).map(([name, args]) => check(name, 0, NODE, args, options))
}

/** Tests of whole processes often wait. The simulations use the CPU time that they leave. */
function withSimulations({ name, seconds, begin }) {
  const simulate = async () => {
    for (const stage of simulations()) if (!interrupted) await stage.begin()
  }
  const both = () => Promise.all([begin(), simulate()])
  return { name: `${name}, and the simulations`, seconds, begin: both }
}

/** The rest of `npm run test:all`. Stages that need real clients are last, to hide the downloads. */
function longStages(ready) {
  const files = ALL_FILES.filter((path) => !path.startsWith('test/promises/'))
  // Users run the built package, whose brokers also start with a quarter less CPU time.
  const env = { RINGLEDGER_PROGRAMS: 'dist/cli/bin' }
  return [
    testsOfKind('integration'),
    check('WebAssembly module', 5, NODE, ['scripts/build-wasm.mjs', '--check']),
    promises(ready),
    check('the built package', 10, NODE, ['scripts/build-ringledger.mjs', '--always']),
    withSimulations(testsOfKind('system', files, { ready, env })),
  ]
}

/** Minutes that these stages take, if the pace stays as it was for those that are done. */
function forecast(stages, done, elapsedMs) {
  const seconds = (some) => some.reduce((sum, stage) => sum + stage.seconds, 0)
  // The first minute says little about the pace.
  const pace = (elapsedMs + MINUTE) / (seconds(done) * 1000 + MINUTE)
  return Math.ceil((seconds(stages) * pace) / 60)
}

function allStages() {
  if (SELECTED.length > 0) {
    const kinds = Object.keys(KINDS).filter((kind) => SELECTED.map(kindOf).includes(kind))
    return kinds.map((kind) => testsOfKind(kind, SELECTED))
  }
  if (RUNS_UNIT) return [testsOfKind('unit')]
  // Downloads take their time beside the first stages, which need none of it.
  const fetched = RUNS_ALL ? [] : ['--few']
  const toolsAreThere = run(NODE, ['test/fetch-tools.ts', ...fetched], 10 * MINUTE)
  return [...firstStages(), ...(RUNS_ALL ? longStages : quickStages)(toolsAreThere)]
}

async function main() {
  const stages = allStages()
  const startMs = Date.now()
  for (const [at, { name, begin }] of stages.entries()) {
    if (interrupted) return
    const minutes = forecast(stages.slice(at), stages.slice(0, at), Date.now() - startMs)
    process.stdout.write(
      `\n== ${at + 1} of ${stages.length}: ${name} (about ${minutes} min left)\n`,
    )
    await begin()
  }
}

try {
  await main()
} finally {
  for (const path of [SCRATCH, UNIT_SCRATCH]) rmSync(path, { recursive: true, force: true })
}
if (total.passed === 0 || interrupted) total.failed++
process.exitCode = total.failed > 0 ? 1 : 0
process.stdout.write(failures.map((failure) => `\nFAILED ${failure}`).join(''))
process.stdout.write(`\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped\n`)
