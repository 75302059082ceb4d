/**
 * The index files as a table. Unit k, at byte k * 32, contains the location of entry k. Units have
 * no checksum, but each contains its own index, which is verified here. An unused unit is treated
 * as beyond the end of the log.
 */
import { assert } from '@ringledger/base'
import {
  getInt64,
  INDEX_UNIT_BYTES,
  indexUnitPosition,
  indexUnitSize,
  MAGIC_NORMAL,
  writeIndexUnit,
} from '@ringledger/protocol'

/** The source of units: the store's segment files, or a read-only view of them. */
export interface UnitSource {
  readonly firstPosition: number
  readonly endPosition: number
  read(position: number, target: Uint8Array, offset: number, sizeBytes: number): number
}

const BLOCK_UNITS = 2048
const INDEX_AT = 16
const TERM_AT = 24

/** The unit that was read last. The object is reused, so take its values at once. */
export interface UnitCursor {
  position: number
  sizeBytes: number
  term: number
}

export class IndexTable {
  readonly unit: UnitCursor = { position: 0, sizeBytes: 0, term: 0 }
  readonly #source: UnitSource
  readonly #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_UNITS * INDEX_UNIT_BYTES)
  readonly #view: DataView

  constructor(source: UnitSource) {
    this.#source = source
    this.#view = new DataView(this.#block.buffer, this.#block.byteOffset, this.#block.length)
  }

  /** The index of the last unit that fits in the files. */
  get lastIndex(): number {
    return Math.floor(this.#source.endPosition / INDEX_UNIT_BYTES) - 1
  }

  /**
   * Reads unit `index` into {@link unit}. Returns false if there is none, or if it contains another
   * index.
   */
  read(index: number): boolean {
    if (index < 0 || !Number.isSafeInteger(index)) return false
    const count = this.#source.read(index * INDEX_UNIT_BYTES, this.#block, 0, INDEX_UNIT_BYTES)
    return count === INDEX_UNIT_BYTES && this.#take(0, index)
  }

  /**
   * The first index in [low, high] whose entry has at least `term`, which must be true for `high`.
   * Returns -1 if a unit is unreadable.
   */
  firstOfTerm(term: number, low: number, high: number): number {
    let from = low
    let to = high
    while (from < to) {
      const middle = Math.floor((from + to) / 2)
      if (!this.read(middle)) return -1
      if (this.unit.term >= term) to = middle
      else from = middle + 1
    }
    return from
  }

  /**
   * The largest index, at least `low`, whose entry starts at or before `position`; -1 if there is
   * none. Its unit is then in {@link unit}. A single corrupt unit can mislead the search, which
   * {@link EntryLocator} detects.
   */
  indexAt(position: number, low: number): number {
    let found = -1
    let from = Math.max(low, Math.ceil(this.#source.firstPosition / INDEX_UNIT_BYTES))
    let to = this.lastIndex
    while (from <= to) {
      const middle = Math.floor((from + to) / 2)
      if (this.read(middle) && this.unit.position <= position) {
        found = middle
        from = middle + 1
      } else {
        to = middle - 1
      }
    }
    if (found >= 0) this.read(found)
    return found
  }

  /**
   * The last entry, from `index` on, that ends at or before `limit`; -1 if entry `index` does not.
   * Reads many units at once.
   */
  lastWithin(index: number, limit: number): number {
    let last = -1
    for (let next = index; ; next += BLOCK_UNITS) {
      const size = this.#source.read(next * INDEX_UNIT_BYTES, this.#block, 0, this.#block.length)
      const units = Math.floor(size / INDEX_UNIT_BYTES)
      for (let i = 0; i < units; i++) {
        if (!this.#take(i * INDEX_UNIT_BYTES, next + i)) return last
        if (this.unit.position + this.unit.sizeBytes > limit) return last
        last = next + i
      }
      if (units < BLOCK_UNITS) return last
    }
  }

  /**
   * Whether one of the `count` units from `index` on is that of an entry at or after `position`.
   */
  namesAnyFrom(index: number, position: number, count: number): boolean {
    for (let done = 0; done < count; done += BLOCK_UNITS) {
      const first = index + done
      const size = this.#source.read(first * INDEX_UNIT_BYTES, this.#block, 0, this.#block.length)
      const units = Math.floor(size / INDEX_UNIT_BYTES)
      for (let i = 0; i < units; i++) {
        if (this.#take(i * INDEX_UNIT_BYTES, first + i) && this.unit.position >= position) {
          return true
        }
      }
      if (units < BLOCK_UNITS) return false
    }
    return false
  }

  #take(offset: number, index: number): boolean {
    return parseUnit(this.#view, offset, index, this.unit)
  }
}

/** Fills `unit`. Returns false if the bytes at `offset` are not unit `index`. */
export function parseUnit(
  view: DataView,
  offset: number,
  index: number,
  unit: UnitCursor,
): boolean {
  if (view.getInt32(offset) !== MAGIC_NORMAL) return false
  if (getInt64(view, offset + INDEX_AT) !== index) return false
  unit.position = indexUnitPosition(view, offset)
  unit.sizeBytes = indexUnitSize(view, offset)
  unit.term = getInt64(view, offset + TERM_AT)
  return true
}

/** The files to which units are written. */
export interface UnitTarget {
  writeAt(position: number, bytes: Uint8Array, offset: number, sizeBytes: number): void
}

/** Collects units of consecutive entries and writes them together. */
export class IndexWriter {
  readonly #target: UnitTarget
  readonly #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_UNITS * INDEX_UNIT_BYTES)
  readonly #view: DataView
  #first = 0
  #count = 0

  constructor(target: UnitTarget) {
    this.#target = target
    this.#view = new DataView(this.#block.buffer, this.#block.byteOffset, this.#block.length)
  }

  add(position: number, sizeBytes: number, index: number, term: number): void {
    if (this.#count === BLOCK_UNITS) this.flush()
    if (this.#count === 0) this.#first = index
    assert(index === this.#first + this.#count, 'index units are written without a gap')
    writeIndexUnit(this.#view, this.#count * INDEX_UNIT_BYTES, position, sizeBytes, index, term)
    this.#count++
  }

  /** Writes the collected units. If it throws, they are forgotten and must be added again. */
  flush(): void {
    const count = this.#count
    if (count === 0) return
    this.#count = 0
    this.#target.writeAt(this.#first * INDEX_UNIT_BYTES, this.#block, 0, count * INDEX_UNIT_BYTES)
  }

  /** Forgets the units added since the last flush. */
  discard(): void {
    this.#count = 0
  }
}
