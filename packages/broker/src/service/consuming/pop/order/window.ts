/**
 * What ordered consumption knows of a queue: its keys, and the last delivery of each. In queue
 * order and in a lite topic, all messages have the same key. Invariant: a key has at most one
 * delivery, which starts at its first unfinished message.
 */

import type { Deadlined, DeadlineHeap } from '../../../../shared/collections/deadline-heap.ts'
import type { Checkpoint, PoppedQueue } from '../model/checkpoint.ts'
import { lowestIndex, repeatsAttempt } from '../model/order-state.ts'
import type { OpenPopLimit } from '../records/open-pop-limit.ts'
import type { WindowBudget } from './window-budget.ts'

/** The first unfinished messages of a key, which are delivered together. */
export interface Head extends Deadlined {
  readonly window: OrderWindow
  /** Its last pop. */
  delivery: Checkpoint | undefined
  /** Monotonic time until which the key is blocked. */
  deadlineMs: number
  /** The bits of its messages. */
  maskIn(delivery: Checkpoint): number
}

export interface OrderWindow {
  readonly queue: PoppedQueue
  /** The first offset that still needs an acknowledgement. */
  readonly firstUnfinished: number
  headAt(offset: number): Head | undefined
  /** Each head once. */
  headsOf(offsets: readonly number[]): readonly Head[]
  /** The checkpoints that count against the limit of open pops. */
  deliveries(): Iterable<Checkpoint>
  /** The delivery whose response a client with this attempt id has missed. */
  deliveryOfAttempt(attemptId: string | undefined): Checkpoint | undefined
  /** Call it after each change of a delivery. */
  track?(delivery: Checkpoint): void
  setBlocked?(head: Head, isBlocked: boolean): void
  /** The acknowledgements of all its messages have committed. */
  finish?(head: Head): void
  /** Ends its deliveries, and frees what it counts against the limits. */
  close(tables: SharedTables): void
}

/** Of all windows. */
export interface SharedTables {
  readonly blocked: DeadlineHeap<Head>
  readonly limit: OpenPopLimit
  readonly budget: WindowBudget
}

const ALL_MESSAGES = 0xffffffff

/**
 * A window with one key. The queue itself lists that key's messages, so it needs no look-ahead and
 * no tables, and exists only during a delivery. There may be one for each of a million lite topics.
 */
export class SingleKey implements OrderWindow, Head {
  readonly queue: PoppedQueue
  delivery: Checkpoint | undefined
  heapIndex = -1

  constructor(queue: PoppedQueue, { limit }: SharedTables) {
    this.queue = queue
    limit.add(queue.group)
  }

  get window(): OrderWindow {
    return this
  }

  get deadlineMs(): number {
    return this.delivery?.deadlineMs ?? 0
  }

  set deadlineMs(untilMs: number) {
    if (this.delivery !== undefined) this.delivery.deadlineMs = untilMs
  }

  get firstUnfinished(): number {
    if (this.delivery === undefined) return -1
    const { offsets, outstandingMask } = this.delivery
    return offsets[lowestIndex(outstandingMask)] ?? (offsets.at(-1) as number) + 1
  }

  maskIn(): number {
    return ALL_MESSAGES
  }

  headAt(): Head {
    return this
  }

  headsOf(): readonly Head[] {
    return [this]
  }

  deliveries(): Checkpoint[] {
    return this.delivery === undefined ? [] : [this.delivery]
  }

  deliveryOfAttempt(attemptId: string | undefined): Checkpoint | undefined {
    return this.delivery && repeatsAttempt(this.delivery, attemptId) ? this.delivery : undefined
  }

  close({ blocked, limit }: SharedTables): void {
    blocked.remove(this)
    limit.remove(this.queue.group)
    this.delivery?.finish()
    this.delivery = undefined
  }
}
