/**
 * Delivers timer messages on the leader: a due message is copied to its real topic. The copy
 * carries a mark that the original is done (`timer-marks.ts`), so a failover neither loses nor
 * repeats it. Invariants: nothing is delivered early; a failed write is retried; the number of
 * writes in flight is bounded.
 */

import { assert } from '@ringledger/base'
import type { MessageView } from '@ringledger/protocol'
import { SystemTopic } from '@ringledger/protocol'
import { isAlone } from '@ringledger/settings'
import { PENDING, type ReadWait, timerDueMs } from '@ringledger/store'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { TermScope, TermService } from '../../common/context/term.ts'
import { BatchedWrites } from '../../common/messages/batched-writes.ts'
import { type Missing, prefetchQueued } from '../../common/messages/read-or-repair.ts'
import type { PendingWork } from '../../common/messages/stuck-messages.ts'
import { STORAGE } from '../../common/stats/sample-labels.ts'
import { StatName } from '../../common/stats/stats.ts'
import type { ProducingContext } from '../context.ts'
import {
  deliveredCopy,
  readTimer,
  type TimerCopy,
  timerTombstoneMessage,
  timerTombstoneOf,
} from './timer-copy.ts'
import { TimerHeap } from './timer-heap.ts'
import { TimerWindow } from './timer-window.ts'

const MAX_IN_FLIGHT = 8_192
const MAX_IN_FLIGHT_BYTES = 16 * 1024 * 1024
/** Fewer than a duty dispatches, or live messages would wait behind the copies. */
const MAX_PER_DUTY = 256
/** Of one duty. A live message waits for several on its way to a consumer. */
const SLICE_MS = 0.5
const DELIVERED_PER_CLOCK_READ = 16
/** Messages are fetched from disk this long before they are due, so that a burst is on time. */
const READY_AHEAD_MS = 1_000
const MAX_READY = 8_192
const MADE_READY_PER_DUTY = 64
/** Due messages that are fetched from disk together. */
const MAX_UNREAD = 64
/** Backoff after a rejected write. */
const RETRY_MS = 100
/** Roughly the time in which the broker group repairs a corrupt message. */
const REPAIR_MS = 1_000

interface Delivered {
  readonly queueOffset: number
  readonly topic: string
}

export class TimerDelivery implements TermService {
  readonly #context: ProducingContext
  #window: TimerWindow
  #ready = new TimerHeap(MAX_READY)
  readonly #writes: BatchedWrites<Delivered>
  /** Queue offsets of messages that could not be written. */
  #again: number[] = []
  #againAtMs = 0
  /** Queue offsets of corrupt messages. There may be many, so one is probed for all. */
  #corrupt: number[] = []
  #corruptAtMs = 0
  /** Messages whose copies have thrown, by the monotonic time of their next attempt. */
  readonly #stuck = new TimerHeap(Number.POSITIVE_INFINITY)
  /** Due messages, in their order. The first one waits for the disk. */
  #unread: number[] = []
  readonly #messageWait: ReadWait
  readonly #windowWait: ReadWait

