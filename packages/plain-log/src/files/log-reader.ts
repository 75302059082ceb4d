/**
 * Reads the files of a plain commit log, and drops the oldest ones for retention. It never
 * writes. Invariant: nothing at or after the end of the log is read.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { onDisk, withDescriptor } from '@ringledger/base'
import type { PlainLog, PlainLogFile, PlainWalk } from '../plain-log.ts'
import { fileEnd, plainLogFiles } from './file-list.ts'
import { MessageWalk } from './message-walk.ts'

const MAX_OPEN_FILES = 4
/** Higher than any position. */
const NO_RAFT_LOG: number = Number.MAX_SAFE_INTEGER

/** A log that is being written, or copied from a running broker. */
export interface GrowingLog {
  /** storePathCommitLog */
  readonly directories: string
  /** Nothing at or behind it is read. */
  endPosition(): number
  /** Once a copy is sealed: only padding lies between here and the Raft log. */
  sealedPosition?(): number
}

export class PlainLogReader implements PlainLog {
  readonly raftFirstPosition: number
  readonly #growing: GrowingLog | undefined
  /** Positions of the gaps that were reported already. */
  readonly #reportedGaps = new Set<number>()
  readonly #files: PlainLogFile[]
  /** Descriptors by path, in order of last use. */
  readonly #open = new Map<string, number>()
  /** The files below it are dropped, but may still exist. */
  #removedPosition = 0

  /** Files from `raftFirstPosition` on are left out. */
  constructor(files: readonly PlainLogFile[], raftFirstPosition: number, growing?: GrowingLog) {
    this.raftFirstPosition = raftFirstPosition
    this.#growing = growing
    this.#files = files.filter(({ position }) => position < raftFirstPosition)
  }

  /** The log of a broker in plain mode. */
  static growing(growing: GrowingLog): PlainLogReader {
    return new PlainLogReader(plainLogFiles(growing.directories), NO_RAFT_LOG, growing)
  }

  get isWholeLog(): boolean {
    return this.raftFirstPosition === NO_RAFT_LOG
  }

  get endPosition(): number {
    return this.#growing?.endPosition() ?? this.raftFirstPosition
  }

  get sealedPosition(): number {
    return this.#growing?.sealedPosition?.() ?? Number.POSITIVE_INFINITY
  }

  get files(): readonly PlainLogFile[] {
    // Nothing reads the padding files of a sealed copy, but retention must delete them.
    if (this.sealedPosition < this.raftFirstPosition) this.fileAt(this.raftFirstPosition - 1)
    return this.#files
  }

  get firstPosition(): number {
    return this.#files[0]?.position ?? this.endPosition
  }

  /** The file that holds the byte at `position`. */
  fileAt(position: number): PlainLogFile | undefined {
    const last = this.#files.at(-1)
    const isBehind = last === undefined || position >= fileEnd(last)
    if (isBehind && position < this.endPosition) this.#addNewFiles(last)
    return this.#knownFileAt(position)
  }

  /** The start of the first file at or after `position`; the end of the log if there is none. */
  nextFileFrom(position: number): number {
    return this.#files.find((file) => file.position >= position)?.position ?? this.endPosition
  }

  read(position: number, target: Uint8Array, offset: number, maxBytes: number): number {
    const file = this.fileAt(position)
    if (file === undefined) return 0
    const at = position - file.position
    const sizeBytes = Math.min(maxBytes, file.sizeBytes - at, this.endPosition - position)
    if (sizeBytes <= 0) return 0
    return onDisk(`read of ${file.path}`, () =>
      readSync(this.#descriptorOf(file.path), target, offset, sizeBytes, at),
    )
  }

  walk(): PlainWalk {
    return new MessageWalk(this)
  }

  describeGap(from: number, to: number, reason: string): string {
    if (this.#reportedGaps.has(from)) return ''
    this.#reportedGaps.add(from)
    const what = this.isWholeLog ? 'commit log' : 'old commit log'
    const path = this.fileAt(from)?.path
    return path === undefined
      ? `${what}: no file contains positions ${from} to ${to}; their messages are missing`
      : `${what}: ${path} has no message at positions ${from} to ${to} (${reason}); ` +
          'skipping to the next message'
  }

  /** Advance the log's first position first, so that no reader accesses the files being deleted. */
  removeBelow(position: number, remove: (path: string) => void): void {
    for (;;) {
      const oldest = this.#files[0]
      if (oldest === undefined || fileEnd(oldest) > position) return
      this.#files.shift()
      this.#removedPosition = fileEnd(oldest)
      this.#close(oldest.path)
      remove(oldest.path)
    }
  }

  close(): void {
    for (const path of [...this.#open.keys()]) this.#close(path)
  }

  #knownFileAt(position: number): PlainLogFile | undefined {
    let low = 0
    let high = this.#files.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#files[middle]!.position <= position) low = middle + 1
      else high = middle
    }
    const file = this.#files[low - 1]
    return file !== undefined && position < fileEnd(file) ? file : undefined
  }

  /** A growing log gets new files all the time. */
  #addNewFiles(last: PlainLogFile | undefined): void {
    if (this.#growing === undefined) return
    const from = last === undefined ? this.#removedPosition : fileEnd(last)
    for (const file of plainLogFiles(this.#growing.directories)) {
      const newest = this.#files.at(-1)
      // A listing can miss a file that is created meanwhile, and still show the next.
      const skips = !this.isWholeLog && newest !== undefined && file.position > fileEnd(newest)
      if (file.position >= from && !skips) this.#files.push(file)
    }
  }

  #descriptorOf(path: string): number {
    const known = this.#open.get(path)
    this.#open.delete(path)
    const descriptor = known ?? withDescriptor(() => openSync(path, 'r'))
    this.#open.set(path, descriptor)
    for (const old of this.#open.keys()) {
      if (this.#open.size <= MAX_OPEN_FILES) break
      this.#close(old)
    }
    return descriptor
  }

  #close(path: string): void {
    const descriptor = this.#open.get(path)
    if (descriptor === undefined) return
    this.#open.delete(path)
    closeSync(descriptor)
  }
}
