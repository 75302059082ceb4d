/**
 * Restarts a follower that has missed gigabytes of log, while a load is running. Measures the
 * throughput of the load, how fast the follower catches up, the memory of both replicas, and
 * whether the leader stays.
 */
import { setTimeout } from 'node:timers/promises'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { statusAt } from '../../../test/harness/name-server.ts'
import { peakResidentBytes } from '../../../test/load/process-memory.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { FollowingLoad } from '../../load/resilience/load.ts'
import { type Context, numberParameter, type Scenario } from '../scenario.ts'

/** The part of the throughput that must remain while the follower catches up. */
const GOAL = 0.6
/** Under load a follower is always somewhat behind. */
const CAUGHT_UP_BYTES = 16 * 1024 * 1024
const LIMIT_MS = 300_000
/** The default setting. */
const SEGMENT_BYTES = 1024 * 1024 * 1024

export const scenario: Scenario = {
  title: 'a follower catches up with gigabytes of log, beside sends at 4 × 64',
  plots: [],
  parameters: { gigabytes: '5', check: 'false' },
  run: (context) => {
    const missedBytes = context.quick ? 1e6 : numberParameter(context, 'gigabytes') * 1e9
    const settings = { mappedFileSizeCommitLog: String(SEGMENT_BYTES), ...context.settings }
    return withBrokers({ nodes: 3, settings, queues: 4 }, async (cluster) => {
      const load = new FollowingLoad(cluster, await cluster.leader(), { window: 64 })
      await measure(cluster, load, missedBytes, context).finally(() => load.end())
    })
  },
}

async function measure(
  cluster: Cluster,
  load: FollowingLoad,
  leastBytes: number,
  context: Context,
): Promise<void> {
  const leader = await cluster.leader()
  const follower = cluster.ids.find((id) => id !== leader) as string
  const runtime = async (
    id: string,
    name: 'commitLogMaxOffset' | 'raftTerm' = 'commitLogMaxOffset',
  ): Promise<number> => {
    return (await statusAt(cluster.addressOf(id))).require(name)
  }
  const report = (label: string, acknowledgedPerSecond: number): number => {
    context.point({ group: 'throughput', at: 0, label, figures: { acknowledgedPerSecond } })
    return acknowledgedPerSecond
  }
  await setTimeout(context.quick ? 0 : 3000)
  report('all replicas', await rateOf(load, context.seconds))
  await cluster.kill(follower, 'SIGTERM')
  const downAt = await runtime(leader)
  const isWritten = async () => (await runtime(leader)) - downAt >= leastBytes || undefined
  context.show(`writing the log that ${follower} misses`)
  await eventually(isWritten, { what: 'the log to miss', limitMs: LIMIT_MS, pauseMs: 1000 })
  const before = report('follower down', await rateOf(load, context.seconds))
  const term = await runtime(leader, 'raftTerm')
  const missedBytes = (await runtime(leader)) - downAt
  const startedMs = performance.now()
  const rates: number[] = []
  const hasCaughtUp = async (): Promise<true | undefined> => {
    rates.push(await rateOf(load, 1))
    const own = await runtime(follower)
    const behindBytes = (await runtime(leader)) - own
    context.show(`${follower} is ${(behindBytes / 1e9).toFixed(2)} GB behind`)
    return (own > 0 && behindBytes < CAUGHT_UP_BYTES) || undefined
  }
  const until = { what: 'the follower has caught up', limitMs: LIMIT_MS, pauseMs: 0 }
  await Promise.all([cluster.restart(follower), eventually(hasCaughtUp, until)])
  const catchUpSeconds = (performance.now() - startedMs) / 1000
  const megabytesPerSecond = ((await runtime(follower)) - downAt) / 1e6 / catchUpSeconds
  const during = report('while it catches up', rates.reduce((a, b) => a + b) / rates.length)
  report('in the worst second of that', Math.min(...rates))
  report('all replicas again', await rateOf(load, context.seconds))
  const figures = {
    missedBytes,
    catchUpSeconds,
    megabytesPerSecond,
    elections: (await runtime(leader, 'raftTerm')) - term,
    leaderPeakBytes: peakResidentBytes(cluster.pidOf(leader)),
    followerPeakBytes: peakResidentBytes(cluster.pidOf(follower)),
    failed: [...load.failures.values()].reduce((a, b) => a + b, 0),
  }
  context.point({ group: 'catch-up', at: 0, label: follower, figures })
  context.ratio('throughput while it catches up / before', during / before)
  if (context.parameters.check !== 'true') return
  if (during / before < GOAL) context.missed([`the throughput fell below ${GOAL} of before`])
  if (figures.elections > 0) context.missed([`${figures.elections} elections`])
}

async function rateOf(load: FollowingLoad, seconds: number): Promise<number> {
  const before = load.count
  const startedMs = performance.now()
  await setTimeout(seconds * 1000)
  return ((load.count - before) * 1000) / (performance.now() - startedMs)
}
