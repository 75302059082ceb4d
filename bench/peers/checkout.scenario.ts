/**
 * Compares send throughput and end-to-end latency of this checkout with another one, or with
 * `--consumer pop` or `grpc` the throughput of such consumers, in alternating pairs. Both broker
 * groups keep running. The one that starts second gets load before it is first idle, which can
 * make it slower by some percent, so both start orders are measured.
 */
import { BROKER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { releasedCheckout } from '../../test/harness/released.ts'
import { readBacklog, writeBacklog } from '../flow/backlog.ts'
import { HEADLINE_PER_SECOND } from '../flow/cases.ts'
import { createConsumerGroups } from '../flow/consumer-group.ts'
import { measureFlow } from '../flow/flow.ts'
import { processorUs } from '../load/processor-time.ts'
import { sendLoad } from '../load/send-load.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { closedResults, QUEUES, target } from '../scenario/measure-send.ts'
import { pairRatios } from '../scenario/pairs.ts'
import { medians } from '../suite/median.ts'
import type { Context, MetricsSnapshot, Scenario } from '../suite/scenario.ts'

interface Load {
  readonly name: string
  measure(
    address: string,
    warmupSeconds: number,
    seconds: number,
    cluster: Cluster,
  ): Promise<MetricsSnapshot>
  /** The results to compare, so that higher is better. */
  compared(results: MetricsSnapshot): MetricsSnapshot
}

type Side = 'this' | 'other'
type OnResult = (load: Load, side: Side, results: MetricsSnapshot) => void

const SETTLE_SECONDS = 0.2
/** For the first pair, which is not counted. */
const WARM_SECONDS = 1
const CONSUMER_COUNTS = [8, 64]
const BACKLOG_MESSAGES = 100_000
const QUICK_MESSAGES = 4_000

/** Latency comes first, because the disk stays busy for a while after the sends. */
const LOADS: readonly Load[] = [
  {
    name: 'end to end at 5,000 msg/s',
    measure: (address, warmupSeconds, seconds) =>
      measureFlow(
        { address, brokerName: BROKER_NAME },
        { messagesPerSecond: HEADLINE_PER_SECOND, consumerGroups: 1, warmupSeconds, seconds },
      ),
    compared: ({ p50Ms = 0, p99Ms = 0 }) => ({
      'end-to-end p50, other / this': 1 / p50Ms,
      'end-to-end p99, other / this': 1 / p99Ms,
    }),
  },
  {
    name: 'sends at 4 × 64',
    measure: async (address, warmupSeconds, seconds, cluster) => {
      const load = { ...target(address, TOPIC), window: 64, warmupSeconds: 0 }
      await sendLoad({ ...load, seconds: warmupSeconds })
      const beforeUs = replicasUs(cluster)
      const result = await sendLoad({ ...load, seconds })
      const nodesProcessorUs = (replicasUs(cluster) - beforeUs) / result.acknowledged
      return { ...closedResults(result), nodesProcessorUs }
    },
    compared: ({ acknowledgedPerSecond = 0, nodesProcessorUs = 0 }) => ({
      'send throughput, this / other': acknowledgedPerSecond,
      'CPU time per send, other / this': 1 / nodesProcessorUs,
    }),
  },
]

function replicasUs(cluster: Cluster): number {
  return cluster.ids.reduce((sum, id) => sum + processorUs(cluster.pidOf(id)), 0)
}

/** Each measurement reads the same backlog with a new consumer group. */
function receiveLoads({ consumer: kind, quick }: Context): Load[] {
  const topic = 'Backlog'
  const written = new WeakMap<Cluster, number[]>()
  let groupCount = 0
  return CONSUMER_COUNTS.map((consumers) => ({
    name: `${consumers} consumers receive and acknowledge`,
    measure: async (address, warmupSeconds, seconds, cluster) => {
      const messages = quick ? QUICK_MESSAGES : BACKLOG_MESSAGES
      const ends = written.get(cluster) ?? (await writeBacklog(address, topic, messages, 1))
      written.set(cluster, ends)
      const [group, starts] = [`group-${groupCount++}`, ends.map(() => 0)]
      const readers = [{ address, brokerName: BROKER_NAME, kind, topic, group, starts, consumers }]
      await createConsumerGroups(readers)
      const read = await readBacklog({ readers, ends, limitMs: (warmupSeconds + seconds) * 1000 })
      return { acknowledgedPerSecond: read.messages / read.seconds }
    },
    compared: ({ acknowledgedPerSecond = 0 }) => ({
      [`throughput of ${consumers} consumers, this / other`]: acknowledgedPerSecond,
    }),
  }))
}

export const scenario: Scenario = {
  title: 'another checkout of RingLedger: send throughput and end-to-end latency, in pairs',
  plots: [],
  run: async (context) => {
    const checkout = context.checkout ?? releasedCheckout()
    const all: { load: Load; side: Side; results: MetricsSnapshot }[] = []
    const onResult: OnResult = (load, side, results) => all.push({ load, side, results })
    const loads = context.consumer === 'pull' ? LOADS : receiveLoads(context)
    const one = await compare(loads, checkout, 'other', onResult, context)
    const two = context.quick ? one : await compare(loads, checkout, 'this', onResult, context)
    for (const load of loads) {
      for (const [at, side] of ['other', 'this'].entries()) {
        const runs = all.filter((run) => run.load === load && run.side === side)
        const label = `${side}, median of ${runs.length}`
        const figures = medians(runs.map(({ results }) => results))
        context.point({ group: load.name, at, label, figures })
      }
    }
    for (const [name, ratio] of one)
      context.ratio(name, Math.sqrt(ratio * (two.get(name) ?? ratio)))
  },
}

function compare(
  loads: readonly Load[],
  checkout: string,
  startsFirst: Side,
  onResult: OnResult,
  context: Context,
): Promise<Map<string, number>> {
  const ofThis = { nodes: 3, settings: context.settings, queues: QUEUES } as const
  const ofOther = { ...ofThis, settings: {}, checkout: () => checkout }
  const measure = async (load: Load, side: Side, cluster: Cluster, pair: number) => {
    const address = cluster.addressOf(await cluster.leader())
    const warmupSeconds = pair === 0 && !context.quick ? WARM_SECONDS : SETTLE_SECONDS
    const results = await load.measure(address, warmupSeconds, context.seconds, cluster)
    if (pair > 0) onResult(load, side, results)
    return load.compared(results)
  }
  return withBrokers(startsFirst === 'this' ? ofThis : ofOther, (first) =>
    withBrokers(startsFirst === 'this' ? ofOther : ofThis, async (second) => {
      const [own, other] = startsFirst === 'this' ? [first, second] : [second, first]
      const ratios = new Map<string, number>()
      for (const load of loads) {
        const ofLoad = await pairRatios(context, {
          other: (pair) => measure(load, 'other', other, pair),
          this: (pair) => measure(load, 'this', own, pair),
        })
        for (const [name, ratio] of ofLoad) ratios.set(name, ratio)
      }
      return ratios
    }),
  )
}
