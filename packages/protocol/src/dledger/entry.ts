/**
 * The entries of a DLedger log, each a 48-byte header and a body, and the padding that fills the
 * ends of segments. Owns the two checksums that RingLedger adds. `bodyCrc` is the CRC-32 of the
 * body. `chainCrc` is the CRC-32 of the header without this field, seeded with the `chainCrc` of
 * the previous entry: where two logs have the same `chainCrc`, their whole history up to there is
 * the same.
 */
import { LedgerError } from '@ringledger/base'
import { getInt64, setInt64 } from '../bytes.ts'
import { crc32, crc32OfShort, crc32Seed } from '../crc32.ts'

export const ENTRY_HEADER_BYTES = 48
export const BLANK_HEADER_BYTES = 8
export const MAGIC_NORMAL = 1
export const MAGIC_BLANK = -1
/** The channel of ordinary entries, and the only one that Apache uses. */
export const CHANNEL_NORMAL = 0
/** The channel of the entry with which a leader opens its term, in a log without a broker. */
export const CHANNEL_BARRIER = 1

const SIZE_AT = 4
const INDEX_AT = 8
const TERM_AT = 16
const POSITION_AT = 24
const CHANNEL_AT = 32
const CHAIN_CRC_AT = 36
const BODY_CRC_AT = 40
const BODY_BYTES_AT = 44

export interface EntryHeader {
  index: number
  term: number
  /** Position of the entry's first byte in the log. */
  position: number
  bodyBytes: number
  /** What kind of entry it is; {@link CHANNEL_NORMAL} by default. The checksums cover it. */
  channel?: number
}

/**
 * Writes the 48 header bytes, with 0 for both checksums. `sealEntry` sets them once the body is
 * complete.
 */
export function writeEntryHeader(view: DataView, offset: number, header: EntryHeader): void {
  view.setInt32(offset, MAGIC_NORMAL)
  view.setInt32(offset + SIZE_AT, ENTRY_HEADER_BYTES + header.bodyBytes)
  setInt64(view, offset + INDEX_AT, header.index)
  setInt64(view, offset + TERM_AT, header.term)
  setInt64(view, offset + POSITION_AT, header.position)
  view.setInt32(offset + CHANNEL_AT, header.channel ?? CHANNEL_NORMAL)
  view.setInt32(offset + CHAIN_CRC_AT, 0)
  view.setInt32(offset + BODY_CRC_AT, 0)
  view.setInt32(offset + BODY_BYTES_AT, header.bodyBytes)
}

export function entryMagic(view: DataView, offset: number): number {
  return view.getInt32(offset)
}

/** Size of the whole entry, header included, or of the whole padding. */
export function entrySize(view: DataView, offset: number): number {
  return view.getInt32(offset + SIZE_AT)
}

export function entryIndex(view: DataView, offset: number): number {
  return getInt64(view, offset + INDEX_AT)
}

export function entryTerm(view: DataView, offset: number): number {
  return getInt64(view, offset + TERM_AT)
}

export function entryPosition(view: DataView, offset: number): number {
  return getInt64(view, offset + POSITION_AT)
}

export function entryChannel(view: DataView, offset: number): number {
  return view.getInt32(offset + CHANNEL_AT)
}

/** Unsigned. */
export function entryChainCrc(view: DataView, offset: number): number {
  return view.getUint32(offset + CHAIN_CRC_AT)
}

/** Unsigned. */
export function entryBodyCrc(view: DataView, offset: number): number {
  return view.getUint32(offset + BODY_CRC_AT)
}

export function entryBodyBytes(view: DataView, offset: number): number {
  return view.getInt32(offset + BODY_BYTES_AT)
}

function chainCrcOf(bytes: Buffer, offset: number, previousChainCrc: number): number {
  const first = crc32OfShort(bytes, offset, offset + CHAIN_CRC_AT, previousChainCrc)
  return crc32OfShort(bytes, offset + BODY_CRC_AT, offset + ENTRY_HEADER_BYTES, first)
}

/** What the header of an entry is checked against when the entry before it was deleted. */
export interface ChainAnchor {
  /** These two identify the entry. */
  readonly position: number
  readonly chainCrc: number
  readonly previousChainCrc: number
}

/** The anchor under which this header is intact, so the header must come from a trusted source. */
export function anchorOfEntry(bytes: Buffer, view: DataView, offset: number): ChainAnchor {
  const chainCrc = entryChainCrc(view, offset)
  const middle = crc32Seed(bytes, offset + BODY_CRC_AT, offset + ENTRY_HEADER_BYTES, chainCrc)
  const previousChainCrc = crc32Seed(bytes, offset, offset + CHAIN_CRC_AT, middle)
  return { position: entryPosition(view, offset), chainCrc, previousChainCrc }
}

/** The `chainCrc` before this entry; undefined if the anchor is for another entry. */
export function anchoredChainCrc(
  anchor: ChainAnchor | undefined,
  view: DataView,
  offset: number,
): number | undefined {
  if (anchor?.position !== entryPosition(view, offset)) return undefined
  return anchor.chainCrc === entryChainCrc(view, offset) ? anchor.previousChainCrc : undefined
}

