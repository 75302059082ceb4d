/**
 * Keeps the timer messages that are due next in memory, and refills ahead of time by scanning the
 * timer topic's consume queue. Invariant: below `#read`, and outside the range still to be scanned,
 * every pending message whose key is before `#end` is in the heap or was taken.
 *
 * Messages leave by second, and within a second in the order of the log. In the order of their
 * milliseconds, a burst that is larger than the caches would cost a random read for each message.
 */
import { assert } from '@ringledger/base'
import { SkippedTime } from '../../common/context/skipped-time.ts'
import type { TimersView } from '../../common/context/store-view.ts'
import { TimerHeap, type TimerKey } from './timer-heap.ts'

/** Messages are loaded this long before they are due. */
const AHEAD_MS = 5 * 60_000
/** A refill starts when the window reaches no further ahead than this. */
const LOW_MS = 60_000
const MAX_IN_MEMORY = 128 * 1024
/** What one turn reads of the queue: some hundred microseconds. */
const UNITS_PER_TURN = 2_048

const SECOND_MS = 1_000

const BEFORE_ALL: TimerKey = { dueMs: Number.NEGATIVE_INFINITY, rank: 0 }

interface Search {
  at: number
  readonly to: number
  /** Earlier ones are in the heap already, or were taken. */
  readonly from: TimerKey
}

export class TimerWindow {
  readonly #timers: Pick<TimersView, 'floor' | 'maxOffset' | 'read'>
  readonly #heap: TimerHeap
  readonly #capacity: number
  readonly #skipped: SkippedTime
  #end: TimerKey = BEFORE_ALL
  #read: number
  #search: Search | undefined

  constructor(
    timers: Pick<TimersView, 'floor' | 'maxOffset' | 'read'>,
    capacity: number = MAX_IN_MEMORY,
    skipped: SkippedTime = new SkippedTime(),
  ) {
    this.#timers = timers
    this.#capacity = capacity
    this.#skipped = skipped
    this.#heap = new TimerHeap(capacity)
    this.#read = timers.maxOffset
  }

  get size(): number {
    return this.#heap.size
  }

  /** When the next message is due; Infinity without one. Others may be due a second earlier. */
  get nextMs(): number {
    const heap = this.#heap
    return heap.size === 0 ? Number.POSITIVE_INFINITY : heap.nextMs + (heap.nextRank % SECOND_MS)
  }

  /** When `advance` must refill, even if no message has arrived. */
  get searchMs(): number {
    // After an overflow the heap is half full. Those messages must be delivered first.
    const hasCapacity = this.#heap.size * 4 <= this.#capacity
    const isNeeded = hasCapacity && this.#timers.floor < this.#read
    return isNeeded ? this.#end.dueMs - LOW_MS : Number.POSITIVE_INFINITY
  }

  /** The queue offset of a message that is due; -1 when none is. */
  takeDue(nowMs: number): number {
    return this.nextMs <= nowMs ? Math.floor(this.#heap.take() / SECOND_MS) : -1
  }

  /** Reads a bounded piece; true when there is more. */
  advance(nowMs: number): boolean {
    const timers = this.#timers
    const { maxOffset } = timers
    if (this.#search === undefined && this.searchMs <= nowMs) this.#begin(nowMs)
    if (this.#read < maxOffset) {
      const visit = (queueOffset: number, dueMs: number, position: number): void =>
        this.add(dueMs - this.#skipped.sinceStoredMs(position), queueOffset)
      this.#read = timers.read(this.#read, UNITS_PER_TURN, visit, true)
    }
    if (this.#search !== undefined) this.#searchOn(this.#search)
    return this.#search !== undefined || this.#read < maxOffset
  }

  checkInvariants(): void {
    const search = this.#search
    assert(!this.#heap.isFull, 'the window has space for the next timer message')
    assert(search === undefined || search.to <= this.#read, 'a refill covers no unread message')
  }

  #begin(nowMs: number): void {
    this.#search = { at: this.#timers.floor, to: this.#read, from: this.#end }
    this.#end = { dueMs: nowMs + AHEAD_MS, rank: 0 }
  }

  #searchOn(search: Search): void {
    const { from, to } = search
    const count = Math.min(UNITS_PER_TURN, to - search.at)
    const visit = (queueOffset: number, storedDueMs: number, position: number): void => {
      const dueMs = storedDueMs - this.#skipped.sinceStoredMs(position)
      // Messages from `to` on are read as they come.
      if (queueOffset < to && !isBefore(secondOf(dueMs), rankOf(dueMs, queueOffset), from))
        this.add(dueMs, queueOffset)
    }
    search.at = this.#timers.read(search.at, count, visit, true)
    // Within one second, later offsets lie beyond the end, so a refill need not read on.
    const isPastEnd = !isBefore(from.dueMs, rankOf(0, search.at), this.#end)
    if ((search.at >= to || isPastEnd) && this.#search === search) this.#search = undefined
  }

  /** Adds a pending message. One that is due after the window is found by a later refill. */
  add(dueMs: number, queueOffset: number): void {
    const second = secondOf(dueMs)
    const rank = rankOf(dueMs, queueOffset)
    if (!isBefore(second, rank, this.#end)) return
    this.#heap.add(second, rank)
    if (!this.#heap.isFull) return
    this.#end = this.#heap.dropLaterHalf()
    const from = this.#search?.from
    // Nothing that is still to be found lies before the new end.
    if (from && !isBefore(from.dueMs, from.rank, this.#end)) this.#search = undefined
  }
}

/** Its first millisecond. */
function secondOf(dueMs: number): number {
  return Math.floor(dueMs / SECOND_MS) * SECOND_MS
}

/** Orders by queue offset, and keeps the milliseconds that `secondOf` leaves out. */
function rankOf(dueMs: number, queueOffset: number): number {
  return queueOffset * SECOND_MS + (dueMs - secondOf(dueMs))
}

function isBefore(dueMs: number, rank: number, limit: TimerKey): boolean {
  return dueMs < limit.dueMs || (dueMs === limit.dueMs && rank < limit.rank)
}
