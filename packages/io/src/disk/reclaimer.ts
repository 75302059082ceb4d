/**
 * Frees the space of removed files on libuv's thread pool, in steps (docs/design/housekeeping.md).
 * It holds a file open while its name is removed, so after a crash the kernel frees the rest.
 * Invariant: a file shrinks only when it has no name and nobody else has it open.
 */
import {
  close,
  closeSync,
  fstatSync,
  fsync,
  ftruncate,
  lstatSync,
  openSync,
  statfsSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { PINS_OPEN_FILES } from '@ringledger/base'
import type { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { MAX_PENDING_REMOVALS } from './disk.ts'
import { diskUsage, STAT_BLOCK_BYTES } from './disk-usage.ts'
import { isOpenElsewhere } from './open-elsewhere.ts'

const MIB = 1024 ** 2
/** A smaller file is freed faster than a sync takes. */
const MIN_FILE_BYTES = MIB / 4
/** With less, the caller's next write may need the space. */
const MIN_FREE_BYTES = 64 * MIB
/** After a step the disk is left alone for as long as the step took, up to `maxPauseMs`. */
const USUAL_PACE = { stepBytes: 16 * MIB, maxPauseMs: 100 }
const URGENT_PACE = { stepBytes: 64 * MIB, maxPauseMs: 10 }
const URGENT_ABOVE_RATIO = 0.85
/** Each takes a descriptor. The margin is for index files, and for callers that cannot wait. */
const MAX_QUEUED_FILES = 2 * MAX_PENDING_REMOVALS
const MAX_SHARED_FILES = 8
/** No event tells that a reader has closed a file. */
const RECHECK_MS = 250
/** By then most of our own readers have closed a removed file, and by the second time all have. */
const FIRST_CHECK_MS = 100
const READERS_GONE_MS = 1_500
/** NFS, FUSE, 9P and SMB may keep a name for an open file, and have readers on other hosts. */
const REMOTE_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0x6969, 0x6573_5546, 0x0102_1997, 0xff53_4d42, 0xfe53_4d42,
])

const closeAsync = promisify(close)
const syncAsync = promisify(fsync)
const truncateAsync = promisify(ftruncate)

interface RemovedFile {
  readonly descriptor: number
  readonly removedMs: number
  readonly isUrgent: boolean
}

/** Belongs to a thread that blocks on `bell`, and whose event loop runs only in {@link turn}. */
export class Reclaimer {
  readonly #bell: Doorbell
  /** The first one is being freed. */
  readonly #queued: RemovedFile[] = []
  /** Others have these open. They stay open here, so that no reader's close has to free them. */
  readonly #shared = new Set<RemovedFile>()
  #recheckMs = 0
  #sleep: Promise<void> | undefined
  #freed: Promise<void> | undefined
  #isClosing = false

  constructor(bell: Doorbell) {
    this.#bell = bell
  }

  /** Without the files that others have open, which may last for hours. */
  get pendingCount(): number {
    return this.#queued.length
  }

  /** Calls `unlink`, which itself frees the space if the file cannot be held open. */
  remove(path: string, unlink: () => void): void {
    const file = this.#queued.length < MAX_QUEUED_FILES ? holdOpen(path) : undefined
    try {
      unlink()
    } catch (error) {
      if (file !== undefined) closeSync(file.descriptor)
      throw error
    }
    if (file !== undefined) this.#enqueue(file)
  }

