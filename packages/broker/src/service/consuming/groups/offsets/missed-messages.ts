/**
 * Counts the messages that a consumer group missed: retention deleted them, or an operator skipped
 * them. While a consumer offset is below its queue's first message, the gap shows them, so nothing
 * is written. When the offset moves, the gap is added to the queue's count rows. Invariants: a gap
 * is counted once; a count reaches the log no later than the offset that closes its gap.
 */
import { isSystemGroup, retryTopicOf } from '@ringledger/protocol'
import type { Count, CountKind } from '@ringledger/store/state'
import type { GroupQueue, OpenWindow } from '../../../common/context/open-work.ts'
import type { QueueView, StoreView } from '../../../common/context/store-view.ts'
import { poppedTopicOf } from '../../../common/topics/pop-retry-topics.ts'
import { hasOtherUser } from '../../../common/topics/retry-users.ts'

export interface Missed {
  expired: number
  skipped: number
}

interface Offsets {
  readonly bounds: { expiredTo(topic: string, group: string, queueId: number): number }
  firstUnconsumed(topic: string, group: string, queueId: number): number
  count(topic: string, group: string, kind: CountKind, queueId: number): number
  hasAny(topic: string, group: string): boolean
}

const NO_ROWS: readonly Count[] = []

export class MissedMessages {
  /** Set by the POP service, which is created later. */
  windowOf: (queue: GroupQueue) => OpenWindow | undefined = () => undefined
  readonly #store: StoreView
  readonly #offsets: Offsets

  constructor(store: StoreView, offsets: Offsets) {
    this.#store = store
    this.#offsets = offsets
  }

