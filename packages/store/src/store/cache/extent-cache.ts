/**
 * Large, aligned extents of log segments, which read-ahead fetches for dense backlogs. It is only a
 * shortcut: nothing is pinned, and whoever finds no extent reads pages. Invariant: an extent keeps
 * its slot during its read, and until the end of the round in which somebody has found it.
 */

import { assert } from '@ringledger/base'
import { PAGE_BYTES, type PageWaiter } from './page-cache.ts'
import { passRange, type ReadTarget, Source } from './pieces.ts'
import type { ReadsInFlight } from './reads-in-flight.ts'

const PAGES_PER_EXTENT = 16
const MAX_EXTENTS_PER_READ = 8

/** A file with the bytes of the log from `position` on. */
export interface SegmentFile {
  readonly path: string
  readonly position: number
  readonly sizeBytes: number
}

export interface Extent {
  readonly file: SegmentFile
  /** In the log. */
  readonly position: number
  sizeBytes: number
  /** In the reader's memory; -1 while it is queued. */
  offset: number
  /** The extent that was found directly behind it. That may have been unmapped since. */
  next: Extent | undefined
  isMapped: boolean
  /** Present during its read. */
  waiters: PageWaiter[] | undefined
}

/** The bytes [from, to) of the log, which lie together at `offset` of the reader's memory. */
export interface Span {
  from: number
  to: number
  offset: number
}

export class ExtentCache {
  readonly extentBytes: number = PAGES_PER_EXTENT * PAGE_BYTES
  readonly slotCount: number
  readonly #bytes: Buffer
  readonly #firstOffset: number
  readonly #flights: ReadsInFlight
  /** By position. */
  readonly #extents = new Map<number, Extent>()
  readonly #slots: (Extent | undefined)[] = []
  #queued: Extent[] = []
  #discarded: Extent[] = []
  /** The next message is mostly in the same extent or the next. */
  #last: Extent | undefined
  #hand = 0

  /** It uses `bytes` from `firstOffset` on. */
  constructor(bytes: Buffer, firstOffset: number, flights: ReadsInFlight) {
    this.#bytes = bytes
    this.#firstOffset = firstOffset
    this.#flights = flights
    this.slotCount = Math.floor((bytes.length - firstOffset) / this.extentBytes)
  }

  get usedBytes(): number {
    return this.#slots.length * this.extentBytes
  }

