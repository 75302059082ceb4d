/**
 * In-memory entries of the newest index file that its slots do not point to yet. Invariants: item k
 * is entry `first + k`; the chains of `newest` and `older` contain every item, newest first; after
 * `sort`, the items of one slot page are adjacent and in insertion order.
 */
import { assert } from '@ringledger/base'

export const BATCH_ITEMS = 65_536
/** Number of chains: a power of two, so that a mask finds the chain of a hash. */
const CHAINS = 32_768
const ITEM_BYTES = 16

export class IndexBatch {
  /** The number of the entry that is item 0. */
  first = 0
  count = 0
  readonly keyHashes: Int32Array = new Int32Array(BATCH_ITEMS)
  readonly physicalOffsets: Float64Array = new Float64Array(BATCH_ITEMS)
  readonly timeDifferencesSeconds: Int32Array = new Int32Array(BATCH_ITEMS)
  /** For each item the entry before it in its slot. Known when the slots were read. */
  readonly previousEntries: Int32Array = new Int32Array(BATCH_ITEMS)
  /** The slot of each item, and the items ordered by slot page. Known when the batch is sorted. */
  readonly slots: Int32Array = new Int32Array(BATCH_ITEMS)
  readonly order: Int32Array = new Int32Array(BATCH_ITEMS)
  /** Item + 1 at the head of each chain; 0 for an empty chain. */
  readonly #heads: Int32Array = new Int32Array(CHAINS)
  readonly #older: Int32Array = new Int32Array(BATCH_ITEMS)

  get isFull(): boolean {
    return this.count === BATCH_ITEMS
  }

  /** The number of the entry after the last item. */
  get end(): number {
    return this.first + this.count
  }

  restart(first: number): void {
    this.first = first
    this.count = 0
    this.#heads.fill(0)
  }

  /** The items as the payload of a job. They are not copied. */
  get payload(): Uint8Array[] {
    return this.#columns(this.count)
  }

  /** Takes the items of a payload, without their chains. */
  load(first: number, payload: Uint8Array): void {
    this.first = first
    this.count = payload.length / ITEM_BYTES
    let at = 0
    for (const column of this.#columns(this.count)) {
      column.set(payload.subarray(at, at + column.length))
      at += column.length
    }
  }

  #columns(count: number): Uint8Array[] {
    return [this.keyHashes, this.physicalOffsets, this.timeDifferencesSeconds].map(
      ({ buffer, BYTES_PER_ELEMENT }) => new Uint8Array(buffer, 0, count * BYTES_PER_ELEMENT),
    )
  }

  add(keyHash: number, physicalOffset: number, timeDifferenceSeconds: number): void {
    const item = this.count++
    this.keyHashes[item] = keyHash
    this.physicalOffsets[item] = physicalOffset
    this.timeDifferencesSeconds[item] = timeDifferenceSeconds
    const chain = keyHash & (CHAINS - 1)
    this.#older[item] = this.#heads[chain]!
    this.#heads[chain] = item + 1
  }

  /**
   * The newest item in the chain of `keyHash`; -1 when there is none. Other hashes share the chain.
   */
  newest(keyHash: number): number {
    return this.#heads[keyHash & (CHAINS - 1)]! - 1
  }

  /** The item before `item` in its chain; -1 at the end. */
  older(item: number): number {
    return this.#older[item]! - 1
  }

  /**
   * Fills `slots` and `order`. `pageEnds` gets, for each page of 2^`pageBits` slots, where its
   * items end in `order`.
   */
  sort(slotCount: number, pageBits: number, pageEnds: Int32Array): void {
    pageEnds.fill(0)
    const { count, keyHashes, slots, order } = this
    for (let item = 0; item < count; item++) {
      const slot = keyHashes[item]! % slotCount
      slots[item] = slot
      pageEnds[slot >>> pageBits]!++
    }
    let start = 0
    for (let page = 0; page < pageEnds.length; page++) {
      const size = pageEnds[page]!
      pageEnds[page] = start
      start += size
    }
    assert(start === count, 'every item has a page')
    for (let item = 0; item < count; item++) {
      order[pageEnds[slots[item]! >>> pageBits]!++] = item
    }
  }
}
