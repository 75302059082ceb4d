/**
 * A consumer group's next offset to pop in each queue. The consumer offset advances when the
 * checkpoint commits; until then only `PopPositions` knows the position. Invariant: the offset in
 * the log never passes a message whose checkpoint is not in the log.
 */

import { assert } from '@ringledger/base'
import type { Needs } from '../context/context.ts'
import { QueueMap } from '../context/queue-map.ts'
import type { PoppedQueue } from './checkpoint.ts'
import type { PopOffsetRecovery, ReadPosition } from './offset-recovery.ts'

export interface PopReservation {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  nextOffset: number
  /** Start offsets of the checkpoints in flight. */
  readonly inFlight: number[]
}

export class PopPositions {
  readonly #context: Needs<'clock' | 'offsets'>
  readonly #reservations = new QueueMap<PopReservation>()
  /** Queues with an offset reset that no checkpoint has recorded yet. */
  readonly #unrecordedResets = new QueueMap<true>()
  #isClosed = false

  constructor(context: Needs<'clock' | 'offsets'>) {
    this.#context = context
  }

  /** After an offset reset, the checkpoints in flight must no longer advance the offset. */
  applyReset(topic: string, group: string, queueId: number): void {
    if (this.#context.offsets.takeReset(topic, group, queueId) === undefined) return
    this.#reservations.delete(topic, group, queueId)
    this.#unrecordedResets.set(topic, group, queueId, true)
  }

  /** The next offset to pop; -1 when the consumer group has none. */
  next(topic: string, group: string, queueId: number): number {
    const { offsets } = this.#context
    const known = offsets.query(topic, group, queueId)
    const reservation = this.#reservations.get(topic, group, queueId)
    if (reservation === undefined || offsets.hasPendingReset(topic, group, queueId)) return known
    return Math.max(known, reservation.nextOffset)
  }

  /** Skips the messages before `nextOffset`. */
  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    const reservation = this.#reservations.get(topic, group, queueId)
    if (reservation !== undefined)
      reservation.nextOffset = Math.max(reservation.nextOffset, nextOffset)
    else this.#commit({ topic, group, queueId, nextOffset })
  }

  /** Reserves a range. Call `written` or `failed` with the outcome of its checkpoint. */
  take(
    { topic, group, queueId }: PoppedQueue,
    { fromOffset, nextOffset }: { readonly fromOffset: number; readonly nextOffset: number },
  ): PopReservation {
    let reservation = this.#reservations.get(topic, group, queueId)
    if (reservation === undefined) {
      reservation = { topic, group, queueId, nextOffset, inFlight: [] }
      this.#reservations.set(topic, group, queueId, reservation)
    }
    reservation.nextOffset = nextOffset
    reservation.inFlight.push(fromOffset)
    return reservation
  }

  /** Whether the offset was reset since the consumer group's last checkpoint in this queue. */
  takeUnrecordedReset(topic: string, group: string, queueId: number): boolean {
    if (!this.#unrecordedResets.has(topic, group, queueId)) return false
    this.#unrecordedResets.delete(topic, group, queueId)
    return true
  }

  written(reservation: PopReservation, fromOffset: number): void {
    this.#end(reservation, fromOffset)
  }

  /** The messages from `fromOffset` on are popped again. */
  failed(reservation: PopReservation, fromOffset: number): void {
    reservation.nextOffset = Math.min(reservation.nextOffset, fromOffset)
    this.#end(reservation, fromOffset)
  }

  /**
   * Restores offsets from earlier leaders' checkpoints; their last offset updates may be missing.
   */
  restore(recovery: PopOffsetRecovery): void {
    const { offsets } = this.#context
    const known = (topic: string, group: string, queueId: number): number =>
      offsets.query(topic, group, queueId)
    for (const position of recovery.takePositions(known)) this.#commit(position)
  }

  /** For a deleted topic or consumer group, whose offsets in-flight checkpoints would recreate. */
  forget(isGone: (reservation: PopReservation) => boolean): void {
    for (const reservation of this.#reservations.values()) {
      const { topic, group, queueId } = reservation
      if (isGone(reservation)) this.#reservations.delete(topic, group, queueId)
    }
  }

  checkInvariants(): void {
    for (const { inFlight } of this.#reservations.values()) {
      assert(inFlight.length > 0, 'a reservation ends with its last checkpoint in flight')
    }
  }

  /** Stops offset updates after this replica has lost leadership. */
  close(): void {
    this.#isClosed = true
  }

  #commit({ topic, group, queueId, nextOffset }: ReadPosition): void {
    const { offsets, clock } = this.#context
    if (!this.#isClosed) offsets.update(topic, group, queueId, nextOffset, clock.monotonicMs())
  }

  /** Checkpoints with lower offsets may still be in flight, or in flight again. */
  #end(reservation: PopReservation, fromOffset: number): void {
    const { topic, group, queueId, inFlight } = reservation
    inFlight.splice(inFlight.indexOf(fromOffset), 1)
    if (this.#reservations.get(topic, group, queueId) !== reservation) return
    this.#commit({
      topic,
      group,
      queueId,
      nextOffset: Math.min(reservation.nextOffset, ...inFlight),
    })
    if (inFlight.length === 0) this.#reservations.delete(topic, group, queueId)
  }
}
