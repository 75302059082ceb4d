/**
 * Runs the store's jobs on the disk, in small steps (docs/design/writer.md). Invariants: jobs
 * finish in order; one that finds the disk full is kept and repeated, and no later one overtakes
 * it; after any other error nothing is written, except a checkpoint that distrusts the page cache.
 */
import { basename, dirname, join } from 'node:path'
import { IN_USE_CODES, LedgerError, openFileLimit } from '@ringledger/base'
import {
  type Disk,
  DiskError,
  isNoSpace,
  openOrCreate,
  removeLargeFile,
  replaceFile,
  replaceTextInSteps,
} from '@ringledger/io/readers'
import { CheckpointFile } from './checkpoint-file.ts'
import { IndexAppender } from './index-appender.ts'
import type { IndexJob, Job, UrgentJob, WriteJob, WriterProgress } from './jobs.ts'
import { WrittenFiles } from './written-files.ts'

const DEFAULT_MAX_OPEN_FILES = 256
/** Jobs go before a background sync, which still gets one step in this many. */
const JOBS_PER_SYNC_STEP = 64
/** A table is synced in such pieces, so that no sync of the log waits behind a larger one. */
const TEXT_PIECE_BYTES = 1024 * 1024

export interface StoreWriterOptions {
  readonly disk: Disk
  readonly maxOpenFiles?: number | undefined
  /** Of `ringledger-dispatch`. Absent in tools that write no checkpoint. */
  readonly checkpointPath?: string | undefined
}

interface QueuedJob {
  readonly job: Job
  readonly payload: Uint8Array
  next: QueuedJob | undefined
}

export class StoreWriter implements WriterProgress {
  jobCount = 0
  syncCount = 0
  failureCount = 0
  failure: LedgerError | undefined
  readonly #disk: Disk
  readonly #checkpointPath: string | undefined
  readonly #files: WrittenFiles
  readonly #released: string[] = []
  #checkpoint: CheckpointFile | undefined
  #appender: IndexAppender | undefined
  #first: QueuedJob | undefined
  #last: QueuedJob | undefined
  /** Of the first job, if that replaces a text. */
  #replacing: Generator<undefined, void> | undefined
  /** Empties the trash while no job can run. */
  #emptying: Generator<undefined, void> | undefined
  #hasBegunBarrier = false
  #begunSyncCount = 0
  #stepsSinceSync = 0
  #awaitsRetry = false

  constructor({ disk, maxOpenFiles = usualOpenFiles(), checkpointPath }: StoreWriterOptions) {
    this.#disk = disk
    this.#checkpointPath = checkpointPath
    this.#files = new WrittenFiles(disk, maxOpenFiles)
  }

  get hasJobs(): boolean {
    return this.#first !== undefined
  }

  get openFileCount(): number {
    return this.#files.open.count
  }

  get pendingRemovals(): number {
    return this.#disk.pendingRemovals?.() ?? 0
  }

  /** For the writer that succeeds this one. */
  get unsyncedFiles(): ReadonlyMap<string, number> {
    return this.#files.unsynced
  }

