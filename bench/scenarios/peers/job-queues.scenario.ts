/**
 * Jobs of 1 KB per second, and their latency under a light load: `ringledger/messaging` on one
 * replica, BullMQ on Redis, and pg-boss on PostgreSQL. In each round every system runs alone.
 */
import type { MetricsSnapshot, Scenario } from '../scenario.ts'
import { figuresOfChild, mediansOf } from './child-figures.ts'
import type { Load, Run } from './job-queues/measure.ts'
import { withPostgreSql, withRedis, withRingLedger } from './job-queues/servers.ts'
import { nodeModules } from './programs.ts'

const PROGRAM = new URL('./job-queues/measure.ts', import.meta.url)
export const SYSTEMS = [
  { system: 'ringledger', label: 'RingLedger' },
  { system: 'bullmq', label: 'BullMQ' },
  { system: 'pg-boss', label: 'pg-boss' },
] as const
/**
 * `goal`: the least ratio to the throughput of the better peer. The delay is short beside the
 * measurement, or producers and worker would take turns, and a run would see only one of them.
 */
export const LOADS: readonly (Load & { label: string; goal?: number })[] = [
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
  parameters: { check: 'false' },
  async run(context) {
    const rounds = SYSTEMS.map((): MetricsSnapshot[][] => [])
    for (let round = 1; round <= context.rounds; round++) {
      for (const [at, { system, label }] of SYSTEMS.entries()) {
        context.show(`${label}, round ${round} of ${context.rounds}`)
        rounds[at]?.push(await measureJobs(system, LOADS, context.seconds))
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
  },
}

/** The results are in the order of `loads`. */
export function measureJobs(
  system: Run['system'],
  loads: readonly Load[],
  seconds: number,
): Promise<MetricsSnapshot[]> {
  const run = { system, loads, seconds, modules: nodeModules('job-queues') }
  const use = (port: number, directory: string): Promise<MetricsSnapshot[]> =>
    figuresOfChild(PROGRAM, { ...run, port } satisfies Run, directory)
  if (system === 'bullmq') return withRedis(use)
  if (system === 'pg-boss') return withPostgreSql(use)
  const names = loads.map(({ name }) => name)
  return withRingLedger(names, use)
}

function ratioOf(results: Results, load: number): number {
  const [own = 0, ...peers] = results.map((one) => one[load]?.jobsPerSecond ?? Number.NaN)
  return own / Math.max(...peers)
}
