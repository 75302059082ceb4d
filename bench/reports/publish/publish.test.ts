import assert from 'node:assert/strict'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ratesOf } from '../tour-picture.ts'
import { Figures } from './figures.ts'
import { Load, System } from './names.ts'
import { WRITTEN_PATHS, writePages } from './pages.ts'
import { plan } from './plan.ts'
import {
  type Conditions,
  type Measurement,
  PUBLISHED_FILE,
  readResults,
  withoutFailedSystems,
  writeResults,
} from './results.ts'
import { completeOf, measureSlice, remainingSeconds, type Session } from './sessions.ts'

const directory = mkdtempSync(join(tmpdir(), 'ringledger-publish-'))
after(() => rmSync(directory, { recursive: true }))

const CONDITIONS: Conditions = {
  commit: 'abcdef12',
  hostName: 'one',
  processor: 'a processor',
  cores: 2,
  memoryGib: 8,
  kernel: '6.1',
  node: 'v26',
  redis: '7',
  postgreSql: '15',
  bullmq: '6',
  pgBoss: '12',
  directory: '/tmp',
  rounds: 3,
  seconds: 5,
  quick: false,
}

/** Every step takes 10 s, and one byte of the disk until its system stops. */
function fakeRun(failing = '', disturbed = '', diskBytes = Infinity) {
  const [events, measurements]: [string[], Measurement[]] = [[], []]
  const problems: string[] = []
  const step = async (event: string) => {
    events.push(event)
    if (event === failing) throw new Error('overloaded')
    return { p50Ms: 1 }
  }
  const session = (system: string): Session => ({
    system,
    isPeer: system === 'peer',
    startSeconds: 10,
    start: () =>
      step(`start ${system}`).then(() => ({ stop: async () => void events.push('stop') })),
    cases: ['a', 'b'].map((name) => ({
      name,
      seconds: 10,
      warmSeconds: 10,
      warm: () => step(`warm ${name}`),
      measure: () => step(name),
    })),
  })
  const slice = async (limitSeconds: number, ...systems: string[]) => {
    events.length = 0
    const elapsedSeconds = () => 10 * events.filter((event) => event !== 'stop').length
    const guard = (measure) =>
      measure().then((result) =>
        events.at(-1) === disturbed ? Promise.reject(new Error('busy')) : result,
      )
    const freeBytes = () => diskBytes - (events.length - 1 - events.lastIndexOf('stop'))
    const hooks = { guard, elapsedSeconds, beforeStart: async () => {}, onMeasured: () => {} }
    const watch = (work) => work()
    const onProblem = (what, error) => problems.push(`${what}: ${error.message}`)
    const limits = { rounds: 2, limitSeconds, freeBytes }
    await measureSlice(systems.map(session), {
      ...limits,
      measurements,
      ...hooks,
      watch,
      onProblem,
    })
    return events.join()
  }
  return { slice, session, measurements, problems }
}

test('slices keep their limit, repeat the warm-ups, and make each measurement once', async () => {
  const { slice } = fakeRun()
  await assert.rejects(slice(20, 'ours', 'peer'), /ours needs --minutes 1 or more/)
  assert.equal(await slice(55, 'ours', 'peer'), 'start ours,warm a,a,a,stop')
  assert.equal(await slice(100, 'ours', 'peer'), 'start ours,warm a,warm b,b,b,stop')
  assert.equal(await slice(100, 'ours', 'peer'), 'start peer,warm a,a,a,warm b,b,b,stop')
  assert.equal(await slice(100, 'ours', 'peer'), '')
})

test('a system that has used half of the free disk space starts again, with its warm-ups', async () => {
  const { slice } = fakeRun('', '', 9)
  const starts = ['start ours,warm a,a,a,warm b,b,stop', 'start ours,warm a,warm b,b,stop']
  assert.equal(await slice(Infinity, 'ours'), starts.join())
})

test("a peer's failure is a result", async () => {
  const { slice, measurements } = fakeRun('b')
  await slice(100, 'peer')
  const figures = new Figures({ conditions: CONDITIONS, measurements })
  assert.deepEqual(
    ['a', 'b'].map((name) => figures.cell('peer', name, 'p50Ms')),
    ['1.00 (1.00–1.00)', 'failed: overloaded'],
  )
})

