/** Kills the leader under load, like `node bench/resilience.ts failover`. */
import { measureFailover } from '../resilience/failover.ts'
import type { Quantiles } from '../resilience/gaps.ts'
import type { Settings } from '../resilience/outcome.ts'
import type { MetricsSnapshot, Scenario } from '../suite/scenario.ts'

const TIMES = 5

export const scenario: Scenario = {
  title: 'time without acknowledgements when the leader is killed, at 2,000 messages per second',
  plots: [],
  run: async (context) => {
    const settings: Settings = {
      times: context.quick ? 1 : TIMES,
      bodyBytes: 1024,
      connections: 4,
      window: 16,
      rate: 2000,
      brokerSettings: {},
      missedBytes: 0,
      baseSeconds: 0,
    }
    const { figures } = await measureFailover(settings, context.show)
    const { gapMs, betweenEventsMs } = figures as Record<'gapMs' | 'betweenEventsMs', Quantiles>
    const group = 'three replicas'
    context.point({ group, at: 0, label: 'gap at a failover', figures: gapResults(gapMs) })
    context.point({ group, at: 0, label: 'between them', figures: gapResults(betweenEventsMs) })
  },
}

function gapResults({ count, p50, max }: Quantiles): MetricsSnapshot {
  return { times: count, p50Ms: p50, maxMs: max }
}
