/**
 * The files of the log behind `Reads`. Owns the rule that the cache gets only committed bytes that
 * are on disk. Those change only when corruption is repaired, so a reader that finds wrong bytes
 * calls `discard`.
 */
import { readAll } from '@ringledger/base'
import { DiskError } from '@ringledger/io/readers'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { SegmentFile, Span } from '../cache/extent-cache.ts'
import { MISSING, PAGE_BYTES } from '../cache/page-cache.ts'
import type { Pieces } from '../cache/pieces.ts'
import type { Reads } from '../cache/reads.ts'
import type { LocateLog, LogFiles } from './log-files.ts'

export class CachedLog {
  readonly #arena: LogArena
  readonly #files: LogFiles
  readonly #reads: Reads
  readonly #locate: LocateLog | undefined
  /** All files that the cache may have pages of. */
  readonly #paths = new Set<string>()
  #last: SegmentFile | undefined
  #stablePosition = 0

  /** Without `locate`, every read blocks. */
  constructor(arena: LogArena, files: LogFiles, reads: Reads, locate: LocateLog | undefined) {
    this.#arena = arena
    this.#files = files
    this.#reads = reads
    this.#locate = locate
  }

  /**
   * In plain mode nothing is read from the arena. Dispatch has just read the same part of the log
   * from its file, so the kernel has it in memory.
   */
  isPlainTail(position: number): boolean {
    const { plain } = this.#files
    return plain?.isWholeLog === true && position >= plain.endPosition - this.#arena.sizeBytes
  }

  /** Copies a committed range. False if the files do not have all of it. @throws DiskError */
  copy(position: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    const readFile = (): boolean =>
      readAll(this.#files, position, target, targetOffset, sizeBytes) === sizeBytes
    if (this.#locate === undefined) return readFile()
    if (this.isPlainTail(position)) return this.#reads.blocking('plain tail', readFile)
    const count = this.#read(position, sizeBytes, target, targetOffset)
    return count === MISSING ? readFile() : count === sizeBytes
  }

  /** Adds where the cache has the range. False: it lacks some of it, and `pieces` are useless. */
  locate(position: number, sizeBytes: number, pieces: Pieces): boolean {
    const { cache, extents } = this.#reads
    const file = this.#fileOf(position, sizeBytes)
    if (file === undefined) return false
    if (extents?.copy(file, position, sizeBytes, pieces, 0) === true) return true
    try {
      return cache?.copy(file.path, position - file.position, sizeBytes, pieces, 0) === sizeBytes
    } catch (error) {
      // `copy` throws it again, to the reader of this very message.
      if (error instanceof DiskError) return false
      throw error
    }
  }

  /** Shortens the span to the bytes that extents have together in memory, possibly to none. */
  shorten(span: Span): void {
    const file = this.#fileOf(span.from, 1)
    if (file === undefined || this.#reads.extents === undefined) span.to = span.from
    else this.#reads.extents.shorten(file, span)
  }

  /** Makes the range part of the running attempt. */
  require(position: number, sizeBytes: number): void {
    try {
      this.#read(position, sizeBytes, undefined, 0)
    } catch (error) {
      // `copy` throws it again, to the reader of this very message.
      if (!(error instanceof DiskError)) throw error
    }
  }

  /** Whether `copy` needs no wait. */
  has(position: number, sizeBytes: number): boolean {
    const file = this.#fileOf(position, sizeBytes)
    if (file === undefined || this.#isInExtents(file, position, sizeBytes)) return true
    return this.#reads.has(file.path, position - file.position, sizeBytes)
  }

  /** False: the cache has no space for it. */
  readAhead(position: number, sizeBytes: number): boolean {
    const file = this.#fileOf(position, sizeBytes)
    if (file === undefined || this.#isInExtents(file, position, sizeBytes)) return true
    const stableBytes = this.#stableBytesOf(file, position + sizeBytes)
    return this.#reads.readAhead(file.path, position - file.position, sizeBytes, stableBytes)
  }

  /** Fetches the extent with this byte, and returns where it ends; -1 if that is not possible. */
  readExtent(position: number): number {
    const file = this.#fileOf(position, 1)
    const { extents } = this.#reads
    if (file === undefined || extents === undefined) return -1
    const stableBytes = this.#stableBytesOf(file, position + 1, extents.extentBytes)
    return extents.request(file, position, file.position + stableBytes)
  }

  discard(position: number, sizeBytes: number): void {
    const file = this.#fileOf(position, sizeBytes)
    if (file === undefined) return
    this.#reads.discard(file.path, position - file.position, sizeBytes)
    this.#reads.extents?.discard(file, position, sizeBytes)
  }

  /** Files were deleted, or the log was replaced. */
  forget(): void {
    this.#reads.cache?.forget((path) => this.#paths.has(path))
    this.#reads.extents?.forget()
    this.#paths.clear()
    this.#last = undefined
    this.#stablePosition = 0
  }

  #read(position: number, sizeBytes: number, target: Buffer | undefined, offset: number): number {
    const file = this.#fileOf(position, sizeBytes)
    if (file === undefined) return 0
    const reads = this.#reads
    const extent = reads.extents?.copy(file, position, sizeBytes, target, offset) ?? false
    if (extent === true) return sizeBytes
    // Pages that an earlier attempt has pinned go first, so that the reader makes progress.
    const awaits = extent !== false && reads.isAttempting
    if (awaits && !reads.has(file.path, position - file.position, sizeBytes)) {
      reads.awaitExtent(extent)
      if (target !== undefined) reads.abortIfMissed()
      return MISSING
    }
    const stableBytes = this.#stableBytesOf(file, position + sizeBytes)
    const inFile = position - file.position
    return this.#reads.read(file.path, inFile, sizeBytes, stableBytes, target, offset)
  }

  #isInExtents(file: SegmentFile, position: number, sizeBytes: number): boolean {
    return this.#reads.extents?.copy(file, position, sizeBytes, undefined, 0) === true
  }

  /** Undefined unless one file has the whole range, as it has for every message. */
  #fileOf(position: number, sizeBytes: number): SegmentFile | undefined {
    let file = this.#last
    if (!file || position < file.position || position >= file.position + file.sizeBytes) {
      file = this.#last = this.#locate?.(position)
      if (file === undefined) return undefined
      this.#paths.add(file.path)
    }
    return position + sizeBytes <= file.position + file.sizeBytes ? file : undefined
  }

  /** `end`: of a committed range that has left the arena, and is therefore on disk. */
  #stableBytesOf(file: SegmentFile, end: number, readBytes: number = PAGE_BYTES): number {
    const { plain } = this.#files
    if (plain !== undefined && file.position < plain.raftFirstPosition) {
      return Math.min(file.sizeBytes, plain.endPosition - file.position)
    }
    if (end + readBytes > this.#stablePosition) {
      this.#stablePosition = Math.max(end, Math.min(this.#arena.committed, this.#arena.durable))
    }
    return Math.min(file.sizeBytes, this.#stablePosition - file.position)
  }
}
