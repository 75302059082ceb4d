/**
 * Tracks entry boundaries, one per turn, until they are committed. The Raft state machine has only
 * the commit position, but a checkpoint also needs the index of the last committed entry. Memory is
 * bounded: when full, the oldest boundary is dropped, which only makes a checkpoint slightly older.
 */

export interface CommittedBoundary {
  /** The end of a committed entry; 0 if none is committed yet. */
  position: number
  /** The index of that entry, -1 if none is committed yet. */
  index: number
}

const CAPACITY = 4096

export class BoundaryLog {
  readonly committed: CommittedBoundary = { position: 0, index: -1 }
  readonly #positions = new Float64Array(CAPACITY)
  readonly #indexes = new Float64Array(CAPACITY)
  #head = 0
  #tail = 0

  add(position: number, index: number): void {
    if (this.#tail - this.#head === CAPACITY) this.#head += 1
    const slot = this.#tail % CAPACITY
    this.#positions[slot] = position
    this.#indexes[slot] = index
    this.#tail += 1
  }

  /** Everything before `position` is committed. */
  commit(position: number): void {
    while (this.#head < this.#tail) {
      const slot = this.#head % CAPACITY
      if ((this.#positions[slot] as number) > position) return
      this.committed.position = this.#positions[slot] as number
      this.committed.index = this.#indexes[slot] as number
      this.#head += 1
    }
  }

  /** The log was truncated at `position`: drops the boundaries after it. */
  cut(position: number): void {
    while (this.#tail > this.#head) {
      if ((this.#positions[(this.#tail - 1) % CAPACITY] as number) <= position) return
      this.#tail -= 1
    }
  }
}