test("RingLedger's failure stays missing, and the later cases get a new start", async () => {
  const { slice, problems } = fakeRun('a')
  const starts = 'start ours,warm a,a,stop,start ours,warm a,warm b,b,b,stop'
  assert.equal(await slice(Infinity, 'ours'), starts)
  assert.deepEqual(problems, ['ours, a: overloaded'])
  assert.equal(await slice(Infinity, 'ours'), 'start ours,warm a,a,stop')
})

test('a system that does not start or warm up costs no other system its results', async () => {
  for (const failing of ['start ours', 'warm a']) {
    const { slice, measurements, problems } = fakeRun(failing)
    await slice(Infinity, 'ours', 'peer')
    assert.deepEqual(problems, ['ours: overloaded'])
    assert.deepEqual(
      measurements.map(({ system }) => system),
      Array(4).fill('peer'),
    )
  }
})

test('neither a result nor a failure on a busy machine is recorded', async () => {
  for (const failing of ['', 'b']) {
    const { slice, measurements, problems } = fakeRun(failing, 'b')
    assert.equal(await slice(100, 'peer'), 'start peer,warm a,a,a,warm b,b,stop')
    assert.deepEqual(
      [measurements.map(({ name }) => name), problems],
      [['a', 'a'], ['peer, b: busy']],
    )
  }
})

test('a case that lacks a round is not published', async () => {
  const { slice, session, measurements } = fakeRun()
  assert.equal(await slice(65, 'ours'), 'start ours,warm a,a,a,warm b,b,stop')
  const complete = completeOf([session('ours')], { rounds: 2, measurements })
  assert.deepEqual(complete, measurements.slice(0, 2))
})

test('a failed cell has its cause, which neither breaks the table nor passes for a result', () => {
  const cellFor = (error: string): string => {
    const measurements = [
      { system: 's', name: 'n', round: 1, figures: { p50Ms: 1 } },
      { system: 's', name: 'n', round: 2, error },
    ]
    return new Figures({ conditions: CONDITIONS, measurements }).cell('s', 'n', 'p50Ms')
  }
  const cell = cellFor('Error: 12 sends | were\nrejected')
  assert.equal(cell, 'failed in 1 of 2 rounds: 12 sends were rejected')
  assert.deepEqual(ratesOf(`| | RingLedger | peer |\n| 4 × 64 | **1,000** (9–9) | ${cell} |`), [
    { name: 'RingLedger', perSecond: 1000 },
  ])
  assert.throws(() => cellFor('Error'), /without a cause/)
})

test('a retry also repeats what a peer completed after its failure', async () => {
  const { slice, measurements } = fakeRun('a')
  await slice(100, 'peer')
  const other = { system: 'ours', name: 'b', round: 1, figures: { p50Ms: 1 } }
  assert.ok(measurements.some(({ name, figures }) => name === 'b' && figures))
  assert.deepEqual(withoutFailedSystems([...measurements, other]), [other])
})

test('measurements of other code, another host or effort are not mixed in', () => {
  const path = join(directory, 'published.json')
  const results = { conditions: CONDITIONS, measurements: [{ system: 's', name: 'n', round: 1 }] }
  writeResults(path, results)
  const read = (other = {}) => readResults(path, { ...CONDITIONS, ...other }, () => false)
  assert.deepEqual(read(), results)
  assert.deepEqual(
    readResults(path, { ...CONDITIONS, commit: '12345678' }, () => true),
    results,
  )
  for (const other of [
    { commit: '12345678' },
    { hostName: 'two' },
    { cores: 4 },
    { quick: true },
  ]) {
    assert.throws(() => read(other), /was measured with/)
  }
  writeFileSync(path, '{}')
  assert.throws(read, /it has no measurements/)
})

test('the estimate for all measurements is under 48 minutes', () => {
  const each = plan(CONDITIONS).map((one) => remainingSeconds(one, { rounds: 3, measurements: [] }))
  assert.ok(each.reduce((sum, seconds) => sum + seconds) < 48 * 60)
})

const read = (path: string): string => readFileSync(join(directory, path), 'utf8')
const METRICS = [
  ...['messages', 'acknowledged', 'backlog', 'neighbour', 'narrow', 'wide', 'jobs'].map(
    (one) => `${one}PerSecond`,
  ),
  ...['p50', 'p99', 'max', 'aloneP99', 'besideP99', 'send', 'pop', 'ack'].map((one) => `${one}Ms`),
  ...['all', 'core', 'broker', 'network', 'followers', 'sendProcessor', 'consumeProcessor'].map(
    (one) => `${one}Us`,
  ),
  ...['logBytesEach', 'residentBytes'],
].flatMap((metric) => ['', '0.', '1.', '2.'].map((phase) => phase + metric))

