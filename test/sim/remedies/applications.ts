/** The producer and the consumers of a drill, which remember each message that they have handled. */

import assert from 'node:assert/strict'
import { RequestCode, ResponseCode, type StoredMessage } from '@ringledger/protocol'
import { propertiesOf } from '../broker/producers.ts'
import { APPLICATION } from '../broker/settings.ts'
import { Client } from '../model/client.ts'
import type { Broker, Cluster } from '../model/cluster.ts'
import { messagesIn, pullFields, sendRequest } from '../requests.ts'

export const TOPIC = 'Orders'
export const GROUP = 'Billing'
export const QUEUES = 2

export interface SendOptions {
  readonly topic?: string
  readonly queueId?: number
  readonly sizeBytes?: number
  readonly properties?: Readonly<Record<string, string>>
  readonly sysFlag?: number
}

export class Producer {
  readonly client: Client
  /** The topic of each acknowledged message, by its name. */
  readonly acknowledged: Map<string, string> = new Map()
  #count = 0

  constructor(cluster: Cluster) {
    this.client = new Client(cluster, 'producer', APPLICATION)
  }

  async send(broker: Broker, count: number, options: SendOptions = {}): Promise<void> {
    for (let at = 0; at < count; at++) assert.equal(await this.trySend(broker, options), '')
  }

  /** Resolves with the reason for a rejection, or with ''. */
  async trySend(broker: Broker, options: SendOptions = {}): Promise<string> {
    const { topic = TOPIC, sizeBytes = 0, sysFlag = 0 } = options
    const name = `m${++this.#count}`
    const { queueId = this.#count % QUEUES } = options
    const body = name.padEnd(sizeBytes)
    const properties = { UNIQ_KEY: name, TAGS: 'A', ...options.properties }
    const request = sendRequest(topic, body, {
      ...{ c: 'TBW102', d: QUEUES, e: queueId, f: sysFlag },
      ...{ g: broker.loop.wallMs(), i: propertiesOf({ properties }) },
    })
    const { code, remark } = await this.client.ask(broker.address, request)
    if (code !== ResponseCode.SUCCESS) return `${code} ${remark}`
    this.acknowledged.set(name, topic)
    return ''
  }
}

/** A push consumer, which reads all queues of its topic and its retries. */
export class Consumer {
  readonly group: string
  readonly topic: string
  readonly client: Client
  readonly received: Set<string> = new Set()
  clientId: string
  expression = '*'
  /** It makes a dead letter of every message. */
  isFailing = false
  /** The messages that a command has reported as lost, and that the accounting does not show. */
  reportedLosses = 0
  readonly #cluster: Cluster

  constructor(cluster: Cluster, group: string, topic: string) {
    this.#cluster = cluster
    this.group = group
    this.topic = topic
    this.clientId = `${group}-client`
    this.client = new Client(cluster, this.clientId, APPLICATION)
  }

  /** Sends a heartbeat to every leader. */
  async connect(): Promise<void> {
    const subscriptionDataSet = this.#subscriptions.map(([topic, subString]) => {
      return { topic, subString, expressionType: 'TAG', subVersion: this.#cluster.loop.wallMs() }
    })
    const consumer = {
      ...{ groupName: this.group, consumeType: 'CONSUME_PASSIVELY', subscriptionDataSet },
      ...{ messageModel: 'CLUSTERING', consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET' },
    }
    const body = { clientID: this.clientId, consumerDataSet: [consumer], producerDataSet: [] }
    for (const { address } of this.#brokers) {
      await this.client.ask(address, { code: RequestCode.HEART_BEAT, body })
    }
  }

  /** Consumes all that the routes offer, and stays connected. */
  async consume(): Promise<void> {
    await this.connect()
    for (const broker of this.#brokers) {
      for (const [topic, expression] of this.#subscriptions) {
        const { readable = 0 } = (await this.client.queuesOf(broker, topic)) ?? {}
        for (let id = 0; id < readable; id++) await this.#pullQueue(broker, topic, id, expression)
      }
    }
  }

  stop(): Promise<void> {
    return this.client.close()
  }

  get #brokers(): Broker[] {
    return this.#cluster.brokers.filter(({ leader }) => leader !== undefined)
  }

  get #subscriptions(): [topic: string, expression: string][] {
    return [
      [this.topic, this.expression],
      [`%RETRY%${this.group}`, '*'],
    ]
  }

  async #pullQueue({ address }: Broker, topic: string, queueId: number, subscription: string) {
    const ask = (code: number, fields: object) => {
      const ext = { consumerGroup: this.group, topic, queueId, ...fields }
      return this.client.ask(address, { code, ext })
    }
    let queueOffset = Number((await ask(RequestCode.QUERY_CONSUMER_OFFSET, {})).ext.offset ?? 0)
    for (;;) {
      const fields = pullFields({ queueOffset, subscription, expressionType: 'TAG', subVersion: 1 })
      const { ext, body } = await ask(RequestCode.PULL_MESSAGE, fields)
      if (ext.nextBeginOffset === undefined) return
      for (const message of messagesIn(body)) await this.#handle(address, message)
      const commitOffset = Number(ext.nextBeginOffset)
      await ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset })
      if (commitOffset === queueOffset) return
      queueOffset = commitOffset
    }
  }

  async #handle(address: string, { body, physicalOffset: offset }: StoredMessage): Promise<void> {
    if (!this.isFailing) return void this.received.add(`${body}`.trimEnd())
    const ext = { offset, group: this.group, delayLevel: -1, originTopic: this.topic }
    const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
    assert.equal((await this.client.ask(address, request)).code, ResponseCode.SUCCESS)
  }
}
