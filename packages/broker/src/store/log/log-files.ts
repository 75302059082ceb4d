/** What the store needs of the files that hold the log. */
import { LedgerError } from '@ringledger/base'
import type { PlainLog } from '@ringledger/plain-log'

/**
 * `LogFileReader` of @ringledger/io fits; with a plain part `JoinedLog` of @ringledger/plain-log.
 */
export interface LogFiles {
  /**
   * Copies up to `maxBytes` of the log from `position` on, perhaps fewer; 0 when no file has them.
   */
  read(position: number, target: Buffer, offset: number, maxBytes: number): number
  /**
   * Reports that the bytes at `position` are not what was written, so that they are repaired; the
   * caller throws the error, LedgerError `CORRUPT`.
   */
  damaged?(position: number, reason: string): Error
  /** Files were deleted or replaced: closes what is open of them. */
  forget?(position: number): void
  /** The part of the log without entries around its messages. `read` gives its bytes, too. */
  readonly plain?: PlainLog
}

/** Bytes of the log are not what was written; they may be repaired. */
export class CorruptLogError extends LedgerError {
  constructor(files: LogFiles, position: number, reason: string) {
    const reported = files.damaged?.(position, reason)
    super('CORRUPT', reported?.message ?? `the log is damaged at position ${position} (${reason})`)
  }
}

/** What `read` returns, or `otherwise` if it comes upon damage, which is reported and repaired. */
export function orWhenCorrupt<T>(otherwise: T, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof CorruptLogError) return otherwise
    throw error
  }
}
