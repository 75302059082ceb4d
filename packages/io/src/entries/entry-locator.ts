/**
 * Locates entries in the log. Invariant: an index unit is never trusted on its own, because units
 * have no checksum; it must match its entry's header. On a mismatch, the lookup scans forward from
 * the nearest entry whose unit and header match, verifying checksums. The corrupt position is
 * reported, so that the unit is rewritten.
 */
import {
  type ChainEnd,
  ENTRY_HEADER_BYTES,
  type EntryScan,
  endBeforeFirst,
  entryChainCrc,
  entryIndex,
  entryMagic,
  entryPosition,
  entrySize,
  entryTerm,
  MAGIC_BLANK,
  MAGIC_NORMAL,
  type ScannedLog,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import type { IndexTable, UnitCursor } from '../files/index-table.ts'
import { isPlausible, possibleStarts } from './holes.ts'

/** The limit of such a scan, which blocks the calling thread. */
const MAX_WALK_BYTES: number = 16 * 1024 ** 2
/** The number of neighbours of a corrupt unit that are tried to find an intact one. */
const MAX_UNITS_TRIED = 256

/** The location of an entry. The object is reused, so read its values immediately. */
export interface EntryLocation {
  index: number
  position: number
  sizeBytes: number
}

export interface FirstEntry {
  readonly position: number
  readonly index: number
}

export interface LocatorData extends ScannedLog {
  readonly firstPosition: number
}

export interface EntryLocatorDependencies {
  readonly data: LocatorData
  readonly table: IndexTable
  /** For reading entry by entry. `forget` is called before each search. */
  readonly scan: EntryScan
  first(): FirstEntry | undefined
  /**
   * Reports that the entry at `position` or its unit is corrupt. Called at most once per lookup.
   */
  onCorruption(position: number): void
}

export class EntryLocator {
  /** The result of the last lookup. */
  readonly place: EntryLocation = { index: -1, position: 0, sizeBytes: 0 }
  readonly #dependencies: EntryLocatorDependencies
  readonly #header: HeaderReader
  #end: ChainEnd = { position: 0, index: -1, term: -1, chainCrc: UNKNOWN_CHAIN }
  #reported = false

  constructor(dependencies: EntryLocatorDependencies) {
    this.#dependencies = dependencies
    this.#header = new HeaderReader(dependencies.data)
  }

  /**
   * Whether the unit and the header of entry `index` match. If so, {@link place} is its location.
   */
  sound(index: number): boolean {
    const { table } = this.#dependencies
    if (!table.read(index)) return false
    const { position, sizeBytes, term } = table.unit
    const { view } = this.#header
    const agrees = this.#header.read(position) && isHeaderOf(view, table.unit, index)
    if (!agrees) return false
    this.#take(index, position, sizeBytes)
    this.#end = { position: position + sizeBytes, index, term, chainCrc: entryChainCrc(view, 0) }
    return true
  }

  /** Finds entry `index`. Returns false if it does not exist or corruption makes it unreachable. */
  byIndex(index: number): boolean {
    if (this.sound(index)) return true
    this.#begin()
    const first = this.#dependencies.first()
    if (first === undefined || index < first.index) return false
    const lowest = Math.max(first.index, index - MAX_UNITS_TRIED)
    let from = index - 1
    while (from >= lowest && !this.sound(from)) from--
    if (from < lowest) this.#startBefore(Number.POSITIVE_INFINITY, first, lowest - 1)
    const limit = this.#end.position + MAX_WALK_BYTES
    while (this.#end.index < index && this.#end.position < limit) if (!this.#step()) return false
    return this.#end.index === index || this.#report(this.#end.position)
  }

  /**
   * Finds the last entry that starts at or before `position`. Returns false if there is none or
   * corruption makes it unreachable.
   */
  byPosition(position: number): boolean {
    const { table, first } = this.#dependencies
    const start = first()
    if (start === undefined || position < start.position) return false
    const found = table.indexAt(position, start.index)
    if (found >= 0 && this.#isLastBefore(position, found)) return true
    this.#begin()
    this.#startBefore(position, start, table.lastIndex)
    return this.#walkTo(position)
  }

  #isLastBefore(position: number, index: number): boolean {
    if (!this.sound(index)) return false
    const { position: start, sizeBytes } = this.place
    if (position < start) return false
    if (position < start + sizeBytes) return true
    const isNextAfter = this.sound(index + 1) && this.place.position > position
    this.#take(index, start, sizeBytes)
    return isNextAfter
  }

  #walkTo(position: number): boolean {
    const limit = this.#end.position + MAX_WALK_BYTES
    let { index, position: start, sizeBytes } = this.place
    while (this.#end.position <= position && this.#end.position < limit) {
      const isNext = this.#step()
      if (!isNext || this.place.position > position) {
        if (index < 0) return false
        this.#take(index, start, sizeBytes)
        return true
      }
      ;({ index, position: start, sizeBytes } = this.place)
    }
    return this.#end.position > position || this.#report(this.#end.position)
  }

  /**
   * Chooses where to start reading entry by entry: after an intact entry, up to index `high`, that
   * starts at or before `position`. It is the last one that a binary search finds. If there is
   * none, start with the first entry.
   */
  #startBefore(position: number, first: FirstEntry, high: number): void {
    let found = -1
    let from = first.index
    let to = high
    while (from <= to) {
      const middle = Math.floor((from + to) / 2)
      const limit = Math.min(to, middle + MAX_UNITS_TRIED)
      let probe = middle
      while (probe <= limit && !this.sound(probe)) probe++
      if (probe > middle && probe <= limit) this.#report(this.place.position)
      if (probe <= limit && this.place.position <= position) {
        found = probe
        from = probe + 1
      } else {
        to = middle - 1
      }
    }
    if (found >= 0 && this.sound(found)) return
    this.#take(-1, first.position, 0)
    this.#end = endBeforeFirst(first.position, first.index)
  }

  #begin(): void {
    this.#dependencies.scan.forget()
    this.#reported = false
  }

  /**
   * Advances to the next entry. If that is corrupt, uses its unit, provided that the unit is
   * consistent with the previous entry. Returns false at the end of the log or if neither is
   * usable.
   */
  #step(): boolean {
    const { scan, table, data } = this.#dependencies
    const index = this.#end.index + 1
    const { unit } = table
    const hasUnit = table.read(index)
    scan.follow(this.#end)
    if (scan.next()) {
      const { entryPosition: at, position, term } = scan
      const sizeBytes = position - at
      this.#take(index, at, sizeBytes)
      this.#end = scan.end
      const fits = hasUnit && unit.position === at && unit.sizeBytes === sizeBytes
      if (!fits || unit.term !== term) this.#report(at)
      return true
    }
    if (hasUnit && isPlausible(unit, this.#end, data.segmentBytes)) {
      const { position: at, sizeBytes } = unit
      this.#take(index, at, sizeBytes)
      const after = { position: at + sizeBytes, index, term: unit.term }
      this.#end = { ...after, chainCrc: UNKNOWN_CHAIN }
      this.#report(at)
      return true
    }
    const { stop, nextPosition } = scan
    if (stop === 'unused' || stop === 'blank' || !this.#header.read(nextPosition)) return false
    return this.#report(nextPosition)
  }

  #take(index: number, position: number, sizeBytes: number): void {
    this.place.index = index
    this.place.position = position
    this.place.sizeBytes = sizeBytes
  }

  #report(position: number): false {
    if (!this.#reported) this.#dependencies.onCorruption(position)
    this.#reported = true
    return false
  }
}

