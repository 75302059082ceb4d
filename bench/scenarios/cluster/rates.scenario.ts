/** Latency at rising throughputs, from 10 % of the peak to 110 %. */
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { Scenario } from '../scenario.ts'
import {
  closedResults,
  measureClosed,
  measurePeak,
  measureRate,
  openResults,
  QUEUES,
  target,
} from './measure-send.ts'

const PERCENTS: readonly number[] = [10, 20, 30, 40, 50, 60, 70, 80, 90, 100, 110]
const OPEN = 'open loop'

export const scenario: Scenario = {
  title: 'latency of 1 KiB messages at rising throughputs, three replicas (open loop)',
  plots: [
    {
      title: 'Latency by throughput',
      x: '% of the peak',
      figures: ['p50Ms', 'p99Ms', 'p999Ms'],
      group: OPEN,
      logY: true,
    },
    {
      title: 'Acknowledged by throughput',
      x: '% of the peak',
      figures: ['sentPerSecond', 'acknowledgedPerSecond'],
      group: OPEN,
    },
  ],
  run: (context) =>
    withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
      context.show('one in flight')
      const one = await measureClosed({ ...to, connections: 1 }, 1, context)
      const closed = { group: 'closed loop', at: 0 }
      context.point({ ...closed, label: 'one in flight', figures: closedResults(one) })
      context.show('peak')
      const peak = await measurePeak(to, context)
      context.point({ ...closed, label: 'peak, 4 × 256', figures: closedResults(peak) })
      for (const percent of context.quick ? [50, 80] : PERCENTS) {
        const rate = (peak.acknowledgedPerSecond * percent) / 100
        context.show(`${percent} % of the peak`)
        const figures = openResults(rate, await measureRate(to, rate, context))
        context.point({ group: OPEN, at: percent, label: `${percent} % of peak`, figures })
      }
    }),
}
