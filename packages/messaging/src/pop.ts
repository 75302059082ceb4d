/**
 * The requests of a POP consumer for one broker group. Invariants: a message's requests are sent
 * one after another, because Apache's broker ignores an outdated receipt; and one request with
 * acknowledgements is in flight, so that they take effect in order.
 */
import { randomUUID } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import { setImmediate } from 'node:timers'
import {
  isDlqTopic,
  isUnknownCaller,
  MAX_REASON_LENGTH,
  ORDERED_SUSPEND_FIELD,
  orderLevelOf,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
  retryBackoffOf,
  retryTopicOf,
  type StoredMessage,
  type SubscriptionGroupConfig,
  versionName,
} from '@ringledger/protocol'
import { type ConsumeOptions, MessagingError } from './api.ts'
import type { Request } from './connection.ts'
import { isMissing, rejection } from './errors.ts'
import { idOf, storedIn } from './message.ts'
import { MAX_RETRY_DELAY_MS } from './outcomes.ts'
import type { Route } from './route.ts'

export interface Subscription {
  readonly consumerGroup: string
  /** By it, a broker knows for how long this consumer wants the messages of its filter. */
  readonly clientId: string
  readonly expType: 'TAG' | 'SQL92'
  readonly exp: string
  readonly initMode: 0 | 1
  readonly invisibleTime: number
}

/** With the names of a batch acknowledgement. The messages of a pop share one for each queue. */
interface PopReceipt {
  /** 0 for the topic itself, and 1 or 2 for a retry topic. */
  readonly r: string
  readonly q: number
  /** The first offset, the pop time, the invisible time and the revive queue. */
  readonly so: number
  readonly pt: number
  readonly it: number
  readonly rq: number
}

export interface Popped {
  readonly source: Source
  readonly stored: StoredMessage
  receipt: PopReceipt
  attempt: number
  /** Monotonic. */
  hiddenUntilMs: number
  /** Never rejects. */
  renewal: Promise<void> | undefined
}

/** Why a message is hidden anew. `suspend`: its delivery does not count as an attempt. */
export interface Hiding {
  readonly suspend?: boolean
  readonly failed?: boolean
}

export const MAX_POP_MESSAGES = 32
/** A long poll cannot be cancelled, so `close` waits this long for its messages. */
const POLL_MS = 1_000
const REQUEST_MS = 10_000
const CONFIG_MS = 30_000
const MAX_ACKS = 1_024
/** Brokers reject a larger bit set. */
const MAX_BITS = 1_024
const EMPTY: readonly number[] = [ResponseCode.POLLING_TIMEOUT, ResponseCode.PULL_NOT_FOUND]
/** The default of `messageDelayLevel`, in seconds. */
const DELAY_LEVELS = [
  1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200,
]

export class Source {
  readonly brokerName: string
  /** Of the consumer group; known before the first pop. */
  config: Partial<SubscriptionGroupConfig> = {}
  /** Otherwise the broker counts an attempt for every ordered message that it delivers again. */
  suspendsOrdered = false
  /** A pop has succeeded, so the consumer group has its start offsets. */
  hasPopped = false
  /** Whether the last pop may have left messages behind. */
  hasBacklog = false
  pops = 0
  failures = 0
  readonly #route: Route
  readonly #subscription: Subscription
  readonly #order: ConsumeOptions['order']
  /** Of the ordered pops whose responses were lost. Their repetition gets the same messages. */
  readonly #attemptIds: string[] = []
  #configUntilMs = 0
  #nextAcks: { readonly messages: Popped[]; readonly done: Promise<unknown> } | undefined
  #lastAcks: Promise<unknown> = Promise.resolve()

  constructor(
    route: Route,
    brokerName: string,
    subscription: Subscription,
    order: ConsumeOptions['order'],
  ) {
    this.#order = order
    this.#route = route
    this.brokerName = brokerName
    this.#subscription = subscription
  }

  get orderLevel(): 'queue' | 'key' | undefined {
    return orderLevelOf(this.config as SubscriptionGroupConfig)
  }

  get maxAttempts(): number {
    const { retryMaxTimes = -1 } = this.config
    return retryMaxTimes >= 0 ? retryMaxTimes + 1 : Number.POSITIVE_INFINITY
  }

  delayMsAfter(attempt: number): number {
    const backoff = retryBackoffOf(this.config.groupRetryPolicy)
    if (backoff.kind === 'exponential') {
      return Math.min(backoff.initialMs * backoff.multiplier ** (attempt - 1) || 0, backoff.maxMs)
    }
    const delaysMs =
      backoff.kind === 'listed' ? backoff.delaysMs : DELAY_LEVELS.map((one) => one * 1_000)
    return delaysMs[Math.min(attempt, delaysMs.length) - 1] as number
  }

