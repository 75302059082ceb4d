/**
 * Repairs corrupt padding. Its content is always known: zeros from the end of an entry to the end
 * of the segment. Invariant: padding is rewritten only if the first entry of the next segment
 * continues the checksum chain.
 */
import { BLANK_HEADER_BYTES, type ChainEnd, type EntryScan, writeBlank } from '@ringledger/protocol'
import { possibleStarts } from '../entries/holes.ts'
import type { IndexTable } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'

/** Padding can be as long as the largest entry, so it is read in chunks. */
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

  /** Returns whether the padding after `end` was corrupt and is now durably repaired. */
  repair(end: ChainEnd): boolean {
    const next = possibleStarts(end.position, this.#data.segmentBytes)[1]
    if (next === undefined || next >= this.#data.endPosition) return false
    const index = end.index + 1
    if (this.#table.read(index) && this.#table.unit.position !== next) return false
    const entry = this.#scan.single(next, end.chainCrc < 0 ? undefined : end.chainCrc)
    return entry?.index === index && this.fill(end.position)
  }

  /** Like {@link repair}, for padding that is known to start at `from`. */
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
   * Fills `#expected` with the correct chunk at `at` of the padding [from, to). Returns its size.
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
