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

  get size(): number {
    return this.#items.length
  }

  /** The earliest deadline; Infinity when the heap is empty. */
  get nextMs(): number {
    return this.#items[0]?.deadlineMs ?? Number.POSITIVE_INFINITY
  }

  add(item: T): void {
    this.#items.push(item)
    this.#rise(this.#items.length - 1, item)
  }

  /** Removes and returns an item that is due at `nowMs`. */
  takeDue(nowMs: number): T | undefined {
    const first = this.#items[0]
    if (first === undefined || first.deadlineMs > nowMs) return undefined
    this.remove(first)
    return first
  }

  remove(item: T): void {
    const index = item.heapIndex
    if (index < 0) return
    item.heapIndex = -1
    const last = this.#items.pop()
    if (last === undefined || last === item) return
    this.#rise(index, last)
    this.#sink(last.heapIndex, last)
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
      assert(parent.deadlineMs <= deadlineMs, 'the heap is ordered by deadline')
    }
  }

  #rise(from: number, item: T): void {
    let index = from
    while (index > 0) {
      const above = (index - 1) >> 1
      const parent = this.#items[above] as T
      if (parent.deadlineMs <= item.deadlineMs) break
      this.#place(index, parent)
      index = above
    }
    this.#place(index, item)
  }

  #sink(from: number, item: T): void {
    let index = from
    for (;;) {
      let below = index * 2 + 1
      if (below >= this.#items.length) break
      const right = this.#items[below + 1]
      if (right !== undefined && right.deadlineMs < (this.#items[below] as T).deadlineMs) below += 1
      const child = this.#items[below] as T
      if (child.deadlineMs >= item.deadlineMs) break
      this.#place(index, child)
      index = below
    }
    this.#place(index, item)
  }

  #place(index: number, item: T): void {
    this.#items[index] = item
    item.heapIndex = index
  }
}
