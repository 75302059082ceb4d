/**
 * Jobs of 1 KB per second, and their latency under a light load: `ringledger/messaging` on one
 * replica, BullMQ on Redis, and pg-boss on PostgreSQL. In each round every system runs alone.
 */
import { metricText } from '../../reports/figures-table.ts'
import { table } from '../../reports/publish/figures.ts'
import { sectionWriter } from '../../reports/publish/section-writer.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { figuresOfChild, mediansOf } from './child-figures.ts'
import type { Load, Run } from './job-queues/measure.ts'
import list from './job-queues/package.json' with { type: 'json' }
import { serverVersions, withPostgreSql, withRedis, withRingLedger } from './job-queues/servers.ts'
import { nodeModules } from './programs.ts'

const PROGRAM = new URL('./job-queues/measure.ts', import.meta.url)
const SYSTEMS = [
  { system: 'ringledger', label: 'RingLedger' },
  { system: 'bullmq', label: 'BullMQ' },
  { system: 'pg-boss', label: 'pg-boss' },
] as const
/**
 * `goal`: the least ratio to the throughput of the better peer. The delay is short beside the
 * measurement, or producers and worker would take turns, and a run would see only one of them.
 */
const LOADS: readonly (Load & { label: string; goal?: number })[] = [
  { name: 'plain256', label: '256 in flight', inFlight: 256, goal: 7.7, kind: 'plain' },
  { name: 'plain16', label: '16 in flight', inFlight: 16, goal: 2 },
  { name: 'plain1', label: '1 in flight', inFlight: 1 },
  {
    name: 'delayed',
    label: '256, delayed by 100 ms',
    inFlight: 256,
    delayMs: 100,
    goal: 2,
    kind: 'delayed by 100 ms',
  },
  {
    name: 'failing',
    label: '256, one in ten fails once',
    inFlight: 256,
    failsEvery: 10,
    goal: 2,
    kind: 'one in ten fails once',
  },
]

/** In the order of `SYSTEMS`, and then of `LOADS`. */
type Results = readonly (readonly MetricsSnapshot[])[]

export const scenario: Scenario = {
  title: 'jobs per second and latency beside BullMQ and pg-boss (--rounds, --seconds)',
  plots: [],
  parameters: { check: 'false', publish: 'false' },
  async run(context) {
    const write = sectionWriter('Job queues', 'peers job-queues', context)
    const rounds = SYSTEMS.map((): MetricsSnapshot[][] => [])
    for (let round = 1; round <= context.rounds; round++) {
      for (const [at, { system, label }] of SYSTEMS.entries()) {
        context.show(`${label}, round ${round} of ${context.rounds}`)
        rounds[at]?.push(await measure(system, context))
      }
    }
    const results = rounds.map(mediansOf)
    for (const [load, { label: group, goal = 0 }] of LOADS.entries()) {
      for (const [at, { label }] of SYSTEMS.entries()) {
        context.point({ group, at, label, figures: results[at]?.[load] ?? {} })
      }
      const ratio = ratioOf(results, load)
      context.ratio(`jobs / the better peer's, ${group}`, ratio)
      if (context.parameters.check === 'true' && !(ratio >= goal)) {
        context.missed([`${group}: ${ratio.toFixed(1)} times the better peer, the goal is ${goal}`])
      }
    }
    write?.('job-queues', valuesOf(results))
  },
}

function measure(system: Run['system'], { seconds }: Context): Promise<MetricsSnapshot[]> {
  const run = { system, loads: LOADS, seconds, modules: nodeModules('job-queues') }
  const use = (port: number, directory: string): Promise<MetricsSnapshot[]> =>
    figuresOfChild(PROGRAM, { ...run, port } satisfies Run, directory)
  if (system === 'bullmq') return withRedis(use)
  if (system === 'pg-boss') return withPostgreSql(use)
  const names = LOADS.map(({ name }) => name)
  return withRingLedger(names, use)
}

function ratioOf(results: Results, load: number): number {
  const [own = 0, ...peers] = results.map((one) => one[load]?.jobsPerSecond ?? Number.NaN)
  return own / Math.max(...peers)
}

function valuesOf(results: Results): Record<string, string> {
  const labels = SYSTEMS.map(({ label }) => label)
  const cells = (load: number, ...names: string[]): string[] =>
    results.map((one) => names.map((name) => metricText(name, one[load]?.[name])).join(' / '))
  const throughput = table(
    ['jobs per second', ...labels, 'ratio to the better peer'],
    LOADS.map(({ label }, load) => {
      return [label, ...cells(load, 'jobsPerSecond'), ratioOf(results, load).toFixed(1)]
    }),
  )
  const latency = table(
    ['p50 / p99 in ms', ...labels],
    LOADS.flatMap(({ kind }, load) => (kind ? [[kind, ...cells(load, 'p50Ms', 'p99Ms')]] : [])),
  )
  const { bullmq, 'pg-boss': pgBoss } = list.dependencies
  return { ...serverVersions(), bullmq, pgBoss, throughput, latency }
}
