/**
 * What Java's remoting push consumer does for one queue. It checks no promise of the brokers: its
 * listener does. Invariant: only PULL_OFFSET_MOVED or a new assignment lowers the consumed offset.
 */
import {
  formatProperties,
  PullSysFlag,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  type StoredMessage,
} from '@ringledger/protocol'
import { nameOf } from '../broker/history.ts'
import { ensure } from '../failure.ts'
import { messagesIn, sendRequest } from '../requests.ts'
import type { Ask, Fields, Request } from './client.ts'

const { SUCCESS, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, QUERY_NOT_FOUND } = ResponseCode

export interface PushOptions {
  readonly ask: Ask
  readonly group: string
  /** If it returns or resolves with false, the consumer stays at this message, as after a crash. */
  listener(message: StoredMessage, queue: PushQueue): unknown
  /** It keeps its offsets in a file. */
  readonly broadcasts?: boolean
  /** Where it starts if the broker has no offset. Default: at 0. */
  readonly startsAt?: 'min' | 'max' | undefined
  readonly batchSize?: number
  /** Of a long poll. Default: none. */
  readonly pollMs?: number
  /** Sent with each pull. Without it, the broker needs the consumer's heartbeat. */
  readonly filter?: { readonly expression: string; readonly type?: string }
  readonly subVersion?: number
  /** Sent when a broker lacks the subscription. */
  readonly heartbeat?: Request
  /** The least offset that a pull commits. Default: none does. */
  readonly pullsCommitFrom?: number
  /** After PULL_OFFSET_MOVED it gives up the queue until the next assignment. */
  readonly releasesWhenMoved?: boolean
  /** Java 4.x commits its old offset once more after a reset, and then takes the queue anew. */
  readonly commitsAfterReset?: boolean
  readonly isLitePull?: boolean
}

export interface DrainOptions {
  /** It stops after one batch. */
  readonly isBrief?: boolean
  readonly maxPulls?: number
  /** After the first pull, and after each later one that moves the offset. */
  onProgress?(): unknown
}

export class PushQueue {
  readonly ext: { readonly consumerGroup: string; readonly topic: string; readonly queueId: number }
  consumedOffset = 0
  readonly #options: PushOptions
  #pullOffset = 0
  /** Undefined while the queue is not assigned. A new array marks a new assignment. */
  #prefetched: StoredMessage[] | undefined

  constructor(topic: string, queueId: number, options: PushOptions) {
    this.ext = { consumerGroup: options.group, topic, queueId }
    this.#options = options
  }

  get isAssigned(): boolean {
    return this.#prefetched !== undefined
  }

  /** The queue stays unassigned if the broker does not tell where to start. */
  async assign(): Promise<void> {
    const { broadcasts, startsAt } = this.#options
    if (broadcasts) return this.startAt(this.consumedOffset)
    let response = await this.#ask(RequestCode.QUERY_CONSUMER_OFFSET)
    if (response?.code === QUERY_NOT_FOUND) {
      if (startsAt === undefined) return this.startAt(0)
      const { GET_MIN_OFFSET, GET_MAX_OFFSET } = RequestCode
      response = await this.#ask(startsAt === 'max' ? GET_MAX_OFFSET : GET_MIN_OFFSET)
    }
    if (response?.code === SUCCESS) this.startAt(Number(response.ext.offset))
  }

  startAt(offset: number): void {
    this.#pullOffset = this.consumedOffset = offset
    this.#prefetched = []
  }

  /** As in a crash. */
  drop(): void {
    this.#prefetched = undefined
  }

  /** As at a shutdown or rebalance. */
  async release(): Promise<void> {
    if (!this.isAssigned) return
    this.drop()
    await this.commit()
  }

