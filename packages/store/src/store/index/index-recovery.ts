/**
 * Truncates the newest index file to a known number of entries after a crash, without reading the
 * log. Afterwards no slot points to a dropped entry, and all bytes after the last entry are zero.
 */
import { LedgerError } from '@ringledger/base'
import { type Disk, type DiskFile, OpenMode, syncOrFail, withFile } from '@ringledger/io/readers'
import {
  KEY_INDEX_ENTRY_BYTES,
  KEY_INDEX_HEADER_BYTES,
  KEY_INDEX_SLOT_BYTES,
  type KeyIndexEntry,
  type KeyIndexHeader,
  keyIndexEntryAt,
  keyIndexFileBytes,
  keyIndexSlotAt,
  readKeyIndexEntry,
} from '@ringledger/protocol'
import { readHeader, writeHeader } from '../writer/index-appender.ts'
import type { IndexShape } from '../writer/jobs.ts'

const CHUNK_ENTRIES = 8192
const CHUNK_SLOTS = 65_536

/**
 * Whether the file was created with this shape. `truncateIndexFile` shortens it temporarily, so
 * after a crash it may end at any entry between `indexCount` and the header's count.
 */
export function hasShape(disk: Disk, path: string, shape: IndexShape, indexCount: number): boolean {
  const { slots, entries } = shape
  return withFile(disk, path, OpenMode.READ, (file) => {
    const sizeBytes = file.sizeBytes()
    if (sizeBytes === keyIndexFileBytes(slots, entries)) return true
    const count = (sizeBytes - keyIndexEntryAt(0, slots)) / KEY_INDEX_ENTRY_BYTES
    const most = Math.min(entries, readHeader(file).indexCount)
    return Number.isInteger(count) && count >= indexCount && count <= most
  })
}

/**
 * Keeps the entries below `indexCount`, and returns the header. `pagesTrusted`: the kernel did not
 * crash, so no write was lost and dropped entries can be undone one by one; otherwise the slots are
 * rebuilt from the entries. Throws LedgerError `CORRUPT` if a required entry is missing.
 */
export function truncateIndexFile(
  disk: Disk,
  path: string,
  slots: number,
  entries: number,
  indexCount: number,
  pagesTrusted: boolean,
): KeyIndexHeader {
  return withFile(disk, path, OpenMode.WRITE, (file) => {
    file.setLength(keyIndexFileBytes(slots, entries))
    const header = readHeader(file)
    if (pagesTrusted) undoEntries(file, slots, entries, indexCount)
    // `hasShape` relies on the header if the power fails while the file is short.
    if (pagesTrusted) syncOrFail(file)
    file.setLength(keyIndexEntryAt(indexCount, slots))
    file.setLength(keyIndexFileBytes(slots, entries))
    header.slotCount = pagesTrusted
      ? countUsedSlots(file, slots)
      : rebuildSlots(file, slots, indexCount, path)
    setTail(file, slots, header, indexCount, path)
    writeHeader(file, header)
    if (!pagesTrusted) syncOrFail(file)
    return header
  })
}

/** Reads the header of the file at `path`. */
export function readHeaderOf(disk: Disk, path: string): KeyIndexHeader {
  return withFile(disk, path, OpenMode.READ, readHeader)
}

/** Reads an entry; past the end of the file, all fields are zero. */
export function readEntryAt(file: DiskFile, number: number, slots: number): KeyIndexEntry {
  const bytes = new Uint8Array(KEY_INDEX_ENTRY_BYTES)
  file.readAt(bytes, 0, bytes.length, keyIndexEntryAt(number, slots))
  return readKeyIndexEntry(new DataView(bytes.buffer), 0)
}

/** From the newest entry on: a slot that points at a dropped entry gets the one before it. */
function undoEntries(file: DiskFile, slots: number, entries: number, from: number): void {
  const chunk = new EntryChunk(file, slots)
  let end = from
  while (end < entries) {
    const used = chunk.load(end, Math.min(entries, end + CHUNK_ENTRIES))
    end += used
    if (used < CHUNK_ENTRIES) break
  }
  const slot = Buffer.alloc(KEY_INDEX_SLOT_BYTES)
  for (let chunkEnd = end; chunkEnd > from; chunkEnd -= CHUNK_ENTRIES) {
    const first = Math.max(from, chunkEnd - CHUNK_ENTRIES)
    for (let at = chunk.load(first, chunkEnd) - 1; at >= 0; at--) {
      const entry = chunk.entry(at)
      const position = keyIndexSlotAt(entry.keyHash, slots)
      file.readAt(slot, 0, slot.length, position)
      if (slot.readInt32BE() !== first + at) continue
      slot.writeInt32BE(entry.previousEntry)
      file.writeAt(slot, 0, slot.length, position)
    }
  }
}

