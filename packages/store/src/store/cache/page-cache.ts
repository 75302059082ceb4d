/**
 * Pages of files in the memory of a `RangeReader`, and the reads that fill them. Slots are reused
 * in a circle, so neighbouring pages get neighbouring slots and one read fills many. Invariants: a
 * pinned page keeps its slot; a page is pinned while it is queued or loading; the valid bytes of a
 * mapped page equal those of its file with its pending writes, because each is applied to it.
 */
import { assert } from '@ringledger/base'
import { passRange, type ReadTarget, Source } from './pieces.ts'
import type { RangeReader } from './range-reader.ts'
import type { ReadsInFlight } from './reads-in-flight.ts'

export const PAGE_BYTES: number = 4_096
/** A read keeps so many unwanted pages between two wanted ones: other queues often need them. */
export const MAX_GAP_PAGES: number = 4
/**
 * Reading and dropping so many pages costs less than a second read. A cloud disk with 3,000 IOPS
 * and 125 MB/s transfers 10 pages in the time of one operation.
 */
const MAX_DROPPED_PAGES = 8
const MAX_PAGES_PER_READ = 64
/** A page that is written more often during one read is read again. */
const MAX_PATCHES = 64

/** `copy` did not find all of the range in memory. */
export const MISSING = -1

/** In the order in which reads start. */
export const Priority = { URGENT: 0, DEMAND: 1, AHEAD: 2 } as const
export type Priority = (typeof Priority)[keyof typeof Priority]

export interface PageWaiter {
  /** A page that it waits for was read, or will not be. */
  onPage(): void
}

interface CachedFile {
  readonly path: string
  readonly pages: Map<number, Page>
  /** Bytes from here on may still change without notice, so they are not read. */
  stableBytes: number
}

export class Page {
  /** Undefined once it is unmapped. */
  file: CachedFile | undefined
  number = 0
  slot = -1
  state: 'queued' | 'loading' | 'loaded' = 'queued'
  priority: Priority = Priority.AHEAD
  /** The valid bytes, or those being read, as offsets in the page. */
  from = 0
  to = 0
  /** The file ends at `to`, or `error` says why nothing was read. */
  isShort = false
  error: Error | undefined
  /** Unmapped when its last pin goes. Until then, those who waited for it see the same outcome. */
  isDiscarded = false
  /** A merged read has failed, perhaps because of another page. */
  isReadAlone = false
  pins = 0
  /** For whoever pins pages, to count each once. */
  mark = 0
  waiters: PageWaiter[] | undefined
  /** Writes during the read, which it may have missed. */
  patches: { readonly offset: number; readonly bytes: Uint8Array }[] | undefined
}

export class PageCache {
  readonly slotCount: number
  /** Pages with at least one pin. Whoever pins keeps it at or below `slotCount`. */
  pinnedCount = 0
  readonly #reader: RangeReader
  readonly #flights: ReadsInFlight
  readonly bytes: Buffer
  readonly view: DataView
  readonly #files = new Map<string, CachedFile>()
  readonly #slots: (Page | undefined)[] = []
  /** By priority. */
  readonly #queued: readonly Set<Page>[] = [new Set(), new Set(), new Set()]
  /** Evicted pages are reused: they live long enough to burden the old generation. */
  readonly #spare: Page[] = []
  #hand = 0

