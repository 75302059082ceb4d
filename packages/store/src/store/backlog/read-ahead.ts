/**
 * Fetches the next messages of a queue before their reader asks for them. A reader's window doubles
 * while it reads in sequence. Owns the rule that all windows together fit into a part of the cache,
 * so that nothing is evicted before its reader has come to it.
 */
import { type Clock, LedgerError } from '@ringledger/base'
import { MAX_GAP_PAGES, PAGE_BYTES } from '../cache/page-cache.ts'
import { orWhenPending, type Reads } from '../cache/reads.ts'
import type { MessageReader } from '../log/message-reader.ts'
import type { ConsumeQueue } from '../queues/consume-queue.ts'
import type { UnitVisitor } from '../queues/units.ts'

const MAX_WINDOW_BYTES: number = 4 * 1024 * 1024
const MAX_WINDOW_UNITS = 4_096
/** A reader that has not come back after one to two of these periods loses its window. */
const PERIOD_MS = 2_000
const MAX_READERS = 16_384
const MAX_EXTENT_WASTE = 2
/** For dense windows. The rest has what was read last, for the queues that are further behind. */
const EXTENTS_AHEAD_SHARE = 1 / 2
/** Each window has a partly used extent at both ends. */
const MIN_SLOTS = 4

interface TagSelector {
  mayMatch(tagsCode: number): boolean
}

type Queue = Pick<ConsumeQueue, 'read'>

interface Window {
  /** Where the reader continues, and the end of what was fetched for it. */
  nextOffset: number
  endOffset: number
  units: number
  /** What one unit takes of the cache, with the unwanted bytes that are read along with it. */
  unitBytes: number
  /** It was last filled with extents. */
  isDense: boolean
}

/** The windows of the readers that came in one period. */
class Windows {
  size = 0
  readonly #byQueue = new Map<Queue, Map<string, Window>>()

  get(queue: Queue, group: string): Window | undefined {
    return this.#byQueue.get(queue)?.get(group)
  }

  add(queue: Queue, group: string, window: Window): void {
    this.#byQueue.getOrInsertComputed(queue, () => new Map()).set(group, window)
    this.size += 1
  }

  take(queue: Queue, group: string): Window | undefined {
    const window = this.get(queue, group)
    if (this.#byQueue.get(queue)?.delete(group)) this.size -= 1
    return window
  }
}

/** The messages with which a window is being filled. */
class WantedMessages {
  readonly physicalOffsets = new Float64Array(MAX_WINDOW_UNITS)
  readonly queueOffsets = new Float64Array(MAX_WINDOW_UNITS)
  readonly sizesBytes = new Int32Array(MAX_WINDOW_UNITS)
  count = 0
  /** Behind the last unit that was visited, and behind the last message. */
  endOffset = 0
  endPosition = 0
  /** What they would take as pages. */
  pagesBytes = 0
  #maxBytes = 0
  #selector: TagSelector | undefined

  clear(offset: number, maxBytes: number, selector: TagSelector | undefined): void {
    this.count = this.pagesBytes = 0
    this.endOffset = offset
    this.endPosition = Number.NEGATIVE_INFINITY
    this.#maxBytes = maxBytes
    this.#selector = selector
  }

  readonly visit: UnitVisitor = (queueOffset, physicalOffset, sizeBytes, tagsCode) => {
    const gapBytes = physicalOffset - this.endPosition
    if (gapBytes >= 0 && this.#selector?.mayMatch(tagsCode) !== false) {
      const extraBytes = gapBytes <= MAX_GAP_PAGES * PAGE_BYTES ? gapBytes : PAGE_BYTES
      if (this.pagesBytes + sizeBytes + extraBytes > this.#maxBytes) return false
      this.pagesBytes += sizeBytes + extraBytes
      this.endPosition = physicalOffset + sizeBytes
      this.physicalOffsets[this.count] = physicalOffset
      this.sizesBytes[this.count] = sizeBytes
      this.queueOffsets[this.count++] = queueOffset
    }
    this.endOffset = queueOffset + 1
    return true
  }
}

const wanted = new WantedMessages()

export class ReadAhead {
  readonly #reads: Reads
  readonly #reader: MessageReader
  readonly #clock: Clock
  #windows = new Windows()
  #earlier = new Windows()
  #periodEndMs = 0

