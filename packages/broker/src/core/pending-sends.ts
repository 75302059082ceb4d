/**
 * Appended messages that wait for their commit, oldest first, in fixed-size typed arrays.
 * Invariant: end positions increase from the oldest to the newest, so a commit completes a prefix.
 */
import { assert } from '@ringledger/base'
import type { WaitingSendArrays } from '@ringledger/hot-path'

export const PendingKind = {
  /** A client waits for the response. */
  CLIENT: 0,
  /** A one-way send: nobody waits. */
  ONE_WAY: 1,
  /** The broker thread waits. */
  BROKER: 2,
  /** A client waits for the response to a whole batch; `sequence` counts its messages. */
  BATCH_CLIENT: 3,
  /** A client waits for a timer message; `sequence` and `storeTimestampMs` are for its recall handle. */
  TIMER_CLIENT: 4,
} as const

export class PendingSends {
  readonly capacity: number
  readonly kind: Uint8Array
  readonly endPosition: Float64Array
  readonly physicalOffset: Float64Array
  readonly queueOffset: Float64Array
  readonly storeTimestampMs: Float64Array

  /** Only for the broker thread: the sequence of its append. */
  readonly sequence: Float64Array

  /** Only for client sends, which the module adds with all data for their responses. */
  readonly connectionId: Int32Array
  readonly opaque: Int32Array

  readonly #mask: number
  #head = 0
  #tail = 0

  /** `arrays` are shared with the WebAssembly module; each has `capacity` elements. */
  constructor(capacity: number, arrays?: WaitingSendArrays) {
    assert((capacity & (capacity - 1)) === 0, 'capacity is a power of two')
    assert(arrays === undefined || arrays.kind.length === capacity, 'the arrays have the capacity')
    this.capacity = capacity
    this.#mask = capacity - 1
    this.kind = arrays?.kind ?? new Uint8Array(capacity)
    this.endPosition = arrays?.endPosition ?? new Float64Array(capacity)
    this.physicalOffset = arrays?.physicalOffset ?? new Float64Array(capacity)
    this.queueOffset = arrays?.queueOffset ?? new Float64Array(capacity)
    this.storeTimestampMs = arrays?.storeTimestampMs ?? new Float64Array(capacity)
    this.sequence = arrays?.sequence ?? new Float64Array(capacity)
    this.connectionId = arrays?.connectionId ?? new Int32Array(capacity)
    this.opaque = arrays?.opaque ?? new Int32Array(capacity)
  }

  /** Index of the oldest message, and of the next one. */
  get oldestAt(): number {
    return this.#head & this.#mask
  }

  get nextAt(): number {
    return this.#tail & this.#mask
  }

  /** The next `count` slots were filled. */
  pushed(count: number): void {
    this.#tail += count
    assert(this.size <= this.capacity, 'the pushed messages fit the capacity')
  }

  get size(): number {
    return this.#tail - this.#head
  }

  get full(): boolean {
    return this.#tail - this.#head >= this.capacity
  }

  /** The newest end now, for `takeBack`. */
  get mark(): number {
    return this.#tail
  }

  /** Forgets what was pushed since `mark` was read. Nothing may have been shifted meanwhile. */
  takeBack(mark: number): void {
    assert(mark >= this.#head && mark <= this.#tail, 'only pushes are taken back')
    this.#tail = mark
  }

  /** Adds the newest message. Returns its index in the arrays, for the caller to fill. */
  push(endPosition: number): number {
    assert(!this.full, 'the caller has checked `full`')
    const at = this.#tail & this.#mask
    this.endPosition[at] = endPosition
    this.#tail += 1
    return at
  }

  /**
   * The index of the oldest message if it ends at or before `position`, else -1. `shift` removes
   * it.
   */
  oldestUpTo(position: number): number {
    if (this.#head === this.#tail) return -1
    const at = this.#head & this.#mask
    return (this.endPosition[at] as number) <= position ? at : -1
  }

  /** Removes the oldest message, or the oldest `count`. */
  shift(count = 1): void {
    assert(this.#head + count <= this.#tail, 'so many are pending')
    this.#head += count
    if (this.#head === this.#tail) {
      this.#head = 0
      this.#tail = 0
    }
  }
}
