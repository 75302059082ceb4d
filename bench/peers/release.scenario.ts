/**
 * Compares this checkout with the last release. Each load gets new broker groups, so that their
 * logs do not fill the disk. The one that is not measured keeps running, idle. The one that starts
 * second is slower by some percent, whichever it is, so each load is measured in both orders.
 */
import type { Cluster } from '../../test/harness/cluster.ts'
import { releasedCheckout } from '../../test/harness/released.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { QUEUES, target } from '../scenario/measure-send.ts'
import { measureWithNodes, pairRatios } from '../scenario/pairs.ts'
import type { Context, MetricsSnapshot, Scenario } from '../suite/scenario.ts'

type Load = readonly [connections: number, window: number]

const LOADS: readonly Load[] = [
  [1, 1],
  [4, 1],
  [16, 1],
  [4, 64],
  [4, 256],
]

export const scenario: Scenario = {
  title: 'the last release of RingLedger: from one message at a time to 4 x 256, in pairs',
  plots: [],
  run: async (context) => {
    for (const load of context.quick ? LOADS.slice(0, 1) : LOADS) {
      const one = await compare(load, true, context)
      const other = context.quick ? one : await compare(load, false, context)
      for (const [metric, ratio] of one) {
        const mean = Math.sqrt(ratio * (other.get(metric) ?? ratio))
        context.ratio(`now / released, ${metric}`, mean)
      }
    }
  },
}

function compare(
  load: Load,
  releasedFirst: boolean,
  context: Context,
): Promise<Map<string, number>> {
  const ofNow = { nodes: 3, settings: {}, queues: QUEUES } as const
  const ofRelease = { ...ofNow, checkout: () => releasedCheckout() }
  return withBrokers(releasedFirst ? ofRelease : ofNow, (first) =>
    withBrokers(releasedFirst ? ofNow : ofRelease, (second) => {
      const [released, now] = releasedFirst ? [first, second] : [second, first]
      return pairRatios(context, {
        released: (pair) => measure(released, 'released', load, pair, context),
        now: (pair) => measure(now, 'now', load, pair, context),
      })
    }),
  )
}

async function measure(
  cluster: Cluster,
  name: string,
  [connections, window]: Load,
  pair: number,
  context: Context,
): Promise<MetricsSnapshot> {
  const to = { ...target(cluster.addressOf(await cluster.leader()), TOPIC), connections }
  const figures = await measureWithNodes(cluster, to, window, context)
  const load = `${connections} x ${window}`
  if (pair > 0) context.point({ group: `${load}, ${name}`, at: pair, label: `${pair}`, figures })
  const { acknowledgedPerSecond = 0, p50Ms = 0, nodesProcessorUs = 0 } = figures
  return {
    [`${load}, rate`]: acknowledgedPerSecond,
    [`${load}, 1 / p50`]: 1 / p50Ms,
    [`${load}, 1 / processor time`]: 1 / nodesProcessorUs,
  }
}
