/** Reads the index units of a stopped store, and compares them with its entries. */
import { ReadWindow } from '@ringledger/base'
import { INDEX_UNIT_BYTES, type IndexUnit, MAGIC_NORMAL, readIndexUnit } from '@ringledger/protocol'
import type { WalkedEntry } from './entry-walk.ts'
import type { SegmentReader } from './segment-reader.ts'

const UNITS_A_READ = 4_096

type UnitState = 'ok' | 'absent' | 'wrong'

export class UnitReader {
  readonly #index: SegmentReader
  readonly #window: ReadWindow
  #lastIndex: number | undefined

  constructor(index: SegmentReader) {
    this.#index = index
    this.#window = new ReadWindow(index, UNITS_A_READ * INDEX_UNIT_BYTES)
  }

  /**
   * The highest index that has a unit; -1 when there is none. Its entry was on disk: units are
   * written after the sync.
   */
  get lastIndex(): number {
    this.#lastIndex ??= this.#findLast()
    return this.#lastIndex
  }

  nameAt(index: number): string {
    return this.#index.segmentBytes === 0 ? 'index' : this.#index.nameAt(index * INDEX_UNIT_BYTES)
  }

  stateOf({ index, position, sizeBytes, term }: WalkedEntry): UnitState {
    const unit = this.#read(index)
    if (unit === undefined || (unit.magic === 0 && unit.sizeBytes === 0)) return 'absent'
    const fits =
      unit.magic === MAGIC_NORMAL &&
      unit.index === index &&
      unit.position === position &&
      unit.sizeBytes === sizeBytes &&
      unit.term === term
    return fits ? 'ok' : 'wrong'
  }

  close(): void {
    this.#index.close()
  }

  #read(index: number): IndexUnit | undefined {
    const at = index * INDEX_UNIT_BYTES
    if (this.#window.load(at, INDEX_UNIT_BYTES) < INDEX_UNIT_BYTES) return undefined
    return readIndexUnit(this.#window.view, this.#window.offsetOf(at))
  }

  /** Searches from the last file backwards, because only zeros follow the last unit. */
  #findLast(): number {
    const lowest = Math.floor(this.#index.firstPosition / INDEX_UNIT_BYTES)
    let above = Math.floor(this.#index.endPosition / INDEX_UNIT_BYTES)
    while (above > lowest) {
      const from = Math.max(lowest, above - UNITS_A_READ)
      this.#window.load(from * INDEX_UNIT_BYTES, (above - from) * INDEX_UNIT_BYTES)
      for (let index = above - 1; index >= from; index--) {
        const unit = this.#read(index)
        if (unit?.magic === MAGIC_NORMAL && unit.index === index) return index
      }
      above = from
    }
    return -1
  }
}
