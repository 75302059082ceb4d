/**
 * Writes a batch of entries to an index file in small steps: it reads the slots, then writes the
 * entries, the slots and the header. Invariant: a slot never points to an unwritten entry, so
 * readers can follow it at any time, and recovery can undo the chains after a process crash. The
 * batch is sorted by slot page, so that random keys cost three system calls per page instead of two
 * per key; Node.js has no mmap. A large batch touches every small page anyway, so it uses larger
 * pages.
 */
import { type Disk, type DiskFile, OpenMode, openOrCreate } from '@ringledger/io/readers'
import {
  KEY_INDEX_ENTRY_BYTES,
  KEY_INDEX_HEADER_BYTES,
  KEY_INDEX_SLOT_BYTES,
  type KeyIndexHeader,
  keyIndexEntryAt,
  keyIndexFileBytes,
  readKeyIndexHeader,
  writeKeyIndexEntry,
  writeKeyIndexHeader,
} from '@ringledger/protocol'
import { IndexBatch } from './index-batch.ts'
import type { IndexJob } from './jobs.ts'

/** Slots of a page, as a power of two: pages of 16 KiB and of 256 KiB. */
const SMALL_PAGE_BITS = 12
const LARGE_PAGE_BITS = 16
const LARGE_FROM_ITEMS = 16_384
const MAX_PAGE_BYTES = KEY_INDEX_SLOT_BYTES << LARGE_PAGE_BITS
const ENTRIES_PER_STEP = 8192

const Phase = { LOOK_UP: 0, WRITE_ENTRIES: 1, WRITE_SLOTS: 2, WRITE_HEADER: 3, DONE: 4 } as const
type Phase = (typeof Phase)[keyof typeof Phase]

export class IndexAppender {
  readonly #disk: Disk
  #file!: DiskFile
  /** Large batches write their entries synchronously, or the kernel would stall the log later. */
  #entriesFile!: DiskFile
  #slots = 0
  #header!: KeyIndexHeader
  /** The page size of the current batch. */
  #pageBits = SMALL_PAGE_BITS
  #pageEnds = new Int32Array(0)
  readonly #page: Buffer = Buffer.allocUnsafeSlow(MAX_PAGE_BYTES)
  readonly #pageView: DataView = new DataView(this.#page.buffer)
  readonly #entries: Buffer = Buffer.allocUnsafeSlow(ENTRIES_PER_STEP * KEY_INDEX_ENTRY_BYTES)
  readonly #entriesView: DataView = new DataView(this.#entries.buffer)
  readonly #batch: IndexBatch = new IndexBatch()
  #phase: Phase = Phase.DONE
  /** The next page, or the next item while entries are written. */
  #at = 0

  constructor(disk: Disk) {
    this.#disk = disk
  }

  get isBusy(): boolean {
    return this.#phase !== Phase.DONE
  }

