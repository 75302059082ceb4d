/**
 * The leader's `PopQueue`s by name. It saves their positions as consumer offsets, and drops those
 * that are idle. Invariant: a position that is ahead of its consumer offset is listed as unsaved.
 */

import { assert } from '@ringledger/base'
import { QueueMap } from '../../../common/context/queue-map.ts'
import type { TermScope } from '../../../common/context/term.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import type { PoppedQueue } from '../model/checkpoint.ts'
import { poppedTopicOf } from '../model/receipt.ts'
import type { PopOffsetRecovery } from './offset-recovery.ts'
import { PopQueue, type PopQueueOwner } from './pop-queue.ts'

const SAVED_PER_DUTY = 1_000
const SWEPT_PER_DUTY = 4_000
/** A queue is dropped if it was not used between two sweeps. */
const SWEEP_MS = 30_000

export class PopPositions implements PopQueueOwner {
  readonly context: PopQueueOwner['context']
  readonly onOverruled: () => void
  readonly scope: TermScope
  rewindCount = 0
  readonly #queues = new QueueMap<PopQueue>()
  #unsaved: PopQueue[] = []
  #sweep: Iterator<PopQueue> | undefined
  #sweepAtMs = 0

  constructor(context: PopQueueOwner['context'], onOverruled: () => void, scope: TermScope) {
    this.scope = scope
    this.context = context
    this.onOverruled = onOverruled
  }

  find(queue: PoppedQueue): PopQueue | undefined {
    if (queue instanceof PopQueue && !queue.isDropped) return queue
    return this.#queues.get(queue.topic, queue.group, queue.queueId)
  }

  obtain(name: PoppedQueue): PopQueue {
    let queue = this.find(name)
    if (queue === undefined) {
      queue = new PopQueue(this, name)
      this.#queues.set(name.topic, name.group, name.queueId, queue)
    }
    return queue
  }

  values(): Generator<PopQueue> {
    return this.#queues.values()
  }

  applyReset(topic: string, group: string, queueId: number): void {
    if (!this.context.offsets.hasPendingReset(topic, group, queueId)) return
    this.obtain({ topic, group, queueId }).next()
  }

  /** The next offset to pop; -1 when the consumer group has none. */
  next(topic: string, group: string, queueId: number): number {
    const queue = this.#queues.get(topic, group, queueId)
    return queue?.peek() ?? this.context.offsets.query(topic, group, queueId)
  }

  isBlocked({ group }: { readonly group: string }, topic: string, queueId: number): boolean {
    if (!this.context.settings.enablePopMessageThreshold) return false
    return this.#queues.get(topic, group, queueId)?.exceedsThreshold === true
  }

  /** A record has finished these messages of one of the table's checkpoints. */
  onFinished(name: PoppedQueue, mask: number): void {
    const queue = this.find(name)
    if (queue === undefined) return
    const wasBlocked = queue.exceedsThreshold
    queue.inflightCount -= bitCount(mask)
    if (!wasBlocked || queue.exceedsThreshold) return
    const { topic, group } = queue
    this.context.popLongPolls.wakeOne(poppedTopicOf(topic, group), group, -1)
  }

  /** Skips the messages before `nextOffset`. */
  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    this.obtain({ topic, group, queueId }).skipTo(nextOffset)
  }

  /** Restores the positions from earlier leaders' checkpoints, which the offsets lag behind. */
  restore(recovery: PopOffsetRecovery): void {
    const { offsets } = this.context
    const known = (topic: string, group: string, queueId: number): number =>
      offsets.query(topic, group, queueId)
    for (const { queue, ranges } of recovery.takePositions(known)) {
      for (const range of ranges) this.obtain(queue).restore(range)
    }
  }

  /** For a deleted topic or consumer group, whose offsets in-flight checkpoints would recreate. */
  forget(isGone: (queue: PoppedQueue) => boolean): void {
    for (const queue of this.#queues.values()) {
      if (!isGone(queue)) continue
      queue.voidReservations()
      queue.hasUnrecordedReset &&= queue.position >= 0
      queue.wasUsed = false
      if (queue.isIdle) this.#drop(queue)
    }
  }

  get unsavedCount(): number {
    return this.#unsaved.length
  }

  saveLater(queue: PopQueue): void {
    if (!queue.isUnsaved) this.#unsaved.push(queue)
    queue.isUnsaved = true
  }

  /** Yields between duties. False: a position could not be saved, and still needs its records. */
  *save(): Generator<void, boolean> {
    const queues = this.#unsaved
    this.#unsaved = []
    let areSaved = true
    for (;;) {
      const nowMs = this.context.clock.monotonicMs()
      for (const queue of queues.splice(-SAVED_PER_DUTY)) {
        queue.isUnsaved = false
        if (!queue.save(nowMs)) areSaved = false
        if (!queue.wasUsed && queue.isIdle) this.#drop(queue)
      }
      if (queues.length === 0) return areSaved
      yield
    }
  }

  dropIdle(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return
    this.#sweep ??= this.#queues.values()
    for (let left = SWEPT_PER_DUTY; left > 0; left--) {
      const { done, value: queue } = this.#sweep.next()
      if (done) {
        this.#sweep = undefined
        this.#sweepAtMs = nowMs + SWEEP_MS
        return
      }
      if (!queue.wasUsed && queue.isIdle) this.#drop(queue)
      queue.wasUsed = false
    }
  }

  /** Returns the sum of `popsOnlyCount`. */
  checkInvariants(): number {
    let sum = 0
    for (const queue of this.#queues.values()) {
      const isAhead = queue.offset > this.context.offsets.saved(queue)
      assert(!isAhead || queue.isUnsaved, 'a position that has moved will be saved')
      let count = 0
      let inflightCount = 0
      queue.forEach(({ storage, outstandingMask }) => {
        inflightCount += bitCount(outstandingMask)
        if (storage !== 'own record') count += 1
      })
      assert(count <= queue.popsOnlyCount, 'a queue counts the checkpoints that hold its offset')
      assert(inflightCount === queue.inflightCount, 'a queue counts its messages in flight')
      sum += queue.popsOnlyCount
    }
    return sum
  }

  #drop(queue: PopQueue): void {
    const { clock, offsets } = this.context
    offsets.detach(queue.topic, queue.group, queue.queueId, clock.monotonicMs())
    this.#queues.delete(queue.topic, queue.group, queue.queueId)
    queue.isDropped = true
    this.rewindCount += 1
  }
}