  async pop(maxMsgNums: number, waits: boolean): Promise<Popped[]> {
    const connection = await this.#route.leaderOf(this.brokerName)
    if (performance.now() >= this.#configUntilMs) {
      const ext = { group: this.#subscription.consumerGroup }
      const code = RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG
      this.#configure(await connection.request({ code, ext }, REQUEST_MS))
    }
    const order = this.orderLevel !== undefined
    const attemptId = order ? (this.#attemptIds.pop() ?? randomUUID()) : undefined
    const wanted = {
      maxMsgNums,
      order,
      attemptId,
      pollTime: waits ? POLL_MS : 0,
      // Apache's broker then uses its own clock. It drops a pop that seems older than its poll.
      bornTime: 0,
    }
    const place = { topic: this.#route.topic, bname: this.brokerName, queueId: -1 }
    const request = {
      code: RequestCode.POP_MESSAGE,
      ext: { ...this.#subscription, ...place, ...wanted },
    }
    try {
      // The process may be paused before it reads the response.
      const poppedByMs = performance.now() + wanted.pollTime
      const response = await connection.request(request, REQUEST_MS)
      const isEmpty = EMPTY.includes(response.code)
      if (!isEmpty && response.code !== 0) throw rejection(this.brokerName, response)
      const messages = isEmpty ? [] : this.#messagesIn(response, poppedByMs)
      this.hasPopped = true
      const hasRest = messages.length > 0 && Number(response.ext.restNum) > 0
      this.hasBacklog = hasRest || messages.length === maxMsgNums
      return messages
    } catch (error) {
      if (attemptId !== undefined) this.#attemptIds.push(attemptId)
      throw error
    }
  }

  /** Resolves when the broker has confirmed it. */
  acknowledge(message: Popped): Promise<unknown> {
    if (this.#nextAcks === undefined || this.#nextAcks.messages.length === MAX_ACKS) {
      const messages: Popped[] = []
      const done = this.#sendAcks(messages, this.#lastAcks)
      this.#nextAcks = { messages, done }
      this.#lastAcks = done.catch(() => {})
    }
    this.#nextAcks.messages.push(message)
    return this.#nextAcks.done
  }

  async hide(message: Popped, forMs: number, hiding: Hiding = {}): Promise<void> {
    await message.renewal
    const { r, q, so, pt, it, rq } = message.receipt
    const { consumerGroup, clientId } = this.#subscription
    const { queueOffset: offset } = message.stored
    const retryTopic = `${retryTopicOf(consumerGroup)}${r === '1' ? '_' : '+'}${this.#route.topic}`
    const invisibleTime = Math.max(1, Math.min(Math.ceil(forMs), MAX_RETRY_DELAY_MS))
    const extraInfo = [so, pt, it, rq, r, this.brokerName, q, offset].join(' ')
    const place = { topic: r === '0' ? this.#route.topic : retryTopic, queueId: q, offset }
    const ext = {
      ...place,
      consumerGroup,
      clientId,
      bname: this.brokerName,
      extraInfo,
      invisibleTime,
      ...hiding,
    }
    const sentMs = performance.now()
    const request = { code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME, ext }
    message.receipt = receiptOf(r, q, offset, await this.#call(request, message.hiddenUntilMs))
    message.hiddenUntilMs = sentMs + invisibleTime
  }

  /** Consumers with other filters then stop waiting for this one. If it fails, they wait longer. */
  leave(): void {
    const { consumerGroup, clientId: clientID } = this.#subscription
    const request = { code: RequestCode.UNREGISTER_CLIENT, ext: { consumerGroup, clientID } }
    this.#route
      .leaderOf(this.brokerName)
      .then((connection) => connection.request(request, REQUEST_MS))
      .catch(() => {})
  }

  /** The message must be acknowledged afterwards. */
  writeDeadLetter({ stored, hiddenUntilMs }: Popped, reason?: string): Promise<unknown> {
    const origin = {
      offset: stored.physicalOffset,
      originMsgId: idOf(stored),
      originTopic: this.#route.topic,
      reason: reason?.slice(0, MAX_REASON_LENGTH).toWellFormed() || undefined,
    }
    const group = this.#subscription.consumerGroup
    const ext = { ...origin, group, bname: this.brokerName, delayLevel: -1, maxReconsumeTimes: 0 }
    return this.#call({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }, hiddenUntilMs)
  }

  /** Retries while the message is hidden, but does not delay `close` for long. */
  #call(request: Request, untilMs: number): Promise<RemotingCommand> {
    const leftMs = Math.min(Math.max(untilMs - performance.now(), POLL_MS), REQUEST_MS)
    return this.#route.call(this.brokerName, request, leftMs)
  }

  #configure(response: RemotingCommand): void {
    if (response.code !== 0) {
      const { code, message, responseCode } = rejection(this.brokerName, response)
      const hint =
        code === 'NO_PERMISSION' && !isUnknownCaller(message)
          ? ' (a consumer needs Sub on it, and with Apache or 0.7.0 also Get)'
          : ''
      const text = `reading the consumer group ${this.#subscription.consumerGroup} failed${hint}: ${message}`
      throw new MessagingError(isMissing(response) ? 'NOT_FOUND' : code, text, { responseCode })
    }
    const config = parseJsonBody(response.body) as SubscriptionGroupConfig
    if (!Number.isInteger(config.retryMaxTimes)) throw new Error('a malformed consumer group')
    this.#checkSupport(response, orderLevelOf(config))
    this.config = config
    this.suspendsOrdered = response.ext[ORDERED_SUSPEND_FIELD] === 'true'
    this.#configUntilMs = performance.now() + CONFIG_MS
  }

  #checkSupport({ version }: RemotingCommand, level: ConsumeOptions['order']): void {
    const { consumerGroup } = this.#subscription
    if (version < RocketMqVersion.V5_1_3) {
      const text = `${this.brokerName} runs RocketMQ ${versionName(version) ?? version}, and a consumer needs 5.1.3 or newer`
      throw new MessagingError('BAD_CONFIG', text)
    }
    if (this.#order === undefined || level === this.#order || level === 'queue') return
    const text = `the consumer group ${consumerGroup} does not keep the ${this.#order} order on ${this.brokerName}; declare it with order: '${this.#order}'`
    throw new MessagingError('BAD_CONFIG', text)
  }

  async #sendAcks(messages: Popped[], previous: Promise<unknown>): Promise<unknown> {
    await previous
    await new Promise((resolve) => setImmediate(resolve))
    if (this.#nextAcks?.messages === messages) this.#nextAcks = undefined
    const bitSets = new Map<PopReceipt, number[]>()
    let untilMs = 0
    for (const message of messages) {
      if (message.renewal !== undefined) await message.renewal
      const { receipt, stored, hiddenUntilMs } = message
      const bit = stored.queueOffset - receipt.so
      const bytes = bitSets.get(receipt) ?? []
      bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) | (1 << (bit & 7))
      bitSets.set(receipt, bytes)
      untilMs = Math.max(untilMs, hiddenUntilMs)
    }
    const names = { c: this.#subscription.consumerGroup, t: this.#route.topic }
    const acks = [...bitSets].map(([receipt, bytes]) => {
      return { ...names, ...receipt, b: Buffer.from(bytes).toString('base64') }
    })
    const body = Buffer.from(JSON.stringify({ brokerName: this.brokerName, acks }))
    return await this.#call({ code: RequestCode.BATCH_ACK_MESSAGE, body }, untilMs)
  }

  /** A retry names the topic itself, so only the header tells which queue it is from. */
  #messagesIn(response: RemotingCommand, poppedByMs: number): Popped[] {
    const { ext, body } = response
    const [starts, counts] = [tableOf(ext.startOffsetInfo), tableOf(ext.orderCountInfo)]
    const places = [...tableOf(ext.msgOffsetInfo)].flatMap(([name, offsets]) => {
      const [r = '', q] = name.split(' ')
      const receipt = receiptOf(r, Number(q), Number(starts.get(name)), response)
      return offsets
        .split(',', MAX_POP_MESSAGES)
        .map((offset) => ({ receipt, offset: Number(offset) }))
    })
    if (places.length > 2 * MAX_POP_MESSAGES) throw new Error(`a pop of ${places.length} messages`)
    const hiddenUntilMs = Math.min(performance.now(), poppedByMs) + this.#subscription.invisibleTime
    const messages: Popped[] = []
    for (const stored of storedIn(body)) {
      const { queueId, queueOffset } = stored
      const index = places.findIndex(
        (one) => one.offset === queueOffset && one.receipt.q === queueId,
      )
      if (index < 0) throw new Error(`the header lacks offset ${queueOffset} of queue ${queueId}`)
      let { receipt } = places.splice(index, 1)[0] as (typeof places)[0]
      // In key order the messages of a pop can be far apart, and the first offset has no meaning.
      const bit = queueOffset - receipt.so
      if (bit < 0 || bit >= MAX_BITS) receipt = { ...receipt, so: queueOffset }
      const isCounted = counts.size === 0 || receipt.r !== '0'
      const earlier = isCounted ? 0 : Number(counts.get(`0 qo${queueId}%${queueOffset}`)) || 0
      // A dead letter has the count of the consumer group that gave it up.
      const isLetter = receipt.r === '0' && isDlqTopic(this.#route.topic)
      const attempt = Math.max(0, (isLetter ? 0 : stored.reconsumeTimes) + earlier) + 1
      messages.push({ source: this, stored, receipt, attempt, hiddenUntilMs, renewal: undefined })
    }
    return messages
  }
}

/** From `mark queue value;…`. */
export function tableOf(text = ''): Map<string, string> {
  const rows = text.split(';', 4 * MAX_POP_MESSAGES).filter((row) => row !== '')
  return new Map(
    rows.map((row) => [row.slice(0, row.lastIndexOf(' ')), row.slice(row.lastIndexOf(' ') + 1)]),
  )
}

function receiptOf(r: string, q: number, so: number, { ext }: RemotingCommand): PopReceipt {
  const [pt, it, rq] = [Number(ext.popTime), Number(ext.invisibleTime), Number(ext.reviveQid)]
  if ([q, so, pt, it, rq].every(Number.isSafeInteger) && /^[012]$/.test(r))
    return { r, q, so, pt, it, rq }
  throw new Error('a malformed receipt')
}
