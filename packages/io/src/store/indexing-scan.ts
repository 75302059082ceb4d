/**
 * Scans the log during recovery and rewrites the index units of the entries found. Invariant:
 * entries are synced before their units are written. A killed process may have left entries only in
 * the page cache, and a unit must never exist without its entry.
 */
import type { ChainEnd, EntryScan, ScanStop } from '@ringledger/protocol'
import { type IndexTable, IndexWriter } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'

export interface ScanResult {
  readonly end: ChainEnd
  readonly entries: number
  readonly stop: ScanStop
  /** The start of the entry at which the scan stopped: `end.position`, or after padding. */
  readonly stopPosition: number
}

export class IndexingScan {
  readonly #data: SegmentFiles
  readonly #index: SegmentFiles
  readonly #table: IndexTable
  readonly #scan: EntryScan

  constructor(data: SegmentFiles, index: SegmentFiles, table: IndexTable, scan: EntryScan) {
    this.#data = data
    this.#index = index
    this.#table = table
    this.#scan = scan
  }

  /**
   * Entries without a unit may come from a failed sync, which leaves them in the page cache as if
   * they were written. No later sync would write them, so they are written again.
   */
  run(start: ChainEnd): ScanResult {
    this.#data.syncFrom(start.position)
    const scan = this.#scan
    const writer = new IndexWriter(this.#index)
    /** The last entry that is known to be durable, because it has a unit. */
    let proven = start
    let isProven = true
    let entries = 0
    scan.follow(start)
    while (scan.next()) {
      entries++
      isProven &&= this.#hasUnit(scan)
      if (!isProven) continue
      addUnit(writer, scan)
      proven = scan.end
    }
    writer.flush()
    const result = { end: scan.end, entries, stop: scan.stop, stopPosition: scan.nextPosition }
    if (isProven) return result
    this.#data.rewrite(proven.position, result.end.position)
    scan.follow(proven)
    while (scan.next()) addUnit(writer, scan)
    writer.flush()
    return result
  }

  #hasUnit({ entryPosition, position, index, term }: EntryScan): boolean {
    const { unit } = this.#table
    if (!this.#table.read(index)) return false
    const sizeBytes = position - entryPosition
    return unit.position === entryPosition && unit.sizeBytes === sizeBytes && unit.term === term
  }
}

function addUnit(writer: IndexWriter, { entryPosition, position, index, term }: EntryScan): void {
  writer.add(entryPosition, position - entryPosition, index, term)
}