  constructor(reads: Reads, reader: MessageReader, clock: Clock) {
    this.#reads = reads
    this.#reader = reader
    this.#clock = clock
  }

  /** Whether `group` has been behind in the queue lately. */
  knows(queue: Queue, group: string): boolean {
    return (this.#windows.get(queue, group) ?? this.#earlier.get(queue, group)) !== undefined
  }

  /** `group` has read the units [from, to). `selector` tells by its tag what it will skip. */
  advance(queue: Queue, group: string, from: number, to: number, selector?: TagSelector): void {
    const window = this.#windowOf(queue, group)
    const readers = this.#windows.size + this.#earlier.size
    const maxBytes = Math.min(MAX_WINDOW_BYTES, this.#budgetBytesOf(window) / readers)
    if (from < window.nextOffset || from > window.endOffset) {
      window.units = 0
      window.endOffset = to
    }
    const maxUnits = Math.min(MAX_WINDOW_UNITS, Math.floor(maxBytes / window.unitBytes))
    window.units = Math.min(2 * Math.max(window.units, to - from), maxUnits)
    window.nextOffset = to
    window.endOffset = Math.max(window.endOffset, to)
    // Filling half of the window at a time makes larger reads.
    if (2 * (window.endOffset - to) >= window.units) return
    try {
      this.#reads.prefetch(() => this.#fill(queue, window, maxBytes, selector))
    } catch (error) {
      // The reader gets this error when it comes to these units.
      if (!(error instanceof LedgerError)) throw error
    }
  }

  /** For all readers together. What extents cannot take goes to pages. */
  #budgetBytesOf({ isDense }: Window): number {
    const { aheadBytes, extents } = this.#reads
    if (!isDense || extents === undefined) return aheadBytes
    return Math.max(aheadBytes, extents.slotCount * extents.extentBytes * EXTENTS_AHEAD_SHARE)
  }

  #fill(queue: Queue, window: Window, maxBytes: number, selector?: TagSelector): void {
    const start = window.endOffset
    wanted.clear(start, maxBytes, selector)
    // The units that are in memory count, even if later ones are missing.
    orWhenPending(0, () =>
      queue.read(start, window.nextOffset + window.units - start, wanted.visit),
    )
    let end = wanted.endOffset
    if (end > start) window.unitBytes = Math.max(1, wanted.pagesBytes / (end - start))
    if (wanted.count > 0) window.isDense = this.#isDense(wanted)
    let fetched = window.isDense ? this.#reader.readExtents(wanted) : 0
    for (; fetched < wanted.count; fetched++) {
      const physicalOffset = wanted.physicalOffsets[fetched] as number
      if (this.#reader.readAhead(physicalOffset, wanted.sizesBytes[fetched] as number)) continue
      end = wanted.queueOffsets[fetched] as number
      break
    }
    window.endOffset = end
    // The units for the next time.
    queue.read(end, window.units, () => false)
  }

  /** Whether extents would have little more than the pages, and each reader has several slots. */
  #isDense({ physicalOffsets, endPosition, pagesBytes }: WantedMessages): boolean {
    const spanBytes = endPosition - (physicalOffsets[0] as number)
    const { extents } = this.#reads
    if (extents === undefined || spanBytes < extents.extentBytes) return false
    const readers = this.#windows.size + this.#earlier.size
    return spanBytes <= MAX_EXTENT_WASTE * pagesBytes && extents.slotCount >= MIN_SLOTS * readers
  }

  #windowOf(queue: Queue, group: string): Window {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#periodEndMs || this.#windows.size >= MAX_READERS) {
      this.#earlier = nowMs < this.#periodEndMs + PERIOD_MS ? this.#windows : new Windows()
      this.#windows = new Windows()
      this.#periodEndMs = nowMs + PERIOD_MS
    }
    let window = this.#windows.get(queue, group)
    if (window === undefined) {
      window = this.#earlier.take(queue, group) ?? newWindow()
      this.#windows.add(queue, group, window)
    }
    return window
  }
}

function newWindow(): Window {
  return { nextOffset: -1, endOffset: -1, units: 0, unitBytes: 1, isDense: false }
}
