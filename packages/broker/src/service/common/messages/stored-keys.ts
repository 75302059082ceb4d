/**
 * After a start, reads the keys of the newest messages of topics with `store.once`, so that this
 * replica knows them when it leads. Dispatch adds the keys of later messages. Invariant: no key is
 * skipped silently.
 */
import { SEEN_KEYS_LIMIT } from '@ringledger/hot-path'
import { decodeMessage, keyIndexHash, keyIndexKey, PropertyName } from '@ringledger/protocol'
import { isDeduplicated } from '@ringledger/store/state'
import { type QueueView, type StoreView, unitOf } from '../context/store-view.ts'
import { type QueuePosition, waitAtMost } from './read-or-repair.ts'
import { Replay, type ReplayContext, type ReplayCursor } from './replay.ts'

const MESSAGES_PER_STEP = 128
/** The total wait for repairs. A single replica has nobody to repair from. */
const REPAIR_MS = 30_000

export class StoredKeys {
  readonly #context: ReplayContext
  readonly #cursor: NewestFirst
  readonly #replay: Replay
  /** The queues had every message below this position when they were listed. */
  readonly #endPosition: number
  #skipped = 0

  constructor(context: ReplayContext, maxKeys: number = SEEN_KEYS_LIMIT) {
    const { clock, store } = context
    this.#context = context
    this.#endPosition = store.dispatchedPosition
    store.seenKeys.forget()
    this.#cursor = new NewestFirst(store, maxKeys)
    const policy = waitAtMost(REPAIR_MS, 'in total', clock, () => this.#skipped++)
    this.#replay = new Replay(context, this.#cursor, policy)
  }

  /**
   * Monotonic time when `readSome` can continue. A restarted replica cannot read its own log until
   * a leader has told it the commit position.
   */
  get nextMs(): number {
    const isReadable = this.#context.store.committedPosition >= this.#endPosition
    return isReadable || this.#replay.isRead ? this.#replay.nextReadMs : Number.POSITIVE_INFINITY
  }

  /** False: everything is read. */
  readSome(nowMs: number): boolean {
    if (nowMs < this.nextMs) return true
    this.#replay.readMore(MESSAGES_PER_STEP, (_offset, bytes) => this.#add(bytes))
    if (this.#replay.isWaiting) this.#cursor.prefetch()
    if (!this.#replay.isRead) return true
    if (this.#skipped > 0) {
      this.#context.log(
        `store.once: ${this.#skipped} messages are corrupt and were not repaired within ${REPAIR_MS / 1000} s; if a producer resends one, it is stored again`,
        'broker.deduplication_incomplete',
        { count: this.#skipped },
      )
    }
    return false
  }

  #add(bytes: Buffer): void {
    const { topic, properties } = decodeMessage(bytes, 0)
    const key = properties.get(PropertyName.UNIQ_KEY)
    if (key === undefined) return
    const isAdded = this.#context.store.seenKeys.addEarlier(keyIndexHash(keyIndexKey(topic, key)))
    if (!isAdded) this.#cursor.left = 0
  }
}

interface Unread {
  readonly queue: QueueView
  offset: number
  /** The position of the message at `offset`. */
  physicalOffset: number
}

/** The messages of all topics with `store.once`, backwards through the log. */
class NewestFirst implements ReplayCursor {
  readonly isBackward = true
  /** How many more messages are wanted. */
  left: number
  readonly #store: StoreView
  readonly #queues = new Set<Unread>()
  #newest: Unread | undefined
  #isNewestRead = false

  constructor(store: StoreView, maxMessages: number) {
    this.#store = store
    this.left = maxMessages
    for (const [topic, config] of store.state.topics) {
      if (!isDeduplicated(config)) continue
      store.queues.forEachQueueOf(topic, (queue) => {
        const unread = { queue, offset: queue.maxOffset, physicalOffset: 0 }
        if (this.#goBack(unread)) this.#queues.add(unread)
      })
    }
  }

  isAtEnd(): boolean {
    return this.left <= 0 || this.#queues.size === 0
  }

  current(): QueuePosition | undefined {
    const last = this.#newest
    if (last && this.#isNewestRead && !this.#goBack(last)) this.#queues.delete(last)
    this.#isNewestRead = false
    let newest: Unread | undefined
    for (const unread of this.#queues) {
      if (newest === undefined || unread.physicalOffset > newest.physicalOffset) newest = unread
    }
    this.#newest = newest
    if (newest === undefined) return undefined
    return { topic: newest.queue.topic, queueId: newest.queue.queueId, queueOffset: newest.offset }
  }

  advance(): void {
    this.left -= 1
    this.#isNewestRead = true
  }

  /** Fetches the messages that come next, which are the earlier ones. */
  prefetch(): void {
    if (this.#newest === undefined) return
    const { queue, offset } = this.#newest
    const { reads, reader } = this.#store
    const from = Math.max(0, offset - MESSAGES_PER_STEP)
    reads.prefetch(() =>
      queue.read(from, offset - from, (_offset, physicalOffset, sizeBytes) =>
        reader.readAhead(physicalOffset, sizeBytes),
      ),
    )
  }

  /** Steps to the previous message; false if there is none. An aborted step changes nothing. */
  #goBack(unread: Unread): boolean {
    const { queue } = unread
    let found: number | undefined
    let { offset } = unread
    while (found === undefined && !queue.deleted && offset > queue.loggedMinOffset) {
      found = unitOf(queue, --offset)?.physicalOffset
    }
    this.#store.reads.abortIfMissed()
    if (found === undefined) return false
    unread.offset = offset
    unread.physicalOffset = found
    return true
  }
}
