/**
 * Finds the stored copies of one message: in its topic, in the system topics where it waits, and in
 * retry and dead-letter topics. Invariants: each step does at most one lookup or reads one message;
 * a search that may have missed a copy says why.
 */

import type { UnknownReason } from '@ringledger/protocol'
import {
  checkMessage,
  decodeMessage,
  hostText,
  MessageSysFlag,
  offsetMessageIdOfHost,
  PropertyName,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import { type IndexedMessage, orWhenCorrupt } from '@ringledger/store'
import { isCarried } from '@ringledger/store/state'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, queuesOf, unitOf } from '../../common/context/store-view.ts'
import { firstOffsetOf, firstStoredMs, isMoved } from '../../common/messages/moved-messages.ts'
import { readStoredMessage } from '../../common/messages/read-message.ts'
import type { Needs } from '../context.ts'

/** Per topic. */
const MAX_COPIES = 256
/** Per request, for a message without a unique key. */
const MAX_SCANNED = 5_000
const STRUCTURE_ONLY = { verifyBodyCrc: false }

/** The system topics in which a message waits, or ends, without reaching its own topic. */
export const HOLDING_TOPICS: readonly string[] = [
  SystemTopic.TIMER,
  SystemTopic.SCHEDULE,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
]

export type StoreContext = Needs<'store'>

/** A stored message without its body. */
export interface Copy
  extends Pick<
    StoredMessage,
    | 'topic'
    | 'queueId'
    | 'queueOffset'
    | 'physicalOffset'
    | 'storeTimestampMs'
    | 'bornTimestampMs'
    | 'reconsumeTimes'
    | 'sysFlag'
    | 'bodyCrc'
    | 'preparedTransactionOffset'
    | 'properties'
  > {
  readonly bornHost: string
  readonly offsetMessageId: string
  /** False if its queue was deleted, so that its queue offset means nothing. */
  readonly isQueued: boolean
  /** From its unit: when a delayed or timer message is due. */
  readonly tagsCode: number
}

export interface Copies {
  /** In log order. */
  readonly copies: readonly Copy[]
  /** Why there may be more. */
  readonly doubt: UnknownReason | undefined
}

/** Identifies the message. Producers may reuse a unique key for another body. */
export interface Wanted {
  readonly uniqueKey: string | undefined
  readonly bodyCrc: number
  /** A copy that the caller knows. It may belong to another broker group. */
  readonly offsetMessageId: string
  readonly physicalOffset: number
}

/** One step that reads the store. `read` runs again if it has to wait for the disk. */
export function* step<Value>(context: StoreContext, read: () => Value): Steps<Value> {
  yield
  return yield* loaded(context, read)
}

/** Whether `later` is the copy itself, or has replaced it in a move of retention. */
export function standsFor(later: Copy, copy: Copy): boolean {
  if (later.physicalOffset === copy.physicalOffset) return true
  const isSameQueue = later.topic === copy.topic && later.queueId === copy.queueId
  return isSameQueue && isMoved(later) && firstOffsetOf(later) === firstOffsetOf(copy)
}

function withoutReplaced(copies: readonly Copy[]): Copy[] {
  return copies.filter((copy, at) => !copies.slice(at + 1).some((later) => standsFor(later, copy)))
}

interface Candidates {
  readonly candidates: { physicalOffset: number; read?: IndexedMessage['read'] }[]
  readonly isComplete: boolean
}

export class CopySearch {
  readonly #context: StoreContext
  readonly #wanted: Wanted
  /** By physical offset; undefined for a message that is not a copy. */
  readonly #known = new Map<number, Copy | undefined>()
  #scanned = 0
  #count = 0
  /** Copies of a message without a unique key follow this physical offset. */
  #scanFrom = -1

  constructor(context: StoreContext, wanted: Wanted) {
    this.#context = context
    this.#wanted = wanted
  }

  /** The number of copies found so far. */
  get count(): number {
    return this.#count
  }

  /** The copy that the caller named, if this broker group has it. */
  *named(): Steps<Copy | undefined> {
    const { physicalOffset, offsetMessageId } = this.#wanted
    const copy = yield* step(this.#context, () => copyAt(this.#context, physicalOffset))
    // Only the consume queue proves that the offset is not inside of a body.
    const isNamed = typeof copy === 'object' && copy.offsetMessageId === offsetMessageId
    if (!isNamed || !copy.isQueued) return undefined
    this.#scanFrom = physicalOffset
    return copy
  }

  /**
   * Repeating it reads only the messages that are new. A delayed message that was carried forward
   * belongs to the schedule topic.
   */
  *in(topic: string): Steps<Copies> {
    const own = yield* this.#storedIn(topic)
    if (topic === SystemTopic.TIMER)
      return { ...own, copies: own.copies.filter((copy) => !isCarried(copy)) }
    if (topic !== SystemTopic.SCHEDULE || this.#context.store.timers.carriedEnd === 0) return own
    const timers = yield* this.#storedIn(SystemTopic.TIMER)
    const copies = [...own.copies, ...timers.copies.filter(isCarried)].sort(inLogOrder)
    return { copies, doubt: own.doubt ?? timers.doubt }
  }

  *#storedIn(topic: string): Steps<Copies> {
    const { candidates, isComplete } = yield* this.#candidates(topic)
    const copies: Copy[] = []
    let doubt: UnknownReason | undefined = isComplete ? undefined : 'SEARCH_LIMIT'
    for (const { physicalOffset: position, read } of candidates) {
      if (!this.#known.has(position)) {
        const copy = yield* step(this.#context, () => copyAt(this.#context, position, read))
        if (copy === 'deleted') continue
        if (copy === 'unreadable') doubt = 'UNREADABLE'
        else this.#remember(copy)
      }
      const copy = this.#known.get(position)
      if (copy?.topic === topic) copies.push(copy)
    }
    return { copies: withoutReplaced(copies.sort(inLogOrder)), doubt }
  }

  #remember(copy: Copy): void {
    const isCopy = this.#isCopy(copy)
    this.#known.set(copy.physicalOffset, isCopy ? copy : undefined)
    if (isCopy) this.#count += 1
  }

  #isCopy({ properties, bodyCrc, sysFlag }: Copy): boolean {
    const wanted = this.#wanted
    if (wanted.uniqueKey === undefined) {
      return properties.get(PropertyName.ORIGIN_MESSAGE_ID) === wanted.offsetMessageId
    }
    if (properties.get(PropertyName.UNIQ_KEY) !== wanted.uniqueKey) return false
    // A consumer that sends a message to its retry topic compresses the body again.
    const isRecompressed =
      (sysFlag & MessageSysFlag.COMPRESSED) !== 0 && properties.has(PropertyName.RETRY_TOPIC)
    return bodyCrc === wanted.bodyCrc || isRecompressed || isRecall(properties)
  }