  /** All that earlier leaders delivered has been dispatched here. */
  constructor(context: ProducingContext, scope: TermScope) {
    this.#context = context
    this.#writes = new BatchedWrites(context.port, (timers, result) => {
      if (!scope.isOver) this.#written(timers, result)
    })
    this.#window = new TimerWindow(context.store.timers, undefined, context.skipped)
    this.#messageWait = context.store.reads.newWait()
    this.#windowWait = context.store.reads.newWait()
  }

  /** Reads all due times again, as after a skip of time. */
  reschedule(): void {
    const { skipped, store } = this.#context
    this.#ready = new TimerHeap(MAX_READY)
    this.#window = new TimerWindow(store.timers, undefined, skipped)
  }

  measure(samples: MetricSamples): void {
    const nextMs = Math.min(this.#ready.nextMs, this.#window.nextMs)
    const lateMs = Math.max(0, this.#context.clock.wallMs() - nextMs)
    const lag = this.#writes.count + this.#again.length + this.#unread.length
    samples.add('rocketmq_timer_dequeue_lag', lag, ...STORAGE)
    samples.add('rocketmq_timer_dequeue_latency_milliseconds', lateMs, ...STORAGE)
  }

  duty(): boolean {
    const { store, clock } = this.#context
    const window = this.#window
    const { timers } = store
    if (timers.floor >= timers.maxOffset) {
      // The messages that awaited a retry have been recalled.
      this.#again = []
      this.#corrupt = []
      this.#unread = []
      return false
    }
    const nowMs = clock.wallMs()
    const hasMore = store.reads.attempt(this.#windowWait, () => window.advance(nowMs)) === true
    const hasWritten = this.#writeDue(window, nowMs)
    return this.#makeReady(window, nowMs) || hasWritten || hasMore
  }

  checkInvariants(): void {
    this.#window.checkInvariants()
    const { count, sizeBytes } = this.#writes
    assert(this.#ready.size <= MAX_READY, 'prefetched timer messages are bounded')
    assert(count >= 0 && (count === 0) === (sizeBytes === 0), 'only writes in flight hold bytes')
    assert(
      count <= this.#context.recalls.heldCount,
      'each delivery locks its message against recalls',
    )
  }

  #writeDue(window: TimerWindow, nowMs: number): boolean {
    const { clock } = this.#context
    const startMs = clock.monotonicMs()
    let left = MAX_PER_DUTY - this.#deliverUnread(nowMs)
    if (this.#corrupt.length > 0) this.#lookAtCorrupt()
    if (this.#again.length > 0 && startMs >= this.#againAtMs) {
      const again = this.#again
      this.#again = []
      for (const queueOffset of again) this.#deliverInOrder(queueOffset, nowMs)
      left -= again.length
    }
    while (left > 0 && this.#hasCapacity()) {
      let queueOffset = this.#ready.nextMs <= nowMs ? this.#ready.take() : window.takeDue(nowMs)
      if (queueOffset < 0 && this.#stuck.nextMs <= startMs) queueOffset = this.#stuck.take()
      if (queueOffset < 0) break
      this.#deliverInOrder(queueOffset, nowMs)
      left -= 1
      if (left % DELIVERED_PER_CLOCK_READ === 0 && clock.monotonicMs() - startMs >= SLICE_MS) break
    }
    return left < MAX_PER_DUTY
  }

  #deliverInOrder(queueOffset: number, nowMs: number): void {
    if (this.#unread.length === 0 && this.#deliver(queueOffset, nowMs)) return
    this.#unread.push(queueOffset)
    prefetchQueued(this.#context, SystemTopic.TIMER, 0, queueOffset)
  }

  /** Returns how many were delivered. */
  #deliverUnread(nowMs: number): number {
    if (this.#unread.length === 0 || this.#messageWait.isWaiting) return 0
    let count = 0
    for (const queueOffset of this.#unread) {
      if (!this.#deliver(queueOffset, nowMs)) break
      count += 1
    }
    this.#unread.splice(0, count)
    // Their first prefetch may have brought only their units.
    for (const queueOffset of this.#unread.slice(0, MAX_UNREAD)) {
      prefetchQueued(this.#context, SystemTopic.TIMER, 0, queueOffset)
    }
    return count
  }

  #lookAtCorrupt(): void {
    const nowMs = this.#context.clock.monotonicMs()
    if (nowMs < this.#corruptAtMs) return
    this.#corruptAtMs = nowMs + REPAIR_MS
    const first = this.#corrupt.shift() as number
    this.#corrupt.push(first)
    this.#context.store.reads.load({
      read: () => readTimer(this.#context, first),
      use: (waiting) => {
        if (waiting === 'unreadable') return
        this.#again = this.#again.concat(this.#corrupt)
        this.#againAtMs = nowMs
        this.#corrupt = []
      },
    })
  }

  #makeReady(window: TimerWindow, nowMs: number): boolean {
    let count = 0
    while (count < MADE_READY_PER_DUTY && !this.#ready.isFull) {
      const dueMs = window.nextMs
      if (dueMs <= nowMs) break
      const queueOffset = window.takeDue(nowMs + READY_AHEAD_MS)
      if (queueOffset < 0) break
      this.#ready.add(dueMs, queueOffset)
      prefetchQueued(this.#context, SystemTopic.TIMER, 0, queueOffset)
      count += 1
    }
    return count > 0
  }

  get nextMs(): number {
    const { clock, store } = this.#context
    const { timers } = store
    const window = this.#window
    const againMs = Math.min(
      this.#again.length > 0 ? this.#againAtMs : Number.POSITIVE_INFINITY,
      this.#corrupt.length > 0 ? this.#corruptAtMs : Number.POSITIVE_INFINITY,
    )
    if (timers.floor >= timers.maxOffset || !this.#hasCapacity()) return againMs
    const aheadMs = this.#ready.isFull ? 0 : READY_AHEAD_MS
    const searchMs = this.#windowWait.isWaiting ? Number.POSITIVE_INFINITY : window.searchMs
    const nextMs = Math.min(this.#ready.nextMs, window.nextMs - aheadMs, searchMs)
    return Math.min(againMs, this.#stuck.nextMs, clock.monotonicMs() + nextMs - clock.wallMs())
  }

  #hasCapacity(): boolean {
    if (this.#unread.length >= MAX_UNREAD) return false
    const count = this.#writes.count + this.#again.length
    return count < MAX_IN_FLIGHT && this.#writes.sizeBytes < MAX_IN_FLIGHT_BYTES
  }

  /** False: the message must be read first, and nothing was done. */
  #deliver(queueOffset: number, nowMs: number): boolean {
    const { store, recalls } = this.#context
    if (store.timers.isDone(queueOffset)) return true
    if (recalls.isInFlight(queueOffset)) {
      this.#tryAgain(queueOffset)
      return true
    }
    const read = (): MessageView | Missing => readTimer(this.#context, queueOffset)
    const waiting = store.reads.attempt(this.#messageWait, read)
    if (waiting !== PENDING) this.#deliverRead(queueOffset, waiting, nowMs)
    return waiting !== PENDING
  }

  #deliverRead(queueOffset: number, waiting: MessageView | Missing, nowMs: number): void {
    if (waiting === 'gone') {
      // Otherwise it would block log retention permanently.
      if (isAlone(this.#context.settings)) this.#write(queueOffset, this.#endOf(queueOffset))
      return
    }
    if (waiting === 'unreadable') {
      this.#corrupt.push(queueOffset)
      return
    }
    const { skipped, stuck } = this.#context
    let dueMs: number
    let copy: TimerCopy | undefined
    try {
      dueMs =
        timerDueMs(waiting.properties, waiting.storeTimestampMs) -
        skipped.sinceStoredMs(waiting.physicalOffset)
      if (dueMs <= nowMs) copy = deliveredCopy(this.#context, waiting, nowMs)
    } catch (error) {
      const retryAtMs = stuck.onFailure(error, 'timer', waiting, this.#workOf(queueOffset))
      this.#stuck.add(retryAtMs, queueOffset)
      return
    }
    stuck.onSuccess('timer', waiting)
    // The message was unreadable when it was scanned, so its due time was unknown.
    if (dueMs > nowMs) this.#window.add(dueMs, queueOffset)
    else if (copy === undefined || !this.#write(queueOffset, copy)) {
      this.#write(queueOffset, timerTombstoneOf(this.#context, waiting))
    }
  }

  #workOf(queueOffset: number): PendingWork {
    const { recalls } = this.#context
    const { timers } = this.#context.store
    return {
      isPending: () => !timers.isDone(queueOffset),
      giveUp: () => {
        const { bytes } = this.#endOf(queueOffset)
        const slot = this.#context.topics.slotOf(SystemTopic.TIMER, 0)
        const delivered = { queueOffset, topic: SystemTopic.TIMER }
        if (recalls.isInFlight(queueOffset) || !this.#writes.add(delivered, slot, bytes))
          return false
        recalls.hold(queueOffset)
        return true
      },
    }
  }

  #endOf(queueOffset: number): TimerCopy {
    const bytes = timerTombstoneMessage(this.#context, queueOffset, '')
    return { topic: SystemTopic.TIMER, queueId: 0, bytes }
  }

  /** False when there is no such queue. */
  #write(queueOffset: number, { topic, queueId, bytes, lightOffsets }: TimerCopy): boolean {
    const slot = this.#context.topics.slotOf(topic, queueId)
    if (slot < 0) return false
    const { changes, recalls } = this.#context
    const isAccepted =
      !changes.isBeingDeleted(topic) &&
      this.#writes.add({ queueOffset, topic }, slot, bytes, lightOffsets)
    if (isAccepted) recalls.hold(queueOffset)
    else this.#tryAgain(queueOffset)
    return true
  }

  #written(timers: readonly Delivered[], result: AppendResult): void {
    const { recalls, stats, store } = this.#context
    for (const { queueOffset, topic } of timers) {
      recalls.release(queueOffset, result.ok)
      if (result.ok) {
        store.timers.add(queueOffset)
        stats.add(StatName.TIMED_NUMS, topic, 1)
      } else this.#tryAgain(queueOffset)
    }
  }

  #tryAgain(queueOffset: number): void {
    if (this.#again.length === 0) this.#againAtMs = this.#context.clock.monotonicMs() + RETRY_MS
    this.#again.push(queueOffset)
  }
}
