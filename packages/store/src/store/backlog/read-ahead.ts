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
/** Each window has a partly used extent at both ends. */
const MIN_SLOTS = 4

/** The messages of the window that is being filled. */
const wanted = {
  physicalOffsets: new Float64Array(MAX_WINDOW_UNITS),
  queueOffsets: new Float64Array(MAX_WINDOW_UNITS),
  sizesBytes: new Int32Array(MAX_WINDOW_UNITS),
  count: 0,
}

type IsWanted = ((tagsCode: number) => boolean) | undefined
type Queue = Pick<ConsumeQueue, 'topic' | 'queueId' | 'read'>

interface Window {
  /** Where the reader continues, and the end of what was fetched for it. */
  nextOffset: number
  endOffset: number
  units: number
  /** What one unit takes of the cache, with the unwanted bytes that are read along with it. */
  unitBytes: number
}

export class ReadAhead {
  readonly #reads: Reads
  readonly #reader: MessageReader
  readonly #clock: Clock
  #windows = new Map<string, Window>()
  #earlier = new Map<string, Window>()
  #periodEndMs = 0

  constructor(reads: Reads, reader: MessageReader, clock: Clock) {
    this.#reads = reads
    this.#reader = reader
    this.#clock = clock
  }

  /** Whether `group` has been behind in the queue lately. */
  knows(queue: Queue, group: string): boolean {
    return this.#find(queue, group) !== undefined
  }

  /** `group` has read the units [from, to). `isWanted` tells by its tag what it will skip. */
  advance(queue: Queue, group: string, from: number, to: number, isWanted?: IsWanted): void {
    const window = this.#windowOf(keyOf(queue, group))
    const readers = this.#windows.size + this.#earlier.size
    const maxBytes = Math.min(MAX_WINDOW_BYTES, this.#reads.aheadBytes / readers)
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
      this.#reads.prefetch(() => this.#fill(queue, window, maxBytes, isWanted))
    } catch (error) {
      // The reader gets this error when it comes to these units.
      if (!(error instanceof LedgerError)) throw error
    }
  }

  #fill(queue: Queue, window: Window, maxBytes: number, isWanted: IsWanted): void {
    const start = window.endOffset
    let end = start
    let totalBytes = 0
    let lastEnd = Number.NEGATIVE_INFINITY
    wanted.count = 0
    const visit: UnitVisitor = (queueOffset, physicalOffset, sizeBytes, tagsCode) => {
      if (isWanted?.(tagsCode) !== false && physicalOffset >= lastEnd) {
        const gapBytes = physicalOffset - lastEnd
        const extraBytes = gapBytes <= MAX_GAP_PAGES * PAGE_BYTES ? gapBytes : PAGE_BYTES
        if (totalBytes + sizeBytes + extraBytes > maxBytes) return false
        totalBytes += sizeBytes + extraBytes
        lastEnd = physicalOffset + sizeBytes
        wanted.physicalOffsets[wanted.count] = physicalOffset
        wanted.sizesBytes[wanted.count] = sizeBytes
        wanted.queueOffsets[wanted.count++] = queueOffset
      }
      end = queueOffset + 1
      return true
    }
    // The units that are in memory count, even if later ones are missing.
    orWhenPending(0, () => queue.read(start, window.nextOffset + window.units - start, visit))
    if (end > start) window.unitBytes = Math.max(1, totalBytes / (end - start))
    const spanBytes = wanted.count === 0 ? 0 : lastEnd - (wanted.physicalOffsets[0] as number)
    let fetched = this.#isDense(spanBytes, totalBytes) ? this.#reader.readExtents(wanted) : 0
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
  #isDense(spanBytes: number, pagesBytes: number): boolean {
    const { extents } = this.#reads
    if (extents === undefined || spanBytes < extents.extentBytes) return false
    const readers = this.#windows.size + this.#earlier.size
    return spanBytes <= MAX_EXTENT_WASTE * pagesBytes && extents.slotCount >= MIN_SLOTS * readers
  }

  #find(queue: Queue, group: string): Window | undefined {
    const key = keyOf(queue, group)
    return this.#windows.get(key) ?? this.#earlier.get(key)
  }

  #windowOf(key: string): Window {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#periodEndMs || this.#windows.size >= MAX_READERS) {
      this.#earlier = nowMs < this.#periodEndMs + PERIOD_MS ? this.#windows : new Map()
      this.#windows = new Map()
      this.#periodEndMs = nowMs + PERIOD_MS
    }
    let window = this.#windows.get(key)
    if (window === undefined) {
      window = this.#earlier.get(key) ?? newWindow()
      this.#earlier.delete(key)
      this.#windows.set(key, window)
    }
    return window
  }
}

/** A new string must be hashed for its lookup, and a reader often comes many times in a row. */
const last = { topic: '', group: '', queueId: -1, key: '' }

function keyOf({ topic, queueId }: Queue, group: string): string {
  if (topic !== last.topic || group !== last.group || queueId !== last.queueId) {
    last.topic = topic
    last.group = group
    last.queueId = queueId
    last.key = `${topic}@${group}@${queueId}`
  }
  return last.key
}

function newWindow(): Window {
  return { nextOffset: -1, endOffset: -1, units: 0, unitBytes: 1 }
}
