/**
 * The store's access to its files (docs/design/writer.md). Every change is a job for the writer,
 * which runs on the caller's thread until `moveTo`. Invariants: a job is sent only when the log is
 * durable up to everything that was committed before it; reads and the page cache reflect a job
 * from the moment it is added; the owner adds few further jobs while `isFull`.
 */
import { assert, type LedgerError, systemClock } from '@ringledger/base'
import { type Disk, isNoSpace, NodeDisk, OpenMode, openExisting } from '@ringledger/io/readers'
import { keyIndexEntryAt } from '@ringledger/protocol'
import { MISSING } from '../cache/page-cache.ts'
import { completeRead } from '../cache/pending-writes.ts'
import { Reads } from '../cache/reads.ts'
import type { IndexJob, Job, UrgentJob, WriteJob, WriterLink } from './jobs.ts'
import { isWithin, OpenFiles } from './open-files.ts'
import { StoreWriter } from './store-writer.ts'
import { joined } from './writer-port.ts'

/** At 100,000 messages per second with two keys each, it lasts for 3 s. */
const MAX_PENDING_BYTES = 16 * 1024 * 1024
/** What a job costs in memory besides its payload. */
const JOB_BYTES = 512
/** Nobody waits for a `write`, so it wakes the writer only together with this much. */
const BATCH_BYTES = 128 * 1024
/** For reads that block. They stay open only until the next `flush`. */
const MAX_READ_FILES = 4
const NO_PAYLOAD: readonly Uint8Array[] = []
const NO_BYTES = new Uint8Array(0)

export interface LogPositions {
  readonly committed: number
  readonly durable: number
}

export interface StoreFilesOptions {
  readonly disk?: Disk | undefined
  readonly reads?: Reads | undefined
  readonly maxOpenFiles?: number | undefined
  readonly checkpointPath?: string
}

interface PendingJob {
  readonly job: Job
  readonly payload: readonly Uint8Array[]
  readonly countedBytes: number
  /** The log must be durable up to here. */
  readonly position: number
  readonly onDone: (() => void) | undefined
  next: PendingJob | undefined
}

export class StoreFiles {
  /** Only for recovery, and for files that no job has named. */
  readonly disk: Disk
  readonly reads: Reads
  readonly #local: StoreWriter
  readonly #readFiles = new OpenFiles(MAX_READ_FILES)
  readonly #urgent: UrgentJob[] = []
  readonly #onSynced: (() => void)[] = []
  #link: WriterLink
  /** Undefined while the store starts, and in tools. */
  #log: LogPositions | undefined
  #oldest: PendingJob | undefined
  #unsent: PendingJob | undefined
  #newest: PendingJob | undefined
  #pendingBytes = 0
  #unsentBytes = 0
  #isWanted = false
  #seen = { jobCount: 0, syncCount: 0, failureCount: 0 }
  #retriedFailureCount = 0
  #noSpace: LedgerError | undefined

  constructor(options: StoreFilesOptions = {}) {
    const { disk = new NodeDisk(), maxOpenFiles, checkpointPath } = options
    this.disk = disk
    this.reads = options.reads ?? new Reads(systemClock)
    this.#local = new StoreWriter({ disk, maxOpenFiles, checkpointPath })
    this.#link = inlineLink(this.#local)
  }

