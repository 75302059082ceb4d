/**
 * Finds the spans of equal terms in a log by binary search of the index units. Invariant: a unit is
 * used only if it matches its entry. Units have no checksum, and a wrong term would make this
 * replica accept a wrong history.
 */
import {
  type ChainEnd,
  type EntryScan,
  endBeforeFirst,
  INDEX_UNIT_BYTES,
  type TermSpan,
  UNKNOWN_CHAIN,
  writeIndexUnit,
} from '@ringledger/protocol'
import type { IndexTable, UnitCursor } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'
import { isPlausible, possibleStarts } from './holes.ts'

export interface SpanSearch {
  readonly data: SegmentFiles
  readonly index: SegmentFiles
  readonly table: IndexTable
  /** Reads single entries, so it should have a small window. */
  readonly scan: EntryScan
  readonly firstIndex: number
  readonly firstPosition: number
  readonly end: ChainEnd
  /** Receives a line for each unit that was rewritten. */
  readonly report: string[]
}

/** Returns undefined if a unit is unreadable and cannot be rewritten. */
export function findSpans(search: SpanSearch): TermSpan[] | undefined {
  const { firstIndex, firstPosition, end } = search
  const spans: TermSpan[] = []
  let last = end.index
  while (last >= firstIndex) {
    const unit = verifiedUnit(search, last)
    if (unit === undefined) return undefined
    const first = firstOfTerm(search, unit.term, last)
    if (first < 0) return undefined
    let startPosition = firstPosition
    if (first > firstIndex) {
      const before = verifiedUnit(search, first - 1)
      if (before === undefined) return undefined
      startPosition = before.position + before.sizeBytes
    }
    spans.push({ term: unit.term, firstPosition: startPosition, firstIndex: first })
    last = first - 1
  }
  return spans.reverse()
}

/**
 * The first index whose entry has at least `term`, which must be true for `high`. Returns -1 if a
 * unit is unreadable.
 */
function firstOfTerm(search: SpanSearch, term: number, high: number): number {
  let from = search.firstIndex
  let to = high
  while (from < to) {
    const middle = Math.floor((from + to) / 2)
    const unit = verifiedUnit(search, middle)
    if (unit === undefined) return -1
    if (unit.term >= term) to = middle
    else from = middle + 1
  }
  return from
}

/**
 * The unit of entry `index`, which agrees with the entry. If necessary, it is rewritten from the
 * entry.
 */
function verifiedUnit(search: SpanSearch, index: number): UnitCursor | undefined {
  const { table, scan } = search
  const unit = table.read(index) ? { ...table.unit } : undefined
  if (unit !== undefined && agrees(scan, unit, index)) return unit
  const before = previousEnd(search, index)
  if (before === undefined) return undefined
  // Only `chainCrc` protects the header. Without it, the entry's term needs another witness.
  const seed = before.chainCrc < 0 ? undefined : before.chainCrc
  for (const position of possibleStarts(before.position, search.data.segmentBytes)) {
    const entry = scan.single(position, seed)
    if (entry?.index !== index) continue
    if (seed === undefined && entry.term !== termBehind(search, index)) continue
    const made = { position, sizeBytes: entry.position - position, term: entry.term }
    writeUnit(search, index, made)
    return made
  }
  // The entry itself is corrupt. Use its unit if that is consistent with the adjacent entries.
  if (unit === undefined || !isPlausible(unit, before, search.data.segmentBytes)) return undefined
  unit.term = scan.sealedTerm(unit.position, before) ?? unit.term
  const endPosition = unit.position + unit.sizeBytes
  const next = index < search.end.index && table.read(index + 1) ? { ...table.unit } : undefined
  if (next === undefined) return endPosition === search.end.position ? unit : undefined
  const fits = possibleStarts(endPosition, search.data.segmentBytes).includes(next.position)
  return fits && next.term >= unit.term ? unit : undefined
}

/** The term of the next entry, or for the last one that of the end of the log. */
function termBehind({ table, end }: SpanSearch, index: number): number | undefined {
  if (index === end.index) return end.term
  return table.read(index + 1) ? table.unit.term : undefined
}

function agrees(scan: EntryScan, unit: UnitCursor, index: number): boolean {
  const entry = scan.single(unit.position)
  return (
    entry !== undefined &&
    entry.index === index &&
    entry.term === unit.term &&
    entry.position === unit.position + unit.sizeBytes
  )
}

/** The end of the entry before `index`. `chainCrc` is set only if that entry is intact. */
function previousEnd(search: SpanSearch, index: number): ChainEnd | undefined {
  const { table, scan, firstIndex, firstPosition } = search
  if (index === firstIndex) return endBeforeFirst(firstPosition, firstIndex)
  if (!table.read(index - 1)) return undefined
  const unit = { ...table.unit }
  const position = unit.position + unit.sizeBytes
  const chainCrc = scan.single(unit.position)?.chainCrc ?? UNKNOWN_CHAIN
  return { position, index: index - 1, term: unit.term, chainCrc }
}

function writeUnit(search: SpanSearch, index: number, unit: UnitCursor): void {
  const bytes = Buffer.alloc(INDEX_UNIT_BYTES)
  const view = new DataView(bytes.buffer, bytes.byteOffset, INDEX_UNIT_BYTES)
  writeIndexUnit(view, 0, unit.position, unit.sizeBytes, index, unit.term)
  search.index.writeAt(index * INDEX_UNIT_BYTES, bytes, 0, INDEX_UNIT_BYTES)
  search.index.sync()
  const at = search.index.pathOf(index * INDEX_UNIT_BYTES)
  search.report.push(`${at}: rewrote the corrupt index unit of entry ${index}`)
}
