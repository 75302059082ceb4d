/**
 * After a start, reads the keys of the newest messages of topics with `store.once`, so that this
 * replica knows them when it leads. Dispatch adds the keys of later messages. Invariant: no key is
 * skipped silently.
 */
import type { EventLog } from '@ringledger/base'
import { SEEN_KEYS_LIMIT } from '@ringledger/hot-path'
import { keyIndexHash, keyIndexKey, PropertyName, type StoredMessage } from '@ringledger/protocol'
import { isDeduplicated } from '@ringledger/store/configs'
import { PENDING, type ReadWait } from '@ringledger/store/reads'
import type { QueueView, StoreView } from '../context/store-view.ts'

const MESSAGES_PER_STEP = 128
/** A corrupt message is read again after this time: the broker group repairs it. */
const RETRY_MS = 100
/** The total wait for repairs. A single replica has nobody to repair from. */
const REPAIR_MS = 30_000

interface Unread {
  readonly queue: QueueView
  offset: number
  /** The position of the message at `offset`. */
  physicalOffset: number
}

export interface StoredKeysDependencies {
  readonly store: StoreView
  /** Undefined when it is corrupt, deleted or not known to be committed. */
  messageAt(physicalOffset: number): StoredMessage | undefined
  log: EventLog
}

export class StoredKeys {
  readonly #dependencies: StoredKeysDependencies
  readonly #queues: Unread[] = []
  /** The queues had every message below this position when they were listed. */
  readonly #endPosition: number
  readonly #wait: ReadWait
  #left: number
  #retryAtMs = 0
  #giveUpAtMs: number | undefined
  #skipped = 0

  constructor(dependencies: StoredKeysDependencies, maxKeys: number = SEEN_KEYS_LIMIT) {
    this.#dependencies = dependencies
    this.#left = maxKeys
    const { store } = dependencies
    this.#wait = store.reads.newWait()
    this.#endPosition = store.dispatchedPosition
    store.seenKeys.forget()
    for (const [topic, config] of store.state.topics) {
      if (!isDeduplicated(config)) continue
      store.queues.forEachQueueOf(topic, (queue) => {
        const unread = { queue, offset: queue.maxOffset, physicalOffset: 0 }
        if (goBack(unread)) this.#queues.push(unread)
      })
    }
  }

  /**
   * Monotonic time when `readSome` can continue. A restarted replica cannot read its own log until
   * a leader has told it the commit position.
   */
  get nextMs(): number {
    if (this.#wait.isWaiting) return Number.POSITIVE_INFINITY
    const isReadable = this.#dependencies.store.committedPosition >= this.#endPosition
    return isReadable || this.#queues.length === 0 ? this.#retryAtMs : Number.POSITIVE_INFINITY
  }

  /** False: everything is read. */
  readSome(nowMs: number): boolean {
    if (nowMs < this.nextMs) return true
    for (let count = 0; count < MESSAGES_PER_STEP; count++) {
      const next = this.#newest()
      if (next === undefined || this.#left <= 0) {
        this.#reportSkipped()
        return false
      }
      const step = this.#dependencies.store.reads.attempt(this.#wait, () => {
        const before = { ...next }
        return { isRead: this.#read(before), hasMore: goBack(before), before }
      })
      if (step === PENDING) {
        this.#readBack(next)
        return true
      }
      if (!step.isRead && this.#awaitsRepair(nowMs)) return true
      this.#left -= 1
      Object.assign(next, step.before)
      if (!step.hasMore) this.#queues.splice(this.#queues.indexOf(next), 1)
    }
    return true
  }

  /** Fetches the messages that come next, which are the earlier ones. */
  #readBack({ queue, offset }: Unread): void {
    const { reads, reader } = this.#dependencies.store
    const from = Math.max(0, offset - MESSAGES_PER_STEP)
    reads.prefetch(() =>
      queue.read(from, offset - from, (_offset, physicalOffset, sizeBytes) =>
        reader.readAhead(physicalOffset, sizeBytes),
      ),
    )
  }

  #newest(): Unread | undefined {
    let newest: Unread | undefined
    for (const unread of this.#queues) {
      if (newest === undefined || unread.physicalOffset > newest.physicalOffset) newest = unread
    }
    return newest
  }

  /** False: the log should have the message, but it cannot be read. */
  #read(unread: Unread): boolean {
    const { queue, offset, physicalOffset } = unread
    const { store, messageAt } = this.#dependencies
    if (queue.deleted || physicalOffset < store.logFirstPosition) return true
    const message = messageAt(physicalOffset)
    const key = message?.properties.get(PropertyName.UNIQ_KEY)
    const keyHash = key === undefined ? undefined : keyIndexHash(keyIndexKey(queue.topic, key))
    if (keyHash !== undefined && !store.seenKeys.addEarlier(keyHash)) this.#left = 0
    if (message !== undefined) return true
    if (!store.repairUnit(queue.topic, queue.queueId, offset)) return false
    unread.offset += 1
    return goBack(unread) && this.#read(unread)
  }

  #awaitsRepair(nowMs: number): boolean {
    this.#giveUpAtMs ??= nowMs + REPAIR_MS
    const isAwaited = nowMs < this.#giveUpAtMs
    if (isAwaited) this.#retryAtMs = nowMs + RETRY_MS
    else this.#skipped += 1
    return isAwaited
  }

  #reportSkipped(): void {
    if (this.#skipped === 0) return
    this.#dependencies.log(
      `store.once: ${this.#skipped} messages are corrupt and were not repaired within ${REPAIR_MS / 1000} s; if a producer resends one, it is stored again`,
      'broker.deduplication_incomplete',
      { count: this.#skipped },
    )
  }
}

/** Steps to the previous message; returns false if there is none. */
function goBack(unread: Unread): boolean {
  const { queue } = unread
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  while (!queue.deleted && unread.offset > queue.loggedMinOffset) {
    unread.offset -= 1
    if (!queue.unitAt(unread.offset, unit)) continue
    unread.physicalOffset = unit.physicalOffset
    return true
  }
  return false
}