/** The median of the nth system is 2n, or 2,000n for a throughput. Returns the pages. */
function publishAll(change = (_system: string, _name: string, _round: number): object => ({})) {
  for (const path of WRITTEN_PATHS.slice(0, -1)) {
    cpSync(new URL(`../../../${path}`, import.meta.url), join(directory, path))
  }
  mkdirSync(join(directory, 'docs/images'), { recursive: true })
  writeFileSync(join(directory, 'docs/images/old.svg'), '')
  writeFileSync(join(directory, 'docs/performance.md'), '![Old](images/old.svg)\n')
  const measurements = plan(CONDITIONS).flatMap(({ system, cases }, at) =>
    cases.flatMap(({ name }) =>
      [3, 1, 2].map((factor, round) => {
        const valueFor = (metric: string) =>
          factor * (at + 1) * (/PerSecond/.test(metric) ? 1000 : 1)
        const figures = Object.fromEntries(METRICS.map((metric) => [metric, valueFor(metric)]))
        return { system, name, round, figures: { ...figures, ...change(system, name, round) } }
      }),
    ),
  )
  writeResults(join(directory, PUBLISHED_FILE), { conditions: CONDITIONS, measurements })
  writePages(directory)
  return WRITTEN_PATHS.slice(0, -1).map(read)
}

test('pages and charts show the medians, and both READMEs the same numbers', () => {
  const pages = publishAll()
  const [page = '', english = '', chinese = ''] = pages
  const ordinary = '2,000 (1,000–3,000) | 4,000 (2,000–6,000) | **6,000** (3,000–9,000)'
  assert.ok(page.includes(`| ordinary, msg/s | ${ordinary} |`))
  assert.doesNotMatch(pages.join(), /NaN|undefined|\| – \|/)
  const rates = ratesOf(page).map(({ perSecond }) => perSecond)
  assert.deepEqual(rates, [10_000, 8_000, 18_000, 14_000, 16_000])
  const numbers = (text: string) => new Set(text.match(/\d+(?:[.,]\d+)*/g))
  assert.deepEqual(numbers(chinese), numbers(english))
  const chart = read('docs/images/throughput.svg')
  for (const rate of rates) assert.ok(chart.includes(rate.toLocaleString('en-US')))
  for (const row of [
    'sends/s | 2,000 | 6,000 | |',
    'backlog reads/s | 2,000 | 6,000 | |',
    'deliveries/s | 20,000 | 22,000 | |',
    'sends/s | 10,000 | 18,000 | 14,000 |',
    'latency, ms | 10 | 18 | 14 |',
    'takes 24 ms',
  ]) {
    assert.ok(english.includes(row), row)
  }
  const charts = readdirSync(join(directory, 'docs/images'))
  assert.deepEqual(charts, ['end-to-end-latency.svg', 'throughput.svg'])
  writePages(directory)
  assert.deepEqual(WRITTEN_PATHS.slice(0, -1).map(read), pages)
})

test('an overloaded result is on the page, but neither in a README nor in its chart', () => {
  const [page = '', ...readmes] = publishAll((system, name, round) => {
    if (round !== 0) return {}
    if (system === System.APACHE && name === Load.SENDS) return { failed: 1 }
    if (system === System.NATS_SYNCED && name === Load.END_TO_END) return { p50Ms: 101 }
    return system === System.GRPC_APACHE && name === 'at full speed' ? { failed: 1 } : {}
  })
  assert.ok(page.includes('| **18,000** (9,000–27,000) \\* |'))
  for (const row of ['| 10,000 | – | 14,000 |', '| 10 | 18 | – |', '| 20,000 | 22,000 | |']) {
    for (const readme of readmes.slice(0, 2)) assert.ok(readme.includes(row), row)
  }
  assert.doesNotMatch(read('docs/images/throughput.svg'), /18,000/)
})

test('no page is written without the costs of the sizing guide', () => {
  const change = (system: string) => (system === System.THREADS ? { allUs: Number.NaN } : {})
  assert.throws(() => publishAll(change), /needs the results of/)
})