  *#candidates(topic: string): Steps<Candidates> {
    const { uniqueKey } = this.#wanted
    if (uniqueKey === undefined) return yield* this.#laterMessages(topic)
    const candidates = yield* step(this.#context, () =>
      this.#context.store.findByKey(topic, uniqueKey, MAX_COPIES),
    )
    return { candidates, isComplete: candidates.length < MAX_COPIES }
  }

  /** The key index does not know a message of a batch that was sent without unique keys. */
  *#laterMessages(topic: string): Steps<Candidates> {
    const queues = queuesOf(this.#context.store.queues, topic)
    const candidates: Candidates['candidates'] = []
    for (const queue of queues) {
      const from = yield* firstAfter(this.#context, queue, this.#scanFrom)
      const count = Math.min(queue.maxOffset - from, MAX_SCANNED)
      for (const { physicalOffset } of yield* unitsOf(this.#context, queue, from, count)) {
        if (!this.#known.has(physicalOffset) && ++this.#scanned >= MAX_SCANNED) {
          return { candidates, isComplete: false }
        }
        candidates.push({ physicalOffset })
      }
    }
    return { candidates, isComplete: this.#scanned < MAX_SCANNED }
  }
}

export function isRecall(properties: ReadonlyMap<string, string>): boolean {
  return properties.has(PropertyName.TIMER_DEL_UNIQKEY)
}

/** The topic in which consumers get a message that waits in a system topic. */
export function realTopicOf({ topic, properties }: Pick<Copy, 'topic' | 'properties'>): string {
  return (HOLDING_TOPICS.includes(topic) && properties.get(PropertyName.REAL_TOPIC)) || topic
}

export function inLogOrder(
  left: { readonly physicalOffset: number },
  right: { readonly physicalOffset: number },
): number {
  return left.physicalOffset - right.physicalOffset
}

export function messageAt(
  context: StoreContext,
  physicalOffset: number,
  read: IndexedMessage['read'] = () => readStoredMessage(context, physicalOffset),
): { readonly bytes: Buffer; readonly message: StoredMessage } | 'deleted' | 'unreadable' {
  if (physicalOffset < context.store.logFirstPosition) return 'deleted'
  const bytes = orWhenCorrupt(undefined, read)
  if (bytes === undefined || checkMessage(bytes, 0, bytes.length, STRUCTURE_ONLY) !== 'ok') {
    return 'unreadable'
  }
  return { bytes, message: decodeMessage(bytes, 0) }
}

function copyAt(
  context: StoreContext,
  physicalOffset: number,
  read?: IndexedMessage['read'],
): Copy | 'deleted' | 'unreadable' {
  const found = messageAt(context, physicalOffset, read)
  if (typeof found === 'string') return found
  const { topic, queueId, queueOffset, properties, sysFlag, bodyCrc, reconsumeTimes } =
    found.message
  const { bornTimestampMs, preparedTransactionOffset } = found.message
  const storeTimestampMs = firstStoredMs(found.message)
  const unit = unitOf(context.store.queues.find(topic, queueId), queueOffset)
  return {
    ...{ topic, queueId, queueOffset, physicalOffset, properties, sysFlag, bodyCrc },
    ...{ reconsumeTimes, storeTimestampMs, bornTimestampMs, preparedTransactionOffset },
    bornHost: hostText(found.message.bornHost),
    offsetMessageId: offsetMessageIdOfHost(found.message.storeHost, physicalOffset),
    isQueued: unit?.physicalOffset === physicalOffset,
    tagsCode: unit?.tagsCode ?? 0,
  }
}

export interface Unit {
  readonly queueOffset: number
  readonly physicalOffset: number
}

export function unitsOf(
  context: StoreContext,
  queue: QueueView,
  from: number,
  count: number,
): Steps<Unit[]> {
  return step(context, () => {
    const units: Unit[] = []
    queue.read(from, count, (queueOffset, physicalOffset) => {
      units.push({ queueOffset, physicalOffset })
      return true
    })
    return units
  })
}

/** The first offset of the queue whose message follows this physical offset. */
export function* firstAfter(
  context: StoreContext,
  queue: QueueView,
  physicalOffset: number,
): Steps<number> {
  let low = yield* step(context, () => queue.firstStoredOffset)
  let high = queue.maxOffset
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    const [unit] = yield* unitsOf(context, queue, middle, 1)
    // Fillers stand for deleted messages, which are older.
    if (unit !== undefined && unit.physicalOffset > physicalOffset) high = middle
    else low = middle + 1
  }
  return low
}
