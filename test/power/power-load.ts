/** A load of varied messages, and a consumer group whose offsets are committed meanwhile. */
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/name-server.ts'
import type { Requester } from '../harness/queue-reads.ts'
import { accepted, Load, type LoadOptions } from '../load/load.ts'
import { QUEUES } from '../load/record.ts'

export const CONSUMER_GROUP = 'power-loss-group'
/** Nobody deletes the topic or the consumer group. */
const NOT_THERE = new RegExp(
  `code (${ResponseCode.TOPIC_NOT_EXIST}|${ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST}) `,
)

/** Creates the topic and the consumer group that a load uses. */
export async function prepareGroup(cluster: Cluster, topic: string): Promise<void> {
  await cluster.createTopic(topic, QUEUES)
  const leader = cluster.addressOf(await cluster.leader())
  const body = jsonBody({ groupName: CONSUMER_GROUP })
  await ask(leader, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
}

/** What is known of the committed offset of one queue. */
export interface CommittedOffset {
  /** The acknowledged offset. A smaller one must never be seen again. */
  acknowledged: number
  /** The highest offset that was sent, acknowledged or not. A larger one must never be seen. */
  sent: number
}

export class PowerLoad extends Load {
  readonly offsets: readonly CommittedOffset[] = this.record.ends.map(() => {
    return { acknowledged: 0, sent: 0 }
  })

  constructor(options: LoadOptions) {
    super({ ...options, bodyBytes: 'varied', timeoutMs: 2_000, fatal: NOT_THERE })
    this.repeat(this.offsets.map((_, at) => (client, limitMs) => this.#commit(client, limitMs, at)))
  }

  async #commit(client: Requester, timeoutMs: number, queueId: number): Promise<boolean> {
    const { topic, ends } = this.record
    const known = this.offsets[queueId]!
    const offset = ends[queueId]!
    if (offset <= known.acknowledged) return false
    known.sent = offset
    const ext = { consumerGroup: CONSUMER_GROUP, topic, queueId, commitOffset: offset }
    accepted(await client.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext }, timeoutMs))
    known.acknowledged = offset
    return true
  }
}
