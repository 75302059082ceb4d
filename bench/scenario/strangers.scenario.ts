/**
 * What clients notice of connections that are of no use: 200 that begin to speak TLS and never
 * finish, and 200 that send garbage. Each comes back a second after the broker has closed it.
 */
import { Strangers } from '../../test/load/strangers.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Scenario } from '../suite/scenario.ts'
import { QUEUES, target } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const COUNT = 200
const RETURN_MS = 1000

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 beside 400 useless connections, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
      await comparePairs(context, {
        alone: (pair) => measureRound(cluster, to, 'alone', pair, context),
        'with strangers': async (pair) => {
          const strangers = await Strangers.come({
            address: to.address,
            count: COUNT,
            returnAfterMs: RETURN_MS,
          })
          try {
            return await measureRound(cluster, to, 'with strangers', pair, context)
          } finally {
            strangers.leave()
          }
        },
      })
    })
  },
}