  /**
   * Ends the start. From now on jobs wait for the log, a full disk shows in `noSpace` instead of
   * being thrown, and `link`, if present, leads to the writer.
   */
  moveTo(log: LogPositions, link: WriterLink | undefined): void {
    assert(this.isIdle, 'the jobs of the start are finished')
    this.#log = log
    if (link === undefined) return
    this.#link = link
    this.#seen = { jobCount: 0, syncCount: 0, failureCount: 0 }
    this.#local.closeFiles()
    for (const [path, depth] of this.#local.unsyncedFiles)
      this.add({ kind: 'unsynced', path, depth })
  }

  get isIdle(): boolean {
    return this.#oldest === undefined && this.#onSynced.length === 0
  }

  get pendingBytes(): number {
    return this.#pendingBytes
  }

  get isFull(): boolean {
    return this.#pendingBytes >= MAX_PENDING_BYTES
  }

  /** Work that can wait stops here, and leaves the rest to dispatch. */
  get isHalfFull(): boolean {
    return this.#pendingBytes >= MAX_PENDING_BYTES / 2
  }

  /** Why the writer waits, as of the last `poll`. */
  get noSpace(): LedgerError | undefined {
    return this.#noSpace
  }

  /** The last `retry` has found the disk full again. */
  get hasRetryFailed(): boolean {
    return this.#noSpace !== undefined && this.#seen.failureCount !== this.#retriedFailureCount
  }

  /** A job waits for the log's sync, for which nobody rings. */
  get awaitsLog(): boolean {
    return this.#isWanted && this.#unsent !== undefined && !this.#isDurable(this.#unsent)
  }

  /** `poll` or `flush` has something to do. */
  get hasNews(): boolean {
    const { progress, hasNewCapacity } = this.#link
    const seen = this.#seen
    return (
      (hasNewCapacity && !this.awaitsLog) ||
      progress.jobCount !== seen.jobCount ||
      progress.syncCount !== seen.syncCount ||
      progress.failureCount !== seen.failureCount
    )
  }

  get openFileCount(): number {
    return this.#local.openFileCount
  }

  /**
   * `payload` must not change before `onDone`, which must not add a job. A `replace` does not count
   * towards `isFull`: a table may be larger, so its owner has one save in progress at most.
   */
  add(job: Job, payload: readonly Uint8Array[] = NO_PAYLOAD, onDone?: () => void): void {
    let countedBytes = JOB_BYTES
    if (job.kind !== 'replace') for (const { length } of payload) countedBytes += length
    const position = this.#log?.committed ?? 0
    const pending = { job, payload, countedBytes, position, onDone, next: undefined }
    if (this.#newest !== undefined) this.#newest.next = pending
    this.#newest = pending
    this.#oldest ??= pending
    this.#unsent ??= pending
    this.#pendingBytes += countedBytes
    this.#unsentBytes += countedBytes
    this.#isWanted ||= job.kind !== 'write' || this.#unsentBytes >= BATCH_BYTES || this.isHalfFull
    if (this.#link.isInline) this.#runInline()
  }

  /** Copies `source`. With `isReadSoon`, the page cache gets it too. */
  write(job: Omit<WriteJob, 'kind'>, source: Uint8Array, isReadSoon = false): void {
    const { path, position, fileBytes } = job
    const bytes = Buffer.from(source)
    this.reads.pending.add(path, { position, bytes, fileBytes })
    this.reads.cache?.wrote(path, position, bytes, isReadSoon)
    this.add({ kind: 'write', ...job }, [bytes], () => this.reads.pending.removeOldest(path))
  }

  /**
   * The writer changes pages that only it knows, so the cache forgets them before and after. It
   * keeps the earlier entries, or a search that outlasts the time between two jobs would never end.
   */
  appendToIndex(job: IndexJob, payload: readonly Uint8Array[], onDone: () => void): void {
    const { cache, pending } = this.reads
    const keptFrom = keyIndexEntryAt(1, job.shape.slots)
    const keptTo = keyIndexEntryAt(job.first, job.shape.slots)
    cache?.forgetOutside(job.path, keptFrom, keptTo)
    pending.add(job.path, { position: 0, bytes: NO_BYTES, fileBytes: 0 })
    this.add(job, payload, () => {
      cache?.forgetOutside(job.path, keptFrom, keptTo)
      pending.removeOldest(job.path)
      onDone()
    })
  }

  replace(path: string, pieces: readonly Uint8Array[], onDone?: () => void): void {
    this.add({ kind: 'replace', path }, pieces, onDone)
  }

  /** Syncs all earlier writes, in the background. */
  sync(onSynced: () => void): void {
    this.#onSynced.push(onSynced)
    this.add({ kind: 'sync', isBarrier: false })
  }

  /** Syncs all earlier writes before any later job runs. */
  barrier(): void {
    this.#onSynced.push(() => {})
    this.add({ kind: 'sync', isBarrier: true })
  }

  /** Removes a file or a tree. Later jobs may create it again. */
  remove(job: Extract<Job, { kind: 'remove' | 'discard' }>): void {
    this.#forget(job.path)
    // Until the job has run, a reader may open an old file, and keep its descriptor.
    this.add(job, NO_PAYLOAD, () => {
      this.#readFiles.closeAll()
      this.reads.forgetDescriptors()
    })
  }

  /**
   * For retention: durably removes a file that is never written again, even while other jobs wait
   * for space. False if it has pending writes.
   */
  release(path: string): boolean {
    if (this.reads.pending.has(path)) return false
    this.#forget(path)
    this.#urgent.push({ kind: 'release', path })
    if (this.#link.isInline) this.#runInline()
    return true
  }

  /**
   * Reads through the page cache, as part of an attempt or blocking. Returns fewer bytes where the
   * file ends, and 0 if it is missing. The writer may change the bytes from `stableBytes` on.
   */
  read(path: string, target: Uint8Array, position: number, stableBytes: number = Infinity): number {
    const { reads } = this
    const count = reads.read(path, position, target.length, stableBytes, target)
    if (count !== MISSING) return count
    reads.countBlocking()
    let file = this.#readFiles.find(path)
    if (file === undefined) {
      const handle = openExisting(this.disk, path, OpenMode.READ)
      file = handle && this.#readFiles.add(path, handle)
    }
    const readBytes = file?.handle.readAt(target, 0, target.length, position) ?? 0
    return completeRead(reads.pending.of(path), target, position, readBytes)
  }

  /** Takes the writer's results. @throws LedgerError DISK_FAILED */
  poll(): void {
    const { progress } = this.#link
    const seen = this.#seen
    const { failureCount, syncCount, jobCount, failure } = progress
    for (; seen.jobCount !== jobCount; seen.jobCount = (seen.jobCount + 1) | 0) {
      const done = this.#oldest as PendingJob
      this.#oldest = done.next
      if (done.next === undefined) this.#newest = undefined
      this.#pendingBytes -= done.countedBytes
      done.onDone?.()
    }
    for (; seen.syncCount !== syncCount; seen.syncCount = (seen.syncCount + 1) | 0) {
      this.#onSynced.shift()?.()
    }
    seen.failureCount = failureCount
    if (failure !== undefined && !isNoSpace(failure)) throw failure
    this.#noSpace = failure
  }

  /** Sends the jobs that are due. Call it once per round. */
  flush(): void {
    this.#readFiles.closeAll()
    if (!this.#isWanted && this.#urgent.length === 0) return
    if (this.#link.isInline) this.#runInline()
    else this.#send()
  }

  /** Lets the writer repeat the job that has found the disk full. */
  retry(): void {
    if (!this.hasRetryFailed) return
    this.#retriedFailureCount = this.#seen.failureCount
    this.#urgent.push({ kind: 'retry' })
  }

  /** Closes the files of this thread, and writes nothing. */
  abandon(): void {
    this.#readFiles.closeAll()
    this.#local.closeFiles()
  }

  #send(): void {
    const link = this.#link
    while (this.#urgent.length > 0 && link.sendUrgent(this.#urgent[0] as UrgentJob)) {
      this.#urgent.shift()
    }
    for (let next = this.#unsent; next !== undefined; next = this.#unsent) {
      if (!this.#isDurable(next) || !link.send(next.job, next.payload)) break
      this.#unsent = next.next
      this.#unsentBytes -= next.countedBytes
    }
    this.#isWanted = this.#unsent !== undefined && (this.#isWanted || link.isInline)
    link.flush()
  }

  #runInline(): void {
    this.#send()
    this.poll()
    if (this.#noSpace !== undefined && this.#log === undefined) throw this.#noSpace
  }

  #isDurable({ position }: PendingJob): boolean {
    return position <= (this.#log?.durable ?? 0)
  }

  #forget(root: string): void {
    this.#readFiles.closeTree(root)
    this.reads.cache?.forget((path) => isWithin(root, path))
  }
}

function inlineLink(writer: StoreWriter): WriterLink {
  return {
    isInline: true,
    progress: writer,
    hasNewCapacity: false,
    send(job, payload) {
      writer.add(job, joined(payload))
      return true
    },
    sendUrgent(job) {
      writer.addUrgent(job)
      return true
    },
    flush() {
      while (writer.step());
    },
  }
}
