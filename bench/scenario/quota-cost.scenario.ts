/** The cost of a quota that is not reached: two topics of one broker group, in turn. */
import { CLUSTER_NAME } from '../../test/harness/cluster.ts'
import { mqadminAt } from '../../test/harness/mqadmin.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Scenario } from '../suite/scenario.ts'
import { QUEUES, target } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const LIMITED = 'Limited'
const LIMITS = '+quota.send.messages=10000000,+quota.send.bytes=10GiB'

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 without a quota and below one, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: (context) =>
    withBrokers({ nodes: 3, settings: context.settings, queues: QUEUES }, async (cluster) => {
      await mqadminAt(cluster, ['updateTopic', '-c', CLUSTER_NAME, '-t', LIMITED, '-a', LIMITS])
      const address = cluster.addressOf(await cluster.leader())
      const measure = (topic: string, name: string) => (pair: number) =>
        measureRound(cluster, target(address, topic), name, pair, context)
      await comparePairs(context, {
        'no quota': measure(TOPIC, 'no quota'),
        'below a quota': measure(LIMITED, 'below a quota'),
      })
    }),
}
