/**
 * `npm run bench`: runs benchmarks, each file in a process of its own, so that they do not
 * influence one another. Prints each result as soon as it is measured. Exit code 1: a benchmark
 * failed or is worse than the baseline. 2: invalid arguments.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Arguments, HELP, readArguments, UsageError } from './arguments.ts'
import { catalogue, titleOf } from './catalogue.ts'
import type { Measurement } from './microbenchmarks/measure.ts'
import {
  type Baseline,
  baselineOf,
  baselinePath,
  type Comparison,
  compare,
  MAX_FALL,
  readBaseline,
  writeBaseline,
} from './reports/baseline.ts'
import { chartFiles, page, type Run } from './reports/page.ts'
import { publish } from './reports/publish/publish.ts'
import { type Machine, machine, machineLine, tableHead } from './reports/report.ts'
import { tourHeadline, tourPicture } from './reports/tour-picture.ts'
import { runMicro, runScenario, withLayout } from './run-child.ts'
import type { Outcome } from './scenarios/scenario.ts'

async function list(): Promise<void> {
  for (const entry of catalogue()) {
    process.stdout.write(`${entry.name.padEnd(28)} ${await titleOf(entry)}\n`)
  }
}

/** Above this load for each core, others take so much time that the results say little. */
const MUCH_LOAD = 0.5
/** Most benchmarks take less; brokers that start and stop are most of it. */
const MINUTES_A_BENCHMARK = 0.5
const PICTURE = 'ringledger-bench.svg'

/** `npm run bench` alone: one scenario, and one chart. */
async function tour(): Promise<number> {
  const host = machine()
  process.stdout.write(`This takes about two minutes; --help lists further benchmarks.\n`)
  const { effort, layouts } = readArguments([])
  const entries = catalogue().filter(({ name }) => name === 'scenario/tour')
  const { outcomes } = await measureAll({ entries, effort, layouts })
  const [outcome] = outcomes
  if (outcome === undefined) return 1
  writeFileSync(PICTURE, tourPicture(outcome, host))
  process.stdout.write(`\n${tourHeadline(outcome)}.\nThe chart is in ${PICTURE}\n`)
  return 0
}

function sayWhatComes(entries: readonly unknown[], { load, cores }: Machine): void {
  const minutes = Math.ceil(entries.length * MINUTES_A_BENCHMARK)
  if (entries.length > 1) {
    process.stdout.write(
      `${entries.length} benchmarks, about ${minutes} minutes; Ctrl-C stops them\n`,
    )
  }
  if (load <= MUCH_LOAD * cores) return
  const text = `WARNING: other programs are busy (load ${load.toFixed(1)} on ${cores} cores)`
  process.stdout.write(`${text}: throughput will be too low and latency too high\n`)
}

async function measureAll({
  entries: chosen,
  effort,
  layouts,
}: Pick<Arguments, 'entries' | 'effort' | 'layouts'>): Promise<Run> {
  const entries = chosen.flatMap((entry) =>
    entry.kind === 'micro' ? [entry] : layouts.map((layout) => withLayout(entry, layout)),
  )
  const startedAt = new Date()
  const host = machine()
  const measurements: Measurement[] = []
  const outcomes: Outcome[] = []
  const failed: string[] = []
  process.stdout.write(`${machineLine(host)}\n`)
  if (!effort.quick) sayWhatComes(entries, host)
  if (effort.quick) process.stdout.write('--quick: these results mean nothing\n')
  let headShown = false
  for (const entry of entries) {
    if (entry.kind === 'micro') {
      if (!headShown) process.stdout.write(`\n${tableHead()}\n`)
      headShown = true
      const found = await runMicro(entry, effort.quick)
      if (found === undefined) failed.push(entry.name)
      else measurements.push(...found)
    } else {
      const outcome = await runScenario(entry, effort)
      if (outcome === undefined) failed.push(entry.name)
      else outcomes.push(outcome)
    }
  }
  const seconds = (Date.now() - startedAt.getTime()) / 1000
  const points = outcomes.reduce((sum, outcome) => sum + outcome.points.length, 0)
  const counted = `${measurements.length} operations and ${points} points of scenarios`
  process.stdout.write(`\n${counted} in ${seconds.toFixed(1)} s\n`)
  const result = { quick: effort.quick, machine: host, measurements, outcomes, failed }
  return { startedAt: startedAt.toISOString(), ...result }
}

function write(given: Arguments, run: Run, compared?: Comparison): void {
  const { json, html, charts, saveBaseline } = given
  const { machine: host, startedAt, outcomes } = run
  if (json !== undefined) writeFileSync(json, `${JSON.stringify(run, null, 2)}\n`)
  if (html !== undefined) writeFileSync(html, page(run, compared))
  if (charts !== undefined) {
    mkdirSync(charts, { recursive: true })
    for (const [name, svg] of chartFiles(run)) writeFileSync(join(charts, name), svg)
  }
  if (saveBaseline === undefined) return
  const path = baselinePath(saveBaseline, host)
  const before = existsSync(path) ? readBaseline(path, host) : undefined
  writeBaseline(path, baselineOf(host, startedAt, outcomes), before)
}

function compareWith(baseline: Baseline, run: Run): Comparison {
  const comparison = compare(baseline, run.outcomes)
  process.stdout.write(`\nratios compared with the baseline of ${baseline.startedAt}\n`)
  for (const line of comparison.lines) process.stdout.write(`  ${line}\n`)
  for (const line of comparison.fallen) {
    process.stdout.write(`FELL by more than ${MAX_FALL * 100} %: ${line}\n`)
  }
  return comparison
}

async function main(): Promise<number> {
  if (process.argv.length === 2) return await tour()
  // A load that has hung would keep the process alive.
  if (process.argv[2] === 'publish') process.exit(await publish(process.argv.slice(3)))
  const given = readArguments(process.argv.slice(2))
  if (given.help) process.stdout.write(HELP)
  else if (given.list) await list()
  else return await run(given)
  return 0
}

async function run(given: Arguments): Promise<number> {
  const baseline = baselineBefore(given)
  const result = await measureAll(given)
  const compared = baseline === undefined ? undefined : compareWith(baseline, result)
  write(given, result, compared)
  return result.failed.length > 0 || (compared?.fallen.length ?? 0) > 0 ? 1 : 0
}

/** Reads the baseline before the benchmarks run, so that a wrong path is noticed at once. */
function baselineBefore({ baseline, saveBaseline, effort }: Arguments): Baseline | undefined {
  if (effort.quick && saveBaseline !== undefined) {
    throw new UsageError('--save-baseline cannot be used with --quick, whose results mean nothing')
  }
  if (baseline === undefined) return undefined
  try {
    const host = machine()
    return readBaseline(baselinePath(baseline, host), host)
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

// Child processes exit when this one does, and clean up after themselves.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1))
try {
  process.exitCode = await main()
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  process.stderr.write(`${error.message}\nSee --help for the usage.\n`)
  process.exitCode = 2
}
