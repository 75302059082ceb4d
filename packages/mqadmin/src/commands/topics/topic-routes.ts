/**
 * topicClusterList, allocateMQ and cleanUnusedTopic: list a topic's clusters, preview its queue
 * assignment, and clean up after deleted topics.
 */
import { isReadable, RequestCode } from '@ringledger/protocol'
import { changeBrokers } from '../../client/change.ts'
import { type AdminCommand, brokerOrCluster, OPTION, separated } from '../../client/command.ts'
import { columns } from '../../client/view.ts'
import { clusterBrokers, compare, leaderOf, routeOf } from '../../queries/queries.ts'

export const topicClusterList: AdminCommand<{ topic: string }> = {
  name: 'topicClusterList',
  summary: 'List the clusters that have a topic.',
  options: [OPTION.topic],
  example: 'topicClusterList -t TopicTest',
  async run(admin, { topic }) {
    const { brokers } = await routeOf(admin, topic)
    const clusters = [...new Set(brokers.map(({ cluster }) => cluster))].sort(compare)
    return { json: clusters, sections: [{ kind: 'text', text: clusters.join('\n') }] }
  },
}

export const allocateMQ: AdminCommand<{ topic: string; ipList: readonly string[] }> = {
  name: 'allocateMQ',
  summary: 'Show how the queues of a topic would be assigned to consumers on these hosts.',
  options: [
    OPTION.topic,
    {
      flags: '-i, --ipList <addresses>',
      description: 'addresses of the consumers, separated by commas',
      required: true,
      parse: separated,
    },
  ],
  example: 'allocateMQ -t TopicTest -i 10.0.0.1,10.0.0.2',
  async run(admin, { topic, ipList }) {
    const { queues } = await routeOf(admin, topic)
    const all = queues
      .filter(({ perm }) => isReadable(perm))
      .flatMap(({ brokerName, readQueueNums }) =>
        Array.from({ length: readQueueNums }, (_, queueId) => ({ brokerName, queueId })),
      )
    // Each consumer gets a contiguous range of queues, and the first ones share the remainder.
    const each = Math.floor(all.length / ipList.length)
    const over = all.length % ipList.length
    const parts = ipList.map((address, at) => {
      const first = at * each + Math.min(at, over)
      return { address, queues: all.slice(first, first + each + (at < over ? 1 : 0)) }
    })
    return {
      json: parts,
      sections: [
        {
          kind: 'table',
          columns: columns('Consumer', '>Queues', 'Assignment'),
          rows: parts.map(({ address, queues: own }) => [
            address,
            own.length,
            own.map(({ brokerName, queueId }) => `${brokerName}:${queueId}`).join(' '),
          ]),
          empty: 'no consumer is given',
        },
      ],
    }
  },
}

interface CleanOptions {
  readonly brokerAddr?: string
  readonly cluster?: string
}

export const cleanUnusedTopic: AdminCommand<CleanOptions> = {
  name: 'cleanUnusedTopic',
  summary: "Delete the remains of deleted topics. RingLedger's brokers leave none.",
  options: [
    { flags: '-b, --brokerAddr <address>', description: 'one broker, host:port' },
    { flags: '-c, --cluster <cluster>', description: 'every broker of the cluster' },
  ],
  example: 'cleanUnusedTopic -c RaftCluster',
  async run(admin, { brokerAddr, cluster }) {
    brokerOrCluster({ ...(brokerAddr && { brokerAddr }), ...(cluster && { clusterName: cluster }) })
    const addresses =
      brokerAddr === undefined ? (await clusterBrokers(admin, cluster)).map(leaderOf) : [brokerAddr]
    const question = { code: RequestCode.CLEAN_UNUSED_TOPIC }
    await changeBrokers(admin, addresses, question)
    const text = `success: ${addresses.join(', ')}`
    return { json: { brokers: addresses }, sections: [{ kind: 'text', text }] }
  },
}
