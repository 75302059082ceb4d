/** The pending dead letters of a consumer group on all broker groups, as tools show them. */

import { pushAll } from '@ringledger/base'
import {
  type CallLeader,
  changeLetters,
  type LetterRange,
  letterBatches,
  letterOriginOf,
  type PendingQueue,
  PropertyName,
  pendingQueuesIn,
  RequestCode,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, UsageError } from '../client/errors.ts'
import { Leaders, NoLeaderError } from './at-leader.ts'
import { type MessageFacts, readMessages } from './messages.ts'
import { clusterBrokers, missingBrokers } from './queries.ts'

export interface DeadLetter extends MessageFacts {
  readonly broker: string
  /** The topic to which the message was sent. */
  readonly originTopic: string | undefined
  /** Why its last attempt has failed, if its consumer has said so. */
  readonly reason: string | undefined
}

export interface LetterFilter {
  readonly topic?: string
  readonly tag?: string
  readonly key?: string
  readonly msgId?: string
  readonly contains?: string
  readonly ignoreCase?: boolean
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
}

export interface Pending {
  readonly count: number
  readonly ranges: readonly LetterRange[]
  /** Broker groups that are down, whose dead letters are unknown. */
  readonly unreachable: readonly string[]
}

export interface LetterBatch {
  /** Of one queue, by ascending offset. */
  readonly letters: readonly DeadLetter[]
  /** What follows this batch. */
  readonly rest: readonly LetterRange[]
}

export class DeadLetterQueue {
  /** Known after `pending`: `outOfOrder` or `impossible`, if a broker group says so. */
  resending: string | undefined
  readonly #admin: Admin
  readonly #call: CallLeader
  readonly #group: string

  constructor(admin: Admin, group: string) {
    this.#admin = admin
    const leaders = new Leaders(admin)
    this.#call = (broker, request) => leaders.invoke(broker, request)
    this.#group = group
  }

  async pending(): Promise<Pending> {
    const brokers = await clusterBrokers(this.#admin)
    const request = { code: RequestCode.GET_DEAD_LETTERS, ext: { group: this.#group } }
    const unreachable = await missingBrokers(this.#admin, brokers)
    let silent = 0
    const ask = async (broker: string): Promise<(LetterRange & PendingQueue)[]> => {
      try {
        const { body, ext } = await this.#call(broker, request)
        this.resending ??= ext.resending
        return pendingQueuesIn(body).map((queue) => ({ ...queue, broker }))
      } catch (error) {
        // A broker group without a leader stays registered, and must not block the others.
        if (!(error instanceof NoLeaderError) || ++silent === brokers.length) throw error
        unreachable.push(broker)
        return []
      }
    }
    const queues: (LetterRange & PendingQueue)[] = []
    for (const { name } of brokers) pushAll(queues, await ask(name))
    const count = queues.reduce((sum, queue) => sum + queue.count, 0)
    return { count, ranges: queues, unreachable: unreachable.sort() }
  }

  /** `stored`: a message of the dead-letter topic. Undefined if it is no longer pending. */
  async find(stored: MessageFacts): Promise<DeadLetter | undefined> {
    const { queueId, queueOffset: from, properties } = stored
    const { ranges, unreachable } = await this.pending()
    // A copy that retention has moved is listed under the offset and the time of its original.
    const movedMs = properties[PropertyName.FIRST_STORE_TIME]
    const places = ranges
      .filter((range) => range.queueId === queueId)
      .map((range) => (movedMs === undefined ? { ...range, from, to: from + 1 } : range))
    const isIt = (letter: DeadLetter): boolean =>
      letter.messageId === stored.messageId &&
      letter.bodyCrc === stored.bodyCrc &&
      letter.storeTimestamp === Number(movedMs ?? stored.storeTimestamp)
    for await (const { letters } of this.batches(places)) {
      const found = letters.find(isIt)
      if (found !== undefined) return found
    }
    if (unreachable.length === 0) return undefined
    throw new AdminError(`the dead letter may be on ${unreachable.join(' or ')}, which is down`)
  }

  /** Call it after `pending`. Returns the warnings. @throws AdminError */
  checkResend(): string[] {
    if (this.resending === 'impossible') {
      throw new AdminError(
        `${this.#group} consumes lite topics, so its dead letters cannot be resent`,
        'let the producer send again what is still needed, and then discard the dead letters',
      )
    }
    if (this.resending !== 'outOfOrder') return []
    return [
      `${this.#group} is ordered, but resent messages arrive after later messages of their keys`,
    ]
  }

  async *batches(ranges: readonly LetterRange[]): AsyncGenerator<LetterBatch> {
    for await (const { broker, body, rest } of letterBatches(this.#call, this.#group, ranges)) {
      const letters = readMessages(body).map((message) => {
        const { properties } = message
        const originTopic = letterOriginOf(properties[PropertyName.RETRY_TOPIC], this.#group)
        return { ...message, broker, originTopic, reason: properties[PropertyName.FAILURE_REASON] }
      })
      yield { letters, rest }
    }
  }

  /**
   * `letters`: some of one batch. Without `consumeMode` the broker detects it. Returns how many
   * were still pending, like `discard`.
   */
  resend(letters: readonly DeadLetter[], consumeMode?: string): Promise<number> {
    const fields = { group: this.#group, consumeMode }
    return changeLetters(this.#call, RequestCode.RESEND_DEAD_LETTERS, fields, letters)
  }

  discard(letters: readonly DeadLetter[]): Promise<number> {
    const fields = { group: this.#group }
    return changeLetters(this.#call, RequestCode.DISCARD_DEAD_LETTERS, fields, letters)
  }
}

export function matches(letter: DeadLetter, filter: LetterFilter): boolean {
  const { topic, tag, key, msgId, contains } = filter
  const { beginTimestamp = 0, endTimestamp = Number.POSITIVE_INFINITY } = filter
  const ids = [letter.messageId, letter.offsetMessageId, letter.properties.ORIGIN_MESSAGE_ID]
  const fold = (text = ''): string => (filter.ignoreCase ? text.toLowerCase() : text)
  return (
    (topic === undefined || fold(letter.originTopic) === fold(topic)) &&
    (tag === undefined || fold(letter.tags) === fold(tag)) &&
    (key === undefined || fold(letter.keys).split(' ').includes(fold(key))) &&
    (msgId === undefined || ids.includes(msgId)) &&
    (contains === undefined || fold(letter.body).includes(fold(contains))) &&
    letter.storeTimestamp >= beginTimestamp &&
    letter.storeTimestamp <= endTimestamp
  )
}

/** `broker-a:0:17-40,broker-b:0:0-3` */
export function rangesText(ranges: readonly LetterRange[]): string {
  return ranges.map(({ broker, queueId, from, to }) => `${broker}:${queueId}:${from}-${to}`).join()
}

/** @throws UsageError */
export function parseRanges(text: string): LetterRange[] {
  return text.split(',').map((part) => {
    const [, broker, ...digits] = /^(.+):(\d{1,5}):(\d{1,15})-(\d{1,15})$/.exec(part) ?? []
    const [queueId = 0, from = 0, to = 0] = digits.map(Number)
    if (broker !== undefined && from < to) return { broker, queueId, from, to }
    throw new UsageError(`'${part}' is not broker:queue:from-to`)
  })
}
