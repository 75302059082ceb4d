/**
 * Writes a plain log from the arena to its files, with one write and one fdatasync per batch.
 * Invariants: `written` advances after the write, and `arena.durable` after the fdatasync. A failed
 * sync terminates the process; a full disk does not.
 */

import { DiskLevel, isNoSpace, levelOfFullDisk, maxOf, minOf } from '@ringledger/base'
import type { Disk } from '@ringledger/io'
import { Doorbell, Histogram, LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { PlainFileWriter } from './file-writer.ts'
import { type PlainIoShared, PlainIoWords } from './io-words.ts'

/**
 * ASYNC_FLUSH: how much a loss of power may take, as with Apache. A full arena is synced earlier.
 */
const ASYNC_SYNC_MS = 500
const MAX_UNSYNCED_PART = 0.25
const SPACE_CHECK_MS = 1000
/** Also keeps the lock fresh: other processes must see that its holder lives. */
const MAX_WAIT_MS = 1000

export interface PlainIoConfig {
  /** storePathCommitLog */
  readonly directories: string
  /** mappedFileSizeCommitLog */
  readonly fileBytes: number
  readonly syncBeforeAck: boolean
  readonly minimumFreeBytes: number
  /**
   * New messages are rejected above this disk usage, until it has fallen to the lower threshold.
   */
  readonly fullAboveRatio: number
  readonly fullUntilRatio: number
}

export interface PlainIoDependencies {
  readonly config: PlainIoConfig
  readonly disk: Disk
  readonly arena: LogArenaShared
  readonly io: PlainIoShared
  readonly coreBell: SharedArrayBuffer
  /** The end of the log at broker startup. */
  readonly endPosition: number
  nowMs(): number
}

export class PlainIoAgent {
  readonly #dependencies: PlainIoDependencies
  readonly #arena: LogArena
  readonly #words: PlainIoWords
  readonly #coreBell: Doorbell
  readonly #files: PlainFileWriter
  readonly #writeTimes: Histogram
  #written: number
  #durable: number
  #syncedMs: number
  #checkedMs = Number.NEGATIVE_INFINITY
  /** The last write found no space. */
  #stuck = false

  constructor(dependencies: PlainIoDependencies) {
    const { config, disk, arena, io, coreBell, endPosition } = dependencies
    this.#dependencies = dependencies
    this.#arena = new LogArena(arena)
    this.#words = new PlainIoWords(io)
    this.#words.written = endPosition
    this.#coreBell = new Doorbell(coreBell)
    this.#files = new PlainFileWriter(disk, config.directories, config.fileBytes)
    this.#writeTimes = new Histogram(io.writeTimes)
    this.#written = endPosition
    this.#durable = endPosition
    this.#syncedMs = dependencies.nowMs()
  }

  /** Nothing more will arrive, and everything that there was space for is on the disk. */
  get done(): boolean {
    return this.#words.closing && !this.hasWork && this.#durable === this.#written
  }

  get hasWork(): boolean {
    return !this.#stuck && this.#lacks
  }

  /** The arena has more than the files. It is empty until the core thread has set it up. */
  get #lacks(): boolean {
    return this.#arena.appended > this.#written
  }

  /** The maximum sleep while the thread is idle. */
  get waitMs(): number {
    if (this.#durable === this.#written) return MAX_WAIT_MS
    return Math.max(
      0,
      Math.min(MAX_WAIT_MS, this.#syncedMs + ASYNC_SYNC_MS - this.#dependencies.nowMs()),
    )
  }

  /** Writes and syncs what there is; true if there was any. @throws DiskError DISK_FAILED */
  duty(): boolean {
    this.#watchSpace()
    const startedMs = this.#dependencies.nowMs()
    const wrote = this.hasWork && this.#write(this.#arena.appended)
    return (this.#syncIsDue() && this.#sync(startedMs)) || wrote
  }

  close(): void {
    this.#files.close()
  }

  #write(to: number): boolean {
    const { bytes } = this.#arena
    try {
      this.#arena.forEachPiece(this.#written, to, (position, offset, sizeBytes) => {
        this.#files.write(position, bytes, offset, sizeBytes)
      })
    } catch (error) {
      if (!isNoSpace(error)) throw error
      this.#stuck = true
      this.#setLevel(DiskLevel.EXHAUSTED)
      return false
    }
    this.#written = to
    this.#words.written = to
    if (!this.#dependencies.config.syncBeforeAck) this.#coreBell.ring()
    return true
  }

  #syncIsDue(): boolean {
    const unsynced = this.#written - this.#durable
    if (unsynced === 0) return false
    if (this.#dependencies.config.syncBeforeAck || this.#words.closing) return true
    if (unsynced > this.#arena.sizeBytes * MAX_UNSYNCED_PART) return true
    return this.#dependencies.nowMs() - this.#syncedMs >= ASYNC_SYNC_MS
  }

  #sync(startedMs: number): true {
    this.#files.sync()
    this.#durable = this.#written
    this.#syncedMs = this.#dependencies.nowMs()
    this.#writeTimes.add(this.#syncedMs - startedMs)
    this.#arena.durable = this.#durable
    this.#coreBell.ring()
    return true
  }

  #watchSpace(): void {
    const nowMs = this.#dependencies.nowMs()
    if (nowMs - this.#checkedMs < SPACE_CHECK_MS) return
    this.#checkedMs = nowMs
    // Writes that found no space are tried again, whatever the disk reports.
    const wasStuck = this.#stuck
    this.#stuck = false
    if (wasStuck && this.#lacks && !this.#write(this.#arena.appended)) return
    this.#setLevel(this.#measureLevel())
  }

  #measureLevel(): DiskLevel {
    const { disk, config } = this.#dependencies
    const { minimumFreeBytes, fullAboveRatio, fullUntilRatio } = config
    const limit = this.#words.diskLevel === DiskLevel.OK ? fullAboveRatio : fullUntilRatio
    const directories = config.directories.split(',')
    const freeBytes = minOf(directories.map((one) => disk.freeBytes(one)))
    const usedRatio = maxOf(directories.map((one) => disk.usedRatio(one)))
    if (freeBytes >= minimumFreeBytes && usedRatio <= limit) return DiskLevel.OK
    return levelOfFullDisk(freeBytes, usedRatio, minimumFreeBytes)
  }

  #setLevel(level: DiskLevel): void {
    if (this.#words.diskLevel === level) return
    this.#words.diskLevel = level
    this.#coreBell.ring()
  }
}
