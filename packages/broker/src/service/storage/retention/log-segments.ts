/**
 * The log's segments as retention sees them: first the commit log files from before DLedger mode,
 * then the Raft log's segments; in plain mode only the plain log's files. Invariant: they are
 * deleted oldest first.
 */

import { join } from 'node:path'
import type { Disk } from '@ringledger/io/readers'
import { fileEnd, type PlainLog } from '@ringledger/plain-log'
import { offsetOfFileName } from '@ringledger/protocol'

export interface LogSegment {
  /** The position after its last byte. */
  readonly endPosition: number
  /** The time of its last change, according to its file system. */
  readonly modifiedMs: number
}

export interface LogSegments {
  /** Oldest first; the last one is being written. */
  list(): LogSegment[]
  /** The last end of a segment at or below `position`, or 0. It needs no listing of files. */
  endAtOrBelow(position: number): number
  /** Deletes the segments that end at or below `position`, perhaps with a delay. */
  removeBelow(position: number): void
  /** The deleted files of log, queues and key index that still count as used space. */
  pendingRemovals(): number
}

/** Other threads delete the files. */
export interface SegmentRemover {
  /** For the Raft log. */
  trim(position: number): void
  /** For a plain log. */
  readonly removeFile: (path: string) => void
  pendingRemovals(): number
}

/** For a broker in plain mode. */
export class PlainLogSegments implements LogSegments {
  readonly #plain: PlainLog
  readonly #disk: Disk
  readonly #remover: SegmentRemover

  constructor(plain: PlainLog, disk: Disk, remover: SegmentRemover) {
    this.#remover = remover
    this.#disk = disk
    this.#plain = plain
  }

  list(): LogSegment[] {
    return segmentsOf(this.#disk, this.#plain)
  }

  endAtOrBelow(position: number): number {
    return fileEndAtOrBelow(this.#plain, position)
  }

  removeBelow(position: number): void {
    this.#plain.removeBelow(position, this.#remover.removeFile)
  }

  pendingRemovals(): number {
    return this.#remover.pendingRemovals()
  }
}

export interface LogFileSegmentsDependencies {
  readonly disk: Disk
  /** Where the Raft log's segments lie. */
  readonly directory: string
  readonly segmentBytes: number
  readonly plain: PlainLog | undefined
  readonly remover: SegmentRemover
}

export class LogFileSegments implements LogSegments {
  readonly #dependencies: LogFileSegmentsDependencies

  constructor(dependencies: LogFileSegmentsDependencies) {
    this.#dependencies = dependencies
  }

  list(): LogSegment[] {
    const { disk, plain } = this.#dependencies
    return [...(plain === undefined ? [] : segmentsOf(disk, plain)), ...this.#dataSegments()]
  }

  endAtOrBelow(position: number): number {
    const { plain, segmentBytes } = this.#dependencies
    return plain !== undefined && position < plain.raftFirstPosition
      ? fileEndAtOrBelow(plain, position)
      : position - (position % segmentBytes)
  }

  removeBelow(position: number): void {
    const { plain, remover } = this.#dependencies
    plain?.removeBelow(position, remover.removeFile)
    if (plain === undefined || position > plain.raftFirstPosition) remover.trim(position)
  }

  pendingRemovals(): number {
    return this.#dependencies.remover.pendingRemovals()
  }

  #dataSegments(): LogSegment[] {
    const { disk, directory, segmentBytes } = this.#dependencies
    const segments: LogSegment[] = []
    for (const name of disk.list(directory)) {
      const firstPosition = offsetOfFileName(name)
      const stats = disk.stat(join(directory, name))
      if (firstPosition === undefined || stats === undefined) continue
      segments.push({ endPosition: firstPosition + segmentBytes, modifiedMs: stats.modifiedMs })
    }
    return segments
  }
}

function fileEndAtOrBelow(plain: PlainLog, position: number): number {
  return plain.files.map(fileEnd).findLast((end) => end <= position) ?? 0
}

function segmentsOf(disk: Disk, plain: PlainLog): LogSegment[] {
  return plain.files.map(({ path, position, sizeBytes }) => ({
    endPosition: position + sizeBytes,
    modifiedMs: disk.stat(path)?.modifiedMs ?? Number.POSITIVE_INFINITY,
  }))
}
