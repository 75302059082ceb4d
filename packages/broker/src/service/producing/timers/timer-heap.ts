/**
 * A min-heap of at most `capacity` timer messages, ordered by due time and then by rank, a number
 * that names the message. Stores both in typed arrays, without an object per message.
 */
const INITIAL_CAPACITY = 1_024
/** Moves the pivot in each step, because a heap has patterns that defeat a fixed position. */
const GOLDEN_SHARE = 0.618_034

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
    this.#sink(last, 0)
    return first
  }

  /** Drops the later half and returns the earliest dropped key. Requires at least two entries. */
  dropLaterHalf(): TimerKey {
    const kept = this.#size >> 1
    this.#select(kept)
    this.#size = kept
    for (let at = (kept >> 1) - 1; at >= 0; at--) this.#sink(at, at)
    return { dueMs: this.#dues[kept]!, rank: this.#ranks[kept]! }
  }

  /** Puts the entry at `from` into the subtree whose root is the free index `root`. */
  #sink(from: number, root: number): void {
    const size = this.#size
    const dueMs = this.#dues[from]!
    const rank = this.#ranks[from]!
    let at = root
    for (;;) {
      let below = at * 2 + 1
      if (below >= size) break
      const right = below + 1
      if (right < size && this.#isBelow(this.#dues[right]!, this.#ranks[right]!, below)) below++
      if (this.#isBelow(dueMs, rank, below)) break
      this.#move(below, at)
      at = below
    }
    this.#set(at, dueMs, rank)
  }

  /**
   * Quickselect: `index` gets the entry that sorting would give it, with all earlier ones below it.
   * Sorting would stall the thread for tens of milliseconds.
   */
  #select(index: number): void {
    const dues = this.#dues
    const ranks = this.#ranks
    for (let low = 0, high = this.#size - 1, step = 1; low < high; step++) {
      const pivot = low + Math.floor((high - low) * ((step * GOLDEN_SHARE) % 1))
      const dueMs = dues[pivot]!
      const rank = ranks[pivot]!
      let left = low
      let right = high
      while (left <= right) {
        while (dues[left]! < dueMs || (dues[left] === dueMs && ranks[left]! < rank)) left++
        while (this.#isBelow(dueMs, rank, right)) right--
        if (left <= right) this.#swap(left++, right--)
      }
      if (right < index) low = left
      if (index < left) high = right
    }
  }

  #swap(left: number, right: number): void {
    const dueMs = this.#dues[left]!
    const rank = this.#ranks[left]!
    this.#move(right, left)
    this.#set(right, dueMs, rank)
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
