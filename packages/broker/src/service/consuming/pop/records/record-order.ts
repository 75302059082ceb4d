/**
 * Checkpoints in the order of their records. Tracks the oldest record that a new leader needs:
 * only a checkpoint's newest one counts, and only while it has open messages or pending writes.
 * Invariant: the memory is proportional to the open checkpoints, however old the oldest is.
 */

import type { Checkpoint } from '../model/checkpoint.ts'

const MIN_DROPPED = 512

export class RecordOrder {
  // Two lists, because an object for each record would take twice the memory.
  readonly #checkpoints: (Checkpoint | undefined)[] = []
  readonly #recordOffsets: number[] = []
  #first = 0
  #compactAtLength = MIN_DROPPED

  /** After its `recordOffset` has changed. */
  push(checkpoint: Checkpoint): void {
    if (this.#checkpoints.length >= this.#compactAtLength) this.#compact()
    this.#checkpoints.push(checkpoint)
    this.#recordOffsets.push(checkpoint.recordOffset)
  }

  /** The offset of the oldest record that is needed; Infinity when none is. */
  oldest(): number {
    for (; this.#first < this.#checkpoints.length; this.#first++) {
      if (this.#neededAt(this.#first)) return this.#recordOffsets[this.#first] as number
      this.#checkpoints[this.#first] = undefined
    }
    return Number.POSITIVE_INFINITY
  }

  /**
   * Of the oldest `count` checkpoints that need a record below `recordOffset`, those without an
   * acknowledgement in flight, whose outcome is unknown.
   */
  openBelow(recordOffset: number, count: number): Checkpoint[] {
    const open: Checkpoint[] = []
    for (let at = this.#first; at < this.#checkpoints.length && open.length < count; at++) {
      if ((this.#recordOffsets[at] as number) >= recordOffset) break
      const checkpoint = this.#neededAt(at)
      if (checkpoint !== undefined) open.push(checkpoint)
    }
    return open.filter(({ hasPending }) => !hasPending)
  }

  #neededAt(at: number): Checkpoint | undefined {
    const checkpoint = this.#checkpoints[at] as Checkpoint
    const isNewest = checkpoint.recordOffset === this.#recordOffsets[at]
    return isNewest && checkpoint.outstandingMask !== 0 ? checkpoint : undefined
  }

  #compact(): void {
    let length = 0
    for (let at = this.#first; at < this.#checkpoints.length; at++) {
      const checkpoint = this.#neededAt(at)
      if (checkpoint === undefined) continue
      this.#checkpoints[length] = checkpoint
      this.#recordOffsets[length++] = checkpoint.recordOffset
    }
    this.#checkpoints.length = length
    this.#recordOffsets.length = length
    this.#first = 0
    this.#compactAtLength = Math.ceil(1.5 * length) + MIN_DROPPED
  }
}
