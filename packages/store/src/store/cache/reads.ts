/**
 * Lets the broker thread read files without waiting for the disk (docs/design/reads.md). Code that
 * reads runs as an *attempt*. If it needs bytes that are not in memory, it is aborted, the bytes
 * are fetched, and it runs again with everything that it has touched pinned in the cache.
 *
 * Owns the guarantee of progress: other readers pin at most half of the cache, and the oldest may
 * use the other half. An attempt that needs more than that, or too many steps, is *oversized*: it
 * reads files with blocking calls, and is aborted only to wait for the bucket.
 */
import { assert, type Clock } from '@ringledger/base'
import { bucketOf, READ_TIME_BOUNDS_MS } from '../../constants.ts'
import { type Extent, ExtentCache } from './extent-cache.ts'
import { MISSING, PAGE_BYTES, type Page, PageCache, Priority } from './page-cache.ts'
import { PendingWrites } from './pending-writes.ts'
import type { RangeReader } from './range-reader.ts'
import { ReadTurns, ReadWait } from './read-turns.ts'
import { ReadsInFlight } from './reads-in-flight.ts'
import { MAX_REMOTE_STEPS, RemoteWaits } from './remote-waits.ts'

/** The result of an attempt that has to run again. */
export const PENDING: unique symbol = Symbol('pending')

/** Aborts an attempt. There is one instance, because a stack trace costs more than the read. */
const ABORT = new Error('a read is pending')

/** Why the broker thread waits for the disk. docs/design/reads.md explains each. */
export type BlockingReason =
  | 'administration'
  | 'dispatch'
  | 'failover'
  | 'first offset'
  | 'migration'
  | 'oversized'
  | 'plain tail'
  | 'repair'
  | 'retention'
  | 'scrub'
  | 'start'

/** How much of the cache may be pinned after a reader of each kind has been admitted. */
const AHEAD_SHARE = 1 / 4
const DEMAND_SHARE = 3 / 8
const URGENT_SHARE = 1 / 2
/** A reader that needs no more of the cache does not queue behind those of large messages. */
const OVERTAKING_SHARE = 1 / 1024
/** Every step of a search repeats all earlier ones, so a long search is cheaper in one go. */
const MAX_STEPS = 512

/** For a `catch` that handles all errors: the abort of an attempt is none. */
export function rethrowIfPending(error: unknown): void {
  if (error === ABORT) throw error
}

/**
 * Lets an attempt continue after a miss, so that independent reads are fetched together. The
 * attempt still runs again, so `placeholder` is never part of a result; it must not be stored.
 */
export function orWhenPending<T>(placeholder: T, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error === ABORT) return placeholder
    throw error
  }
}

export class ReadStats {
  /** Reads of the reader thread by duration, as in a histogram of `READ_TIME_BOUNDS_MS`. */
  readonly counts: number[] = new Array(READ_TIME_BOUNDS_MS.length + 1).fill(0)
  /** Attempts that had to wait. */
  misses = 0
  totalMs = 0
  totalBytes = 0
  /** Reads that the broker thread has done itself; `other`: without a declared reason. */
  readonly blocking: Map<BlockingReason | 'other', number> = new Map()

  add(sizeBytes: number, tookMs: number): void {
    this.counts[bucketOf(tookMs, READ_TIME_BOUNDS_MS)]! += 1
    this.totalMs += tookMs
    this.totalBytes += sizeBytes
  }
}

export interface Load<T> {
  /** Runs as an attempt, so it must be safe to abort at any read and to repeat. */
  read(): T
  /** Runs once, directly after the attempt that succeeded. What that has read is in memory. */
  use(value: T): void
  /** Gets what `read` or `use` throw after a wait. Absent: it ends the thread. */
  fail?(error: unknown): void
  /** For work of the broker itself, which goes before consumers with a backlog. */
  readonly isUrgent?: boolean
  /** It leaves nothing that a service must do at once. */
  readonly isSelfContained?: boolean
  /** Present: it must not wait, and `load` throws this error instead. */
  readonly rejection?: (() => Error) | undefined
  /** The connection that waits, for `waitingCountOf`. */
  readonly connectionId?: number
}

