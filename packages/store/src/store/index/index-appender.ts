/**
 * Writes a batch of entries to an index file in small steps: it reads the slots, writes the
 * entries, then writes the slots. Invariant: a slot never points to an unwritten entry, so recovery
 * can undo the chains after a process crash. The batch is sorted by slot page, so that random keys
 * cost three system calls per page instead of two per key; Node.js has no mmap. A large batch
 * touches every small page anyway, so it uses larger pages.
 */
import type { DiskFile } from '@ringledger/io/readers'
import {
  KEY_INDEX_ENTRY_BYTES,
  KEY_INDEX_HEADER_BYTES,
  KEY_INDEX_SLOT_BYTES,
  keyIndexEntryAt,
  writeKeyIndexEntry,
} from '@ringledger/protocol'
import { IndexBatch } from './index-batch.ts'

/** Slots of a page, as a power of two: pages of 16 KiB and of 256 KiB. */
const SMALL_PAGE_BITS = 12
const LARGE_PAGE_BITS = 16
const LARGE_FROM_ITEMS = 16_384
const MAX_PAGE_BYTES = KEY_INDEX_SLOT_BYTES << LARGE_PAGE_BITS
const ENTRIES_PER_STEP = 8192

const Phase = { LOOK_UP: 0, WRITE_ENTRIES: 1, WRITE_SLOTS: 2, DONE: 3 } as const
type Phase = (typeof Phase)[keyof typeof Phase]

export class IndexAppender {
  readonly #file: DiskFile
  readonly #syncedFile: DiskFile
  readonly #slots: number
  readonly #smallPageEnds: Int32Array
  readonly #largePageEnds: Int32Array
  /** The page size of the current batch. */
  #pageBits = SMALL_PAGE_BITS
  #pageEnds: Int32Array
  readonly #page: Buffer = Buffer.allocUnsafeSlow(MAX_PAGE_BYTES)
  readonly #pageView: DataView = new DataView(this.#page.buffer)
  readonly #entries: Buffer = Buffer.allocUnsafeSlow(ENTRIES_PER_STEP * KEY_INDEX_ENTRY_BYTES)
  readonly #entriesView: DataView = new DataView(this.#entries.buffer)
  #batch: IndexBatch = new IndexBatch()
  #phase: Phase = Phase.DONE
  /** The next page, or the next item while entries are written. */
  #at = 0
  #usedSlots = 0

  /**
   * Both handles refer to the same file; the second one writes synchronously. Large batches use it,
   * because the kernel would otherwise flush 30 s of writes at once and stall the log.
   */
  constructor(file: DiskFile, syncedFile: DiskFile, slots: number) {
    this.#file = file
    this.#syncedFile = syncedFile
    this.#slots = slots
    this.#smallPageEnds = new Int32Array(Math.ceil(slots / 2 ** SMALL_PAGE_BITS))
    this.#largePageEnds = new Int32Array(Math.ceil(slots / 2 ** LARGE_PAGE_BITS))
    this.#pageEnds = this.#smallPageEnds
  }

  get isBusy(): boolean {
    return this.#phase !== Phase.DONE
  }

  /** The current batch. Its items must be searched here until `isBusy` is false. */
  get batch(): IndexBatch {
    return this.#batch
  }

  get memoryBytes(): number {
    return this.#batch.memoryBytes + this.#page.length + this.#entries.length
  }

  /** How many slots were used for the first time since the last call. */
  takeUsedSlots(): number {
    const used = this.#usedSlots
    this.#usedSlots = 0
    return used
  }

  /** Starts writing a batch and returns an empty one. Not allowed while busy. */
  begin(batch: IndexBatch): IndexBatch {
    const empty = this.#batch
    this.#batch = batch
    const isLarge = batch.count >= LARGE_FROM_ITEMS
    this.#pageBits = isLarge ? LARGE_PAGE_BITS : SMALL_PAGE_BITS
    this.#pageEnds = isLarge ? this.#largePageEnds : this.#smallPageEnds
    batch.sort(this.#slots, this.#pageBits, this.#pageEnds)
    this.#phase = Phase.LOOK_UP
    this.#at = 0
    return empty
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
        if (!this.#nextPage()) this.#enter(Phase.DONE)
        else this.#writeSlots()
        break
    }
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
      if (!isEntry) this.#usedSlots++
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
    const isMany = batch.count >= LARGE_FROM_ITEMS
    const file = isMany ? this.#syncedFile : this.#file
    file.writeAt(this.#entries, 0, sizeBytes, position)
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
