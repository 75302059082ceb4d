/**
 * Compares send throughput and end-to-end latency of this checkout with another one, in alternating
 * pairs. Both broker groups keep running. The one that starts second is slower by some percent, so
 * both start orders are measured.
 */
import { BROKER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { releasedCheckout } from '../../test/harness/released.ts'
import { HEADLINE_PER_SECOND } from '../flow/cases.ts'
import { measureFlow } from '../flow/flow.ts'
import { sendLoad } from '../load/send-load.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { closedResults, QUEUES, target } from '../scenario/measure-send.ts'
import { pairRatios } from '../scenario/pairs.ts'
import { medians } from '../suite/median.ts'
import type { Context, MetricsSnapshot, Scenario } from '../suite/scenario.ts'

interface Load {
  readonly name: string
  measure(address: string, warmupSeconds: number, seconds: number): Promise<MetricsSnapshot>
  /** The results to compare, so that higher is better. */
  compared(results: MetricsSnapshot): MetricsSnapshot
}

type Side = 'this' | 'other'
type OnResult = (load: Load, side: Side, results: MetricsSnapshot) => void

const SETTLE_SECONDS = 0.2
/** For the first pair, which is not counted. */
const WARM_SECONDS = 1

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
    measure: async (address, warmupSeconds, seconds) =>
      closedResults(
        await sendLoad({ ...target(address, TOPIC), window: 64, warmupSeconds, seconds }),
      ),
    compared: ({ acknowledgedPerSecond = 0 }) => ({
      'send throughput, this / other': acknowledgedPerSecond,
    }),
  },
]

export const scenario: Scenario = {
  title: 'another checkout of RingLedger: send throughput and end-to-end latency, in pairs',
  plots: [],
  run: async (context) => {
    const checkout = context.checkout ?? releasedCheckout()
    const all: { load: Load; side: Side; results: MetricsSnapshot }[] = []
    const onResult: OnResult = (load, side, results) => all.push({ load, side, results })
    const one = await compare(checkout, 'other', onResult, context)
    const two = context.quick ? one : await compare(checkout, 'this', onResult, context)
    for (const load of LOADS) {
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
    const results = await load.measure(address, warmupSeconds, context.seconds)
    if (pair > 0) onResult(load, side, results)
    return load.compared(results)
  }
  return withBrokers(startsFirst === 'this' ? ofThis : ofOther, (first) =>
    withBrokers(startsFirst === 'this' ? ofOther : ofThis, async (second) => {
      const [own, other] = startsFirst === 'this' ? [first, second] : [second, first]
      const ratios = new Map<string, number>()
      for (const load of LOADS) {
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
