/**
 * The whole log of a store that has a plain part: the plain log's bytes, followed by the Raft log's
 * if there is one.
 */
import type { PlainLogReader } from './log-reader.ts'

/** The files of a Raft log; `LogFileReader` of @ringledger/io fits. */
export interface RaftFiles {
  read(position: number, target: Buffer, offset: number, maxBytes: number): number
  damaged?(position: number, reason: string): Error
  forget?(position: number): void
}

const NO_RAFT_FILES: RaftFiles = { read: () => 0 }

export class JoinedLog implements RaftFiles {
  readonly plain: PlainLogReader
  readonly #raft: RaftFiles

  /** `raft` is left out in plain mode. */
  constructor(plain: PlainLogReader, raft: RaftFiles = NO_RAFT_FILES) {
    this.plain = plain
    this.#raft = raft
  }

  read(position: number, target: Buffer, offset: number, maxBytes: number): number {
    const { plain } = this
    if (position < plain.raftFirstPosition) return plain.read(position, target, offset, maxBytes)
    return this.#raft.read(position, target, offset, maxBytes)
  }

  forget(position: number): void {
    this.#raft.forget?.(position)
  }

  /**
   * Peers repair the Raft log, but a plain log cannot be repaired, so the error has the location.
   */
  damaged(position: number, reason: string): Error {
    const { plain } = this
    if (position >= plain.raftFirstPosition) {
      return (
        this.#raft.damaged?.(position, reason) ??
        new Error(`corrupt at position ${position}: ${reason}`)
      )
    }
    const path = plain.fileAt(position)?.path ?? 'a missing file'
    const what = plain.isWholeLog ? 'the commit log' : 'the old commit log'
    return new Error(`${path}: ${what} is corrupt at position ${position} (${reason})`)
  }
}
