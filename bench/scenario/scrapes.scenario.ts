/** The cost of Prometheus scraping every replica once a second. */
import type { Cluster } from '../../test/harness/cluster.ts'
import { createTopics } from '../load/topics.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Scenario } from '../suite/scenario.ts'
import { QUEUES, target } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const TOPICS = 10_000
const QUICK_TOPICS = 10
const EVERY_MS = 1000

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 with a metrics scrape every second, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
      const count = context.quick ? QUICK_TOPICS : TOPICS
      context.show(`creating ${count} topics`)
      const topics = Array.from({ length: count }, (_, number) => `Idle${number}`)
      await createTopics(to.address, topics, 1)
      await comparePairs(context, {
        alone: (pair) => measureRound(cluster, to, 'alone', pair, context),
        'with scrapes': async (pair) => {
          let last = Promise.resolve()
          const timer = setInterval(() => {
            last = scrape(cluster)
          }, EVERY_MS)
          try {
            return await measureRound(cluster, to, 'with scrapes', pair, context)
          } finally {
            clearInterval(timer)
            await last
          }
        },
      })
    })
  },
}

/** Each replica says in its log where its metrics are. @throws Error when one gives none */
async function scrape(cluster: Cluster): Promise<void> {
  for (const id of cluster.ids) {
    const [, url] = /metrics at (\S+)/.exec(cluster.logOf(id)) ?? []
    if (url === undefined) throw new Error(`${id} has no metrics`)
    const response = await fetch(url)
    await response.text()
    if (!response.ok) throw new Error(`${url}: ${response.status}`)
  }
}
