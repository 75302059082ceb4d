/**
 * Reads the log files from any thread while the I/O thread writes them, with a bounded number of
 * open files. It does not track the end of the log: read only positions before the arena's
 * `durable`. Call `forget` after a truncation, or it may read a deleted file.
 */

import { join } from 'node:path'
import { assert, awaitDescriptor, LedgerError, setNewest, withoutBlocking } from '@ringledger/base'
import {
  anchoredChainCrc,
  type ChainAnchor,
  ENTRY_HEADER_BYTES,
  EntryScan,
  entryChainCrc,
  entryIndex,
  fileNameOfOffset,
  INDEX_UNIT_BYTES,
  offsetOfFileName,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import { BLOCK_BYTES, type Disk, DiskError, type DiskFile, OpenMode } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import { readAnchor } from '../files/anchor-file.ts'
import { type StoreConfig, storeLayout } from '../files/config.ts'
import { IndexTable, parseUnit, type UnitSource } from '../files/index-table.ts'
import { findBatchEnd } from './batch-end.ts'
import { checkEntries } from './check-entries.ts'
import { EntryLocator, type FirstEntry, findFirst, isHeaderOf } from './entry-locator.ts'

const MAX_OPEN_FILES = 4
/** Each peer that catches up continues at the end of its own last read. */
const MAX_CHECKED_ENDS = 16
/** The most that {@link LogFileReader.readEntriesPastCache} reads around a range, in total. */
export const BLOCKS_AROUND_BYTES: number = 2 * BLOCK_BYTES
/** The read size for scanning when index units are corrupt. */
const SCAN_BYTES: number = 64 * 1024

interface OpenSegment {
  readonly file: DiskFile
  /** The number of asynchronous reads in progress. A file is not closed while it is being read. */
  users: number
  dropped: boolean
}

/** The segments in one directory. They are opened when they are read. */
class SegmentView implements UnitSource {
  readonly #disk: Disk
  readonly #directory: string
  readonly segmentBytes: number
  readonly #mode: OpenMode
  /** In the order of last use. */
  readonly #open: Map<number, OpenSegment> = new Map()

  constructor(disk: Disk, directory: string, segmentBytes: number, mode: OpenMode = OpenMode.READ) {
    this.#disk = disk
    this.#directory = directory
    this.segmentBytes = segmentBytes
    this.#mode = mode
  }

  /** Position of the first byte of the first file. */
  get firstPosition(): number {
    return this.#bases()[0] ?? 0
  }

  /** Position after the last byte of the last file. */
  get endPosition(): number {
    const last = this.#bases().at(-1)
    return last === undefined ? 0 : last + this.segmentBytes
  }

  read(position: number, target: Uint8Array, offset: number, sizeBytes: number): number {
    let done = 0
    while (done < sizeBytes) {
      const at = position + done
      const inSegment = at % this.segmentBytes
      const segment = this.#segment(at - inSegment)
      if (segment === undefined) break
      const part = Math.min(sizeBytes - done, this.segmentBytes - inSegment)
      const count = segment.file.readAt(target, offset + done, part, inSegment)
      done += count
      if (count < part) break
    }
    return done
  }

  async readAtAsync(
    position: number,
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
  ): Promise<number> {
    let done = 0
    while (done < sizeBytes) {
      const at = position + done
      const inSegment = at % this.segmentBytes
      let segment: OpenSegment | undefined
      try {
        segment = withoutBlocking(() => this.#segment(at - inSegment))
      } catch (error) {
        await awaitDescriptor(error)
        continue
      }
      if (segment === undefined) break
      const part = Math.min(sizeBytes - done, this.segmentBytes - inSegment)
      segment.users++
      try {
        const count = await segment.file.readAtAsync(target, offset + done, part, inSegment)
        done += count
        if (count < part) break
      } finally {
        segment.users--
        if (segment.dropped && segment.users === 0) segment.file.close()
      }
    }
    return done
  }

  pathOf(position: number): string {
    return join(this.#directory, fileNameOfOffset(position - (position % this.segmentBytes)))
  }

  /** Closes the files with positions from `position` on. The next read opens them again. */
  forget(position: number): void {
    for (const [base, segment] of this.#open) {
      if (base + this.segmentBytes > position) this.#drop(base, segment)
    }
  }

  #segment(base: number): OpenSegment | undefined {
    const known = this.#open.get(base)
    if (known !== undefined) {
      this.#open.delete(base)
      this.#open.set(base, known)
      return known
    }
    const path = join(this.#directory, fileNameOfOffset(base))
    if (!this.#disk.exists(path)) return undefined
    const segment = { file: this.#disk.open(path, this.#mode), users: 0, dropped: false }
    this.#open.set(base, segment)
    for (const [oldBase, old] of this.#open) {
      if (this.#open.size <= MAX_OPEN_FILES) break
      this.#drop(oldBase, old)
    }
    return segment
  }

  #drop(base: number, segment: OpenSegment): void {
    this.#open.delete(base)
    segment.dropped = true
    if (segment.users === 0) segment.file.close()
  }

  #bases(): number[] {
    const names = this.#disk.list(this.#directory)
    return names.map(offsetOfFileName).filter((base) => base !== undefined)
  }
}

/** The end of a range of whole entries. */
export interface LogRange {
  readonly endPosition: number
  /** Index of the entry that ends there. */
  readonly lastIndex: number
}

/** Entries that were read and verified. */
export interface LogBatch extends LogRange {
  /** Where they start in the target of the read. */
  readonly offset: number
}

export class LogFileReader {
  readonly #readAnchor: () => ChainAnchor | undefined
  readonly #data: SegmentView
  /** The same segments, read without the page cache. */
  readonly #blocks: SegmentView
  readonly #index: SegmentView
  readonly #table: IndexTable
  readonly #header: Buffer = Buffer.alloc(ENTRY_HEADER_BYTES)
  readonly #locator: EntryLocator
  readonly #scan: EntryScan
  /** Undefined until it is looked up after a `forget`. */
  #first: FirstEntry | undefined
  /** Position of the first file when `#first` was looked up. */
  #firstFile = 0
  /**
   * The end and last index of the previous range. A peer that is catching up requests the next one.
   */
  #lastEnd = -1
  #lastIndex = -1

  /** Called with the position of corrupt bytes. */
  readonly #onCorruption: (position: number) => void
  readonly #segmentBytes: number
  /** The `chainCrc` at the ends of the latest reads that were intact, oldest first. */
  #checkedEnds = new Map<number, number>()

  constructor(
    config: StoreConfig,
    disk: Disk = new NodeDisk(),
    onCorruption: (position: number) => void = () => {},
  ) {
    const layout = storeLayout(config)
    this.#readAnchor = () => readAnchor(disk, layout)
    this.#onCorruption = onCorruption
    this.#segmentBytes = layout.segmentBytes
    this.#data = new SegmentView(disk, layout.dataDirectory, layout.segmentBytes)
    const { dataDirectory, segmentBytes } = layout
    this.#blocks = new SegmentView(disk, dataDirectory, segmentBytes, OpenMode.READ_BLOCKS)
    this.#index = new SegmentView(disk, layout.indexDirectory, layout.indexSegmentBytes)
    this.#table = new IndexTable(this.#index)
    this.#scan = new EntryScan(this.#data, Math.min(SCAN_BYTES, layout.segmentBytes))
    this.#locator = new EntryLocator({
      data: this.#data,
      table: this.#table,
      scan: this.#scan,
      first: () => this.#lookUpFirst(),
      onCorruption,
    })
  }

  /**
   * Copies up to `maxBytes` of the log from `position` into `target`, across segments. Nothing is
   * verified: the caller verifies what it uses and calls {@link damaged} on a mismatch. Returns the
   * number of bytes, which is less than `maxBytes` at the end of the files.
   * @throws DiskError
   */
  read(position: number, target: Uint8Array, targetOffset: number, maxBytes: number): number {
    return this.#data.read(position, target, targetOffset, maxBytes)
  }

  /**
   * Reads [from, to) to the start of `target`, unchecked and without blocking the event loop. Do
   * not use `target` until the promise settles.
   * @throws DiskError, or LedgerError BAD_REQUEST if the files do not contain all of it
   */
  async readAsync(from: number, to: number, target: Uint8Array): Promise<void> {
    assert(to - from <= target.length, 'the range fits the target')
    const count = await this.#data.readAtAsync(from, target, 0, to - from)
    if (count < to - from) throw gone(from + count)
  }

  /**
   * Like {@link readAsync}, for whole entries. Verifies their checksums and positions, and their
   * checksum chain if the previous entry is readable.
   * @throws LedgerError CORRUPT if they are corrupt, which is also reported to the I/O thread
   */
  async readEntriesAsync(from: number, to: number, target: Buffer): Promise<void> {
    const checkedEnds = this.#checkedEnds
    await this.readAsync(from, to, target)
    await this.#check(from, target.subarray(0, to - from), checkedEnds)
  }

  /**
   * Like {@link readEntriesAsync}, but without the page cache if the file system supports that. For
   * long ranges that are read only once, this copies the data once less, and keeps other data in
   * the cache. `target` must start on a page and be {@link BLOCKS_AROUND_BYTES} longer than the
   * range. Returns where the range starts in it.
   */
  async readEntriesPastCache(from: number, to: number, target: Buffer): Promise<number> {
    const checkedEnds = this.#checkedEnds
    const offset = await this.#readPastCache(from, to, target)
    await this.#check(from, target.subarray(offset, offset + to - from), checkedEnds)
    return offset
  }

  /**
   * {@link range} and {@link readEntriesPastCache} in one read, without blocking lookups: the
   * range ends at the last whole entry of the bytes that were read. `limit` must be durable.
   * Undefined if the first entry has a corrupt header, or does not fit into `target`.
   */
  async readBatch(
    from: number,
    limit: number,
    maxBytes: number,
    target: Buffer,
  ): Promise<LogBatch | undefined> {
    const checkedEnds = this.#checkedEnds
    const mostBytes = Math.min(limit - from, target.length - BLOCKS_AROUND_BYTES)
    for (let readBytes = Math.min(maxBytes, limit - from); readBytes <= mostBytes;) {
      const offset = await this.#readPastCache(from, from + readBytes, target)
      const bytes = target.subarray(offset, offset + readBytes)
      const { sizeBytes, lastIndex, neededBytes } = findBatchEnd(bytes, maxBytes)
      if (sizeBytes > 0) {
        await this.#check(from, bytes.subarray(0, sizeBytes), checkedEnds)
        return { offset, endPosition: from + sizeBytes, lastIndex }
      }
      readBytes = neededBytes
    }
    return undefined
  }

  /** Returns where the range starts in `target`. */
  async #readPastCache(from: number, to: number, target: Buffer): Promise<number> {
    const inBlock = from % BLOCK_BYTES
    if (await this.#readBlocks(from - inBlock, to, target)) return inBlock
    await this.readAsync(from, to, target)
    return 0
  }

  /**
   * Reads [start, to) to the start of `target`, and returns whether that was possible. `start` must
   * be the start of a block.
   */
  async #readBlocks(start: number, to: number, target: Buffer): Promise<boolean> {
    const sizeBytes = Math.ceil((to - start) / BLOCK_BYTES) * BLOCK_BYTES
    if (this.#segmentBytes % BLOCK_BYTES !== 0 || sizeBytes > target.length) return false
    try {
      return (await this.#blocks.readAtAsync(start, target, 0, sizeBytes)) >= to - start
    } catch (error) {
      // The caller now reads through the page cache. If the disk has failed, that reports the error
      // again.
      if (error instanceof DiskError) return false
      throw error
    }
  }

  /** `checkedEnds` is from before the read: after a `forget`, its result must not be kept. */
  async #check(from: number, entries: Buffer, checkedEnds: Map<number, number>): Promise<void> {
    const to = from + entries.length
    const previousChainCrc =
      (from === 0 ? 0 : checkedEnds.get(from)) ??
      (await this.#readChainCrcBefore(from, entries)) ??
      this.#searchChainCrcBefore(from, entries)
    const checked = checkEntries(entries, from, to, {
      segmentBytes: this.#segmentBytes,
      previousChainCrc,
      lastIndex: to === this.#lastEnd ? this.#lastIndex : undefined,
    })
    if (checked.corruptAt >= 0) throw this.damaged(checked.corruptAt, checked.reason)
    setNewest(checkedEnds, to, checked.chainCrc, MAX_CHECKED_ENDS)
  }

  /** Reports that the bytes at `position` are corrupt. Returns the error to throw. */
  damaged(position: number, reason: string): LedgerError {
    this.#onCorruption(position)
    this.#lastEnd = -1
    return new LedgerError(
      'CORRUPT',
      `${this.#data.pathOf(position)}: the log is corrupt at position ${position} (${reason})`,
    )
  }

  /**
   * The position of entry `index`; -1 if it is not in the files or corruption makes it unreachable.
   */
  entryPositionOfIndex(index: number): number {
    return this.#locator.byIndex(index) ? this.#locator.place.position : -1
  }

  /**
   * The index of the entry that contains `position`. Padding counts as part of the next entry.
   * Returns -1 if it is not in the files or corruption makes it unreachable.
   */
  indexOfPosition(position: number): number {
    const first = this.#lookUpFirst()
    if (first === undefined || position < this.#data.firstPosition) return -1
    if (position < first.position) return first.index
    if (!this.#locator.byPosition(position)) return -1
    const { place } = this.#locator
    if (position < place.position + place.sizeBytes) return place.index
    const next = place.index + 1
    return this.#locator.byIndex(next) && place.position > position ? next : -1
  }

  /** Whether the index lists an entry at or after `position`, intact or not. */
  isIndexed(position: number): boolean {
    const table = this.#table
    return table.indexAt(Number.POSITIVE_INFINITY, 0) >= 0 && table.unit.position >= position
  }

  /**
   * As many whole entries after `from` as fit into `maxBytes`, but at least one, and none beyond
   * `limit`. There may be fewer near a corrupt index unit. `from` must be the end of an entry or
   * the start of the log.
   * @throws LedgerError BAD_REQUEST if the files do not contain it, CORRUPT if it cannot be found
   */
  range(from: number, limit: number, maxBytes: number): LogRange {
    const first = from === this.#lastEnd ? this.#lastIndex + 1 : this.indexOfPosition(from)
    const end = Math.min(limit, from + maxBytes)
    const last = first < 0 ? -1 : Math.max(first, this.#table.lastWithin(first, end))
    const { place } = this.#locator
    const isFound = last >= 0 && (this.#locator.sound(last) || this.#locator.byIndex(first))
    if (!isFound) {
      const isKnownToBe = limit < Number.POSITIVE_INFINITY && from >= this.#data.firstPosition
      if (!isKnownToBe) throw gone(from)
      throw this.damaged(from, 'an index unit is unreadable')
    }
    const endPosition = place.position + place.sizeBytes
    if (endPosition <= from || endPosition > Math.max(limit, from)) {
      throw this.damaged(from, 'an index unit points to the wrong position')
    }
    this.#lastIndex = place.index
    this.#lastEnd = endPosition
    return { endPosition, lastIndex: place.index }
  }

  /** Invalidates cached state after a truncation at `position` or a deletion of segments. */
  forget(position: number): void {
    this.#data.forget(position)
    this.#blocks.forget(position)
    this.#index.forget(0)
    this.#first = undefined
    this.#lastEnd = -1
    this.#checkedEnds = new Map()
  }

  close(): void {
    this.forget(0)
  }

  /** Undefined at the start of a trimmed log, and if a unit or a header is corrupt. */
  async #readChainCrcBefore(from: number, entries: Buffer): Promise<number | undefined> {
    const index = findBatchEnd(entries, 0).firstIndex - 1
    if (index < 0 || !Number.isSafeInteger(index * INDEX_UNIT_BYTES)) return undefined
    const bytes = Buffer.alloc(ENTRY_HEADER_BYTES)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const unit = { position: 0, sizeBytes: 0, term: 0 }
    await this.#index.readAtAsync(index * INDEX_UNIT_BYTES, bytes, 0, INDEX_UNIT_BYTES)
    const isBefore = parseUnit(view, 0, index, unit) && unit.position + unit.sizeBytes === from
    if (!isBefore || unit.position < 0) return undefined
    await this.#data.readAtAsync(unit.position, bytes.fill(0), 0, bytes.length)
    return isHeaderOf(view, unit, index) ? entryChainCrc(view, 0) : undefined
  }

  /** Blocks. `UNKNOWN_CHAIN` if neither the entry before `from` nor an anchor can be found. */
  #searchChainCrcBefore(from: number, entries: Buffer): number {
    if (!this.#locator.byPosition(from - 1)) {
      if (entries.length < ENTRY_HEADER_BYTES) return UNKNOWN_CHAIN
      const first = new DataView(entries.buffer, entries.byteOffset, ENTRY_HEADER_BYTES)
      return anchoredChainCrc(this.#readAnchor(), first, 0) ?? UNKNOWN_CHAIN
    }
    const { index, position, sizeBytes } = this.#locator.place
    if (position + sizeBytes !== from) return UNKNOWN_CHAIN
    const header = this.#header
    const count = this.#data.read(position, header, 0, ENTRY_HEADER_BYTES)
    const view = new DataView(header.buffer, header.byteOffset, ENTRY_HEADER_BYTES)
    if (count < ENTRY_HEADER_BYTES || entryIndex(view, 0) !== index) return UNKNOWN_CHAIN
    return entryChainCrc(view, 0)
  }

  #lookUpFirst(): FirstEntry | undefined {
    const firstFile = this.#data.firstPosition
    if (this.#first === undefined || this.#firstFile !== firstFile) {
      this.#first = findFirst(this.#data, this.#table, this.#scan)
      this.#firstFile = firstFile
    }
    return this.#first
  }
}

function gone(position: number): LedgerError {
  return new LedgerError('BAD_REQUEST', `the log files do not contain position ${position}`)
}
