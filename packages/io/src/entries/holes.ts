/**
 * Derives the bounds of an unreadable entry from its index unit, the next entry's unit or the
 * resume mark. Invariant: a hole is exactly one entry with known bounds and term. Units have no
 * checksum, so their term counts only if neither the mark nor the entry's header has it.
 */
import { type ChainEnd, ENTRY_HEADER_BYTES, type EntryScan } from '@ringledger/protocol'
import type { IndexTable, UnitCursor } from '../files/index-table.ts'
import type { Hole } from '../files/recovered.ts'

/** An entry always leaves space for a padding header after it. */
const PADDING_RESERVE_BYTES = 8

export interface HoleSearch {
  readonly table: IndexTable
  readonly scan: EntryScan
  readonly segmentBytes: number
  /** The replica's term, which bounds that of the last unit. Peers would adopt a higher one. */
  readonly maxTerm: number
  /** Positions that are certainly ends of entries, such as that of the resume mark. */
  readonly proven: readonly ChainEnd[]
}

/**
 * The possible starts of the entry after `position`: there, or in the next segment after padding.
 */
export function possibleStarts(position: number, segmentBytes: number): readonly number[] {
  const inSegment = position % segmentBytes
  return inSegment === 0 ? [position] : [position, position + segmentBytes - inSegment]
}

/**
 * The hole for the entry after `end`, which is corrupt for `reason`; undefined if its bounds are
 * uncertain.
 */
export function findHole(search: HoleSearch, end: ChainEnd, reason: string): Hole | undefined {
  const { table, scan, segmentBytes, proven, maxTerm } = search
  const index = end.index + 1
  const own = unitAt(table, index)
  const next = unitAt(table, index + 1)
  const marked = proven.find((each) => each.index === index)
  if (own !== undefined && possibleStarts(end.position, segmentBytes).includes(own.position)) {
    const { position } = own
    const endPosition = position + own.sizeBytes
    const provenTerm = marked?.term ?? scan.sealedTerm(position, end)
    const term = provenTerm ?? own.term
    const fitsNext =
      next === undefined || possibleStarts(endPosition, segmentBytes).includes(next.position)
    const fitsTerm = provenTerm !== undefined || term <= (next?.term ?? Math.max(maxTerm, end.term))
    const fitsMark = marked === undefined || marked.position === endPosition
    if (fitsNext && fitsTerm && fitsMark && isPlausible({ ...own, term }, end, segmentBytes)) {
      return { previousEndPosition: end.position, position, endPosition, index, term, reason }
    }
  }
  return holeBefore(end, next, marked, search, reason)
}

/** The entry's own unit is also corrupt, so its end is derived from what follows it. */
function holeBefore(
  end: ChainEnd,
  next: UnitCursor | undefined,
  marked: ChainEnd | undefined,
  search: HoleSearch,
  reason: string,
): Hole | undefined {
  const { segmentBytes } = search
  const endPosition = marked?.position ?? next?.position
  if (endPosition === undefined) return undefined
  const term = marked?.term ?? (next?.term === end.term ? end.term : undefined)
  if (term === undefined) return undefined
  // If padding may precede or follow the entry, its start or end is uncertain.
  const starts = possibleStarts(end.position, segmentBytes).filter((start) => start < endPosition)
  const position = starts.at(-1)
  if (position === undefined) return undefined
  const own = { position, sizeBytes: endPosition - position, term }
  if (marked === undefined && endPosition % segmentBytes === 0) return undefined
  if (!isPlausible(own, end, segmentBytes)) return undefined
  const previousEndPosition = end.position
  return { previousEndPosition, position, endPosition, index: end.index + 1, term, reason }
}

function unitAt(table: IndexTable, index: number): UnitCursor | undefined {
  return table.read(index) ? { ...table.unit } : undefined
}

/** Whether the entry of this unit can follow `end`. */
export function isPlausible(unit: UnitCursor, end: ChainEnd, segmentBytes: number): boolean {
  const { position, sizeBytes, term } = unit
  return (
    possibleStarts(end.position, segmentBytes).includes(position) &&
    sizeBytes >= ENTRY_HEADER_BYTES &&
    (position % segmentBytes) + sizeBytes + PADDING_RESERVE_BYTES <= segmentBytes &&
    term >= end.term
  )
}
