/** The producer and the consumers of a drill, which remember each message that they have handled. */

import assert from 'node:assert/strict'
import { ResponseCode } from '@ringledger/protocol'
import { APPLICATION } from '../broker/settings.ts'
import { sendOf } from '../clients/producer.ts'
import { consumerHeartbeat } from '../clients/push-consumer.ts'
import { PushQueue } from '../clients/push-queue.ts'
import { Client } from '../clients/script-client.ts'
import type { Broker, Cluster } from '../model/cluster.ts'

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
    const fields = { c: 'TBW102', d: QUEUES, e: queueId, f: sysFlag, g: broker.loop.wallMs() }
    const request = sendOf(topic, [{ body, properties }], fields)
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
    const heartbeat = consumerHeartbeat(this.clientId, {
      ...{ group: this.group, topics: this.#topics, from: 'FIRST' },
      ...{ filter: { expression: this.expression }, subVersion: this.#cluster.loop.wallMs() },
    })
    for (const { address } of this.#brokers) await this.client.ask(address, heartbeat)
  }

  /** Consumes all that the routes offer, and stays connected. */
  async consume(): Promise<void> {
    await this.connect()
    for (const broker of this.#brokers) {
      for (const topic of this.#topics) {
        const { readable = 0 } = (await this.client.queuesOf(broker, topic)) ?? {}
        for (let id = 0; id < readable; id++) await this.#drain(broker, topic, id)
      }
    }
  }

  stop(): Promise<void> {
    return this.client.close()
  }

  get #brokers(): Broker[] {
    return this.#cluster.brokers.filter(({ leader }) => leader !== undefined)
  }

  get #topics(): string[] {
    return [this.topic, `%RETRY%${this.group}`]
  }

  async #drain({ address }: Broker, topic: string, queueId: number): Promise<void> {
    const queue = new PushQueue(topic, queueId, {
      ...{ ask: this.client.askAt(address), group: this.group, subVersion: 1 },
      filter: { expression: topic === this.topic ? this.expression : '*', type: 'TAG' },
      listener: async (message) => {
        if (!this.isFailing) this.received.add(`${message.body}`.trimEnd())
        else assert.ok(await queue.sendBack(message, -1, { originTopic: this.topic }))
      },
    })
    await queue.drain({ onProgress: () => queue.commit() })
  }
}
