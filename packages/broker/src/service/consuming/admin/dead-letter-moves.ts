/**
 * Moves pending dead letters for `PendingMover`: it appends copies to their queue, and then removes
 * the originals like discarded ones. Invariant: the topic says that it has copies before the first
 * is written, so the next leader looks for those whose originals are still pending.
 */

import { firstNotBefore } from '@ringledger/base'
import type { MessageView } from '@ringledger/protocol'
import {
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  PropertyName,
  publicNameOf,
} from '@ringledger/protocol'
import {
  hasMovedLetters,
  type OffsetRange,
  removedRangesOf,
  retentionMs,
  type StateRecord,
  unionOf,
  withMovedLetters,
} from '@ringledger/store/state'
import { applied } from '../../common/context/change-responses.ts'
import { exclusively } from '../../common/context/exclusively.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import type { Movable, MovableQueue, MovedBatch } from '../../common/messages/moved-messages.ts'
import {
  firstOffsetOf,
  firstStoredMs,
  isMoved,
  MoveWrites,
  movedCopy,
} from '../../common/messages/moved-messages.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import { isRemovedAt } from '../../common/topics/removed-messages.ts'
import { oldestUnconsumed } from '../backlog/consumer-lag.ts'
import { readersOf } from '../backlog/sources.ts'
import type { ConsumingContext } from '../context.ts'
import { consumedByText, namedIn } from '../filters/moved-letters.ts'
import { forgetPlaces, placesIn } from './dead-letter-places.ts'
import { remove } from './message-removal.ts'

const TOPICS_PER_STEP = 256

export class DeadLetterMoves implements Movable {
  readonly #context: ConsumingContext

  constructor(context: ConsumingContext) {
    this.#context = context
  }

  *queues(): Generator<MovableQueue | undefined> {
    for (const queue of this.#deadLetterQueues()) {
      // The bucket keeps those of a topic with a history.
      const isMovable = queue && !this.#context.store.state.history.topics.has(queue.topic)
      yield isMovable ? this.#movable(queue) : undefined
    }
  }

  *recover(): Steps {
    const context = this.#context
    for (const queue of this.#deadLetterQueues()) {
      if (queue !== undefined) yield* exclusively(context, queue.topic, placesIn(queue, context))
      yield
    }
  }