  constructor(reader: RangeReader, flights: ReadsInFlight) {
    this.#reader = reader
    this.#flights = flights
    this.bytes = reader.bytes
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, reader.pagesBytes)
    this.slotCount = Math.floor(reader.pagesBytes / PAGE_BYTES)
  }

  get usedBytes(): number {
    return this.#slots.length * PAGE_BYTES
  }

  /**
   * Copies a range, or only looks for it without `target`. Returns its size, less where the file
   * ends, or {@link MISSING}. @throws the error of the read that should have filled a page
   */
  copy(
    path: string,
    position: number,
    sizeBytes: number,
    target: ReadTarget | undefined,
    targetOffset: number,
  ): number {
    const pages = this.#files.get(path)?.pages
    if (pages === undefined) return sizeBytes === 0 ? 0 : MISSING
    let number = Math.floor(position / PAGE_BYTES)
    let from = position - number * PAGE_BYTES
    let done = 0
    // Neighbouring slots are copied in one call.
    let runStart = 0
    let runEnd = 0
    for (let isEnd = false; done < sizeBytes && !isEnd; number++, from = 0) {
      const page = pages.get(number)
      let to = Math.min(PAGE_BYTES, from + sizeBytes - done)
      if (page?.state !== 'loaded' || !covers(page, from, to)) return MISSING
      if (page.error !== undefined) throw page.error
      isEnd = to > page.to
      if (isEnd) to = Math.max(from, page.to)
      const start = page.slot * PAGE_BYTES + from
      if (start !== runEnd) {
        this.#copyOut(runStart, runEnd, target, targetOffset + done)
        runStart = start
      }
      runEnd = start + to - from
      done += to - from
    }
    this.#copyOut(runStart, runEnd, target, targetOffset + done)
    return done
  }

  /** Where `bytes` has a range that one page has loaded; otherwise {@link MISSING}. */
  offsetOf(path: string, position: number, sizeBytes: number): number {
    const number = Math.floor(position / PAGE_BYTES)
    const from = position - number * PAGE_BYTES
    const page = this.#files.get(path)?.pages.get(number)
    if (page?.state !== 'loaded' || page.error !== undefined) return MISSING
    return from >= page.from && from + sizeBytes <= page.to
      ? page.slot * PAGE_BYTES + from
      : MISSING
  }

  #copyOut(start: number, end: number, target: ReadTarget | undefined, targetEnd: number): void {
    passRange(Source.CACHE, this.bytes, start, end, target, targetEnd - (end - start))
  }

  /** The page that has, or will have, the bytes [from, to) of page `number`. */
  find(path: string, number: number, from: number, to: number): Page | undefined {
    const page = this.#files.get(path)?.pages.get(number)
    if (page === undefined) return undefined
    return page.state === 'queued' || covers(page, from, to) ? page : undefined
  }

  hasPage(path: string, number: number): boolean {
    return this.#files.get(path)?.pages.has(number) === true
  }

  /** A new page with the pin of its read. Pass it to `request`, or to `cancel`. */
  add(path: string, number: number, stableBytes: number): Page {
    const page = this.#map(path, number)
    const file = page.file as CachedFile
    file.stableBytes = Math.max(file.stableBytes, stableBytes)
    this.pin(page)
    return page
  }

  request(page: Page, priority: Priority): void {
    if (page.state !== 'queued') return
    this.#queued[page.priority]?.delete(page)
    page.priority = Math.min(page.priority, priority) as Priority
    this.#queued[page.priority]?.add(page)
  }

  cancel(page: Page): void {
    this.#unmap(page)
  }

  pin(page: Page): void {
    if (page.pins++ === 0) this.pinnedCount++
  }

  unpin(page: Page): void {
    assert(page.pins > 0, 'a page is unpinned as often as it was pinned')
    if (--page.pins > 0) return
    this.pinnedCount--
    if (page.isDiscarded) this.#unmap(page)
  }

  /** The range did not contain what it should, so it is read again next time. */
  discard(path: string, position: number, sizeBytes: number): void {
    const pages = this.#files.get(path)?.pages
    const end = position + sizeBytes
    for (let number = Math.floor(position / PAGE_BYTES); number * PAGE_BYTES < end; number++) {
      const page = pages?.get(number)
      if (page === undefined) continue
      page.isDiscarded = true
      if (page.pins === 0) this.#unmap(page)
    }
  }

  /** `bytes` were written to the file. With `keeps`, pages are added for them if need be. */
  wrote(path: string, position: number, bytes: Uint8Array, keeps: boolean): void {
    if (!keeps && !this.#files.has(path)) return
    for (let done = 0; done < bytes.length;) {
      const number = Math.floor((position + done) / PAGE_BYTES)
      const from = position + done - number * PAGE_BYTES
      const size = Math.min(bytes.length - done, PAGE_BYTES - from)
      const page =
        this.#files.get(path)?.pages.get(number) ??
        (keeps ? this.#addEmpty(path, number, from) : undefined)
      if (page !== undefined) this.#write(page, from, bytes.subarray(done, done + size))
      done += size
    }
  }

  /** Only the bytes [from, to) of the file are still known. Who waits for others tries again. */
  forgetOutside(path: string, from: number, to: number): void {
    const file = this.#files.get(path)
    if (file === undefined) return
    file.stableBytes = Math.min(file.stableBytes, to)
    for (const page of file.pages.values()) {
      const position = page.number * PAGE_BYTES
      if (position < from || position + PAGE_BYTES > to) this.#unmap(page)
    }
  }

  /** For files that are deleted or replaced. */
  forget(isMeant: (path: string) => boolean): void {
    for (const path of this.#files.keys()) if (isMeant(path)) this.forgetOutside(path, 0, 0)
    this.#reader.forgetFiles()
  }

  /** Starts queued reads. A read may include unwanted pages while fewer than `maxPinned` are. */
  startReads(maxPinned: number): void {
    for (let priority = 0; priority < this.#queued.length; priority++) {
      const queued = this.#queued[priority] as Set<Page>
      const isAhead = priority === Priority.AHEAD
      if (queued.size === 0) continue
      for (const page of queued) {
        while (queued.has(page) && this.#flights.mayStart(isAhead)) this.#startRead(page, maxPinned)
        if (!this.#flights.mayStart(isAhead)) break
      }
    }
  }

  /** Merges the queued neighbours of the page into one read, whoever wants them. */
  #startRead(wanted: Page, maxPinned: number): void {
    const file = wanted.file as CachedFile
    const maxKept = this.pinnedCount + MAX_PAGES_PER_READ <= maxPinned ? MAX_GAP_PAGES : 0
    const maxGap = this.#flights.allowsGaps(file.path) ? MAX_DROPPED_PAGES : maxKept
    const first = reach(wanted, -1, maxGap, MAX_PAGES_PER_READ / 2)
    const last = reach(wanted, 1, maxGap, MAX_PAGES_PER_READ - 1 - (wanted.number - first))
    const numbers = keptPages(file, first, last, maxKept)
    const { slot, count } = this.#takeSlots(numbers.length)
    const pages: Page[] = []
    const gaps: number[] = []
    let end = first
    for (let at = 0; at < count; at++) {
      const number = numbers[at] as number
      const page = file.pages.get(number) ?? this.add(file.path, number, 0)
      this.#queued[page.priority]?.delete(page)
      this.#place(page, slot + at)
      page.state = 'loading'
      page.to = Math.max(0, Math.min(PAGE_BYTES, file.stableBytes - number * PAGE_BYTES))
      pages.push(page)
      if (number > end) gaps.push((end - first) * PAGE_BYTES, (number - end) * PAGE_BYTES)
      end = number + 1
    }
    const position = first * PAGE_BYTES
    const sizeBytes = Math.max(0, Math.min(end * PAGE_BYTES, file.stableBytes) - position)
    const read = { path: file.path, position, sizeBytes, targetOffset: slot * PAGE_BYTES, gaps }
    this.#flights.start(read, (readBytes, error) =>
      this.#onRead(pages, position + readBytes, error),
    )
  }

  #onRead(pages: readonly Page[], endPosition: number, error: Error | undefined): void {
    for (const page of pages) {
      const isWanted = page.file !== undefined && page.waiters !== undefined
      if (error !== undefined && isWanted && pages.length > 1) this.#readAlone(page)
      else this.#fill(page, Math.max(0, endPosition - page.number * PAGE_BYTES), error)
    }
  }

  #readAlone(page: Page): void {
    this.#slots[page.slot] = undefined
    page.slot = -1
    page.state = 'queued'
    page.patches = undefined
    page.isReadAlone = true
    this.request(page, page.priority)
  }

  #fill(page: Page, sizeBytes: number, error: Error | undefined): void {
    assert(page.state === 'loading' && this.#slots[page.slot] === page, 'a read keeps its slot')
    page.error = error
    page.isShort = sizeBytes < page.to
    page.to = Math.min(page.to, sizeBytes)
    // The file may be repaired, and the disk may recover.
    if (page.isShort) page.isDiscarded = true
    page.state = 'loaded'
    for (const { offset, bytes } of page.patches ?? []) this.#write(page, offset, bytes)
    page.patches = undefined
    this.#settle(page)
  }

  /** Its read is over: ends the wait for it, and takes away the pin of the read. */
  #settle(page: Page): void {
    const { waiters } = page
    page.waiters = undefined
    this.unpin(page)
    if (waiters !== undefined) for (const waiter of waiters) waiter.onPage()
  }

  #write(page: Page, offset: number, bytes: Uint8Array): void {
    if (page.state === 'queued') return
    if (page.state === 'loading') {
      page.patches ??= []
      page.patches.push({ offset, bytes: Uint8Array.from(bytes) })
      if (page.patches.length > MAX_PATCHES) this.#unmap(page)
      return
    }
    const end = offset + bytes.length
    if (page.isShort) this.#unmap(page)
    else if (offset <= page.to && end >= page.from) {
      this.bytes.set(bytes, page.slot * PAGE_BYTES + offset)
      page.from = Math.min(page.from, offset)
      page.to = Math.max(page.to, end)
    }
  }

  #addEmpty(path: string, number: number, from: number): Page | undefined {
    if (this.pinnedCount >= this.slotCount) return undefined
    const { slot } = this.#takeSlots(1)
    const page = this.#map(path, number)
    this.#place(page, slot)
    page.state = 'loaded'
    page.from = from
    page.to = from
    return page
  }

  /** Evicts the pages of the next unpinned slots: at least one, and all of them neighbours. */
  #takeSlots(maxCount: number): { slot: number; count: number } {
    const slots = this.#slots
    let slot = this.#hand
    for (let passed = 0; (slots[slot]?.pins ?? 0) > 0; passed++) {
      assert(passed < this.slotCount, 'fewer pages are pinned than there are slots')
      slot = (slot + 1) % this.slotCount
    }
    let count = 0
    for (; count < maxCount && slot + count < this.slotCount; count++) {
      const page = slots[slot + count]
      if (page === undefined) continue
      if (page.pins > 0) break
      this.#unmap(page)
      this.#spare.push(page)
      slots[slot + count] = undefined
    }
    this.#hand = (slot + count) % this.slotCount
    return { slot, count }
  }

  #place(page: Page, slot: number): void {
    assert(
      this.#slots[slot] === undefined && page.slot < 0,
      'a slot has one page, and a page one slot',
    )
    page.slot = slot
    this.#slots[slot] = page
  }

  /** Replaces a page that has too few valid bytes. */
  #map(path: string, number: number): Page {
    const old = this.#files.get(path)?.pages.get(number)
    if (old !== undefined) this.#unmap(old)
    let file = this.#files.get(path)
    if (file === undefined) {
      file = { path, pages: new Map(), stableBytes: 0 }
      this.#files.set(path, file)
    }
    const page = this.#spare.pop() ?? new Page()
    assert(page.pins === 0 && page.waiters === undefined, 'nobody refers to a page that is reused')
    page.file = file
    page.number = number
    page.slot = -1
    page.state = 'queued'
    page.priority = Priority.AHEAD
    page.from = page.to = page.mark = 0
    page.isShort = page.isDiscarded = page.isReadAlone = false
    page.error = undefined
    file.pages.set(number, page)
    return page
  }

  /** A loading page keeps its slot until the read is over, because the read still writes there. */
  #unmap(page: Page): void {
    const { file } = page
    if (file === undefined) return
    page.file = undefined
    file.pages.delete(page.number)
    if (file.pages.size === 0) this.#files.delete(file.path)
    if (page.state !== 'queued') return
    this.#queued[page.priority]?.delete(page)
    page.state = 'loaded'
    this.#settle(page)
  }
}

function covers(page: Page, from: number, to: number): boolean {
  return from >= page.from && (to <= page.to || page.isShort)
}

/** The farthest queued page in one direction that a read of `start` can include. */
function reach(start: Page, step: 1 | -1, maxGap: number, maxDistance: number): number {
  const { pages } = start.file as CachedFile
  let reached = 0
  if (start.isReadAlone) return start.number
  for (let distance = 1; distance <= Math.min(maxDistance, reached + maxGap + 1); distance++) {
    const page = pages.get(start.number + step * distance)
    if (page === undefined) continue
    if (page.state !== 'queued' || page.isReadAlone) break
    reached = distance
  }
  return start.number + step * reached
}

/** The numbers of the queued pages from `first` to `last`, and of the short gaps between them. */
function keptPages({ pages }: CachedFile, first: number, last: number, maxGap: number): number[] {
  const numbers = [first]
  for (let number = first + 1, previous = first; number <= last; number++) {
    if (!pages.has(number)) continue
    const from = number - previous - 1 <= maxGap ? previous + 1 : number
    for (let kept = from; kept <= number; kept++) numbers.push(kept)
    previous = number
  }
  return numbers
}