  add(job: Job, payload: Uint8Array): void {
    const queued = { job, payload, next: undefined }
    if (this.#last === undefined) this.#first = queued
    else this.#last.next = queued
    this.#last = queued
  }

  addUrgent(job: UrgentJob): void {
    if (job.kind === 'retry') this.#awaitsRetry = false
    else this.#released.push(job.path)
  }

  /** Makes a few file calls. False if there was nothing that it could do. */
  step(): boolean {
    if (this.failure !== undefined && !isNoSpace(this.failure)) return false
    try {
      if (this.#released.length > 0 && this.#release()) return true
      if (this.#awaitsRetry || !this.#stepInOrder()) {
        return this.pendingRemovals === 0 && this.#emptySome()
      }
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      this.#fail(error)
    }
    return true
  }

  /** Closes every file and writes nothing. */
  closeFiles(): void {
    this.#files.open.closeAll()
    this.#appender?.close()
    this.#checkpoint?.close()
    this.#checkpoint = undefined
  }

  #stepInOrder(): boolean {
    const first = this.#first
    const isSyncing = this.syncCount !== this.#begunSyncCount
    const mustFinish = this.#hasBegunBarrier || this.#files.slots.isBusy
    const isSyncDue = mustFinish || ++this.#stepsSinceSync > JOBS_PER_SYNC_STEP
    if (isSyncing && (first === undefined || isSyncDue)) {
      this.#stepsSinceSync = 0
      if (!this.#files.syncStep(!this.#hasBegunBarrier)) this.syncCount = this.#begunSyncCount
      if (first === undefined) this.failure = undefined
      return true
    }
    if (first === undefined) return false
    if (!this.#run(first.job, first.payload)) return true
    this.#first = first.next
    if (first.next === undefined) this.#last = undefined
    this.jobCount = (this.jobCount + 1) | 0
    this.failure = undefined
    return true
  }

  /** True if the job is finished. */
  #run(job: Job, payload: Uint8Array): boolean {
    const disk = this.#disk
    switch (job.kind) {
      case 'index':
        return this.#appendToIndex(job, payload)
      case 'sync':
        return this.#beginSync(job.isBarrier)
      case 'replace':
        return this.#replace(job.path, payload)
      case 'write':
        this.#write(job, payload)
        break
      case 'append':
        this.#append(job.path, job.position, payload)
        break
      case 'unsynced':
        this.#files.noteUnsynced(job.path, job.depth)
        break
      case 'checkpoint':
        this.#openCheckpoint().write(job.checkpoint)
        if (job.isSynced) this.#openCheckpoint().sync()
        break
      case 'create':
        disk.makeDirectoryUnsynced(dirname(job.path))
        if (!disk.exists(job.path)) replaceFile(disk, job.path, payload)
        break
      case 'makeDirectory':
        disk.makeDirectory(job.path)
        break
      case 'remove':
        this.#remove(job.path, job.isSynced)
        break
      case 'discard':
        this.#discard(job.path, job.trash)
        break
      case 'close':
        if (this.#emptySome()) return false
        this.closeFiles()
        break
    }
    return true
  }

  #write(job: WriteJob, payload: Uint8Array): void {
    try {
      this.#files.write(job, payload)
    } catch (error) {
      if (job.isOptional !== true || !isNoSpace(error)) throw error
    }
  }

  #append(path: string, position: number, payload: Uint8Array): void {
    this.#files.noteUnsynced(path, 0)
    const file = openOrCreate(this.#disk, path)
    try {
      if (position === 0) file.setLength(0)
      file.writeAt(payload, 0, payload.length, position)
    } finally {
      file.close()
    }
  }

  #appendToIndex(job: IndexJob, payload: Uint8Array): boolean {
    this.#appender ??= new IndexAppender(this.#disk)
    if (!this.#appender.isBusy) this.#appender.begin(job, payload)
    this.#appender.step()
    if (this.#appender.isBusy) return false
    // Only now: a background sync that ran between the steps has not covered all of them.
    this.#files.noteUnsynced(job.path, job.first === 1 ? 1 : 0)
    this.#files.slots.noteKeys(job.path, job.shape.slots, job.header.indexCount - job.first)
    return true
  }

  #beginSync(isBarrier: boolean): boolean {
    if (this.#hasBegunBarrier) {
      this.#hasBegunBarrier = false
      return true
    }
    this.#files.beginSync()
    this.#begunSyncCount = (this.#begunSyncCount + 1) | 0
    this.#hasBegunBarrier = isBarrier
    return !isBarrier
  }

  #replace(path: string, text: Uint8Array): boolean {
    const steps = this.#replacing ?? replaceTextInSteps(this.#disk, path, piecesOf(text))
    // After an error it starts over.
    this.#replacing = undefined
    if (steps.next().done === true) return true
    this.#replacing = steps
    return false
  }

  #remove(path: string, isSynced: boolean): void {
    this.#files.open.closeTree(path)
    if (this.#disk.stat(path)?.isDirectory === false) removeLargeFile(this.#disk, path)
    else this.#disk.removeAll(path)
    if (isSynced && this.#disk.exists(dirname(path))) this.#disk.syncDirectory(dirname(path))
  }

  /** False if even that needs space. It is tried again at the next step. */
  #release(): boolean {
    try {
      this.#remove(this.#released[0] as string, true)
    } catch (error) {
      if (isNoSpace(error)) return false
      throw error
    }
    this.#released.shift()
    return true
  }

  #discard(path: string, trash: string): void {
    const disk = this.#disk
    this.#files.open.closeTree(path)
    if (disk.exists(path)) {
      disk.rename(path, disk.exists(trash) ? join(trash, disk.uniqueId()) : trash)
    }
    // A killed process, or an attempt on a full disk, may have renamed it.
    if (!disk.exists(trash)) return
    disk.syncDirectory(dirname(path))
    this.#emptying = emptyTrashInSteps(disk, trash)
  }