  /** True if the broker has stored the offset. */
  async commit(commitOffset = this.consumedOffset): Promise<boolean> {
    if (this.#options.broadcasts) return false
    const response = await this.#ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset })
    return response?.code === SUCCESS
  }

  /** Prefetches one batch. Returns the response's code, or undefined if the pull was not served. */
  async pull(): Promise<number | undefined> {
    const { ask, heartbeat, isLitePull, releasesWhenMoved, commitsAfterReset } = this.#options
    const [prefetched, before] = [this.#prefetched, this.#pullOffset]
    if (prefetched === undefined) return undefined
    const code = RequestCode[isLitePull ? 'LITE_PULL_MESSAGE' : 'PULL_MESSAGE']
    const response = await this.#ask(code, this.#pullFields())
    if (response?.code === ResponseCode.SUBSCRIPTION_NOT_EXIST && heartbeat) await ask(heartbeat)
    const next = response?.ext.nextBeginOffset
    if (next === undefined || this.#prefetched !== prefetched) return undefined
    this.#pullOffset = Number(next)
    prefetched.push(...messagesIn(response.body))
    if (response.code !== PULL_OFFSET_MOVED) return response.code
    this.consumedOffset = this.#pullOffset
    if (releasesWhenMoved) await this.release()
    if (commitsAfterReset && response.remark === 'OFFSET_RESET') {
      await this.commit(before)
      await this.assign()
    }
    return response.code
  }

  /** Gives the prefetched messages to the listener. False: it has not finished all of them. */
  async work(): Promise<boolean> {
    const prefetched = this.#prefetched
    for (const message of prefetched?.splice(0) ?? []) {
      const isFinished = (await this.#options.listener(message, this)) !== false
      if (this.#prefetched !== prefetched) return false
      if (!isFinished) {
        this.startAt(message.queueOffset)
        return false
      }
      this.consumedOffset = Math.max(this.consumedOffset, message.queueOffset + 1)
    }
    return true
  }

  /** Pulls and works without prefetching. */
  async consumeBatch(): Promise<{ readonly code?: number; readonly isFinished?: boolean }> {
    const code = await this.pull()
    if (code === undefined) return {}
    const isFinished = await this.work()
    this.consumedOffset = Math.max(this.consumedOffset, this.#pullOffset)
    return { code, isFinished }
  }

  /** Consumes to the end of the queue. False: a pull was rejected. */
  async drain({ isBrief, maxPulls = 200, onProgress }: DrainOptions = {}): Promise<boolean> {
    if (!this.isAssigned) await this.assign()
    // A broker that rejects the query must also reject the pull.
    if (!this.isAssigned) this.startAt(0)
    for (let pulls = 0; ; pulls++) {
      ensure(pulls < maxPulls, `${this.ext.consumerGroup} never reaches the end: ${this.#about}`)
      const before = this.consumedOffset
      const { code, isFinished } = await this.consumeBatch()
      if (code === undefined) return false
      if (pulls === 0 || this.consumedOffset !== before) await onProgress?.()
      const mustRepeat = code === PULL_OFFSET_MOVED || code === PULL_RETRY_IMMEDIATELY
      if (!isFinished || !(mustRepeat || (code === SUCCESS && !isBrief))) return true
    }
  }

  /** `delayLevel`: -1 for a dead letter, 0 for the broker's choice. True if it was accepted. */
  async sendBack(message: StoredMessage, delayLevel: number, more: Fields = {}): Promise<boolean> {
    const { ask, group } = this.#options
    const originMsgId = nameOf(message)
    const ext = { offset: message.physicalOffset, group, delayLevel, originMsgId, ...more }
    const response = await ask({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }, originMsgId)
    return response?.code === SUCCESS
  }

  /** Sends the whole message to the retry topic, as after a failure of `sendBack`. */
  async resend(message: StoredMessage, originTopic: string, maxRetries: number): Promise<boolean> {
    const { ask, group } = this.#options
    const properties = new Map(message.properties).set('RETRY_TOPIC', originTopic).set('DELAY', '3')
    const request = sendRequest(retryTopicOf(group), message.body, {
      ...{ a: 'CLIENT_INNER_PRODUCER', c: 'TBW102', d: 1, i: formatProperties(properties) },
      ...{ j: message.reconsumeTimes + 1, l: maxRetries },
    })
    return (await ask(request, nameOf(message)))?.code === SUCCESS
  }

  #pullFields(): Fields {
    const { batchSize = 32, pollMs = 0, subVersion = 0, filter, broadcasts } = this.#options
    const { pullsCommitFrom = Number.POSITIVE_INFINITY } = this.#options
    const commits = !broadcasts && this.consumedOffset >= pullsCommitFrom
    return {
      ...{ queueOffset: this.#pullOffset, commitOffset: this.consumedOffset },
      ...{ maxMsgNums: batchSize, suspendTimeoutMillis: pollMs, subVersion },
      ...(filter && { subscription: filter.expression }),
      ...(filter?.type && { expressionType: filter.type }),
      sysFlag:
        (commits ? PullSysFlag.COMMIT_OFFSET : 0) |
        (pollMs > 0 ? PullSysFlag.SUSPEND : 0) |
        (filter ? PullSysFlag.SUBSCRIPTION : 0),
    }
  }

  get #about(): string {
    const { topic, queueId } = this.ext
    return `${topic}/${queueId} at ${this.#pullOffset}, consumed to ${this.consumedOffset}`
  }

  #ask(code: number, more: Fields = {}): Promise<RemotingCommand | undefined> {
    return this.#options.ask({ code, ext: { ...this.ext, ...more } }, this.#about)
  }
}
