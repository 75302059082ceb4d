/**
 * Takes over the commit log from before DLedger mode when a broker starts, exactly as Apache's
 * broker does. If there is a Raft log, the position of its first file says where the old log ends.
 * If there is none, the old log's last file is closed with a blank, and the Raft log will begin
 * behind that file. Owns the invariant that no message is ever changed or dropped: the only bytes
 * that are written are the 8 of that blank, behind the last message. After a crash at any point the
 * next start does the same again.
 */
import { closeSync, fsyncSync, openSync, readSync } from 'node:fs'
import { LedgerError, logEvent } from '@ringledger/base'
import { onDisk, onSync, writeFully } from '@ringledger/base/internal'
import { NodeDisk, type StoreConfig, storeLayout } from '@ringledger/io'
import { PLAIN_LOG_BLANK_BYTES, writePlainLogBlank } from '@ringledger/protocol'
import { findMessagesEnd, hasMessage } from '../files/file-end.ts'
import { fileEnd, plainLogFiles } from '../files/file-list.ts'
import { keepUsedFiles, type Report } from '../files/used-files.ts'
import type { PlainLogFile } from '../plain-log.ts'

/** The old commit log of a group. Plain data, because it travels to the broker thread. */
export interface OldLog {
  /** The files below the Raft log, oldest first; empty without an old log. */
  readonly files: readonly PlainLogFile[]
  /** Where these files end and the Raft log begins; 0 without an old log. */
  readonly raftFirstPosition: number
}

export const NO_OLD_LOG: OldLog = { files: [], raftFirstPosition: 0 }

/**
 * `directories`: storePathCommitLog; several are joined by commas, as RocketMQ has it. `config`
 * describes the Raft log. @throws LedgerError BAD_CONFIG when the two logs do not fit together,
 * BAD_REQUEST when another process has the store
 */
export function migrateOldLog(directories: string, config: StoreConfig, report: Report): OldLog {
  const files = plainLogFiles(directories)
  if (files.length === 0) return NO_OLD_LOG
  const layout = storeLayout(config)
  const disk = new NodeDisk()
  disk.makeDirectory(layout.directory)
  const lock = disk.lock(layout.lockPath)
  try {
    const [raft] = plainLogFiles(layout.dataDirectory)
    return raft === undefined
      ? closeOldLog(files, layout.segmentBytes, report)
      : filesBelow(files, raft.position, report)
  } finally {
    lock.release()
  }
}

/** There is a Raft log already. */
function filesBelow(
  files: readonly PlainLogFile[],
  raftFirstPosition: number,
  report: Report,
): OldLog {
  const beyond = files.find((file) => file.position >= raftFirstPosition && hasMessage(file))
  if (beyond !== undefined) {
    throw new LedgerError(
      'BAD_CONFIG',
      `${beyond.path} holds messages, but the Raft log begins at ${raftFirstPosition}: a broker ` +
        'without DLedger wrote to this store after it had joined its group, and both cannot be ' +
        'served. Restore one of the two from a copy; nothing was changed',
    )
  }
  const below = files.filter((file) => file.position < raftFirstPosition)
  const last = below.at(-1)
  if (last === undefined) return NO_OLD_LOG
  if (fileEnd(last) !== raftFirstPosition) {
    logEvent(
      report,
      `the old commit log ends at ${fileEnd(last)}, but the Raft log begins at ` +
        `${raftFirstPosition}: the files between are missing, and so are their messages`,
      'store.messages_missing',
      { position: fileEnd(last) },
    )
  }
  return { files: below, raftFirstPosition }
}

/** There is no Raft log yet. It will begin where the old log's last file ends. */
function closeOldLog(files: readonly PlainLogFile[], segmentBytes: number, report: Report): OldLog {
  if (!files.some(hasMessage)) return NO_OLD_LOG
  const used = keepUsedFiles(files, segmentBytes, report)
  const last = used.at(-1)!
  closeFile(last, report)
  const raftFirstPosition = fileEnd(last)
  report(
    'info',
    `migrating the old commit log: ${used.length} files from position ${used[0]!.position}; ` +
      `the Raft log begins at ${raftFirstPosition}`,
  )
  return { files: used, raftFirstPosition }
}

/** Writes the blank behind the last message, unless it is there. */
function closeFile(file: PlainLogFile, report: Report): void {
  const { end, reason, isClosed } = findMessagesEnd(file)
  const leftBytes = fileEnd(file) - end
  if (isClosed || leftBytes < PLAIN_LOG_BLANK_BYTES) return
  const at = end - file.position
  const blank = Buffer.alloc(PLAIN_LOG_BLANK_BYTES)
  onDisk(`end of ${file.path}`, () => {
    const descriptor = openSync(file.path, 'r+')
    try {
      if (reason !== 'unused') {
        readSync(descriptor, blank, 0, PLAIN_LOG_BLANK_BYTES, at)
        logEvent(
          report,
          `${file.path}: ignoring invalid bytes after the last message, at position ${end} ` +
            `(${reason}; ${blank.toString('hex')}…): an incomplete write or stale file contents`,
          'store.tail_discarded',
          { path: file.path, position: end },
        )
      }
      writePlainLogBlank(blank, 0, leftBytes)
      writeFully(descriptor, blank, 0, PLAIN_LOG_BLANK_BYTES, at, 'old commit log')
      onSync(`sync of ${file.path}`, () => fsyncSync(descriptor))
    } finally {
      closeSync(descriptor)
    }
  })
}
