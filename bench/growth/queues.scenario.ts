/** The cost of queues: up to 100,000 in topics of eight queues, with messages in all of them. */
import { fill } from '../load/fill.ts'
import { createTopics } from '../load/topics.ts'
import { withBrokers } from '../resilience/group.ts'
import { sendTemplates } from '../resilience/send-connection.ts'
import type { Scenario } from '../suite/scenario.ts'
import { costPlots, measureCost } from './cost.ts'

const QUEUES = 8
const BODY_BYTES = 128
const TOPICS: readonly number[] = [1, 10, 100, 1250, 12_500]
/** Messages written to each queue, so that each has a file. */
const MESSAGES = 4

export const scenario: Scenario = {
  title: 'throughput, memory and start with 8 to 100,000 queues, all with messages, one replica',
  plots: costPlots('queues'),
  run: (context) =>
    withBrokers({ nodes: 1, settings: {}, queues: QUEUES }, async (cluster) => {
      const topics: string[] = []
      for (const count of context.quick ? [10] : TOPICS) {
        const address = cluster.addressOf(await cluster.leader())
        const more = Array.from({ length: count - topics.length }, (_, at) => {
          return `Topic${topics.length + at}`
        })
        context.show(`creating ${count} topics`)
        await createTopics(address, more, QUEUES)
        topics.push(...more)
        const templates = topics.flatMap((topic) => sendTemplates(topic, BODY_BYTES, QUEUES))
        await fill(address, templates, templates.length * MESSAGES, (sent) =>
          context.show(`${count} topics, ${sent} messages`),
        )
        const label = `${templates.length.toLocaleString('en-US')} queues`
        const figures = await measureCost(cluster, templates, context)
        context.point({ group: 'one replica', at: templates.length, label, figures })
      }
    }),
}
