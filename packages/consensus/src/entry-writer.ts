/**
 * Appends entries to the log arena in their disk format: header, body and checksums, with padding
 * where an entry does not fit into the segment. Tracks the end of the local log: position, index,
 * term and chain checksum. Invariant: between calls, everything before `endPosition` consists of
 * complete entries with their checksums.
 */
import { assert } from '@ringledger/base'
import {
  BLANK_HEADER_BYTES,
  blankNeeded,
  CHANNEL_NORMAL,
  ENTRY_HEADER_BYTES,
  sealEntry,
  writeBlank,
  writeEntryHeader,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { EntrySeal } from './ports.ts'

/** Why an entry cannot be appended now. Nothing was written. */
export const ClaimRefusal = {
  /** The arena is full of bytes that are not yet durable, not yet committed or not yet sent. */
  BUSY: -1,
  /** The entry is longer than a segment, or than the arena allows. */
  TOO_LARGE: -2,
  /** Leadership is being transferred: the next leader will accept the entry. */
  HANDING_OVER: -3,
} as const

export interface LogEnd {
  /** The end of the last entry. */
  endPosition: number
  /** Index of the last entry, -1 if there is none. */
  lastIndex: number
  /** Term of the last entry, -1 if there is none. */
  lastTerm: number
  /** `chainCrc` of the last entry, 0 if there is none, -1 if it is not known. */
  lastChainCrc: number
}

export class EntryWriter {
  readonly #arena: LogArena
  readonly #segmentBytes: number
  readonly #sealer: EntrySeal
  #end: LogEnd
  /** Position and arena offset of the claimed entry, -1 if there is none. */
  #claimedPosition = -1
  #claimedOffset = -1
  #claimedBodyBytes = 0
  readonly #header = { index: 0, term: 0, position: 0, bodyBytes: 0, channel: CHANNEL_NORMAL }

  constructor(arena: LogArena, segmentBytes: number, end: LogEnd, sealer?: EntrySeal) {
    this.#arena = arena
    const { bytes, view } = arena
    this.#sealer = sealer ?? { seal: (offset, crc) => sealEntry(bytes, view, offset, crc) }
    this.#segmentBytes = segmentBytes
    this.#end = { ...end }
  }

  get endPosition(): number {
    return this.#end.endPosition
  }

  get lastIndex(): number {
    return this.#end.lastIndex
  }

  get lastTerm(): number {
    return this.#end.lastTerm
  }

  get lastChainCrc(): number {
    return this.#end.lastChainCrc
  }

  /** Position of the claimed entry's first byte. */
  get claimedPosition(): number {
    assert(this.#claimedPosition >= 0, 'an entry is claimed')
    return this.#claimedPosition
  }

  /**
   * Reserves space for an entry with a body of `bodyBytes`. Returns the arena offset of the body,
   * which must be written before `seal`, or a `ClaimRefusal`. A claimed entry that is not sealed is
   * replaced by the next claim.
   */
  claim(bodyBytes: number): number {
    const entryBytes = ENTRY_HEADER_BYTES + bodyBytes
    if (entryBytes > this.#arena.entryCapacityBytes || entryBytes + 8 > this.#segmentBytes) {
      return ClaimRefusal.TOO_LARGE
    }
    const end = this.#end.endPosition
    const padding = blankNeeded(end % this.#segmentBytes, entryBytes, this.#segmentBytes)
    if (padding > 0 && !this.#writePadding(end, padding)) return ClaimRefusal.BUSY
    const position = end + padding
    const offset = this.#arena.claim(position, entryBytes)
    if (offset < 0) return ClaimRefusal.BUSY
    this.#claimedPosition = position
    this.#claimedOffset = offset
    this.#claimedBodyBytes = bodyBytes
    return offset + ENTRY_HEADER_BYTES
  }

  /**
   * Reserves `sizeBytes` after the end of the log for a run of entries that the caller writes and
   * seals; see `sealRun`. Returns the arena offset of the end of the log, or a `ClaimRefusal`.
   * Unless `mayCross` is set, a run that would cross the end of a segment or an arena lap is
   * rejected.
   */
  claimRun(sizeBytes: number, mayCross = false): number {
    const position = this.#end.endPosition
    const leftInSegment = this.#segmentBytes - (position % this.#segmentBytes) - BLANK_HEADER_BYTES
    const leftInLap = this.#arena.sizeBytes - (position % this.#arena.sizeBytes) - 1
    const mostBytes = mayCross ? this.#arena.sizeBytes - 1 : Math.min(leftInSegment, leftInLap)
    if (sizeBytes > mostBytes) return ClaimRefusal.BUSY
    const offset = this.#arena.claimRun(position, sizeBytes)
    return offset < 0 ? ClaimRefusal.BUSY : offset
  }

  /**
   * Extends the log by the run written into the claimed space. `lapEnd` is the end of the entry
   * that crossed the end of an arena lap; 0 if none did.
   */
  sealRun(end: LogEnd, lapEnd = 0): void {
    assert(end.endPosition >= this.#end.endPosition, 'a run makes the log longer')
    assert(end.lastTerm >= this.#end.lastTerm, 'terms never fall along the log')
    if (lapEnd > 0) this.#arena.endLap(lapEnd)
    this.#end = { ...end }
    this.#claimedPosition = -1
  }

  /** The position at which an entry with a body of `bodyBytes` would end. */
  endAfter(bodyBytes: number): number {
    const entryBytes = ENTRY_HEADER_BYTES + bodyBytes
    const end = this.#end.endPosition
    return end + blankNeeded(end % this.#segmentBytes, entryBytes, this.#segmentBytes) + entryBytes
  }

  /** Completes the claimed entry, which becomes the last one of the log. */
  seal(term: number, channel: number = CHANNEL_NORMAL): void {
    assert(this.#claimedPosition >= 0, 'an entry is claimed')
    assert(term >= this.#end.lastTerm, 'terms never decrease along the log')
    assert(this.#end.lastChainCrc >= 0, "a leader has its last entry's checksum")
    const header = this.#header
    header.index = this.#end.lastIndex + 1
    header.term = term
    header.position = this.#claimedPosition
    header.bodyBytes = this.#claimedBodyBytes
    header.channel = channel
    writeEntryHeader(this.#arena.view, this.#claimedOffset, header)
    this.#end.lastChainCrc = this.#sealer.seal(this.#claimedOffset, this.#end.lastChainCrc)
    this.#end.lastIndex = header.index
    this.#end.lastTerm = term
    this.#end.endPosition = header.position + ENTRY_HEADER_BYTES + header.bodyBytes
    this.#claimedPosition = -1
  }

  /**
   * Copies verified entries to the end of the log. `source` contains them from offset `start`,
   * which is log position `sourcePosition`; `pieceEnds` splits them into pieces that are contiguous
   * in the arena. Returns false, leaving the log unchanged, if the arena is full.
   */
  copyRun(
    source: Buffer,
    start: number,
    sourcePosition: number,
    pieceEnds: readonly number[],
    after: LogEnd,
  ): boolean {
    let from = this.#end.endPosition
    assert(from >= sourcePosition, 'the run covers the log end')
    for (const end of pieceEnds) {
      if (end <= from) continue
      const offset = this.#arena.claim(from, end - from)
      if (offset < 0) return false
      const at = start + (from - sourcePosition)
      source.copy(this.#arena.bytes, offset, at, at + (end - from))
      from = end
    }
    assert(from === after.endPosition, 'the pieces cover the run')
    this.#end = { ...after }
    this.#claimedPosition = -1
    return true
  }

  /** The end of the log, to return to with `takeBack`. */
  get end(): LogEnd {
    return { ...this.#end }
  }

  /** Removes the entries appended since `end` was read. None of them may have been published. */
  takeBack(end: LogEnd): void {
    assert(end.endPosition >= this.#arena.appended, 'what was published stays')
    this.#end = { ...end }
    this.#claimedPosition = -1
  }

  /** Sets the checksum of the last entry, which was unknown until the entry was repaired. */
  learnChain(lastChainCrc: number): void {
    if (this.#end.lastChainCrc < 0) this.#end.lastChainCrc = lastChainCrc
  }

  /** The log was deleted, and an empty one starts at `end`. */
  beginAnew(end: LogEnd): void {
    this.#end = { ...end }
    this.#claimedPosition = -1
    this.#arena.reset(end.endPosition)
  }

  /** The log was truncated to `end`. */
  cut(end: LogEnd): void {
    this.#end = { ...end }
    this.#claimedPosition = -1
    this.#arena.truncate(end.endPosition)
  }

  #writePadding(position: number, sizeBytes: number): boolean {
    const offset = this.#arena.claim(position, sizeBytes)
    if (offset < 0) return false
    writeBlank(this.#arena.bytes, this.#arena.view, offset, sizeBytes)
    return true
  }
}