  *#deadLetterQueues(): Generator<QueueView | undefined> {
    const { queues, state } = this.#context.store
    let count = 0
    for (const topic of state.topics.keys()) {
      if (isDlqTopic(topic)) yield* queuesOf(queues, topic)
      else if (++count % TOPICS_PER_STEP === 0) yield undefined
    }
  }

  #movable(queue: QueueView): MovableQueue {
    const context = this.#context
    const { topic } = queue
    return {
      queue,
      holder: { kind: 'deadLetters', group: groupOfRetryOrDlqTopic(topic) ?? '', topic },
      read(from, maxUnits, visit) {
        const config = context.topics.get(topic)
        if (config === undefined) return queue.maxOffset
        const removed = removedRangesOf(config.attributes).get(queue.queueId) ?? []
        const first = Math.max(from, queue.minOffset)
        const next = firstNotBefore(0, removed.length, (at) => removed[at]![1] <= first)
        const [gapStart, gapEnd] = removed[next] ?? [Number.POSITIVE_INFINITY, 0]
        if (gapStart <= first) return gapEnd
        return queue.read(first, Math.min(maxUnits, gapStart - first), (...unit) => {
          visit(unit[0], unit[1], unit[2])
          return true
        })
      },
      move: (batch) => exclusively(context, topic, this.#move(queue, batch, context.role.scope)),
    }
  }

  *#move(queue: QueueView, batch: MovedBatch, scope: TermScope): Steps<boolean> {
    const context = this.#context
    const { topic, queueId } = queue
    const isOver = (): boolean =>
      scope.isOver || queue.deleted || context.changes.isBeingDeleted(topic)
    if (isOver()) return false
    yield* applied([topic], () => this.#announcement(topic), context)
    const places = yield* placesIn(queue, context)
    const readers = yield* loaded(context, () => this.#readersOf(queue))
    const config = context.topics.get(topic)
    if (isOver() || config === undefined) return false
    const isPending = (offset: number): boolean =>
      offset >= queue.minOffset && !isRemovedAt(context, topic, queueId, offset)
    const letters = batch.messages.filter(({ queueOffset }) => isPending(queueOffset))
    // A copy would begin the period of `retention.time` again.
    const expiredMs = context.clock.wallMs() - (retentionMs(config) ?? Number.POSITIVE_INFINITY)
    const kept = letters.filter((letter) => firstStoredMs(letter) >= expiredMs)
    const writes = new MoveWrites(context)
    for (const letter of kept) writes.add(topic, queueId, this.#copyOf(letter, readers))
    const offsets = [...batch.lostOffsets, ...letters.map(({ queueOffset }) => queueOffset)]
    if (offsets.length === 0) return true
    try {
      const results = yield* writes.append()
      if (isOver()) return false
      const originals = unionOf(offsets.map((offset): OffsetRange => [offset, offset + 1]))
      yield* remove(topic, new Map([[queue, originals]]), context)
      places.add(
        results.map(({ queueOffset }, at) => {
          return { first: firstOffsetOf(kept[at]!), offset: queueOffset, length: 1 }
        }),
      )
      if (results[0] && !isOver())
        this.#passCopies(queue, readers, results[0].queueOffset, kept.length)
    } catch (error) {
      forgetPlaces(queue, scope)
      throw error
    }
    return true
  }

  #announcement(topic: string): StateRecord | undefined {
    const { changes, topics } = this.#context
    const config = changes.latestTopic(topic, topics.get(topic))
    if (config === undefined || hasMovedLetters(config.attributes)) return undefined
    return { kind: 'topic', config: { ...config, attributes: withMovedLetters(config.attributes) } }
  }

  /** The consumer groups that read the queue, each with the offset below which it has finished. */
  #readersOf(queue: QueueView): Map<string, number> {
    const context = this.#context
    const { consumers } = context
    const readers = new Map<string, number>()
    for (const name of readersOf(context, queue.topic)) {
      const group = publicNameOf(name)
      const next = oldestUnconsumed(context, queue, name) ?? queue.maxOffset
      readers.set(group, Math.min(next, readers.get(group) ?? next))
    }
    // Their offsets are unknown, and the dead letters are as old as the retention period.
    for (const { name, subscriptions } of consumers.allRegistered()) {
      const keepsOwn = subscriptions.has(queue.topic) && consumers.of(name).keepsOwnOffsets
      if (keepsOwn) readers.set(name, queue.maxOffset)
    }
    return readers
  }

  #copyOf(letter: MessageView, readers: ReadonlyMap<string, number>): Buffer {
    const { groups } = this.#context.store.state
    const earlier = isMoved(letter) ? namedIn(letter.properties.get(PropertyName.CONSUMED_BY)) : []
    const names = new Set(earlier.filter((name) => groups.has(name) || readers.has(name)))
    for (const [name, next] of readers) if (next > letter.queueOffset) names.add(name)
    const copy = movedCopy(letter)
    if (names.size === 0) copy.properties.delete(PropertyName.CONSUMED_BY)
    else copy.properties.set(PropertyName.CONSUMED_BY, consumedByText(names))
    return encodeCopy(this.#context, copy)
  }

  /** A stopped consumer group that had consumed the whole queue must not keep the log for copies. */
  #passCopies(
    { topic, queueId }: QueueView,
    readers: ReadonlyMap<string, number>,
    from: number,
    count: number,
  ): void {
    const { clock, offsets } = this.#context
    for (const [group, next] of readers) {
      if (next !== from || offsets.query(topic, group, queueId) !== from) continue
      offsets.update(topic, group, queueId, from + count, clock.monotonicMs())
    }
  }
}
