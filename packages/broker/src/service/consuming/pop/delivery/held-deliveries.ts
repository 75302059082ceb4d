/**
 * Deliveries that a push consumer may still be processing. It reads their checkpoints, so an
 * acknowledgement need not report here. Invariant: each delivery counts for a bounded time.
 */

import { clientIdOfHolder } from '../../../../shared/grpc/call-header.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import { repeatsAttempt, visibleAtMsOf } from '../model/order-state.ts'
import type { CheckpointTable } from '../records/checkpoint-table.ts'
import { endsInSilence } from './suspects.ts'

/** A listener may hang for hours, and must not stop the other messages for that long. */
const PATIENCE_MS = 30_000

interface Held {
  readonly delivery: Checkpoint
  readonly untilMs: number
}

export class HeldDeliveries {
  readonly #table: CheckpointTable
  #held: Held[] = []

  constructor(table: CheckpointTable) {
    this.#table = table
  }

  add(delivery: Checkpoint, deliveredMs: number): void {
    this.#held.push({ delivery, untilMs: deliveredMs + PATIENCE_MS })
  }

  /** Takes constant time on average. */
  isEmpty(nowMs: number): boolean {
    const held = this.#held
    while (held.length > 0 && !this.#isOpen(held.at(-1) as Held, nowMs)) held.pop()
    return held.length === 0
  }

  /** Whether a client with this attempt id has missed the response of the newest delivery. */
  wasMissed(attemptId: string | undefined): boolean {
    const last = this.#held.at(-1)
    return last !== undefined && repeatsAttempt(last.delivery, attemptId)
  }

  dropEnded(nowMs: number): void {
    this.#held = this.#held.filter((one) => this.#isOpen(one, nowMs))
  }

  /** Gives away the deliveries that name their consumer, as they do after their first renewal. */
  moveToHolders(nowMs: number, heldBy: (consumer: string) => HeldDeliveries): void {
    this.dropEnded(nowMs)
    const byConsumer = Map.groupBy(this.#held, ({ delivery }) => this.#consumerOf(delivery))
    this.#held = byConsumer.get(undefined) ?? []
    for (const [consumer, moved] of byConsumer) {
      if (consumer === undefined) continue
      const own = heldBy(consumer)
      own.#held = moved.concat(own.#held)
    }
  }

  #consumerOf(delivery: Checkpoint): string | undefined {
    const { order, queue, former, offsets } = delivery
    if (order?.pushConsumer !== undefined) return order.pushConsumer
    let holder = (order ?? former)?.holder
    for (const offset of order === undefined ? offsets : []) {
      holder ??= this.#table.findNewest(queue, former ?? delivery, offset)?.former?.holder
    }
    return holder && clientIdOfHolder(holder)
  }

  #isOpen({ delivery, untilMs }: Held, nowMs: number): boolean {
    if (untilMs <= nowMs) return false
    const { order, queue, former, outstandingMask } = delivery
    if (order !== undefined) {
      const mask = outstandingMask & ~(order.changedMask ?? 0)
      return !order.isSuspended && visibleAtMsOf(order, mask) > nowMs
    }
    return delivery.offsets.some((offset) => {
      // A renewal moves its message to another checkpoint.
      const newest = this.#table.findNewest(queue, former ?? delivery, offset) ?? delivery
      // An acknowledgement shares the `pops` record of the next checkpoint, or precedes it. So the
      // next suspect need not wait for its commit.
      const mask = newest.storage === 'pops' ? newest.openMask : newest.outstandingMask
      const isOpen = (mask & newest.bitOf(offset)) !== 0
      return isOpen && newest.deadlineMs > nowMs && endsInSilence(newest)
    })
  }
}
