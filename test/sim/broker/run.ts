/**
 * `npm run sim:broker`: runs whole brokers over many seeds, or one seed with its trace, or checks
 * that deliberate bugs are found. Exit code 0: all promises held (or all bugs were found).
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import type { Bug } from '../../bugs/bug.ts'
import { bugsOf } from '../../bugs/registry.ts'
import { enlargeHeaps, runRanges } from '../jobs.ts'
import { wholeNumber } from '../options.ts'
import type { BrokerWorkerData } from './broker-sim.worker.ts'
import { checkCoverage } from './coverage.ts'
import { FEATURES, type Features, FIRST_MIXED_SEED, parseFeatures } from './features/table.ts'
import { loadWorld } from './loader.ts'
import type { RunResult } from './world.ts'

const FEATURE_LINES = Object.entries(FEATURES).map(([name, { firstSeed, adds }]) => {
  return `  ${name.padEnd(9)}${String(firstSeed).padStart(10)}  ${adds}`
})
const HELP = `npm run sim:broker -- [options]: whole brokers and their clients, from a seed

  --seeds N      seeds to run (100)
  --from S       the first of them (1)
  --with A,B     exactly these features, and those that they need (those of each seed's number)
  --minutes M    begins no more of them after this time (60000)
  --seed S       one seed, with a trace of requests, faults and log lines
  --jobs J       threads (as many as there are cores)
  --json         with --seed: only the result, as JSON
  --mutate NAME  with this planted bug; for a set, such as "cluster" or "quotas", the same as
                 npm run bugs -- NAME; "all": the sets with one broker group;
                 "local": those without "backup" and "history"
  --part K/N     only this part of such a set of bugs (1/1)
  --coverage     the lines of store, state and delivery services that these seeds reach;
                 with several broker groups, those of the gRPC service
  --help

The features, and the first seed of each. From ${FIRST_MIXED_SEED} on, seeds draw a combination.
${FEATURE_LINES.join('\n')}

A failure says how to replay it. docs/simulation.md says what is simulated.
`
const WORKER = new URL('./broker-sim.worker.ts', import.meta.url)
/** Enough to see whether there is one bug or several. */
const MAX_FAILURES = 10

interface Options {
  readonly from: number
  readonly seeds: number
  readonly minutes: number
  readonly jobs: number
  readonly mutation: string
  readonly features: Features | undefined
}

async function replay({ from, mutation, features }: Options, asJson: boolean): Promise<boolean> {
  const { World } = await loadWorld(mutation)
  const result = await new World(from, features, asJson ? undefined : console.log).run()
  if (asJson) console.log(JSON.stringify(result))
  else {
    console.log(`${summaryOf(result.counts)}\ndigest ${result.digest}`)
    if (result.failure !== '') console.log(failureOf(result))
  }
  return result.failure === ''
}

async function runSeeds(options: Options): Promise<boolean> {
  const { mutation, features, minutes, seeds } = options
  const startMs = performance.now()
  const counts: Record<string, number> = {}
  let failures = 0
  const onReport = (result: RunResult): boolean => {
    for (const [name, count] of Object.entries(result.counts)) {
      counts[name] = (counts[name] ?? 0) + count
    }
    if (result.failure !== '') {
      failures++
      console.log(`${failureOf(result)}\n  replay: ${replayCommand(result, mutation)}`)
    }
    return failures < MAX_FAILURES && performance.now() - startMs < minutes * 60_000
  }
  const workerData: BrokerWorkerData = { mutation, features }
  await runRanges(WORKER, workerData, { ...options, rangeSeeds: 1, onReport })
  const { user, system } = process.cpuUsage()
  const cpu = `${((user + system) / 1e6).toFixed(1)} s of CPU time`
  console.log(
    `${summaryOf(counts)}\n${counts.runs} of ${seeds} seeds in ${cpu}, ${failures} failed`,
  )
  return failures === 0
}

/** Empty if `--mutate` names no set of bugs. */
function bugsIn(name: string): Bug[] {
  return bugsOf('broker').filter(({ set }) => {
    if (name === 'local') return !['cluster', 'backup', 'history'].includes(set)
    return name === 'all' ? set !== 'cluster' : set === name
  })
}

function replayCommand({ seed, features }: RunResult, mutation: string): string {
  const parts = [`npm run sim:broker -- --seed ${seed}`]
  if (features.length > 0) parts.push(`--with ${features.join()}`)
  if (mutation !== '') parts.push(`--mutate ${mutation}`)
  return parts.join(' ')
}

function failureOf({ seed, atMs, failure }: RunResult): string {
  return `FAILED seed ${seed} at ${(atMs / 1000).toFixed(3)} s: ${failure}`
}

function summaryOf(counts: Record<string, number>): string {
  const parts = Object.entries(counts).map(([name, count]) => `${name} ${count}`)
  return parts.join(', ')
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '100' },
      from: { type: 'string', default: '1' },
      minutes: { type: 'string', default: '60000' },
      seed: { type: 'string' },
      with: { type: 'string' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      json: { type: 'boolean', default: false },
      mutate: { type: 'string', default: '' },
      part: { type: 'string', default: '1/1' },
      coverage: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(HELP)
    return true
  }
  const options: Options = {
    from: wholeNumber('from', values.seed ?? values.from, 0, 2 ** 31),
    seeds: wholeNumber('seeds', values.seeds, 1, 2 ** 31),
    minutes: wholeNumber('minutes', values.minutes, 1, 60_000),
    jobs: wholeNumber('jobs', values.jobs, 1, 256),
    mutation: values.mutate,
    features: values.with === undefined ? undefined : parseFeatures(values.with),
  }
  if (values.seed !== undefined) return replay(options, values.json)
  if (values.coverage) return checkCoverage(options.from, options.seeds, options.features)
  const bugs = bugsIn(values.mutate)
  if (bugs.length === 0) return runSeeds(options)
  if (options.features) throw new Error('--with does not apply to a set of bugs: name one bug')
  const { huntBugs } = await import('../../bugs/runner.ts')
  return huntBugs(bugs, { jobs: options.jobs, part: values.part })
}

enlargeHeaps()
try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`)
  process.exitCode = 2
}