function countUsedSlots(file: DiskFile, slots: number): number {
  const chunk = Buffer.alloc(CHUNK_SLOTS * KEY_INDEX_SLOT_BYTES)
  const entries = new Int32Array(chunk.buffer, chunk.byteOffset, CHUNK_SLOTS)
  let used = 0
  for (let first = 0; first < slots; first += CHUNK_SLOTS) {
    const count = Math.min(CHUNK_SLOTS, slots - first)
    const position = KEY_INDEX_HEADER_BYTES + first * KEY_INDEX_SLOT_BYTES
    file.readAt(chunk, 0, count * KEY_INDEX_SLOT_BYTES, position)
    for (let slot = 0; slot < count; slot++) if (entries[slot] !== 0) used++
  }
  return used
}

/** Entries that are read together. */
class EntryChunk {
  readonly #file: DiskFile
  readonly #slots: number
  readonly #bytes: Buffer = Buffer.alloc(CHUNK_ENTRIES * KEY_INDEX_ENTRY_BYTES)
  readonly #view: DataView = new DataView(this.#bytes.buffer, 0, this.#bytes.length)

  constructor(file: DiskFile, slots: number) {
    this.#file = file
    this.#slots = slots
  }

  /**
   * Reads the entries [first, end), at most a chunk of them. Returns how many are in use, up to a
   * gap.
   */
  load(first: number, end: number): number {
    const sizeBytes = (end - first) * KEY_INDEX_ENTRY_BYTES
    const position = keyIndexEntryAt(first, this.#slots)
    const sizeRead = this.#file.readAt(this.#bytes, 0, sizeBytes, position)
    const count = Math.floor(sizeRead / KEY_INDEX_ENTRY_BYTES)
    for (let at = 0; at < count; at++) {
      if (isEmpty(this.entry(at))) return at
    }
    return count
  }

  /** The entry `first + at` of the last `load`. */
  entry(at: number): KeyIndexEntry {
    return readKeyIndexEntry(this.#view, at * KEY_INDEX_ENTRY_BYTES)
  }
}

/** A plain log has a message at offset 0, so an entry is unused only when its hash is 0, too. */
function isEmpty({ keyHash, physicalOffset }: KeyIndexEntry): boolean {
  return keyHash === 0 && physicalOffset === 0
}

/** Returns how many slots are in use. */
function rebuildSlots(file: DiskFile, slots: number, indexCount: number, path: string): number {
  let used = 0
  const table = Buffer.alloc(slots * KEY_INDEX_SLOT_BYTES)
  const tableView = new DataView(table.buffer, table.byteOffset, table.length)
  const chunk = new EntryChunk(file, slots)
  for (let first = 1; first < indexCount; first += CHUNK_ENTRIES) {
    const count = Math.min(CHUNK_ENTRIES, indexCount - first)
    if (chunk.load(first, first + count) < count) {
      throw new LedgerError('CORRUPT', `${path}: entries from ${first} on are missing`)
    }
    for (let at = 0; at < count; at++) {
      const entry = chunk.entry(at)
      const slotAt = (entry.keyHash % slots) * KEY_INDEX_SLOT_BYTES
      const isSane = entry.keyHash >= 0 && entry.physicalOffset >= 0 && !isEmpty(entry)
      if (!isSane || tableView.getInt32(slotAt) !== entry.previousEntry) {
        throw new LedgerError('CORRUPT', `${path}: entry ${first + at} is corrupt`)
      }
      if (entry.previousEntry === 0) used++
      tableView.setInt32(slotAt, first + at)
    }
  }
  file.writeAt(table, 0, table.length, KEY_INDEX_HEADER_BYTES)
  return used
}

/**
 * Sets the header's end fields from the last entry that is kept. Its time is only exact to the
 * second.
 */
function setTail(
  file: DiskFile,
  slots: number,
  header: KeyIndexHeader,
  indexCount: number,
  path: string,
): void {
  const isSame = header.indexCount === indexCount
  header.indexCount = indexCount
  if (indexCount <= 1 || isSame) return
  const last = readEntryAt(file, indexCount - 1, slots)
  if (last.physicalOffset < 0 || isEmpty(last)) {
    throw new LedgerError('CORRUPT', `${path}: entry ${indexCount - 1} is missing`)
  }
  if (header.beginPhysicalOffset !== readEntryAt(file, 1, slots).physicalOffset) {
    throw new LedgerError('CORRUPT', `${path}: the header was never written`)
  }
  header.endPhysicalOffset = last.physicalOffset
  header.endTimestampMs = header.beginTimestampMs + last.timeDifferenceSeconds * 1000 + 999
}
