/**
 * The cost of deduplication (`store.once=true`): two topics of one broker group,
 * measured in turn. Each message has a key of its own, as with RocketMQ's clients.
 */
import { createTopics } from '../load/topics.ts'
import { withBrokers } from '../resilience/group.ts'
import { CHANGING_KEY, sendTemplate } from '../resilience/send-connection.ts'
import type { Scenario } from '../suite/scenario.ts'
import { BODY_BYTES, CONNECTIONS, QUEUES } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const TOPICS = { ordinary: '', once: '+store.once=true' }

export const scenario: Scenario = {
  title:
    'the throughput at 4 x 64 to an ordinary topic and to one with store.once, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const address = cluster.addressOf(await cluster.leader())
      const measures = Object.entries(TOPICS).map(async ([topic, attributes]) => {
        await createTopics(address, [topic], QUEUES, attributes)
        const templates = Array.from({ length: QUEUES }, (_, queueId) => {
          const place = { topic, queues: QUEUES, queueId, bodyBytes: BODY_BYTES }
          return sendTemplate({ ...place, properties: CHANGING_KEY })
        })
        const measure = (pair: number): Promise<number> =>
          measureRound(
            cluster,
            { address, templates, connections: CONNECTIONS },
            topic,
            pair,
            context,
          )
        return [topic, measure] as const
      })
      await comparePairs(context, Object.fromEntries(await Promise.all(measures)))
    })
  },
}
