/**
 * Hides purged messages and handled dead letters from consumers, by raising the minimum offsets of
 * their queues. Nothing is deleted, because all topics share the log. Invariant: a queue begins
 * behind its first removed range if that range starts at offset 0.
 */
import {
  hasRemovedRanges,
  type OffsetRange,
  remainderOf,
  removedRangesOf,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import type { BrokerService } from '../context/broker-service.ts'
import type { Needs } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'

export class RemovedMessages implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Needs<'store'>

  constructor(context: Needs<'store'>) {
    this.#context = context
    this.onReplaced()
  }

  duty(): boolean {
    return false
  }

  onReplaced(): void {
    for (const config of this.#context.store.state.topics.values()) this.#hide(config)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') this.#hide(record.config)
  }

  #hide({ topicName, attributes }: TopicConfig): void {
    if (!hasRemovedRanges(attributes)) return
    for (const [queueId, [first]] of removedRangesOf(attributes)) {
      // After a crash the queue may be behind the tables, and get these messages again.
      const queue = this.#context.store.queues.obtain(topicName, queueId)
      queue.removedOffset = first?.[0] === 0 ? first[1] : 0
    }
  }
}

/** The offsets of the queue's messages that were neither removed nor deleted by retention. */
export function remainingIn(queue: QueueView, { attributes }: TopicConfig): OffsetRange[] {
  const removed = removedRangesOf(attributes).get(queue.queueId) ?? []
  return remainderOf([queue.minOffset, queue.maxOffset], removed)
}

/** Whether an administrator has removed the message at this offset. */
export function isRemovedAt(
  { store }: Needs<'store'>,
  topic: string,
  queueId: number,
  offset: number,
): boolean {
  const { attributes = {} } = store.state.topics.get(topic) ?? {}
  const removed = removedRangesOf(attributes).get(queueId) ?? []
  return remainderOf([offset, offset + 1], removed).length === 0
}
