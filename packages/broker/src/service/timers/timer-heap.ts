/**
 * A min-heap of at most `capacity` timer messages, ordered by due time and then by rank, a number
 * that names the message. Stores both in typed arrays, without an object per message.
 */
const INITIAL_CAPACITY = 1_024

export interface TimerKey {
  readonly dueMs: number
  readonly rank: number
}

export class TimerHeap {
  readonly #capacity: number
  #dues = new Float64Array(INITIAL_CAPACITY)
  #ranks = new Float64Array(INITIAL_CAPACITY)
  #size = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get size(): number {
    return this.#size
  }

  get isFull(): boolean {
    return this.#size >= this.#capacity
  }

  /** When the first one is due; Infinity when there is none. */
  get nextMs(): number {
    return this.#size === 0 ? Number.POSITIVE_INFINITY : this.#dues[0]!
  }

  /** Of the first one. There must be one. */
  get nextRank(): number {
    return this.#ranks[0]!
  }

  add(dueMs: number, rank: number): void {
    if (this.#size === this.#dues.length) this.#grow()
    let at = this.#size++
    while (at > 0) {
      const above = (at - 1) >> 1
      if (!this.#isBelow(dueMs, rank, above)) break
      this.#move(above, at)
      at = above
    }
    this.#set(at, dueMs, rank)
  }

  /** Removes the first one and returns its rank. There must be one. */
  take(): number {
    const first = this.#ranks[0]!
    const last = --this.#size
    const dueMs = this.#dues[last]!
    const rank = this.#ranks[last]!
    let at = 0
    for (;;) {
      let below = at * 2 + 1
      if (below >= last) break
      const right = below + 1
      if (right < last && this.#isBelow(this.#dues[right]!, this.#ranks[right]!, below)) below++
      if (this.#isBelow(dueMs, rank, below)) break
      this.#move(below, at)
      at = below
    }
    this.#set(at, dueMs, rank)
    return first
  }

  /** Drops the later half and returns the earliest dropped key. Requires at least two entries. */
  dropLaterHalf(): TimerKey {
    const size = this.#size
    const kept = size >> 1
    const dues = this.#dues.slice(0, size)
    const ranks = this.#ranks.slice(0, size)
    const dueMs = dues.slice().sort()[kept]!
    // Of those that are due at that time only the lower ranks stay.
    const earlier = dues.reduce((count, other) => (other < dueMs ? count + 1 : count), 0)
    const same = ranks.filter((_, at) => dues[at] === dueMs).sort()
    const rank = same[kept - earlier]!
    this.#size = 0
    for (let at = 0; at < size; at++) {
      const isKept = dues[at]! < dueMs || (dues[at] === dueMs && ranks[at]! < rank)
      if (isKept) this.add(dues[at]!, ranks[at]!)
    }
    return { dueMs, rank }
  }

  #isBelow(dueMs: number, rank: number, at: number): boolean {
    const otherMs = this.#dues[at]!
    return dueMs < otherMs || (dueMs === otherMs && rank < this.#ranks[at]!)
  }

  #move(from: number, to: number): void {
    this.#dues[to] = this.#dues[from]!
    this.#ranks[to] = this.#ranks[from]!
  }

  #set(at: number, dueMs: number, rank: number): void {
    this.#dues[at] = dueMs
    this.#ranks[at] = rank
  }

  #grow(): void {
    const length = Math.min(this.#dues.length * 2, Math.max(this.#capacity, this.#size + 1))
    const dues = new Float64Array(length)
    const ranks = new Float64Array(length)
    dues.set(this.#dues)
    ranks.set(this.#ranks)
    this.#dues = dues
    this.#ranks = ranks
  }
}