  /** Counting begins with the first consumer offset in a topic, or the first retry. */
  isCounting(topic: string, group: string): boolean {
    if (isSystemGroup(group)) return false
    if (this.#offsets.hasAny(topic, group)) return true
    const isOwn = topic === retryTopicOf(group) || poppedTopicOf(topic, group) !== topic
    return isOwn && !hasOtherUser({ store: this.#store }, topic, group)
  }

  /**
   * The messages of a range above the consumer offset, without those that key order has finished.
   */
  unfinishedIn({ topic, queueId }: QueueView, group: string, from: number, to: number): number {
    if (from >= to) return 0
    return to - from - (this.windowOf({ topic, group, queueId })?.finishedIn(from, to) ?? 0)
  }

  /** The stored counts plus the current gap. */
  of(queue: QueueView, group: string): Missed {
    const { expired, skipped } = this.#gapBelow(queue, group, queue.minOffset)
    return {
      expired: expired + this.#row(queue, group, 'expired'),
      skipped: skipped + this.#row(queue, group, 'skipped'),
    }
  }

  /** The part of the expired messages that the consumer offset has not passed. */
  newlyExpired(queue: QueueView, group: string): number {
    return this.#gapBelow(queue, group, queue.minOffset).expired
  }

  /** The stored messages that the consumer group would miss if an operator set this offset. */
  skippedBy(topic: string, group: string, queueId: number, offset: number): number {
    const queue = this.#store.queues.find(topic, queueId)
    if (queue === undefined || !this.isCounting(topic, group)) return 0
    const next = Math.max(
      this.#offsets.firstUnconsumed(topic, group, queueId),
      this.#minOffsetOf(queue),
    )
    return this.unfinishedIn(queue, group, next, Math.min(offset, queue.maxOffset))
  }

  /** A consumer offset below this one has a gap. */
  firstKept(topic: string, group: string, queueId: number): number {
    const queue = this.#store.queues.find(topic, queueId)
    return queue === undefined ? 0 : this.firstKeptIn(queue, group)
  }

  firstKeptIn(queue: QueueView, group: string): number {
    const expiredTo = this.#offsets.bounds.expiredTo(queue.topic, group, queue.queueId)
    return Math.max(this.#minOffsetOf(queue), expiredTo)
  }

  /** Before a consumer group's first offset in a topic: what the topic lacks is not its loss. */
  firstRows(topic: string, group: string): readonly Count[] {
    if (isSystemGroup(group) || this.isCounting(topic, group)) return NO_ROWS
    const rows: Count[] = []
    this.#store.queues.forEachQueueOf(topic, (queue) => {
      const minOffset = this.#minOffsetOf(queue)
      if (minOffset > 0) rows.push(['countedTo', queue.queueId, minOffset])
    })
    return rows
  }

  /** The rows that change when the consumer offset moves. `skipped`: the result of `skippedBy`. */
  rowsForMove(
    topic: string,
    group: string,
    queueId: number,
    before: number,
    offset: number,
    skipped: number,
  ): readonly Count[] {
    const queue = this.#store.queues.find(topic, queueId)
    if (queue === undefined || isSystemGroup(group)) return NO_ROWS
    const minOffset = this.firstKeptIn(queue, group)
    // Nearly every commit.
    if (skipped === 0 && offset >= before && before >= minOffset) return NO_ROWS
    const gap = this.#gapBelow(queue, group, Math.min(offset, minOffset))
    const rows = this.#added(queue, group, gap.expired, gap.skipped + skipped)
    // A late commit may move the offset back over deleted messages.
    const countedTo = Math.max(offset, Math.min(this.#countedTo(queue, group), minOffset))
    if (countedTo > offset || this.#row(queue, group, 'countedTo') > offset) {
      rows.push(['countedTo', queueId, countedTo])
    }
    // The messages that a rewind brings back may pass the filter.
    if (offset < before && this.#row(queue, group, 'filteredTo') > 0) {
      rows.push(['filteredTo', queueId, 0])
    }
    return rows
  }

  /** Stores the gap. After a purge it would no longer show which messages had expired before. */
  rowsForPurge(queue: QueueView, group: string): readonly Count[] {
    const minOffset = this.#minOffsetOf(queue)
    const { expired, skipped } = this.#gapBelow(queue, group, minOffset)
    if (expired === 0) return NO_ROWS
    const rows = this.#added(queue, group, expired, skipped)
    return [...rows, ['countedTo', queue.queueId, minOffset]]
  }

  /**
   * The filter has rejected the stored messages below `offset`. Those that are gone stay missed.
   */
  rowsForFilter(queue: QueueView, group: string, offset: number): readonly Count[] {
    const { expired, skipped } = this.#gapBelow(queue, group, this.#minOffsetOf(queue))
    return [...this.#added(queue, group, expired, skipped), ['filteredTo', queue.queueId, offset]]
  }

  #gapBelow(queue: QueueView, group: string, to: number): Missed {
    const from = this.#countedTo(queue, group)
    const skipped = this.unfinishedIn(queue, group, from, Math.min(to, queue.removedOffset))
    return { expired: this.unfinishedIn(queue, group, from, to) - skipped, skipped }
  }

  /** The messages below it were consumed or counted, or are older than the consumer group. */
  #countedTo(queue: QueueView, group: string): number {
    const { topic, queueId } = queue
    const offset = this.#offsets.firstUnconsumed(topic, group, queueId)
    if (offset < 0 && !this.isCounting(topic, group)) return this.#minOffsetOf(queue)
    return Math.max(offset, this.#row(queue, group, 'countedTo'))
  }

  #added(queue: QueueView, group: string, expired: number, skipped: number): Count[] {
    const rows: Count[] = []
    if (expired > 0) rows.push(this.#raised(queue, group, 'expired', expired))
    if (skipped > 0) rows.push(this.#raised(queue, group, 'skipped', skipped))
    return rows
  }

  #raised(queue: QueueView, group: string, kind: CountKind, count: number): Count {
    return [kind, queue.queueId, this.#row(queue, group, kind) + count]
  }

  #row({ topic, queueId }: QueueView, group: string, kind: CountKind): number {
    return this.#offsets.count(topic, group, kind, queueId)
  }

  /**
   * A commit cannot be aborted and repeated. Only the first use after a deletion reads the disk.
   */
  #minOffsetOf(queue: QueueView): number {
    const { reads } = this.#store
    return reads.isAttempting
      ? reads.blocking('first offset', () => queue.minOffset)
      : queue.minOffset
  }
}