/** Values of one touched range in `#ranges`. */
const RANGE_FIELDS = 3

export class Reads {
  readonly stats: ReadStats = new ReadStats()
  /** `waitingCount` leaves these out. */
  readonly remote: RemoteWaits = new RemoteWaits()
  readonly pending: PendingWrites = new PendingWrites()
  /** Undefined: all reads block, as in tools. */
  readonly cache: PageCache | undefined
  readonly extents: ExtentCache | undefined
  readonly #turns = new ReadTurns()
  readonly #reader: RangeReader | undefined
  readonly #flights: ReadsInFlight | undefined
  #reason: BlockingReason | undefined
  /** What an oversized attempt has read is not in memory, and its caller may read it again. */
  #wasOversized = false
  #isAttempting = false
  /** An oversized attempt is running. */
  #isOversized = false
  #hasMissed = false
  /** What the running attempts have touched: a path each, and position, size and stable bytes. */
  readonly #paths: string[] = []
  readonly #ranges: number[] = []
  /** The arrays are never shortened, because each attempt would then allocate them anew. */
  #touchedCount = 0
  /** The running attempt needs it, and it is being read. */
  #awaited: Extent | undefined
  #attempted: ReadWait | undefined
  #mark = 0
  /** `awaitTurn` has aborted the running attempt. */
  #onlyLacksTurn = false
  /** Those whose last attempt has missed, the oldest first. */
  readonly #waits = new Set<ReadWait>()
  readonly #waitingByConnection = new Map<number, number>()
  readonly #queued = new Set<ReadWait>()
  #discards: [path: string, position: number, sizeBytes: number][] = []
  /** Pages that lack bytes for a prefetch. They stay for this round, and are then read whole. */
  #partialPages: [path: string, number: number, stableBytes: number][] = []

