/**
 * A binary min-heap of items with deadlines. Each item stores its position in `heapIndex`, so it
 * can be removed in O(log n) and is not retained until its deadline.
 */
import { assert } from '@ringledger/base'

export interface Deadlined {
  readonly deadlineMs: number
  /** Set by the heap; -1 while the item is in none. */
  heapIndex: number
}

export class DeadlineHeap<T extends Deadlined> {
  readonly #items: T[] = []
  /** Of the items. Most have left the CPU cache, and a comparison need not fetch them. */
  readonly #deadlinesMs: number[] = []

  get size(): number {
    return this.#items.length
  }

  /** The earliest deadline; Infinity when the heap is empty. */
  get nextMs(): number {
    return this.#items.length > 0 ? (this.#deadlinesMs[0] as number) : Number.POSITIVE_INFINITY
  }

  add(item: T): void {
    const { deadlineMs } = item
    this.#items.push(item)
    this.#deadlinesMs.push(deadlineMs)
    this.#rise(this.#items.length - 1, item, deadlineMs)
  }

  /** Removes and returns an item that is due at `nowMs`. */
  takeDue(nowMs: number): T | undefined {
    if (this.#items.length === 0 || this.nextMs > nowMs) return undefined
    const first = this.#items[0] as T
    this.remove(first)
    return first
  }

  remove(item: T): void {
    const index = item.heapIndex
    if (index < 0) return
    item.heapIndex = -1
    const last = this.#items.pop()
    const lastMs = this.#deadlinesMs.pop() as number
    if (last === undefined || last === item) return
    if (this.#rise(index, last, lastMs) === index) this.#sink(index, last, lastMs)
  }

  has(item: T): boolean {
    return this.#items[item.heapIndex] === item
  }

  /** Finds an item whose deadline was changed in place, or that was added twice. */
  checkInvariants(): void {
    for (let index = 0; index < this.#items.length; index++) {
      const { heapIndex, deadlineMs } = this.#items[index] as T
      const parent = this.#items[Math.max(0, index - 1) >> 1] as T
      assert(heapIndex === index, 'an item knows its position in the heap')
      assert(deadlineMs === this.#deadlinesMs[index], 'a deadline does not change in the heap')
      assert(parent.deadlineMs <= deadlineMs, 'the heap is ordered by deadline')
    }
  }

  /** Returns the item's new index. */
  #rise(from: number, item: T, deadlineMs: number): number {
    let index = from
    while (index > 0) {
      const above = (index - 1) >> 1
      const aboveMs = this.#deadlinesMs[above] as number
      if (aboveMs <= deadlineMs) break
      this.#place(index, this.#items[above] as T, aboveMs)
      index = above
    }
    this.#place(index, item, deadlineMs)
    return index
  }

  #sink(from: number, item: T, deadlineMs: number): void {
    const all = this.#deadlinesMs
    let index = from
    for (;;) {
      let below = index * 2 + 1
      if (below >= all.length) break
      if (below + 1 < all.length && (all[below + 1] as number) < (all[below] as number)) below += 1
      const belowMs = all[below] as number
      if (belowMs >= deadlineMs) break
      this.#place(index, this.#items[below] as T, belowMs)
      index = below
    }
    this.#place(index, item, deadlineMs)
  }

  #place(index: number, item: T, deadlineMs: number): void {
    this.#items[index] = item
    this.#deadlinesMs[index] = deadlineMs
    item.heapIndex = index
  }
}
