/** The store's interface to the log files. */
import { LedgerError } from '@ringledger/base'
import type { PlainLog } from '@ringledger/plain-log'
import type { SegmentFile } from '../cache/extent-cache.ts'

/** Implemented by `LogFileReader` of @ringledger/io and `JoinedLog` of @ringledger/plain-log. */
export interface LogFiles {
  /**
   * Copies up to `maxBytes` of the log from `position` on, perhaps fewer; 0 when no file has them.
   */
  read(position: number, target: Buffer, offset: number, maxBytes: number): number
  /**
   * Reports corruption at `position`, so that it is repaired. The caller throws the returned
   * LedgerError `CORRUPT`.
   */
  damaged?(position: number, reason: string): Error | undefined
  /** Closes the descriptors of files that were deleted or replaced. */
  forget?(position: number): void
  /** The part of the log whose messages have no entry headers. `read` also covers it. */
  readonly plain?: PlainLog | undefined
}

/** The file that has, or should have, a position of the log. It is not opened. */
export type LocateLog = (position: number) => SegmentFile | undefined

/**
 * The same files; `onRead` is called before every read. No descriptor stays open after a read of
 * uncommitted bytes: a new leader may have their segment deleted and written again.
 */
export function watchedFiles(
  files: LogFiles,
  log: { readonly committed: number },
  onRead: () => void,
): LogFiles {
  return {
    read(position, target, offset, maxBytes) {
      onRead()
      const { committed } = log
      try {
        return files.read(position, target, offset, maxBytes)
      } finally {
        if (position + maxBytes > committed) files.forget?.(committed)
      }
    },
    damaged: (position, reason) => files.damaged?.(position, reason),
    forget: (position) => files.forget?.(position),
    plain: files.plain,
  }
}

/** Bytes of the log are corrupt; a repair may restore them. */
export class CorruptLogError extends LedgerError {
  constructor(files: LogFiles, position: number, reason: string) {
    const reported = files.damaged?.(position, reason)
    super('CORRUPT', reported?.message ?? `the log is corrupt at position ${position} (${reason})`)
  }
}

/** The result of `read`, or `otherwise` if it hits corruption, which is reported for repair. */
export function orWhenCorrupt<T>(otherwise: T, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof CorruptLogError) return otherwise
    throw error
  }
}
