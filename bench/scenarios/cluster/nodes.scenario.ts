/** Compares one replica with three replicas, each with SYNC_FLUSH and ASYNC_FLUSH. */
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { Scenario } from '../scenario.ts'
import { PEAK_PLOT_METRICS, peakAndLatency, QUEUES, target } from './measure-send.ts'

const NODES = [1, 3] as const
const FLUSHES = ['SYNC_FLUSH', 'ASYNC_FLUSH'] as const

export const scenario: Scenario = {
  title:
    'peak, and latency at 50 % and 80 % of it: one replica and three, SYNC_FLUSH and ASYNC_FLUSH',
  plots: [{ title: 'Peak by replicas', x: 'replicas', figures: PEAK_PLOT_METRICS }],
  run: async (context) => {
    const peaks = new Map<string, number>()
    for (const flushDiskType of FLUSHES) {
      for (const nodes of NODES) {
        context.show(`${flushDiskType}, ${nodes} nodes: starting`)
        const options = { nodes, settings: { flushDiskType }, queues: QUEUES }
        const peak = await withBrokers(options, async (cluster) => {
          const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
          const label = nodes === 1 ? 'one replica' : 'three replicas'
          return await peakAndLatency(to, { group: flushDiskType, at: nodes, label }, context)
        })
        peaks.set(`${flushDiskType} ${nodes}`, peak)
      }
    }
    const peakOf = (name: string): number => peaks.get(name) ?? Number.NaN
    context.ratio('three nodes / one, SYNC_FLUSH', peakOf('SYNC_FLUSH 3') / peakOf('SYNC_FLUSH 1'))
    context.ratio(
      'SYNC_FLUSH / ASYNC_FLUSH, three nodes',
      peakOf('SYNC_FLUSH 3') / peakOf('ASYNC_FLUSH 3'),
    )
  },
}
