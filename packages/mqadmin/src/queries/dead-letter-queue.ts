/**
 * Walks through the pending dead letters of a consumer group on all broker groups, in batches.
 * Invariant: a walk covers only the offsets that existed at its start, so it ends even if resent
 * messages fail again.
 */

import { pushAll } from '@ringledger/base'
import {
  asJsonObject,
  isRetryTopic,
  PropertyName,
  parseJsonBody,
  RequestCode,
  retryTopicOf,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, UsageError } from '../client/errors.ts'
import { Leaders, NoLeaderError } from './at-leader.ts'
import { type MessageFacts, readMessages } from './messages.ts'
import { clusterBrokers, missingBrokers } from './queries.ts'

/** Offsets in one queue of a dead-letter topic; `to` is excluded. */
export interface LetterRange {
  readonly broker: string
  readonly queueId: number
  readonly from: number
  readonly to: number
}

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
  readonly #leaders: Leaders
  readonly #group: string

  constructor(admin: Admin, group: string) {
    this.#admin = admin
    this.#leaders = new Leaders(admin)
    this.#group = group
  }

  async pending(): Promise<Pending> {
    const brokers = await clusterBrokers(this.#admin)
    const request = { code: RequestCode.GET_DEAD_LETTERS, ext: { group: this.#group } }
    const unreachable = await missingBrokers(this.#admin, brokers)
    let silent = 0
    const ask = async (broker: string): Promise<(LetterRange & PendingQueue)[]> => {
      try {
        const { body, ext } = await this.#leaders.invoke(broker, request)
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
    const rest = [...ranges]
    for (let range = rest.shift(); range !== undefined; range = rest.shift()) {
      const { broker, queueId, from, to } = range
      const { ext, body } = await this.#leaders.invoke(broker, {
        code: RequestCode.GET_DEAD_LETTERS,
        ext: { group: this.#group, queueId, fromOffset: from, toOffset: to },
      })
      const next = Number(ext.nextOffset)
      if (next > from && next < to) rest.unshift({ ...range, from: next })
      else if (next !== to) throw new AdminError(`${broker} sent an invalid offset: ${next}`)
      const letters = readMessages(body).map((message) => {
        const reason = message.properties[PropertyName.FAILURE_REASON]
        return { ...message, broker, originTopic: originOf(message, this.#group), reason }
      })
      yield { letters, rest: [...rest] }
    }
  }

  /**
   * `letters`: some of one batch. Without `consumeMode` the broker detects it. Returns how many
   * were still pending, like `discard`.
   */
  resend(letters: readonly DeadLetter[], consumeMode?: string): Promise<number> {
    const ext = consumeMode === undefined ? {} : { consumeMode }
    return this.#change(RequestCode.RESEND_DEAD_LETTERS, letters, ext)
  }

  discard(letters: readonly DeadLetter[]): Promise<number> {
    return this.#change(RequestCode.DISCARD_DEAD_LETTERS, letters, {})
  }

  async #change(code: number, letters: readonly DeadLetter[], ext: object): Promise<number> {
    let left = letters
    let changed = 0
    while (left[0] !== undefined) {
      const { broker, queueId } = left[0]
      const ranges = left.map(({ queueOffset }) => [queueOffset, queueOffset + 1])
      const response = await this.#leaders.invoke(broker, {
        code,
        ext: { group: this.#group, queueId, ...ext },
        body: Buffer.from(JSON.stringify({ ranges })),
      })
      const { count, nextOffset } = asJsonObject(parseJsonBody(response.body), 'the response')
      changed += Number(count)
      left = left.filter(({ queueOffset }) => queueOffset >= Number(nextOffset))
    }
    return changed
  }
}

interface PendingQueue extends Omit<LetterRange, 'broker'> {
  readonly count: number
}

/** Reads a response to GET_DEAD_LETTERS without a queue id. */
export function pendingQueuesIn(body: Buffer): PendingQueue[] {
  const { queues } = asJsonObject(parseJsonBody(body), 'the dead letters')
  return (Array.isArray(queues) ? queues : []).map((value) => {
    const { queueId, fromOffset, toOffset, count } = asJsonObject(value, 'a queue')
    return {
      queueId: Number(queueId),
      from: Number(fromOffset),
      to: Number(toOffset),
      count: Number(count),
    }
  })
}

/** A popped message may name its retry topic, `%RETRY%group_topic` or `%RETRY%group+topic`. */
function originOf({ properties }: MessageFacts, group: string): string | undefined {
  const topic = properties[PropertyName.RETRY_TOPIC]
  if (topic === undefined || !isRetryTopic(topic)) return topic
  return topic.slice(retryTopicOf(group).length + 1) || topic
}

export function matches(letter: DeadLetter, filter: LetterFilter): boolean {
  const { topic, tag, key, msgId, contains } = filter
  const { beginTimestamp = 0, endTimestamp = Number.POSITIVE_INFINITY } = filter
  const ids = [letter.messageId, letter.offsetMessageId, letter.properties.ORIGIN_MESSAGE_ID]
  return (
    (topic === undefined || letter.originTopic === topic) &&
    (tag === undefined || letter.tags === tag) &&
    (key === undefined || (letter.keys ?? '').split(' ').includes(key)) &&
    (msgId === undefined || ids.includes(msgId)) &&
    (contains === undefined || (letter.body ?? '').includes(contains)) &&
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