  constructor(clock: Clock, reader?: RangeReader) {
    this.#reader = reader
    if (reader === undefined) return
    this.#flights = new ReadsInFlight(reader, this.pending, clock, (sizeBytes, tookMs) =>
      this.stats.add(sizeBytes, tookMs),
    )
    this.cache = new PageCache(reader, this.#flights)
    this.extents = new ExtentCache(reader.bytes, reader.pagesBytes, this.#flights)
  }

  get usedBytes(): number {
    return (this.cache?.usedBytes ?? 0) + (this.extents?.usedBytes ?? 0)
  }

  /** Requests and services that wait for a read. */
  get waitingCount(): number {
    return this.#waits.size
  }

  waitingCountOf(connectionId: number): number {
    return this.#waitingByConnection.get(connectionId) ?? 0
  }

  get hasCompleted(): boolean {
    return this.#reader?.hasCompleted ?? false
  }

  /** After `beginRound`: a service has got what it waited for. */
  get hasReadyServices(): boolean {
    return this.#turns.hasRunning
  }

  /** After `endRound`: a resumed request may have given a service work. */
  get hasWokenServices(): boolean {
    return this.#turns.hasWokenServices
  }

  /** Why a read may block at the moment. */
  get blockingReason(): BlockingReason | undefined {
    return this.#reason ?? (this.#wasOversized ? 'oversized' : undefined)
  }

  get isAttempting(): boolean {
    return this.#isAttempting
  }

  /** Unlike `isAttempting`, this includes an oversized attempt. */
  get isAbortable(): boolean {
    return this.#isAttempting || this.#isOversized
  }

  /** The running attempt will be repeated. */
  get hasMissed(): boolean {
    return this.isAbortable && this.#hasMissed
  }

  /** How much all consumers together should read ahead. */
  get aheadBytes(): number {
    return (this.cache?.slotCount ?? 0) * AHEAD_SHARE * PAGE_BYTES
  }

  /** Files were deleted or replaced, so later reads must open them again. */
  forgetDescriptors(): void {
    this.#reader?.forgetFiles()
  }

  prepare(): void {
    this.#reader?.prepare()
  }

  /**
   * For the attempt of a consumer with a backlog. Unless it is its turn, it is aborted as at a
   * miss.
   */
  awaitTurn(): void {
    if (!this.#isAttempting || this.#turns.take()) return
    this.#hasMissed = this.#onlyLacksTurn = true
    throw ABORT
  }

  /** Within an attempt: it misses an extent that is being read, and runs again after that. */
  awaitExtent(extent: Extent): void {
    this.#hasMissed = true
    this.#awaited = extent
  }

  /** Aborts the attempt until `remote.end` is called with these waiters. */
  awaitRemote(waiters: ReadWait[]): never {
    assert(this.isAbortable, 'only an attempt reads from the bucket')
    this.#hasMissed = true
    if (this.#attempted !== undefined) this.remote.missed.push(waiters)
    throw ABORT
  }

  /** A read from the bucket has failed while the running attempt waited for it. */
  get remoteFailure(): Error | undefined {
    return this.#attempted?.remoteFailure
  }

  get mayAwaitRemote(): boolean {
    return (this.#attempted?.remoteSteps ?? 0) < MAX_REMOTE_STEPS
  }

  /** For a service, which repeats its attempt in a later duty. It need not do so. */
  newWait(): ReadWait {
    return new ReadWait(this.#turns.onReady, true)
  }

  /** `read` must be safe to abort at any read and to repeat. */
  attempt<T>(wait: ReadWait, read: () => T): T | typeof PENDING {
    if (wait.isWaiting) return PENDING
    const start = this.#touchedCount
    const outer = this.#awaited
    const outerWait = this.#attempted
    const remoteStart = this.remote.missed.length
    const { isOversized } = wait
    wait.isOversized = false
    try {
      this.#attempted = wait
      this.#awaited = undefined
      this.#onlyLacksTurn = false
      const value = isOversized ? this.#runOversized(read) : this.#run(read)
      if (value !== PENDING) this.#onSuccess(wait)
      else if (this.remote.missed.length > remoteStart) {
        this.#unpin(wait, this.cache as PageCache)
        this.#waits.delete(wait)
        this.remote.admit(wait, remoteStart)
        // Otherwise it would repeat all its steps, while the result may leave the cache.
        wait.isOversized = isOversized
        return PENDING
      }
      if (value !== PENDING || this.#admit(wait, start)) return value
    } finally {
      this.#attempted = outerWait
      this.#touchedCount = start
      this.#awaited = outer
    }
    this.#waits.delete(wait)
    wait.neededPages = wait.steps = 0
    wait.isOversized = true
    return this.attempt(wait, read)
  }

  /** Repeats the attempt until it succeeds. False: it waits. Without a wait, errors are thrown. */
  load<T>(load: Load<T>): boolean {
    const { read, rejection } = load
    const run = (): boolean => {
      const value = rejection === undefined ? this.attempt(wait, read) : this.prefetch(read)
      if (value === PENDING && rejection !== undefined) throw rejection()
      if (value === PENDING) this.#countWaiting(load, 1)
      else load.use(value)
      return value !== PENDING
    }
    const wait: ReadWait = new ReadWait(this.#turns.onReady, load.isUrgent ?? false, () => {
      this.#countWaiting(load, -1)
      try {
        run()
      } catch (error) {
        if (load.fail === undefined) throw error
        load.fail(error)
      }
    })
    wait.isSelfContained = load.isSelfContained ?? false
    return run()
  }

  /** An attempt that nobody waits for. What it misses is fetched if the cache has space. */
  prefetch<T>(read: () => T): T | typeof PENDING {
    const start = this.#touchedCount
    const outer = this.#awaited
    const outerWait = this.#attempted
    try {
      this.#attempted = undefined
      const value = this.#run(read)
      for (let at = start; value === PENDING && at < this.#touchedCount; at++) {
        const [position = 0, sizeBytes = 0, stableBytes = 0] = this.#rangeAt(at)
        const path = this.#paths[at] as string
        this.readAhead(path, position, sizeBytes, stableBytes)
        this.#notePartialPages(path, position, position + sizeBytes, stableBytes)
      }
      return value
    } finally {
      this.#attempted = outerWait
      this.#touchedCount = start
      this.#awaited = outer
    }
  }

  #notePartialPages(path: string, position: number, end: number, stableBytes: number): void {
    const cache = this.cache as PageCache
    for (let number = Math.floor(position / PAGE_BYTES); number * PAGE_BYTES < end; number++) {
      const isPartial = cache.hasPage(path, number) && !findPage(cache, path, number, position, end)
      if (isPartial) this.#partialPages.push([path, number, stableBytes])
    }
  }

  /** Reads of `run` block, also within an attempt. */
  blocking<T>(reason: BlockingReason, run: () => T): T {
    const wasAttempting = this.#isAttempting
    const wasOversized = this.#isOversized
    this.#isAttempting = this.#isOversized = false
    try {
      return this.mayBlock(reason, run)
    } finally {
      this.#isAttempting = wasAttempting
      this.#isOversized = wasOversized
    }
  }

  /** Reads of `run` block unless they are part of an attempt. */
  mayBlock<T>(reason: BlockingReason, run: () => T): T {
    const outer = this.#reason
    this.#reason = reason
    try {
      return run()
    } finally {
      this.#reason = outer
    }
  }

  /**
   * Copies a range from the cache, or only requires it without `target`. Returns its size, less
   * where the file ends. {@link MISSING}: outside of an attempt, the caller reads the file itself.
   * The file's bytes below `stableBytes` change only through this cache.
   */
  read(
    path: string,
    position: number,
    sizeBytes: number,
    stableBytes: number,
    target?: Uint8Array,
    targetOffset = 0,
  ): number {
    if (this.cache === undefined) return MISSING
    if (this.#isAttempting) this.#touch(path, position, sizeBytes, stableBytes)
    const count = this.cache.copy(path, position, sizeBytes, target, targetOffset)
    if (count !== MISSING || !this.#isAttempting) return count
    this.#hasMissed = true
    if (target !== undefined) throw ABORT
    return MISSING
  }

  /**
   * Where `cache.view` has a short range of a file that changes only through this cache. An attempt
   * writes nothing, so the bytes stay until it ends. {@link MISSING}: the caller must use `read`.
   */
  offsetOf(path: string, position: number, sizeBytes: number): number {
    if (!this.#isAttempting) return MISSING
    const offset = (this.cache as PageCache).offsetOf(path, position, sizeBytes)
    if (offset !== MISSING) this.#touch(path, position, sizeBytes, Number.POSITIVE_INFINITY)
    return offset
  }

  #touch(path: string, position: number, sizeBytes: number, stableBytes: number): void {
    const at = this.#touchedCount++
    this.#paths[at] = path
    this.#ranges[RANGE_FIELDS * at] = position
    this.#ranges[RANGE_FIELDS * at + 1] = sizeBytes
    this.#ranges[RANGE_FIELDS * at + 2] = stableBytes
  }

  /** Whether a range can be read without a wait. Asking does not fetch it. */
  has(path: string, position: number, sizeBytes: number): boolean {
    try {
      return this.cache?.copy(path, position, sizeBytes, undefined, 0) !== MISSING
    } catch {
      // The outcome of its read is known, and the reader gets the error.
      return true
    }
  }

  /** Aborts the attempt if a required range is missing. */
  abortIfMissed(): void {
    if (this.hasMissed) throw ABORT
  }

  /** The caller is about to read a file itself. */
  countBlocking(): void {
    const reason = this.blockingReason ?? 'other'
    this.stats.blocking.set(reason, (this.stats.blocking.get(reason) ?? 0) + 1)
  }

  /** False: the cache has no space for more of it now. */
  readAhead(path: string, position: number, sizeBytes: number, stableBytes: number): boolean {
    const { cache } = this
    if (cache === undefined) return false
    const end = position + sizeBytes
    for (let number = Math.floor(position / PAGE_BYTES); number * PAGE_BYTES < end; number++) {
      // Even a page with too few bytes stays: its reader may be about to copy from it.
      if (cache.hasPage(path, number)) continue
      if (cache.pinnedCount >= cache.slotCount * AHEAD_SHARE) return false
      cache.request(cache.add(path, number, stableBytes), Priority.AHEAD)
    }
    return true
  }

  /** The range has wrong bytes. They stay for this round, so that all its reads agree. */
  discard(path: string, position: number, sizeBytes: number): void {
    if (this.cache !== undefined) this.#discards.push([path, position, sizeBytes])
  }

  /** Call it before the services' duties. */
  beginRound(): void {
    this.#wasOversized = false
    this.#flights?.poll()
    this.#turns.beginRound()
  }

  /** Resumes requests and starts reads. True: another round is due at once. */
  endRound(): boolean {
    const { cache } = this
    if (cache === undefined) return false
    assert(!this.#isAttempting && this.#touchedCount === 0, 'no attempt outlasts its round')
    const hasResumed = this.#turns.endRound(this.#finish)
    if (this.#discards.length > 0) {
      for (const range of this.#discards.splice(0)) cache.discard(...range)
    }
    if (this.#partialPages.length > 0) this.#replacePartialPages(cache)
    if (this.#queued.size > 0) this.#wakeQueued(cache)
    cache.startReads(cache.slotCount * DEMAND_SHARE)
    this.extents?.startReads()
    this.#flights?.flush()
    assert(cache.pinnedCount <= cache.slotCount, 'the pinned pages fit the cache')
    assert(this.#queued.size <= this.#waits.size, 'a queued reader keeps its age')
    return hasResumed || this.#turns.hasReady
  }

  #replacePartialPages(cache: PageCache): void {
    const pages = this.#partialPages.splice(0)
    for (const [path, number] of pages) cache.discard(path, number * PAGE_BYTES, 1)
    for (const [path, number, stableBytes] of pages) {
      this.readAhead(path, number * PAGE_BYTES, 1, stableBytes)
    }
  }

  #run<T>(read: () => T): T | typeof PENDING {
    if (this.cache === undefined) return read()
    const wasAttempting = this.#isAttempting
    const hadMissed = this.#hasMissed
    this.#isAttempting = true
    this.#hasMissed = false
    try {
      const value = read()
      return this.#hasMissed ? PENDING : value
    } catch (error) {
      // After a miss, any error may be the result of a placeholder.
      if (this.#hasMissed) return PENDING
      throw error
    } finally {
      this.#isAttempting = wasAttempting
      this.#hasMissed = hadMissed
    }
  }

  #runOversized<T>(read: () => T): T | typeof PENDING {
    this.#wasOversized = true
    return this.#run(() =>
      this.blocking('oversized', () => {
        this.#isOversized = true
        return read()
      }),
    )
  }

  #countWaiting({ connectionId }: Load<unknown>, change: 1 | -1): void {
    if (connectionId === undefined) return
    const count = this.waitingCountOf(connectionId) + change
    if (count === 0) this.#waitingByConnection.delete(connectionId)
    else this.#waitingByConnection.set(connectionId, count)
  }

  #rangeAt(at: number): number[] {
    return this.#ranges.slice(at * RANGE_FIELDS, (at + 1) * RANGE_FIELDS)
  }

  /** Pins all that the attempt has touched, or queues the wait. False: it needs too much. */
  #admit(wait: ReadWait, start: number): boolean {
    const cache = this.cache as PageCache
    if (this.#onlyLacksTurn) {
      this.#waits.add(wait)
      this.#turns.onReady(wait)
      return true
    }
    const { pages, added, missesLog } = this.#pinTouched(cache, start)
    // It has lost a page despite its pin. What it repeats counts as steps, or it might never end.
    const isSetBack = wait.pages.some(({ file }) => file === undefined)
    this.#unpin(wait, cache)
    wait.pages = pages
    const isFirstMiss = wait.state === 'idle' || wait.neededPages === 0
    this.stats.misses += 1
    if (isSetBack || pages.length > wait.neededPages) {
      wait.steps += 1
      wait.neededPages = pages.length
    }
    const isOversized = pages.length > cache.slotCount * URGENT_SHARE || wait.steps > MAX_STEPS
    const overtakes = this.#queued.size > 0 && pages.length <= cache.slotCount * OVERTAKING_SHARE
    // A consumer at the tail can only miss units of its queue.
    const isUrgent = wait.isUrgent || !missesLog || overtakes
    const isBehindOthers = isFirstMiss && !isUrgent && this.#queued.size > 0
    if (!isOversized) this.#waits.add(wait)
    const fits = !isBehindOthers && cache.pinnedCount <= this.#limitOf(wait, isUrgent, cache)
    if (isOversized || !fits) {
      for (const page of added) cache.cancel(page)
      this.#unpin(wait, cache)
      if (isOversized) return false
      wait.state = 'queued'
      this.#queued.add(wait)
      return true
    }
    wait.state = 'loading'
    wait.missingPages = 1
    for (const page of pages) {
      if (page.state === 'loaded') continue
      cache.request(page, isUrgent ? Priority.URGENT : Priority.DEMAND)
      page.waiters ??= []
      page.waiters.push(wait)
      wait.missingPages += 1
    }
    if (this.#awaited?.waiters?.push(wait)) wait.missingPages += 1
    wait.onPage()
    return true
  }

  #pinTouched(
    cache: PageCache,
    start: number,
  ): { pages: Page[]; added: Page[]; missesLog: boolean } {
    const pages: Page[] = []
    const added: Page[] = []
    const mark = ++this.#mark
    let missesLog = false
    for (let at = start; at < this.#touchedCount; at++) {
      const path = this.#paths[at] as string
      const [position = 0, sizeBytes = 0, stableBytes = 0] = this.#rangeAt(at)
      const end = position + sizeBytes
      for (let number = Math.floor(position / PAGE_BYTES); number * PAGE_BYTES < end; number++) {
        if (pages.length > cache.slotCount * URGENT_SHARE) return { pages, added, missesLog }
        let page = findPage(cache, path, number, position, end)
        if (page === undefined) {
          page = cache.add(path, number, stableBytes)
          added.push(page)
        }
        if (page.mark === mark) continue
        // Only the log, and the key index during a job, are written past this cache.
        const isLog = Number.isFinite(stableBytes) && !this.pending.has(path)
        if (page.state !== 'loaded' && isLog) missesLog = true
        page.mark = mark
        cache.pin(page)
        pages.push(page)
      }
    }
    return { pages, added, missesLog }
  }

  #limitOf(wait: ReadWait, isUrgent: boolean, { slotCount }: PageCache): number {
    if (wait === this.#waits.values().next().value) return slotCount
    return slotCount * (isUrgent ? URGENT_SHARE : DEMAND_SHARE)
  }

  readonly #finish = (wait: ReadWait): void => {
    this.#unpin(wait, this.cache as PageCache)
    this.#onSuccess(wait)
    wait.state = 'idle'
  }

  /** If a service waits again, that is for something else, so it is the youngest. */
  #onSuccess(wait: ReadWait): void {
    if (wait.state === 'idle') return
    this.#waits.delete(wait)
    wait.neededPages = 0
    wait.steps = 0
    wait.isOversized = false
    wait.remoteSteps = 0
    wait.remoteFailure = undefined
  }

  #unpin(wait: ReadWait, cache: PageCache): void {
    for (const page of wait.pages) cache.unpin(page)
    wait.pages = []
  }

  /** The oldest, and then the others in their order, as far as the cache has space. */
  #wakeQueued(cache: PageCache): void {
    if (this.#turns.hasReady) return
    let pinned = cache.pinnedCount
    const wakes = (wait: ReadWait): boolean => {
      assert(wait.state === 'queued' && wait.pages.length === 0, 'a queued reader pins no page')
      if (pinned + wait.neededPages > this.#limitOf(wait, wait.isUrgent, cache)) return false
      pinned += wait.neededPages
      this.#queued.delete(wait)
      this.#turns.onReady(wait)
      return true
    }
    const oldest = this.#waits.values().next().value as ReadWait
    if (oldest.state === 'queued') wakes(oldest)
    for (const wait of this.#queued) if (!wakes(wait)) return
  }
}

/** The page for the part of [position, end) that lies in page `number`. */
function findPage(
  cache: PageCache,
  path: string,
  number: number,
  position: number,
  end: number,
): Page | undefined {
  const base = number * PAGE_BYTES
  return cache.find(path, number, Math.max(0, position - base), Math.min(PAGE_BYTES, end - base))
}
