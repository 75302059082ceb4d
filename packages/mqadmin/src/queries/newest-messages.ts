/**
 * Merges the queues of a topic into pages of messages, newest first. Invariant: no message is
 * skipped or repeated between two pages, however many were stored in the same millisecond. A page
 * with a filter ends after a bounded scan, even if it is empty.
 */

import { pushAll } from '@ringledger/base'
import { asJsonObject, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { inParallel } from '../client/parallel.ts'
import type { MessageFilter } from './message-filter.ts'
import type { MessageFacts } from './messages.ts'
import { MESSAGES_PER_PULL, pull, type ReadableQueue } from './pulls.ts'
import { respondingAddress, routeOf } from './queries.ts'
import { queueEntries } from './queue-keys.ts'

const MAX_CONCURRENT_REQUESTS = 16
/** Messages per read of a queue: with many queues, a page needs only a few from each. */
const CHUNK = 16
const MAX_SCANNED = 10_000
const MAX_SCANNED_BYTES = 64 * 1024 * 1024

export interface Span {
  readonly beginMs: number
  readonly endMs: number
  /** The number of messages stored at `endMs` that earlier pages have scanned. */
  readonly skip: number
}

export interface MessagePage {
  readonly messages: readonly MessageFacts[]
  /** Where the next page begins; undefined: there is none. */
  readonly next: Pick<Span, 'endMs' | 'skip'> | undefined
  /** The messages that the page covers, whether or not they match. */
  readonly scannedCount: number
}

export async function newestMessages(
  admin: Admin,
  topic: string,
  span: Span,
  count: number,
  filter?: MessageFilter,
): Promise<MessagePage> {
  const queues = await queueTails(admin, topic, span)
  // These queues usually fill the whole page.
  const latest = queues.toSorted((left, right) => right.latestMs - left.latestMs)
  await inParallel(latest.slice(0, MAX_CONCURRENT_REQUESTS), MAX_CONCURRENT_REQUESTS, (queue) =>
    queue.load(),
  )
  const messages: MessageFacts[] = []
  const next = { endMs: span.endMs, skip: span.skip }
  let left = span.skip
  let [scannedCount, scannedBytes] = [0, 0]
  for (;;) {
    const message = await takeNewest(queues)
    if (message === undefined) return { messages, next: undefined, scannedCount }
    const { storeTimestamp, bodyBytes, storedBytes } = message
    if (storeTimestamp === span.endMs && left > 0) {
      left -= 1
      continue
    }
    const isSpent = scannedCount >= MAX_SCANNED || scannedBytes >= MAX_SCANNED_BYTES
    if (messages.length >= count || (filter && isSpent)) return { messages, next, scannedCount }
    if (filter?.(message) ?? true) messages.push(message)
    scannedCount += 1
    scannedBytes += Math.max(bodyBytes, storedBytes)
    next.skip = storeTimestamp === next.endMs ? next.skip + 1 : 1
    next.endMs = storeTimestamp
  }
}

/**
 * Loads a queue only when it may hold the newest message. Ties go to the first queue, on every
 * page.
 */
async function takeNewest(queues: readonly QueueTail[]): Promise<MessageFacts | undefined> {
  for (;;) {
    let first: QueueTail | undefined
    for (const queue of queues) if (queue.latestMs > (first?.latestMs ?? 0)) first = queue
    if (first === undefined || first.isLoaded) return first?.take()
    await first.load()
  }
}

/** A cursor that reads one queue backwards. */
class QueueTail {
  readonly #admin: Admin
  readonly #place: ReadableQueue
  readonly #firstOffset: number
  readonly #span: Span
  /** The offset after the last unread message. */
  #end: number
  /** The newest last. */
  #loaded: MessageFacts[] = []
  /** An upper bound on the store time of the remaining messages; 0 if there are none. */
  latestMs: number

  constructor(admin: Admin, place: ReadableQueue, stats: QueueStats, span: Span) {
    this.#admin = admin
    this.#place = place
    this.#firstOffset = stats.minOffset
    this.#end = stats.maxOffset
    this.#span = span
    const isInside = stats.maxOffset > stats.minOffset && stats.lastMs >= span.beginMs
    this.latestMs = isInside ? Math.min(stats.lastMs, span.endMs) : 0
  }

  get isLoaded(): boolean {
    return this.#loaded.length > 0
  }

  take(): MessageFacts | undefined {
    const message = this.#loaded.pop()
    const next = this.#loaded.at(-1)
    if (next !== undefined) this.latestMs = next.storeTimestamp
    else if (this.#end <= this.#firstOffset) this.latestMs = 0
    return message
  }

  /** Reads the next chunk, unless messages are still buffered. */
  async load(): Promise<void> {
    const { beginMs, endMs } = this.#span
    while (!this.isLoaded && this.latestMs > 0) {
      const start = Math.max(this.#firstOffset, this.#end - CHUNK)
      const messages = await this.#read(start, this.#end)
      this.#end = start
      this.#loaded = messages.filter(({ storeTimestamp }) => {
        return storeTimestamp >= beginMs && storeTimestamp <= endMs
      })
      const isOver =
        start <= this.#firstOffset ||
        messages.some(({ storeTimestamp }) => storeTimestamp < beginMs)
      if (isOver) this.#end = this.#firstOffset
      this.latestMs = this.#loaded.at(-1)?.storeTimestamp ?? (isOver ? 0 : this.latestMs)
    }
  }

  async #read(start: number, end: number): Promise<MessageFacts[]> {
    const messages: MessageFacts[] = []
    for (let next = start; next < end;) {
      const pulled = await pull(
        this.#admin,
        this.#place,
        next,
        Math.min(end - next, MESSAGES_PER_PULL),
      )
      pushAll(
        messages,
        pulled.messages.filter(({ queueOffset }) => queueOffset < end),
      )
      if (pulled.next <= next) break
      next = pulled.next
    }
    return messages
  }
}

