/**
 * Repairs damaged blanks. The content of a blank is always known: it reaches from the end of an
 * entry to the end of the segment and contains zeros. Owns the rule that it is rewritten only if
 * the entry after it, in the next segment, continues the chain.
 */
import { BLANK_HEADER_BYTES, type ChainEnd, type EntryScan, writeBlank } from '@ringledger/protocol'
import { possibleStarts } from '../entries/holes.ts'
import type { IndexTable } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'

/** A blank may be as long as the longest entry, so it is read in parts. */
const PART_BYTES = 64 * 1024

export class PaddingRepair {
  readonly #data: SegmentFiles
  readonly #table: IndexTable
  readonly #scan: EntryScan
  readonly #expected: Buffer
  readonly #found: Buffer

  constructor(data: SegmentFiles, table: IndexTable, scan: EntryScan) {
    this.#data = data
    this.#table = table
    this.#scan = scan
    const partBytes = Math.min(PART_BYTES, data.segmentBytes)
    this.#expected = Buffer.alloc(partBytes)
    this.#found = Buffer.alloc(partBytes)
  }

  /** Returns whether the blank after `end` was damaged and is now repaired, durably. */
  mend(end: ChainEnd): boolean {
    const next = possibleStarts(end.position, this.#data.segmentBytes)[1]
    if (next === undefined || next >= this.#data.endPosition) return false
    const index = end.index + 1
    if (this.#table.read(index) && this.#table.unit.position !== next) return false
    const entry = this.#scan.single(next, end.chainCrc < 0 ? undefined : end.chainCrc)
    return entry?.index === index && this.fill(end.position)
  }

  /** Like {@link mend}, for a blank that is known to start at `from`. */
  fill(from: number): boolean {
    const to = possibleStarts(from, this.#data.segmentBytes)[1]
    if (to === undefined || this.#isWhole(from, to)) return false
    for (let at = from; at < to; at += this.#expected.length) {
      const sizeBytes = this.#expect(at, from, to)
      this.#data.repairAt(at, this.#expected, sizeBytes)
    }
    this.#data.sync()
    return true
  }

  #isWhole(from: number, to: number): boolean {
    for (let at = from; at < to; at += this.#expected.length) {
      const sizeBytes = this.#expect(at, from, to)
      const count = this.#data.read(at, this.#found, 0, sizeBytes)
      if (count < sizeBytes) return false
      if (this.#expected.compare(this.#found, 0, sizeBytes, 0, sizeBytes) !== 0) return false
    }
    return true
  }

  /**
   * Puts the right content of the part at `at`, for a blank [from, to), into `#expected`. Returns
   * its size.
   */
  #expect(at: number, from: number, to: number): number {
    const expected = this.#expected
    expected.fill(0)
    if (at === from) {
      const view = new DataView(expected.buffer, expected.byteOffset, BLANK_HEADER_BYTES)
      writeBlank(expected, view, 0, BLANK_HEADER_BYTES)
      view.setInt32(4, to - from)
    }
    return Math.min(expected.length, to - at)
  }
}
