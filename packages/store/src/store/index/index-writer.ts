/**
 * The newest key index file, open for writing. New entries are batched; a full batch is written in
 * steps while the next one fills. The header in memory is authoritative, and each flush writes it
 * to the file.
 */
import {
  type Disk,
  type DiskFile,
  isNoSpace,
  OpenMode,
  openOrCreate,
  syncOrFail,
} from '@ringledger/io/readers'
import {
  KEY_INDEX_ENTRY_BYTES,
  KEY_INDEX_HEADER_BYTES,
  type KeyIndexEntry,
  type KeyIndexHeader,
  keyIndexEntryAt,
  keyIndexFileBytes,
  keyIndexSlotAt,
  readKeyIndexEntry,
  writeKeyIndexHeader,
} from '@ringledger/protocol'
import { IndexAppender } from './index-appender.ts'
import { IndexBatch } from './index-batch.ts'

/**
 * After this many new entries a step is done, so that a batch is in the file before the next one is
 * full.
 */
const PUTS_PER_STEP = 16

export interface IndexShape {
  slots: number
  /** The number of entries that a file can hold, with entry 0, which is never used. */
  entries: number
}

export class IndexWriter {
  readonly path: string
  readonly header: KeyIndexHeader
  readonly #shape: IndexShape
  readonly #file: DiskFile
  readonly #syncedFile: DiskFile
  readonly #appender: IndexAppender
  #batch: IndexBatch = new IndexBatch()
  #putsToStep = PUTS_PER_STEP
  /** Entries below are in the file when the current flush is complete. */
  #flushTo = 0

  /** Opens `path`, or creates it. `header` describes its content. */
  constructor(disk: Disk, path: string, shape: IndexShape, header: KeyIndexHeader) {
    this.path = path
    this.header = header
    this.#shape = shape
    const isNew = header.indexCount === 1
    this.#file = isNew ? openOrCreate(disk, path) : disk.open(path, OpenMode.WRITE)
    try {
      if (isNew) this.#file.setLength(0)
      this.#file.setLength(keyIndexFileBytes(shape.slots, shape.entries))
      this.#syncedFile = disk.open(path, OpenMode.WRITE_SYNCED)
    } catch (error) {
      this.#file.close()
      throw error
    }
    this.#appender = new IndexAppender(this.#file, this.#syncedFile, shape.slots)
    this.#batch.restart(header.indexCount)
  }

  get isFull(): boolean {
    return this.header.indexCount >= this.#shape.entries
  }

  get memoryBytes(): number {
    return this.#batch.memoryBytes + this.#appender.memoryBytes
  }

  put(keyHash: number, physicalOffset: number, storeTimestampMs: number): void {
    const header = this.header
    if (header.indexCount === 1) {
      header.beginTimestampMs = storeTimestampMs
      header.beginPhysicalOffset = physicalOffset
    }
    if (this.#batch.isFull) this.#seal()
    const seconds = Math.floor((storeTimestampMs - header.beginTimestampMs) / 1000)
    this.#batch.add(keyHash, physicalOffset, Math.max(0, seconds))
    header.endTimestampMs = storeTimestampMs
    header.endPhysicalOffset = physicalOffset
    header.indexCount++
    if (this.#appender.isBusy && --this.#putsToStep <= 0) {
      this.#putsToStep = PUTS_PER_STEP
      this.#stepAhead()
    }
  }

  /**
   * The entry is already accepted, so a full disk is ignored here. The error recurs and is reported
   * when the batch is full.
   */
  #stepAhead(): void {
    try {
      this.#appender.step()
    } catch (error) {
      if (!isNoSpace(error)) throw error
    }
  }

  /** Visits entries whose key may have this hash, newest first, until `visit` returns false. */
  search(keyHash: number, visit: (entry: KeyIndexEntry) => boolean): void {
    const appender = this.#appender
    if (!searchBatch(this.#batch, keyHash, visit)) return
    if (appender.isBusy && !searchBatch(appender.batch, keyHash, visit)) return
    const inMemoryFrom = appender.isBusy ? appender.batch.first : this.#batch.first
    searchFile(this.#file, this.#shape.slots, keyHash, inMemoryFrom, visit)
  }

  /** From now on `flushStep` writes every entry that was put before this call. */
  beginFlush(): void {
    this.#flushTo = this.header.indexCount
  }

  /** Does up to `steps` small steps; true while more are left. The last one writes the header. */
  flushStep(steps: number): boolean {
    const appender = this.#appender
    for (let step = 0; step < steps; step++) {
      if (!appender.isBusy) {
        if (this.#batch.first >= this.#flushTo || this.#batch.count === 0) {
          this.#writeHeader()
          return false
        }
        this.#seal()
      }
      appender.step()
    }
    return true
  }

  flush(): void {
    this.beginFlush()
    while (this.flushStep(1024));
  }

  /** Syncs what was flushed. */
  sync(): void {
    syncOrFail(this.#file)
  }

  close(): void {
    this.flush()
    this.abandon()
  }

  /** Closes the file and writes nothing. */
  abandon(): void {
    this.#file.close()
    this.#syncedFile.close()
  }

  #seal(): void {
    while (this.#appender.isBusy) this.#appender.step()
    this.#batch = this.#appender.begin(this.#batch)
    this.#batch.restart(this.#appender.batch.end)
  }

  #writeHeader(): void {
    this.header.slotCount += this.#appender.takeUsedSlots()
    writeHeader(this.#file, this.header)
  }
}

function searchBatch(
  batch: IndexBatch,
  keyHash: number,
  visit: (entry: KeyIndexEntry) => boolean,
): boolean {
  for (let item = batch.newest(keyHash); item >= 0; item = batch.older(item)) {
    const entry = {
      keyHash: batch.keyHashes[item]!,
      physicalOffset: batch.physicalOffsets[item]!,
      timeDifferenceSeconds: batch.timeDifferencesSeconds[item]!,
      previousEntry: 0,
    }
    if (!visit(entry)) return false
  }
  return true
}

/** Walks the chain of `keyHash` in a file. Entries from `limit` on are left out. */
export function searchFile(
  file: DiskFile,
  slots: number,
  keyHash: number,
  limit: number,
  visit: (entry: KeyIndexEntry) => boolean,
): void {
  file.readAt(scratch, 0, 4, keyIndexSlotAt(keyHash, slots))
  let number = scratch.readInt32BE()
  let below = Number.MAX_SAFE_INTEGER
  while (number > 0 && number < below) {
    const entry = readEntryAt(file, number, slots)
    if (number < limit && !visit(entry)) return
    below = number
    number = entry.previousEntry
  }
}

const scratch: Buffer = Buffer.alloc(KEY_INDEX_HEADER_BYTES)
const scratchView: DataView = new DataView(scratch.buffer, scratch.byteOffset, scratch.length)

export function writeHeader(file: DiskFile, header: KeyIndexHeader): void {
  writeKeyIndexHeader(scratchView, 0, header)
  file.writeAt(scratch, 0, KEY_INDEX_HEADER_BYTES, 0)
}

/** Reads an entry; past the end of the file, all fields are zero. */
export function readEntryAt(file: DiskFile, number: number, slots: number): KeyIndexEntry {
  scratch.fill(0, 0, KEY_INDEX_ENTRY_BYTES)
  const position = keyIndexEntryAt(number, slots)
  file.readAt(scratch, 0, KEY_INDEX_ENTRY_BYTES, position)
  return readKeyIndexEntry(scratchView, 0)
}
