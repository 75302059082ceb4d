/**
 * Merges the queues of a topic, or its brokers' matches of a key or tag, into pages of messages,
 * newest first. Invariant: no message is skipped or repeated between two pages, however many were
 * stored in the same millisecond, and whichever way each page is found. A page with a filter ends
 * after a bounded search, even if it is empty.
 */

import { pushAll } from '@ringledger/base'
import { asJsonObject, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { inParallel } from '../client/parallel.ts'
import { type MessageFilter, messageFilter } from './message-filter.ts'
import type { MessageFacts } from './messages.ts'
import { MESSAGES_PER_PULL, pull, type ReadableQueue } from './pulls.ts'
import { respondingAddress, routeOf } from './queries.ts'
import { QUERY_LIMIT, type QueryFields, QueryPages } from './query-pages.ts'
import { queueEntries } from './queue-keys.ts'

const MAX_CONCURRENT_REQUESTS = 16
/** Messages per read of a queue: with many queues, a page needs only a few from each. */
const CHUNK = 16
const MAX_SCANNED = 10_000
const MAX_SCANNED_BYTES = 64 * 1024 * 1024

export interface Span {
  readonly beginMs: number
  readonly endMs: number
  /** The number of messages with the key or tag, stored at `endMs`, that earlier pages covered. */
  readonly skip: number
}

export interface MessagePage {
  readonly messages: readonly MessageFacts[]
  /** Where the next page begins; undefined: there is none. */
  readonly next: Pick<Span, 'endMs' | 'skip'> | undefined
  /** The messages that the page covers, whether or not they match. */
  readonly scannedCount: number
  /** Why messages may be missing. */
  readonly warnings?: readonly string[]
}

export interface Selection {
  /** The part of the filter that brokers can search for. */
  readonly key?: string | undefined
  readonly tag?: string | undefined
  readonly filter?: MessageFilter | undefined
}

/** Messages by descending store time; those of one millisecond by queue id, then descending offset. */
interface Tail {
  /** An upper bound on the store time of the remaining messages; 0 if there are none. */
  readonly latestMs: number
  readonly isLoaded: boolean
  /** After it, the tail is loaded, has ended, or cannot continue. */
  load(): Promise<void>
  take(): MessageFacts | undefined
}

export async function newestMessages(
  admin: Admin,
  topic: string,
  span: Span,
  count: number,
  { key, tag, filter }: Selection = {},
): Promise<MessagePage> {
  const queues = await storedQueues(admin, topic)
  const word = key?.split(' ').find(Boolean)
  const isCounted = messageFilter(word ? { key } : { tag }) ?? (() => true)
  const wanted = { span, count, isCounted, filter }
  if (word || tag) {
    const fields = { topic, key: word ?? tag, indexType: word ? 'K' : 'T' }
    const tails = Array.from(
      Map.groupBy(queues, ({ place }) => place.address),
      ([address, own]) => {
        const minOffsets = new Map(own.map(({ place, stats }) => [place.queueId, stats.minOffset]))
        return new MatchTail(admin, address, fields, span, minOffsets)
      },
    )
    const page = await pageOf(tails, wanted)
    const warnings = tails.flatMap(({ remarks }) => [...remarks])
    // Otherwise a broker cannot search that far back, or cannot page.
    const hasProgress = page.next?.endMs !== span.endMs || page.next.skip !== span.skip
    if (hasProgress) return { ...page, ...(warnings.length > 0 && { warnings }) }
  }
  const tails = await inParallel(queues, MAX_CONCURRENT_REQUESTS, async ({ place, stats }) => {
    const maxOffset = await endOffset(admin, place, stats, span.endMs)
    return new QueueTail(admin, place, { ...stats, maxOffset }, span)
  })
  return await pageOf(tails, wanted)
}

interface Wanted {
  readonly span: Span
  readonly count: number
  /** Whether a message counts for `skip`. */
  readonly isCounted: MessageFilter
  readonly filter: MessageFilter | undefined
}

async function pageOf(
  tails: readonly Tail[],
  { span, count, isCounted, filter }: Wanted,
): Promise<MessagePage> {
  // These usually fill the whole page.
  const latest = tails.toSorted((left, right) => right.latestMs - left.latestMs)
  await inParallel(latest.slice(0, MAX_CONCURRENT_REQUESTS), MAX_CONCURRENT_REQUESTS, (tail) =>
    tail.load(),
  )
  const messages: MessageFacts[] = []
  let next = { endMs: span.endMs, skip: span.skip }
  let left = span.skip
  let [scannedCount, scannedBytes] = [0, 0]
  for (;;) {
    const tail = await newestOf(tails)
    if (tail === undefined) return { messages, next: undefined, scannedCount }
    if (tail.latestMs < next.endMs && !tail.isLoaded) next = { endMs: tail.latestMs, skip: 0 }
    const message = tail.take()
    if (message === undefined) return { messages, next, scannedCount }
    const { storeTimestamp, bodyBytes, storedBytes } = message
    const step = isCounted(message) ? 1 : 0
    if (storeTimestamp === span.endMs && left > 0) {
      left -= step
      continue
    }
    const hasProgress = next.endMs < span.endMs || next.skip > span.skip
    const isSpent =
      hasProgress && (scannedCount >= MAX_SCANNED || scannedBytes >= MAX_SCANNED_BYTES)
    if (messages.length >= count || (filter && isSpent)) return { messages, next, scannedCount }
    if (filter?.(message) ?? true) messages.push(message)
    scannedCount += 1
    scannedBytes += Math.max(bodyBytes, storedBytes)
    next = { endMs: storeTimestamp, skip: step + (storeTimestamp === next.endMs ? next.skip : 0) }
  }
}

/**
 * Loads a tail only when it may hold the newest message. Ties go to the first one, on every page.
 * The result is not loaded if it cannot continue.
 */
async function newestOf(tails: readonly Tail[]): Promise<Tail | undefined> {
  for (let loaded: Tail | undefined; ;) {
    let first: Tail | undefined
    for (const tail of tails) if (tail.latestMs > (first?.latestMs ?? 0)) first = tail
    if (first === undefined || first.isLoaded || first === loaded) return first
    loaded = first
    await first.load()
  }
}

/** The messages that one broker group finds by a key or a tag. */
class MatchTail implements Tail {
  readonly #pages: QueryPages
  readonly #minOffsets: ReadonlyMap<number, number>
  /** Of whole milliseconds, the newest last. */
  #loaded: MessageFacts[] = []
  /** Of the millisecond that the next response may continue. */
  #open: MessageFacts[] = []
  #searchedToMs: number

  constructor(
    admin: Admin,
    address: string,
    fields: QueryFields,
    { beginMs, endMs }: Span,
    minOffsets: ReadonlyMap<number, number>,
  ) {
    const range = { maxNum: QUERY_LIMIT, beginTimestamp: beginMs, endTimestamp: endMs }
    this.#pages = new QueryPages(admin, address, { ...fields, ...range })
    this.#minOffsets = minOffsets
    this.#searchedToMs = endMs
  }

  get remarks(): ReadonlySet<string> {
    return this.#pages.remarks
  }

  get isLoaded(): boolean {
    return this.#loaded.length > 0
  }

  get latestMs(): number {
    return this.#loaded.at(-1)?.storeTimestamp ?? this.#searchedToMs
  }

  take(): MessageFacts | undefined {
    return this.#loaded.pop()
  }

  async load(): Promise<void> {
    const pages = this.#pages
    while (!this.isLoaded && pages.rest === 'more') {
      const found = await pages.next()
      const rest: string = pages.rest
      if (rest === 'unpaged') return
      this.#searchedToMs = rest === 'none' ? 0 : Math.min(this.#searchedToMs, pages.searchedToMs)
      // The key index still has the messages that a purge has removed.
      const all = [...this.#open, ...found].filter(({ queueId, queueOffset }) => {
        return queueOffset >= (this.#minOffsets.get(queueId) ?? Number.POSITIVE_INFINITY)
      })
      this.#open = all.filter(({ storeTimestamp }) => storeTimestamp <= this.#searchedToMs)
      this.#loaded = all
        .filter(({ storeTimestamp }) => storeTimestamp > this.#searchedToMs)
        .sort(
          (a, b) =>
            a.storeTimestamp - b.storeTimestamp ||
            b.queueId - a.queueId ||
            a.queueOffset - b.queueOffset,
        )
    }
  }
}

/** A cursor that reads one queue backwards. */
class QueueTail implements Tail {
  readonly #admin: Admin
  readonly #place: ReadableQueue
  readonly #firstOffset: number
  readonly #span: Span
  /** The offset after the last unread message. */
  #end: number
  /** The newest last. */
  #loaded: MessageFacts[] = []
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

interface StoredQueue {
  readonly place: ReadableQueue
  readonly stats: QueueStats
}

/** The queues that have messages. */
async function storedQueues(admin: Admin, topic: string): Promise<StoredQueue[]> {
  const { brokers } = await routeOf(admin, topic)
  const found: StoredQueue[] = []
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
  return found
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