/**
 * Computes and writes both checksums of a complete entry; `bytes` and `view` cover the same memory.
 * Returns the entry's `chainCrc`, which is the `previousChainCrc` of the next entry; that of the
 * first entry is 0.
 */
export function sealEntry(
  bytes: Buffer,
  view: DataView,
  offset: number,
  previousChainCrc: number,
): number {
  const bodyStart = offset + ENTRY_HEADER_BYTES
  const bodyEnd = bodyStart + view.getInt32(offset + BODY_BYTES_AT)
  view.setInt32(offset + BODY_CRC_AT, crc32(bytes, bodyStart, bodyEnd) | 0)
  const chainCrc = chainCrcOf(bytes, offset, previousChainCrc)
  view.setInt32(offset + CHAIN_CRC_AT, chainCrc | 0)
  return chainCrc
}

/**
 * The result of `checkEntry`.
 * - `legacy`: a valid entry whose checksums are both 0, as Apache writes it. Recovery accepts it
 *   only before the first entry that has checksums.
 * - `blank`: a valid header of padding.
 * - `unused`: magic and size are 0, as in preallocated space.
 * - `short`: the bytes end within the entry.
 * - The others name the field that is wrong.
 */
export type EntryCheck =
  | 'ok'
  | 'legacy'
  | 'blank'
  | 'unused'
  | 'short'
  | 'magic'
  | 'size'
  | 'position'
  | 'index'
  | 'bodyCrc'
  | 'chainCrc'

export interface ExpectedEntry {
  position: number
  index?: number | undefined
  /** Without it, `chainCrc` is not checked, only `bodyCrc`. */
  previousChainCrc?: number | undefined
}

function checkHeader(
  view: DataView,
  offset: number,
  availableBytes: number,
  expected: ExpectedEntry,
): EntryCheck {
  if (availableBytes < BLANK_HEADER_BYTES) return 'short'
  const magic = entryMagic(view, offset)
  const sizeBytes = entrySize(view, offset)
  if (magic === MAGIC_BLANK) return sizeBytes >= BLANK_HEADER_BYTES ? 'blank' : 'size'
  if (magic === 0 && sizeBytes === 0) return 'unused'
  if (magic !== MAGIC_NORMAL) return 'magic'
  if (sizeBytes < ENTRY_HEADER_BYTES) return 'size'
  if (availableBytes < ENTRY_HEADER_BYTES) return 'short'
  if (entryBodyBytes(view, offset) !== sizeBytes - ENTRY_HEADER_BYTES) return 'size'
  if (entryPosition(view, offset) !== expected.position) return 'position'
  if (expected.index !== undefined && entryIndex(view, offset) !== expected.index) return 'index'
  return availableBytes < sizeBytes ? 'short' : 'ok'
}

/** Checks one entry, of which `availableBytes` bytes can be read. Never throws. */
export function checkEntry(
  bytes: Buffer,
  view: DataView,
  offset: number,
  availableBytes: number,
  expected: ExpectedEntry,
): EntryCheck {
  const found = checkHeader(view, offset, availableBytes, expected)
  if (found !== 'ok') return found
  const chainCrc = entryChainCrc(view, offset)
  const bodyCrc = entryBodyCrc(view, offset)
  const unsealed = chainCrc === 0 && bodyCrc === 0
  const end = offset + entrySize(view, offset)
  if (crc32(bytes, offset + ENTRY_HEADER_BYTES, end) !== bodyCrc) {
    return unsealed ? 'legacy' : 'bodyCrc'
  }
  const seed = expected.previousChainCrc
  if (seed === undefined) return unsealed ? 'legacy' : 'ok'
  if (chainCrcOf(bytes, offset, seed) === chainCrc) return 'ok'
  return unsealed ? 'legacy' : 'chainCrc'
}

/**
 * Size of the padding that must be written at `positionInSegment` before an entry of `entryBytes`
 * bytes; 0 if the entry fits into the segment. Space for the padding header is kept after every
 * entry, so that every full segment ends with padding. Throws `TOO_LARGE` when no segment can hold
 * the entry.
 */
export function blankNeeded(
  positionInSegment: number,
  entryBytes: number,
  segmentBytes: number,
): number {
  if (entryBytes + BLANK_HEADER_BYTES > segmentBytes) {
    throw new LedgerError(
      'TOO_LARGE',
      `an entry of ${entryBytes} bytes does not fit a segment of ${segmentBytes} bytes`,
    )
  }
  const remainingBytes = segmentBytes - positionInSegment
  return entryBytes + BLANK_HEADER_BYTES > remainingBytes ? remainingBytes : 0
}

/** Writes padding of `sizeBytes` (at least 8): its header, then zeros. */
export function writeBlank(bytes: Buffer, view: DataView, offset: number, sizeBytes: number): void {
  view.setInt32(offset, MAGIC_BLANK)
  view.setInt32(offset + SIZE_AT, sizeBytes)
  bytes.fill(0, offset + BLANK_HEADER_BYTES, offset + sizeBytes)
}
