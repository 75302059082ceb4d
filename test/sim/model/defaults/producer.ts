/** Sends messages, and answers check-backs while it runs. Every local transaction has committed. */
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { APPLICATION } from '../../broker/settings.ts'
import type { Fields, Request } from '../../clients/client.ts'
import { checkedHalfOf, endOf, halfOf, producerHeartbeat, sendOf } from '../../clients/producer.ts'
import { Client } from '../../clients/script-client.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { HOUR_MS } from '../setup.ts'
import { reached } from '../suspects.ts'
import { one } from '../templates.ts'
import type { Books, Message } from './books.ts'
import { CAPACITY_SEGMENTS, type Disks } from './disks.ts'
import { Situation } from './situations.ts'

/** Nobody reads it. */
export const FILLER_TOPIC = 'Filler'
const FILLER = 'x'.repeat(3_500)
const FILLERS_PER_SEGMENT = 4
const TAGS = ['A', 'A', 'B', 'C']
const HEARTBEAT_MS = 5_000
const DELAYS_MS: Readonly<Record<string, number>> = {
  soon: 2_000,
  timer: 70 * HOUR_MS,
  delayed: 2 * HOUR_MS,
}
const LONGEST_LEVEL = '18'

export class Producer {
  /** Of its sends, without the other traffic. */
  count = 0
  readonly #cluster: Cluster
  readonly #books: Books
  readonly #disks: Disks
  /** It sends no heartbeats, so it gets no check-backs. */
  readonly #sender: Client
  #checked: Client | undefined
  readonly #transactions = new Map<string, Message>()
  readonly #waiting: { message: Message; isSegmentGone: () => boolean }[] = []

  constructor(cluster: Cluster, books: Books, disks: Disks) {
    this.#cluster = cluster
    this.#books = books
    this.#disks = disks
    this.#sender = new Client(cluster, 'sender', APPLICATION)
  }

  /** `kind`: `plain`, `commit`, `open`, or one of `DELAYS_MS`. */
  async send(broker: Broker, topic: string, queueId: number, kind: string): Promise<void> {
    const { loop, random } = this.#cluster
    const tag = one(random, TAGS)
    const [name, sentMs] = [`${tag}${++this.count}`, loop.wallMs()]
    const isHalf = kind === 'commit' || kind === 'open'
    const dueMs = isHalf ? Number.POSITIVE_INFINITY : sentMs + (DELAYS_MS[kind] ?? 0)
    const message: Message = { name, topic, sentMs, dueMs, isTransactional: isHalf }
    const properties: Record<string, string> = { UNIQ_KEY: name, TAGS: tag }
    if (isHalf) Object.assign(properties, { TRAN_MSG: 'true', PGROUP: 'P' })
    else if (kind === 'delayed') properties.DELAY = LONGEST_LEVEL
    else if (kind in DELAYS_MS) properties.TIMER_DELIVER_MS = `${dueMs}`
    if (isHalf) this.#transactions.set(name, message)
    const fields = { e: queueId, g: sentMs }
    const response = await this.#ask(broker, sendOf(topic, [{ body: name, properties }], fields))
    if (response?.code !== ResponseCode.SUCCESS) return
    this.#books.onAcknowledged(message)
    this.#waiting.push({ message, isSegmentGone: this.#disks.watch(broker) })
    if (kind === 'commit') await this.#commit(this.#sender, broker.address, name, halfOf(response))
  }

  /** Other traffic. Returns the remark of the rejection that has ended it early. */
  async fill(broker: Broker, segments: number = CAPACITY_SEGMENTS): Promise<string | undefined> {
    const request = sendOf(FILLER_TOPIC, [{ body: FILLER, properties: {} }])
    for (let left = segments * FILLERS_PER_SEGMENT; left > 0; left--) {
      const response = await this.#ask(broker, request)
      if (response?.code !== ResponseCode.SUCCESS) return response?.remark ?? 'no response'
    }
    return undefined
  }

  async start(): Promise<void> {
    if (this.#checked !== undefined) return
    const { brokers, loop } = this.#cluster
    const client = new Client(this.#cluster, 'producer', APPLICATION)
    this.#checked = client
    client.onRequest = (command, address) => {
      if (command.code !== RequestCode.CHECK_TRANSACTION_STATE) return
      void this.#commit(client, address, command.ext.msgId as string, checkedHalfOf(command))
    }
    for (; this.#checked === client; await loop.pass(HEARTBEAT_MS)) {
      for (const { leader, address } of brokers) {
        if (leader === undefined || this.#checked !== client) continue
        await client.ask(address, producerHeartbeat(client.name)).catch(() => {})
      }
    }
  }

  async stop(): Promise<void> {
    const client = this.#checked
    this.#checked = undefined
    await client?.close().catch(() => {})
  }

  noteMoves(): void {
    for (const { message, isSegmentGone } of this.#waiting) {
      if (message.dueMs <= this.#cluster.loop.wallMs() || !isSegmentGone()) continue
      reached.add(message.isTransactional ? Situation.movedTransaction : Situation.movedTimer)
    }
  }

  async #commit(client: Client, address: string, name: string, half: Fields): Promise<void> {
    const message = this.#transactions.get(name) as Message
    message.dueMs = Math.min(message.dueMs, this.#cluster.loop.wallMs())
    await client.ask(address, endOf(name, true, half)).catch(() => {})
  }

  async #ask(broker: Broker, request: Request): Promise<RemotingCommand | undefined> {
    if (broker.leader === undefined) return undefined
    const response = await this.#sender.ask(broker.address, request).catch(() => undefined)
    if (response?.remark?.includes('disk is full')) {
      const isByOthers = this.#disks.isFilledByOthers(broker)
      reached.add(isByOthers ? Situation.fullByOthers : Situation.fullByLog)
    }
    return response
  }
}