  /** Not allowed while busy. It and `step` can be repeated after a full disk. */
  begin({ path, shape, first, header }: IndexJob, payload: Uint8Array): void {
    const batch = this.#batch
    batch.load(first, payload)
    const isLarge = batch.count >= LARGE_FROM_ITEMS
    const file = openOrCreate(this.#disk, path)
    try {
      if (first === 1) file.setLength(0)
      if (first === 1) file.setLength(keyIndexFileBytes(shape.slots, shape.entries))
      this.#header = { ...header, slotCount: readHeader(file).slotCount }
      this.#entriesFile = isLarge ? this.#disk.open(path, OpenMode.WRITE_SYNCED) : file
    } catch (error) {
      file.close()
      throw error
    }
    this.#file = file
    this.#slots = shape.slots
    this.#pageBits = isLarge ? LARGE_PAGE_BITS : SMALL_PAGE_BITS
    this.#pageEnds = new Int32Array(Math.ceil(shape.slots / 2 ** this.#pageBits))
    batch.sort(this.#slots, this.#pageBits, this.#pageEnds)
    this.#enter(Phase.LOOK_UP)
  }

  /** Does a few system calls. */
  step(): void {
    switch (this.#phase) {
      case Phase.LOOK_UP:
        if (!this.#nextPage()) this.#enter(Phase.WRITE_ENTRIES)
        else this.#lookUp()
        break
      case Phase.WRITE_ENTRIES:
        if (this.#at === this.#batch.count) this.#enter(Phase.WRITE_SLOTS)
        else this.#writeEntries()
        break
      case Phase.WRITE_SLOTS:
        if (!this.#nextPage()) this.#enter(Phase.WRITE_HEADER)
        else this.#writeSlots()
        break
      case Phase.WRITE_HEADER:
        writeHeader(this.#file, this.#header)
        this.close()
        break
    }
  }

  /** Closes the file, and gives up the batch if that is unfinished. */
  close(): void {
    if (!this.isBusy) return
    this.#enter(Phase.DONE)
    if (this.#entriesFile !== this.#file) this.#entriesFile.close()
    this.#file.close()
  }

  #enter(phase: Phase): void {
    this.#phase = phase
    this.#at = 0
  }

  #startOf(page: number): number {
    return page === 0 ? 0 : this.#pageEnds[page - 1]!
  }

  /** Moves on to the next page with items and reads it; false when there is none. */
  #nextPage(): boolean {
    const pages = this.#pageEnds.length
    while (this.#at < pages && this.#startOf(this.#at) === this.#pageEnds[this.#at]) this.#at++
    if (this.#at === pages) return false
    const firstSlot = this.#at << this.#pageBits
    const slotCount = Math.min(1 << this.#pageBits, this.#slots - firstSlot)
    const sizeBytes = slotCount * KEY_INDEX_SLOT_BYTES
    this.#file.readAt(this.#page, 0, sizeBytes, this.#pagePosition())
    return true
  }

  #pagePosition(): number {
    return KEY_INDEX_HEADER_BYTES + (this.#at << this.#pageBits) * KEY_INDEX_SLOT_BYTES
  }

  #lookUp(): void {
    const { order, previousEntries, first } = this.#batch
    const view = this.#pageView
    for (let at = this.#startOf(this.#at); at < this.#pageEnds[this.#at]!; at++) {
      const item = order[at]!
      const slotAt = this.#slotAt(item)
      const found = view.getInt32(slotAt)
      const isEntry = found > 0 && found < first + item
      if (!isEntry) this.#header.slotCount++
      previousEntries[item] = isEntry ? found : 0
      view.setInt32(slotAt, first + item)
    }
    this.#at++
  }

  #writeEntries(): void {
    const batch = this.#batch
    const count = Math.min(ENTRIES_PER_STEP, batch.count - this.#at)
    this.#layEntries(count)
    const position = keyIndexEntryAt(batch.first + this.#at, this.#slots)
    const sizeBytes = count * KEY_INDEX_ENTRY_BYTES
    this.#entriesFile.writeAt(this.#entries, 0, sizeBytes, position)
    this.#at += count
  }

  /**
   * A function of its own for speed: V8 compiles a running loop before the code behind it ever ran,
   * and would return to the interpreter there each time.
   */
  #layEntries(count: number): void {
    const batch = this.#batch
    for (let entry = 0; entry < count; entry++) {
      const item = this.#at + entry
      writeKeyIndexEntry(
        this.#entriesView,
        entry * KEY_INDEX_ENTRY_BYTES,
        batch.keyHashes[item]!,
        batch.physicalOffsets[item]!,
        batch.timeDifferencesSeconds[item]!,
        batch.previousEntries[item]!,
      )
    }
  }

  /** Writes only the slots from the first to the last that changes. */
  #writeSlots(): void {
    const { order, first } = this.#batch
    let low = MAX_PAGE_BYTES
    let high = 0
    for (let at = this.#startOf(this.#at); at < this.#pageEnds[this.#at]!; at++) {
      const item = order[at]!
      const slotAt = this.#slotAt(item)
      this.#pageView.setInt32(slotAt, first + item)
      low = Math.min(low, slotAt)
      high = Math.max(high, slotAt + KEY_INDEX_SLOT_BYTES)
    }
    const position = this.#pagePosition() + low
    this.#file.writeAt(this.#page, low, high - low, position)
    this.#at++
  }

  /** Where the item's slot lies in its page. */
  #slotAt(item: number): number {
    const slot = this.#batch.slots[item]!
    return (slot & ((1 << this.#pageBits) - 1)) * KEY_INDEX_SLOT_BYTES
  }
}

export function readHeader(file: DiskFile): KeyIndexHeader {
  const bytes = new Uint8Array(KEY_INDEX_HEADER_BYTES)
  file.readAt(bytes, 0, bytes.length, 0)
  return readKeyIndexHeader(new DataView(bytes.buffer), 0)
}

export function writeHeader(file: DiskFile, header: KeyIndexHeader): void {
  const bytes = new Uint8Array(KEY_INDEX_HEADER_BYTES)
  writeKeyIndexHeader(new DataView(bytes.buffer), 0, header)
  file.writeAt(bytes, 0, bytes.length, 0)
}
