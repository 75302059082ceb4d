/**
 * A min-heap of at most `capacity` timer messages, ordered by due time and then by queue offset.
 * Stores both numbers in typed arrays, without an object per message.
 */
const INITIAL_CAPACITY = 1_024

export interface TimerKey {
  readonly dueMs: number
  readonly queueOffset: number
}

export class TimerHeap {
  readonly #capacity: number
  #dues = new Float64Array(INITIAL_CAPACITY)
  #offsets = new Float64Array(INITIAL_CAPACITY)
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

  add(dueMs: number, queueOffset: number): void {
    if (this.#size === this.#dues.length) this.#grow()
    let at = this.#size++
    while (at > 0) {
      const above = (at - 1) >> 1
      if (!this.#isBelow(dueMs, queueOffset, above)) break
      this.#move(above, at)
      at = above
    }
    this.#set(at, dueMs, queueOffset)
  }

  /** Removes the first one and returns its queue offset. There must be one. */
  take(): number {
    const first = this.#offsets[0]!
    const last = --this.#size
    const dueMs = this.#dues[last]!
    const queueOffset = this.#offsets[last]!
    let at = 0
    for (;;) {
      let below = at * 2 + 1
      if (below >= last) break
      const right = below + 1
      if (right < last && this.#isBelow(this.#dues[right]!, this.#offsets[right]!, below)) below++
      if (this.#isBelow(dueMs, queueOffset, below)) break
      this.#move(below, at)
      at = below
    }
    this.#set(at, dueMs, queueOffset)
    return first
  }

  /** Drops the later half and returns the earliest dropped key. Requires at least two entries. */
  dropLaterHalf(): TimerKey {
    const size = this.#size
    const kept = size >> 1
    const dues = this.#dues.slice(0, size)
    const offsets = this.#offsets.slice(0, size)
    const dueMs = dues.slice().sort()[kept]!
    // Of those that are due at that time only the lower offsets stay.
    const earlier = dues.reduce((count, other) => (other < dueMs ? count + 1 : count), 0)
    const same = offsets.filter((_, at) => dues[at] === dueMs).sort()
    const queueOffset = same[kept - earlier]!
    this.#size = 0
    for (let at = 0; at < size; at++) {
      const isKept = dues[at]! < dueMs || (dues[at] === dueMs && offsets[at]! < queueOffset)
      if (isKept) this.add(dues[at]!, offsets[at]!)
    }
    return { dueMs, queueOffset }
  }

  #isBelow(dueMs: number, queueOffset: number, at: number): boolean {
    const otherMs = this.#dues[at]!
    return dueMs < otherMs || (dueMs === otherMs && queueOffset < this.#offsets[at]!)
  }

  #move(from: number, to: number): void {
    this.#dues[to] = this.#dues[from]!
    this.#offsets[to] = this.#offsets[from]!
  }

  #set(at: number, dueMs: number, queueOffset: number): void {
    this.#dues[at] = dueMs
    this.#offsets[at] = queueOffset
  }

  #grow(): void {
    const length = Math.min(this.#dues.length * 2, Math.max(this.#capacity, this.#size + 1))
    const dues = new Float64Array(length)
    const offsets = new Float64Array(length)
    dues.set(this.#dues)
    offsets.set(this.#offsets)
    this.#dues = dues
    this.#offsets = offsets
  }
}
