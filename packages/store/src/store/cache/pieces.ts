/** Where entries lie in shared memory, so that another thread can copy them. */
import { MAX_PACK_ENTRIES_BYTES, MAX_PACKED_PIECES } from '@ringledger/hot-path'

/** The shared memory in which a piece lies. */
export const Source = { ARENA: 0, RECENT: 1, CACHE: 2 } as const
export type Source = (typeof Source)[keyof typeof Source]

/** Messages of one queue in offset order; the first `count` elements are valid. */
export interface FoundMessages {
  readonly physicalOffsets: Float64Array
  readonly queueOffsets: Float64Array
  readonly sizesBytes: Int32Array
  readonly count: number
}

/** Ranges of shared memory that together have the entries of a delivery, in order. */
export class Pieces {
  readonly values: Float64Array = new Float64Array(3 * MAX_PACKED_PIECES)
  count = 0
  #sizeBytes = 0

  clear(): void {
    this.count = this.#sizeBytes = 0
  }

  /** Whether one delivery can carry them. */
  get fit(): boolean {
    return this.count <= MAX_PACKED_PIECES && this.#sizeBytes <= MAX_PACK_ENTRIES_BYTES
  }

  add(source: Source, offset: number, sizeBytes: number): void {
    const { values } = this
    const at = 3 * this.count
    this.#sizeBytes += sizeBytes
    const follows =
      at > 0 && values[at - 3] === source && values[at - 2]! + values[at - 1]! === offset
    if (follows) values[at - 1]! += sizeBytes
    else if (this.count++ < MAX_PACKED_PIECES) {
      values[at] = source
      values[at + 1] = offset
      values[at + 2] = sizeBytes
    }
  }
}

/** Where a reader wants a range: copied to memory, or only located. */
export type ReadTarget = Uint8Array | Pieces

export function passRange(
  source: Source,
  bytes: Buffer,
  start: number,
  end: number,
  target: ReadTarget | undefined,
  targetOffset: number,
): void {
  if (target === undefined || end === start) return
  if (target instanceof Pieces) target.add(source, start, end - start)
  else bytes.copy(target, targetOffset, start, end)
}
