/** The default run: send throughput, send latency, end-to-end latency and the failover time. */

import { fill } from '../../load/fill.ts'
import { HEADLINE_PER_SECOND } from '../../load/flow/cases.ts'
import { measureFlow } from '../../load/flow/flow.ts'
import { FAILOVER, measureGaps } from '../../load/resilience/gaps.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import { threadCosts } from '../../load/thread-times.ts'
import { median } from '../../reports/median.ts'
import type { Scenario } from '../scenario.ts'
import { measureClosed, QUEUES, target } from './measure-send.ts'

const WINDOW = 64
const COST_MESSAGES = 100_000
const FAILOVERS = 3
const WARMUP_SECONDS = 3

export const scenario: Scenario = {
  title: 'the default run: throughput, end-to-end latency and failover, three replicas',
  plots: [],
  run: async (context) => {
    const group = 'three replicas, 1 KiB messages'
    await withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
      // First, because the disk stays busy for a while after the sends at full speed.
      context.show('end-to-end latency')
      const { p50Ms: endToEndP50Ms = 0, p99Ms: endToEndP99Ms = 0 } = await measureFlow(
        { address: to.address, brokerName: cluster.name },
        {
          messagesPerSecond: HEADLINE_PER_SECOND,
          consumerGroups: 1,
          warmupSeconds: context.quick ? 0.2 : WARMUP_SECONDS,
          seconds: context.seconds,
        },
      )
      context.show('many messages at a time')
      const many = await measureClosed(to, WINDOW, context)
      const messagesPerSecond = many.acknowledgedPerSecond
      context.point({ group, at: 0, label: '4 × 64 in flight', figures: { messagesPerSecond } })
      context.show('CPU time per thread')
      const figures = await threadCosts(cluster.pidOf(await cluster.leader()), () =>
        fill(to.address, to.templates, context.quick ? 1000 : COST_MESSAGES, () => {}),
      )
      context.point({ group: "the leader's CPU time per send", at: 0, label: 'by thread', figures })
      context.show('one message at a time')
      const one = await measureClosed({ ...to, connections: 1 }, 1, context)
      const { p50Ms } = one.latency
      context.point({ group, at: 1, label: 'one message at a time', figures: { p50Ms } })
      context.point({
        group,
        at: 3,
        label: '5,000 msg/s',
        figures: { endToEndP50Ms, endToEndP99Ms },
      })
    })
    const { atEvents } = await measureGaps(FAILOVER, context.quick ? 1 : FAILOVERS, context)
    const figures = { withoutAnswerMs: median(atEvents) }
    context.point({ group, at: 2, label: 'leader killed', figures })
  },
}