/** Whether the header at the start of `view` is that of entry `index`, as its unit describes it. */
export function isHeaderOf(view: DataView, unit: UnitCursor, index: number): boolean {
  return (
    entryMagic(view, 0) === MAGIC_NORMAL &&
    entryPosition(view, 0) === unit.position &&
    entrySize(view, 0) === unit.sizeBytes &&
    entryIndex(view, 0) === index &&
    entryTerm(view, 0) === unit.term
  )
}

/**
 * Finds the first entry in the files. There is no entry before it that confirms the index in its
 * header, so its unit or the next entry must agree. Returns undefined if there is no entry.
 */
export function findFirst(
  data: LocatorData,
  table: IndexTable,
  scan: EntryScan,
): FirstEntry | undefined {
  const header = new HeaderReader(data)
  const { view } = header
  let position = data.firstPosition
  if (!header.read(position)) return undefined
  // A log starts with padding only if Apache deleted its first entries, and then with one record.
  if (entryMagic(view, 0) === MAGIC_BLANK) {
    position += Math.max(0, entrySize(view, 0))
    if (!header.read(position)) return undefined
  } else if (position === 0) return { position, index: 0 }
  const index = entryIndex(view, 0)
  if (Number.isSafeInteger(index) && table.read(index) && table.unit.position === position) {
    return { position, index }
  }
  scan.forget()
  const own = scan.single(position)
  const starts = own === undefined ? [] : possibleStarts(own.position, data.segmentBytes)
  for (const start of starts) {
    const next = scan.single(start)
    if (next === undefined || !table.read(next.index) || table.unit.position !== start) continue
    return { position, index: next.index - 1 }
  }
  const named = table.indexAt(position, 0)
  if (named >= 0 && table.unit.position === position) return { position, index: named }
  return own === undefined ? undefined : { position, index: own.index }
}

/** Reads single headers, including at positions derived from corrupt data. */
class HeaderReader {
  readonly view: DataView
  readonly #bytes: Buffer = Buffer.alloc(ENTRY_HEADER_BYTES)
  readonly #data: LocatorData

  constructor(data: LocatorData) {
    this.#data = data
    this.view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, ENTRY_HEADER_BYTES)
  }

  read(position: number): boolean {
    if (!Number.isSafeInteger(position) || position < 0) return false
    return this.#data.read(position, this.#bytes, 0, ENTRY_HEADER_BYTES) === ENTRY_HEADER_BYTES
  }
}
