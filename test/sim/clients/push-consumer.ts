/**
 * Java's remoting push consumer as a process: its heartbeat, and the threads that rebalance,
 * prefetch and call the listener. Invariant: it works only on queues that it has been assigned.
 */

import { isRetryTopic, RequestCode } from '@ringledger/protocol'
import { QUEUE_IDS } from '../broker/history.ts'
import { POLL_MS, type Request, type SimClient } from './client.ts'
import { type PushOptions, PushQueue } from './push-queue.ts'

export interface Subscriber
  extends Pick<PushOptions, 'group' | 'broadcasts' | 'filter' | 'subVersion'> {
  /** With its retry topic, if it reads that. */
  readonly topics: readonly string[]
  /** Its `consumeFromWhere`. Default: it names none. */
  readonly from?: 'FIRST' | 'LAST'
}

export function consumerHeartbeat(clientId: string, subscriber: Subscriber): Request {
  const { group, topics, broadcasts, from, filter, subVersion = 0 } = subscriber
  const subscriptionDataSet = topics.map((topic) => {
    const { expression = '*', type = 'TAG' } = (isRetryTopic(topic) ? undefined : filter) ?? {}
    return { topic, subString: expression, expressionType: type, subVersion }
  })
  const consumer = {
    ...{ groupName: group, consumeType: 'CONSUME_PASSIVELY', subscriptionDataSet },
    messageModel: broadcasts ? 'BROADCASTING' : 'CLUSTERING',
    consumeFromWhere: from && `CONSUME_FROM_${from}_OFFSET`,
  }
  const body = { clientID: clientId, consumerDataSet: [consumer], producerDataSet: [] }
  return { code: RequestCode.HEART_BEAT, body }
}

/** The queues of one broker group under a nemesis, where a retry topic has only one. */
export function queuesOf(topics: readonly string[], options: PushOptions): PushQueue[] {
  return topics.flatMap((topic) => {
    return (isRetryTopic(topic) ? [0] : QUEUE_IDS).map((id) => new PushQueue(topic, id, options))
  })
}

export interface Habits extends Pick<PushOptions, 'listener'> {
  isRunning(): boolean
  /** It has no usable route, so it neither rebalances nor pulls. */
  isCutOff?(): boolean
  /** Its listener waits, while it still prefetches. */
  isBlocked?(): boolean
  /** The probability of a crash and a restart before a rebalance, while faults last. */
  readonly crashRate?: number
  /** It does not pause after a pull that was served. */
  readonly pullsAtOnce?: boolean
}

export class PushConsumer {
  readonly #client: SimClient
  readonly #subscriber: Subscriber
  readonly #habits: Habits
  readonly #queues: readonly PushQueue[]

  constructor(client: SimClient, subscriber: Subscriber, habits: Habits) {
    const heartbeat = consumerHeartbeat(client.name, subscriber)
    client.heartbeat = heartbeat
    this.#client = client
    this.#subscriber = subscriber
    this.#habits = habits
    this.#queues = queuesOf(subscriber.topics, {
      ...{ ...subscriber, ask: client.askAt(), listener: habits.listener, heartbeat },
      ...{ pollMs: POLL_MS, pullsCommitFrom: 1, releasesWhenMoved: true },
    })
  }

  start(): void {
    const { isRunning, isCutOff, isBlocked, pullsAtOnce } = this.#habits
    this.#repeat(500, isCutOff, () => this.#rebalance())
    for (const queue of this.#queues) {
      this.#repeat(200, isCutOff, async () => {
        while ((await queue.pull()) !== undefined && pullsAtOnce && isRunning());
      })
      this.#repeat(200, isBlocked, () => queue.work())
    }
  }

  #repeat(pauseMs: number, waits: Habits['isCutOff'], step: () => Promise<unknown>): void {
    this.#client.run(async () => {
      for (; this.#habits.isRunning(); await this.#client.pause(pauseMs)) {
        if (!waits?.()) await step()
      }
    })
  }

  async #rebalance(): Promise<void> {
    const client = this.#client
    if (client.misbehaves(this.#habits.crashRate ?? 0)) {
      for (const queue of this.#queues) queue.drop()
      await client.disconnect()
    }
    const ids = this.#subscriber.broadcasts ? [client.name] : await this.#memberIds()
    if (ids === undefined) return
    for (const queue of this.#queues) {
      if (ids[queue.ext.queueId % ids.length] !== client.name) await queue.release()
      else if (!queue.isAssigned) await queue.assign()
    }
  }

  async #memberIds(): Promise<string[] | undefined> {
    const ext = { consumerGroup: this.#subscriber.group }
    const response = await this.#client.ask({ code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext })
    if (response === undefined) return undefined
    const isListed = response.body.includes(this.#client.name)
    if (isListed) return JSON.parse(response.body.toString()).consumerIdList
    await this.#client.ask(this.#client.heartbeat as Request)
    return undefined
  }
}
