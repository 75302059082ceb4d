/**
 * Applications that stay alive while an operator follows the manual. Owns the promise that every
 * acknowledged message reaches every consumer group, unless the manual says that it is lost.
 */

import {
  formatProperties,
  parseOffsetMessageId,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  type StoredMessage,
} from '@ringledger/protocol'
import * as pop from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { messagesIn, pullRequest, sendRequest } from '../requests.ts'
import { type Request, SimClient } from './client.ts'
import type { Environment, Model } from './environment.ts'
import { nameOf, QUEUE_IDS } from './history.ts'
import { pick } from './settings.ts'

export const ORDERS = 'Orders'
/** `LATE` first connects after the backup, so a restore forgets it. */
export const Reader = {
  PUSH: 'Billing',
  LATE: 'Reporting',
  BROADCAST: 'Caches',
  POP: 'Shipping',
  ORDERED: 'Accounts',
} as const
const PullFlag = { COMMIT: 1, SUSPEND: 2, SUBSCRIPTION: 4 } as const

export interface Order {
  readonly name: string
  readonly askedMs: number
  readonly position: number
}

/** A consumer group, or one broadcasting consumer. */
interface Recipient {
  readonly group: string
  readonly name: string
  /** It is owed the messages that were sent after this time. */
  sinceMs: number
  readonly consumed: Set<string>
  readonly excused: Set<Order>
}

export class Applications implements Model {
  isProducing = true
  isConsuming = true
  readonly #world: Environment
  readonly #orders: Order[] = []
  readonly #recipients: Recipient[] = []
  #sending = 0

  constructor(world: Environment) {
    this.#world = world
    this.startPulling(Reader.PUSH, Reader.PUSH)
    for (const name of ['cache0', 'cache1']) this.startPulling(Reader.BROADCAST, name)
    for (const group of [Reader.POP, Reader.ORDERED]) {
      const client = new SimClient(world, group)
      const recipient = this.#add(group, group, 0)
      client.run(() => this.#pop(client, recipient))
    }
    const producer = new SimClient(world, 'orderProducer')
    producer.run(() => this.#produce(producer))
  }

  missing(): string | undefined {
    if (this.#sending > 0) return 'the producer of orders does not get its last response'
    for (const { name, sinceMs, consumed, excused } of this.#recipients) {
      const lost = this.#orders.find((order) => {
        return order.askedMs >= sinceMs && !consumed.has(order.name) && !excused.has(order)
      })
      if (lost !== undefined) return `${lost.name} was acknowledged, but never reaches ${name}`
    }
    return undefined
  }

  /** The manual says that these of the messages so far are lost, for one or all consumer groups. */
  excuse(isLost: (order: Order) => boolean, group?: string): void {
    for (const recipient of this.#recipients) {
      if (group !== undefined && recipient.group !== group) continue
      for (const order of this.#orders.filter(isLost)) recipient.excused.add(order)
    }
  }

  startPulling(group: string, name: string): void {
    const client = new SimClient(this.#world, name)
    // docs/concepts/delivery.md: "Otherwise the client's `consumeFromWhere` decides, by default for
    // the end of the queue"
    const recipient = this.#add(group, name, group === Reader.LATE ? Number.POSITIVE_INFINITY : 0)
    const queues = QUEUE_IDS.map((queueId) => ({ topic: ORDERS, queueId }))
    if (group === Reader.PUSH) queues.push({ topic: retryTopicOf(group), queueId: 0 })
    client.heartbeat = heartbeatOf(recipient)
    for (const queue of queues) {
      const consumer = new PushConsumer(this.#world, this, client, recipient, queue)
      client.run(() => consumer.run())
    }
  }

  /** A consumer group that the restore has forgotten is owed only what follows. */
  onRestored(): void {
    // docs/operate/disaster-recovery.md: "if the store has no such offset | the first new message,
    // or earlier"
    const late = this.#recipients.find(({ group }) => group === Reader.LATE)
    if (late !== undefined) late.sinceMs = this.#world.loop.nowMs
  }

  #add(group: string, name: string, sinceMs: number): Recipient {
    const recipient = {
      group,
      name,
      sinceMs,
      consumed: new Set<string>(),
      excused: new Set<Order>(),
    }
    this.#recipients.push(recipient)
    return recipient
  }

  async #produce(client: SimClient): Promise<void> {
    const { loop, random } = this.#world
    this.#sending++
    for (let number = 0; this.isProducing; number++) {
      const name = `order-${number}`
      const i = formatProperties(new Map([['UNIQ_KEY', name]]))
      const request = sendRequest(ORDERS, name, { e: pick(random, QUEUE_IDS), i })
      const askedMs = loop.nowMs
      const response = await client.ask(request, name)
      if (response?.code === ResponseCode.SUCCESS) {
        const position = parseOffsetMessageId(response.ext.msgId as string).physicalOffset
        this.#orders.push({ name, askedMs, position })
        this.#world.count('orders')
      }
      await client.pause(40)
    }
    this.#sending--
  }

  async #pop(client: SimClient, { group, consumed }: Recipient): Promise<void> {
    const order = `${group === Reader.ORDERED}`
    const fields = { consumerGroup: group, topic: ORDERS, order, invisibleTime: '1500' }
    for (let attempt = 0; this.isConsuming; attempt++) {
      await client.pause(this.isProducing ? 300 : 50)
      const response = await client.ask(pop.popRequest({ ...fields, attemptId: `${attempt}` }))
      if (response?.code !== ResponseCode.SUCCESS) continue
      // The acknowledgements may reach a restored broker group, with receipts of its original.
      if (this.isProducing) await client.pause(200)
      const acks = pop.poppedIn(response, ORDERS).map((popped) => {
        consumed.add(popped.text)
        return client.ask(pop.ackRequest(popped, group), popped.text)
      })
      await Promise.all(acks)
    }
  }
}

/** One queue of a push consumer, which keeps its offsets as the Java client does. */
class PushConsumer {
  readonly #world: Environment
  readonly #applications: Applications
  readonly #client: SimClient
  readonly #recipient: Recipient
  readonly #queue: { consumerGroup: string; topic: string; queueId: number }
  readonly #broadcasts: boolean
  /** -1: to be loaded. */
  #pullOffset = -1
  /** Only PULL_OFFSET_MOVED lowers it. A broadcasting consumer keeps it in a file. */
  #consumedOffset = 0