  /** Replaces `Doorbell.wait`. While space is being freed, the thread sleeps in {@link turn}. */
  wait(timeoutMs: number, hasWork: () => boolean): void {
    const limitMs = this.#shared.size > 0 ? Math.min(timeoutMs, RECHECK_MS) : timeoutMs
    if (this.#queued.length > 0) this.#sleep = this.#bell.waitAsync(limitMs, hasWork)
    else this.#bell.wait(limitMs, hasWork)
  }

  /** The thread asks after each round of its loop, and awaits {@link turn} if so. */
  needsTurn(): boolean {
    if (this.#shared.size > 0 && performance.now() >= this.#recheckMs) this.#recheckShared()
    return this.#queued.length > 0
  }

  async turn(): Promise<void> {
    await this.#sleep
    await setImmediate()
  }

  /** Frees the rest without steps. */
  async close(): Promise<void> {
    this.#isClosing = true
    await this.#freed
    for (const { descriptor } of this.#shared) closeSync(descriptor)
    this.#shared.clear()
  }

  #recheckShared(): void {
    this.#recheckMs = performance.now() + RECHECK_MS
    for (const file of this.#shared) {
      if (this.#queued.length >= MAX_QUEUED_FILES || isOpenElsewhere(file.descriptor)) continue
      this.#shared.delete(file)
      this.#enqueue(file)
    }
  }

  #enqueue(file: RemovedFile): void {
    if (this.#queued.push(file) === 1) this.#freed = this.#freeQueued()
  }

  async #freeQueued(): Promise<void> {
    for (let file = this.#queued[0]; file !== undefined; file = this.#queued[0]) {
      const startedMs = performance.now()
      // Nobody needs this data, and the close frees what a failed step has left.
      await this.#shrink(file).catch(ignoreSystemError)
      if (!this.#shared.has(file)) await closeAsync(file.descriptor).catch(ignoreSystemError)
      await this.#pauseAfter(startedMs, file)
      this.#queued.shift()
      this.#bell.ring()
    }
  }

  /** Leaves at most one step for the close, if the file may shrink. */
  async #shrink(file: RemovedFile): Promise<void> {
    const { descriptor, removedMs } = file
    const { stepBytes } = paceOf(file)
    while (!this.#isClosing) {
      const { nlink, size, blocks } = fstatSync(descriptor)
      if (nlink > 0 || Math.min(size, blocks * STAT_BLOCK_BYTES) <= USUAL_PACE.stepBytes) return
      await this.#pause(removedMs + FIRST_CHECK_MS - performance.now())
      const isShared = isOpenElsewhere(descriptor)
      if (isShared === undefined) await this.#pause(removedMs + READERS_GONE_MS - performance.now())
      else if (isShared && this.#shared.size < MAX_SHARED_FILES) this.#shared.add(file)
      if (isShared !== false) return
      const startedMs = performance.now()
      await truncateAsync(descriptor, Math.max(0, size - stepBytes))
      // A journal would otherwise collect the steps, and discard all their blocks at its commit.
      await syncAsync(descriptor)
      await this.#pauseAfter(startedMs, file)
    }
  }

  #pauseAfter(startedMs: number, file: RemovedFile): Promise<void> {
    return this.#pause(Math.min(performance.now() - startedMs, paceOf(file).maxPauseMs))
  }

  async #pause(pauseMs: number): Promise<void> {
    if (pauseMs >= 1 && !this.#isClosing) await setTimeout(pauseMs)
  }
}

function paceOf({ isUrgent }: RemovedFile): typeof USUAL_PACE {
  return isUrgent ? URGENT_PACE : USUAL_PACE
}

/** Undefined if the space is to be freed at once. Windows may keep the name of an open file. */
function holdOpen(path: string): RemovedFile | undefined {
  if (PINS_OPEN_FILES) return undefined
  try {
    const stats = lstatSync(path)
    if (!stats.isFile() || stats.blocks * STAT_BLOCK_BYTES < MIN_FILE_BYTES) return undefined
    const { freeBytes, usedRatio } = diskUsage(dirname(path))
    if (freeBytes < MIN_FREE_BYTES || REMOTE_FILE_SYSTEMS.has(statfsSync(path).type))
      return undefined
    const isUrgent = usedRatio > URGENT_ABOVE_RATIO || freeBytes < stats.size
    return { descriptor: openSync(path, 'r+'), removedMs: performance.now(), isUrgent }
  } catch (error) {
    // A removal needs neither a descriptor nor the permission to write.
    ignoreSystemError(error)
    return undefined
  }
}

function ignoreSystemError(error: unknown): void {
  if ((error as NodeJS.ErrnoException).syscall === undefined) throw error
}