  /**
   * Passes a range of `file` to `target`, or only looks for it. True: it is in memory. An extent:
   * that one is being read.
   */
  copy(
    file: SegmentFile,
    position: number,
    sizeBytes: number,
    target: ReadTarget | undefined,
    targetOffset: number,
  ): boolean | Extent {
    const end = position + sizeBytes
    // First all are looked up, so that `target` gets all of the range or nothing.
    for (let at = position; at < end;) {
      const extent = this.#find(file, at)
      if (extent === undefined || extent.offset < 0) return false
      if (extent.waiters !== undefined) return extent
      at = extent.position + extent.sizeBytes
    }
    for (let at = position; target !== undefined && at < end;) {
      const extent = this.#find(file, at) as Extent
      const to = Math.min(end, extent.position + extent.sizeBytes)
      const start = extent.offset + (at - extent.position)
      const targetAt = targetOffset + (at - position)
      passRange(Source.CACHE, this.#bytes, start, start + (to - at), target, targetAt)
      at = to
    }
    return true
  }

  /** Shortens the span to the loaded bytes that lie together, and sets their offset. */
  shorten(file: SegmentFile, span: Span): void {
    let end = span.from
    while (end < span.to && end < file.position + file.sizeBytes) {
      const extent = this.#find(file, end)
      if (extent === undefined || extent.offset < 0 || extent.waiters !== undefined) break
      const offset = extent.offset + (span.from - extent.position)
      if (end > span.from && offset !== span.offset) break
      span.offset = offset
      end = extent.position + extent.sizeBytes
    }
    span.to = Math.min(span.to, end)
  }

  /**
   * Queues the extent around `position`, and returns where it ends. -1: it reaches beyond
   * `stablePosition`, from where the file may still change, or too many are queued.
   */
  request(file: SegmentFile, position: number, stablePosition: number): number {
    const start = this.#startOf(file, position)
    const end = Math.min(start + this.extentBytes, file.position + file.sizeBytes)
    if (this.#find(file, start) !== undefined) return end
    if (end > stablePosition || 2 * this.#queued.length >= this.slotCount) return -1
    const sizeBytes = end - start
    const extent = {
      file,
      position: start,
      sizeBytes,
      offset: -1,
      next: undefined,
      isMapped: true,
      waiters: undefined,
    }
    this.#extents.set(start, extent)
    this.#queued.push(extent)
    return end
  }

  /** The range has wrong bytes. They stay for this round, so that all its reads agree. */
  discard(file: SegmentFile, position: number, sizeBytes: number): void {
    const end = position + sizeBytes
    for (let at = this.#startOf(file, position); at < end; at += this.extentBytes) {
      const extent = this.#extents.get(at)
      if (extent !== undefined) this.#discarded.push(extent)
    }
  }

  /** Files were deleted, or the log was replaced. Those who wait for a read try again after it. */
  forget(): void {
    for (const extent of this.#extents.values()) this.#unmap(extent)
    this.#queued = []
  }

  /** At the end of a round. Neighbours in the queue become one read. */
  startReads(): void {
    if (this.#discarded.length > 0) for (const one of this.#discarded.splice(0)) this.#unmap(one)
    const queued = this.#queued
    let started = 0
    while (started < queued.length && this.#flights.mayStart(true)) {
      const extents = this.#place(queued, started)
      if (extents.length === 0) break
      started += extents.length
      const { file, position, offset: targetOffset } = extents[0] as Extent
      const sizeBytes = extents.reduce((sum, extent) => sum + extent.sizeBytes, 0)
      const read = { path: file.path, position: position - file.position, sizeBytes, targetOffset }
      this.#flights.start(read, (readBytes) => this.#onRead(extents, position + readBytes))
    }
    if (started > 0) queued.splice(0, started)
  }

  /** Gives the next slots to the queued extents from `first` on, as far as one read fills them. */
  #place(queued: readonly Extent[], first: number): Extent[] {
    const slots = this.#slots
    for (let passed = 0; slots[this.#hand]?.waiters && passed < this.slotCount; passed++) {
      this.#hand = (this.#hand + 1) % this.slotCount
    }
    const placed: Extent[] = []
    const { file, position } = queued[first] as Extent
    while (placed.length < MAX_EXTENTS_PER_READ && this.#hand < this.slotCount) {
      const extent = queued[first + placed.length]
      const evicted = slots[this.#hand]
      const follows = extent?.position === position + placed.length * this.extentBytes
      if (!follows || extent.file.position !== file.position || evicted?.waiters) break
      if (evicted !== undefined) this.#unmap(evicted)
      extent.offset = this.#firstOffset + this.#hand * this.extentBytes
      extent.waiters = []
      slots[this.#hand++] = extent
      placed.push(extent)
    }
    this.#hand %= this.slotCount
    return placed
  }

  /** What a failed or short read has left out is read as pages, which report the error. */
  #onRead(extents: readonly Extent[], endPosition: number): void {
    for (const extent of extents) {
      const { waiters } = extent
      assert(
        waiters !== undefined && extent.offset >= 0,
        'an extent keeps its slot during its read',
      )
      extent.waiters = undefined
      if (extent.position + extent.sizeBytes > endPosition) this.#unmap(extent)
      for (const waiter of waiters) waiter.onPage()
    }
  }

  #find(file: SegmentFile, position: number): Extent | undefined {
    const last = this.#last
    if (last && position >= last.position && position < last.position + last.sizeBytes) return last
    if (this.#extents.size === 0) return undefined
    const start = this.#startOf(file, position)
    const follows = last !== undefined && start === last.position + last.sizeBytes
    this.#last = follows && last.next?.isMapped ? last.next : this.#extents.get(start)
    if (follows) last.next = this.#last
    return this.#last
  }

  #startOf(file: SegmentFile, position: number): number {
    const { extentBytes } = this
    return file.position + Math.floor((position - file.position) / extentBytes) * extentBytes
  }

  #unmap(extent: Extent): void {
    if (extent.isMapped) this.#extents.delete(extent.position)
    extent.isMapped = false
    extent.next = undefined
    if (this.#last === extent) this.#last = undefined
  }
}
