/**
 * The store's interface to a commit log in RocketMQ's own layout: consecutive messages without Raft
 * entry headers. This is either a broker group's pre-DLedger log, which ends where the Raft log
 * begins, or the entire, growing log of a broker in plain mode.
 */

export interface PlainLog {
  /** Plain mode: there is no Raft log, and this one grows. */
  readonly isWholeLog: boolean
  /** The start of the oldest retained file; the end of the log if there is none. */
  readonly firstPosition: number
  /** Positions below this are readable. */
  readonly endPosition: number
  /** The start of the Raft log; in plain mode, higher than any position. */
  readonly raftFirstPosition: number
  /** The files that are left, oldest first. */
  readonly files: readonly PlainLogFile[]
  /** Copies up to `maxBytes`, not beyond the file's end; 0 where no file is. */
  read(position: number, target: Uint8Array, offset: number, maxBytes: number): number
  /** A new walk over the log's messages. */
  walk(): PlainWalk
  /** A line for the operator about a part without a message; '' when it was reported before. */
  describeGap(from: number, to: number, reason: string): string
  /** Forgets the files that end at or below `position`, and passes them to `remove`, oldest first. */
  removeBelow(position: number, remove: (path: string) => void): void
  close(): void
}

export interface PlainLogFile {
  readonly path: string
  /** Of its first byte. */
  readonly position: number
  readonly sizeBytes: number
}

/** A cursor over the log. The fields describe the record found by the last step. */
export interface PlainWalk {
  /** `position` is below the log's end. */
  look(position: number): void
  /**
   * `blank`: valid padding at the end of a file. `gap`: invalid bytes up to the next message or the
   * end of the file, or a missing file.
   */
  readonly kind: 'message' | 'blank' | 'gap'
  readonly sizeBytes: number
  /** For a message, `bytes` contains it at `offset`, complete and verified. */
  readonly bytes: Buffer
  readonly view: DataView
  readonly offset: number
  /** Why a gap is one; `unused`: only zeros up to the end of the file. */
  readonly reason: string
}