  constructor(
    world: Environment,
    applications: Applications,
    client: SimClient,
    recipient: Recipient,
    queue: { topic: string; queueId: number },
  ) {
    this.#world = world
    this.#applications = applications
    this.#client = client
    this.#recipient = recipient
    this.#queue = { consumerGroup: recipient.group, ...queue }
    this.#broadcasts = recipient.group === Reader.BROADCAST
  }

  async run(): Promise<void> {
    const client = this.#client
    while (this.#applications.isConsuming) {
      await client.pause(100)
      // Meanwhile the queue may grow past an offset from before a restore.
      if (this.#sometimes(0.06)) await client.pause(2_000)
      if (this.#sometimes(0.03)) await this.#release()
      if (this.#pullOffset < 0) await this.#load()
      if (this.#pullOffset >= 0) await this.#pull()
      if (this.#sometimes(0.1)) await this.#commit()
    }
  }

  #sometimes(probability: number): boolean {
    return this.#applications.isProducing && this.#world.random() < probability
  }

  /** As at a shutdown or rebalance. */
  async #release(): Promise<void> {
    await this.#commit()
    this.#pullOffset = -1
  }

  async #commit(): Promise<void> {
    if (this.#broadcasts || this.#pullOffset < 0) return
    const ext = { ...this.#queue, commitOffset: this.#consumedOffset }
    await this.#client.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext }, `${ext.commitOffset}`)
  }

  async #load(): Promise<void> {
    const client = this.#client
    const ext = this.#queue
    if (!this.#broadcasts) {
      let response = await client.ask({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
      if (response?.code === ResponseCode.QUERY_NOT_FOUND) {
        const { GET_MAX_OFFSET, GET_MIN_OFFSET } = RequestCode
        const isLate = ext.consumerGroup === Reader.LATE
        response = await client.ask({ code: isLate ? GET_MAX_OFFSET : GET_MIN_OFFSET, ext })
      }
      if (response?.code !== ResponseCode.SUCCESS) return
      this.#consumedOffset = Number(response.ext.offset)
    }
    this.#pullOffset = this.#consumedOffset
  }

  async #pull(): Promise<void> {
    const client = this.#client
    const commits = !this.#broadcasts && this.#consumedOffset > 0
    const request = pullRequest({
      ...{ ...this.#queue, queueOffset: this.#pullOffset, commitOffset: this.#consumedOffset },
      ...{ maxMsgNums: 8, suspendTimeoutMillis: 800 },
      sysFlag: PullFlag.SUSPEND | (commits ? PullFlag.COMMIT : 0),
    })
    const about = `${this.#queue.topic}/${this.#queue.queueId} at ${this.#pullOffset}`
    const address = this.#sometimes(0.1) ? client.anyReplica() : undefined
    const response = await client.ask(request, about, address)
    if (response?.code === ResponseCode.SUBSCRIPTION_NOT_EXIST) {
      await client.ask(client.heartbeat as Request)
    }
    if (response?.ext.nextBeginOffset === undefined) return
    const next = Number(response.ext.nextBeginOffset)
    if (response.code === ResponseCode.PULL_OFFSET_MOVED) {
      this.#consumedOffset = next
      return await this.#release()
    }
    for (const message of messagesIn(response.body)) {
      await this.#consume(message)
    }
    this.#pullOffset = next
    this.#consumedOffset = Math.max(this.#consumedOffset, next)
  }

  /** Some messages become dead letters, and count only when the operator has resent them. */
  async #consume(message: StoredMessage): Promise<void> {
    const name = nameOf(message)
    const { consumerGroup: group, topic } = this.#queue
    if (group === Reader.PUSH && topic === ORDERS && this.#sometimes(0.1)) {
      const ext = { offset: message.physicalOffset, group, delayLevel: -1, originMsgId: name }
      const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
      if ((await this.#client.ask(request, name))?.code === ResponseCode.SUCCESS) return
    }
    this.#recipient.consumed.add(name)
  }
}

export function heartbeatOf({ group, name }: Pick<Recipient, 'group' | 'name'>): Request {
  const topics = group === Reader.PUSH ? [ORDERS, retryTopicOf(group)] : [ORDERS]
  const consumer = {
    groupName: group,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: group === Reader.BROADCAST ? 'BROADCASTING' : 'CLUSTERING',
    consumeFromWhere: `CONSUME_FROM_${group === Reader.LATE ? 'LAST' : 'FIRST'}_OFFSET`,
    subscriptionDataSet: topics.map((topic) => ({ topic, subString: '*', subVersion: 0 })),
  }
  return { code: RequestCode.HEART_BEAT, body: { clientID: name, consumerDataSet: [consumer] } }
}