interface QueueStats {
  readonly minOffset: number
  readonly maxOffset: number
  /** When the last message was stored. */
  readonly lastMs: number
}

async function queueTails(admin: Admin, topic: string, span: Span): Promise<QueueTail[]> {
  const { brokers } = await routeOf(admin, topic)
  const found: { place: ReadableQueue; stats: QueueStats }[] = []
  for (const broker of brokers) {
    const address = respondingAddress(broker)
    if (address === undefined) continue
    const question = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic } }
    const response = await admin.invokeBroker(address, question)
    for (const [{ queueId }, value] of queueEntries(response.body, 'offsetTable')) {
      const { minOffset, maxOffset, lastUpdateTimestamp } = asJsonObject(value, 'a queue')
      const offsets = { minOffset: Number(minOffset), maxOffset: Number(maxOffset) }
      // The broker does not know the time of a message in a bucket that fails.
      const stats = { ...offsets, lastMs: Number(lastUpdateTimestamp) || Number.MAX_SAFE_INTEGER }
      if (stats.maxOffset > stats.minOffset)
        found.push({ place: { topic, address, queueId }, stats })
    }
  }
  return await inParallel(found, MAX_CONCURRENT_REQUESTS, async ({ place, stats }) => {
    const maxOffset = await endOffset(admin, place, stats, span.endMs)
    return new QueueTail(admin, place, { ...stats, maxOffset }, span)
  })
}

/** The offset after the last message that was stored at `endMs` or earlier. */
async function endOffset(
  admin: Admin,
  { topic, address, queueId }: ReadableQueue,
  { minOffset, maxOffset, lastMs }: QueueStats,
  endMs: number,
): Promise<number> {
  if (lastMs <= endMs) return maxOffset
  const code = RequestCode.SEARCH_OFFSET_BY_TIMESTAMP
  const ext = { topic, queueId, timestamp: endMs + 1 }
  const response = await admin.invokeBroker(address, { code, ext })
  return Math.min(maxOffset, Math.max(minOffset, Number(response.ext.offset)))
}