  /** False if nothing is left to do. */
  #emptySome(): boolean {
    if (this.#emptying?.next().done === true) this.#emptying = undefined
    return this.#emptying !== undefined
  }

  #openCheckpoint(): CheckpointFile {
    this.#checkpoint ??= new CheckpointFile(this.#checkpointPath as string, this.#disk)
    return this.#checkpoint
  }

  #fail(error: LedgerError): void {
    this.#awaitsRetry = true
    if (!isNoSpace(error) && this.#checkpointPath !== undefined) {
      try {
        this.#openCheckpoint().distrustPageCache()
      } catch (another) {
        // Recovery then notices missing units by their totals, and rebuilds the queues.
        if (!(another instanceof LedgerError)) throw another
      }
    }
    this.failure = error
    this.failureCount = (this.failureCount + 1) | 0
  }
}

/** Lower if the process has a low open file limit, to leave descriptors for other uses. */
function usualOpenFiles(): number {
  return Math.min(DEFAULT_MAX_OPEN_FILES, Math.floor(openFileLimit() / 4))
}

export function emptyTrash(disk: Disk, trash: string): void {
  if (disk.exists(trash)) for (const _ of emptyTrashInSteps(disk, trash));
}

/** Files that are open elsewhere, or whose removal needs space, stay until the next time. */
function* emptyTrashInSteps(disk: Disk, trash: string): Generator<undefined, void> {
  try {
    // `listDirectories` omits symbolic links, which must not be followed.
    if (disk.listDirectories(dirname(trash)).includes(basename(trash)))
      yield* removeTree(disk, trash)
    else disk.removeAll(trash)
  } catch (error) {
    const isInUse = error instanceof DiskError && IN_USE_CODES.has(error.errno)
    if (!isInUse && !isNoSpace(error)) throw error
  }
}

function* removeTree(disk: Disk, directory: string): Generator<undefined, void> {
  const directories = new Set(disk.listDirectories(directory))
  for (const name of disk.list(directory)) {
    const path = join(directory, name)
    if (directories.has(name)) yield* removeTree(disk, path)
    else if (disk.exists(path)) removeLargeFile(disk, path)
    yield
  }
  disk.removeAll(directory)
}

function piecesOf(text: Uint8Array): [Uint8Array, ...Uint8Array[]] {
  const pieces: [Uint8Array, ...Uint8Array[]] = [text.subarray(0, TEXT_PIECE_BYTES)]
  for (let at = TEXT_PIECE_BYTES; at < text.length; at += TEXT_PIECE_BYTES) {
    pieces.push(text.subarray(at, at + TEXT_PIECE_BYTES))
  }
  return pieces
}
