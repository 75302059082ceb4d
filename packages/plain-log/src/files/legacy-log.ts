/**
 * Migrates a pre-DLedger commit log at broker startup, exactly as Apache's broker does. If a Raft
 * log exists, the position of its first file is the end of the legacy log. Otherwise the legacy
 * log's last file is closed with padding, and the Raft log begins after that file. Invariant: no
 * message is ever changed or dropped; only the 8 bytes of that padding header are written, after
 * the last message. Idempotent after a crash at any point.
 */
import { closeSync, fsyncSync, openSync, readSync } from 'node:fs'
import { LedgerError, logEvent, onDisk, onSync, writeFully } from '@ringledger/base'
import { NodeDisk, type StoreConfig, storeLayout } from '@ringledger/io/readers'
import { PLAIN_LOG_BLANK_BYTES, writePlainLogBlank } from '@ringledger/protocol'
import type { PlainLogFile } from '../plain-log.ts'
import { findMessagesEnd, hasMessage } from './file-end.ts'
import { fileEnd, plainLogFiles } from './file-list.ts'
import { keepUsedFiles, type Report } from './used-files.ts'

/** The old commit log of a broker group. Plain data, because it is sent to the broker thread. */
export interface LegacyLog {
  /** The files below the Raft log, oldest first; empty without an legacy log. */
  readonly files: readonly PlainLogFile[]
  /** The end of these files and the start of the Raft log; 0 without an legacy log. */
  readonly raftFirstPosition: number
}

export const NO_LEGACY_LOG: LegacyLog = { files: [], raftFirstPosition: 0 }

/**
 * `directories`: storePathCommitLog; several are joined by commas, as RocketMQ has it. `config`
 * describes the Raft log. @throws LedgerError BAD_CONFIG when the two logs do not fit together,
 * BAD_REQUEST when another process has the store
 */
export function migrateLegacyLog(
  directories: string,
  config: StoreConfig,
  report: Report,
): LegacyLog {
  const files = plainLogFiles(directories)
  if (files.length === 0) return NO_LEGACY_LOG
  const layout = storeLayout(config)
  const disk = new NodeDisk()
  disk.makeDirectory(layout.directory)
  const lock = disk.lock(layout.lockPath)
  try {
    const [raft] = plainLogFiles(layout.dataDirectory)
    return raft === undefined
      ? closeLegacyLog(files, layout.segmentBytes, report)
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
): LegacyLog {
  const beyond = files.find((file) => file.position >= raftFirstPosition && hasMessage(file))
  if (beyond !== undefined) {
    throw new LedgerError(
      'BAD_CONFIG',
      `${beyond.path} contains messages, but the Raft log begins at ${raftFirstPosition}: a broker ` +
        'without DLedger wrote to this store after it had joined its broker group, and only one ' +
        'of the two logs can be served. Restore one of them from a copy; nothing was changed',
    )
  }
  const below = files.filter((file) => file.position < raftFirstPosition)
  const last = below.at(-1)
  if (last === undefined) return NO_LEGACY_LOG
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

/** There is no Raft log yet. It will begin at the end of the legacy log's last file. */
function closeLegacyLog(
  files: readonly PlainLogFile[],
  segmentBytes: number,
  report: Report,
): LegacyLog {
  if (!files.some(hasMessage)) return NO_LEGACY_LOG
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

/** Writes the padding after the last message, unless it exists. */
function closeFile(file: PlainLogFile, report: Report): void {
  const { end, reason, isClosed } = findMessagesEnd(file)
  const leftBytes = fileEnd(file) - end
  if (isClosed || leftBytes < PLAIN_LOG_BLANK_BYTES) return
  const at = end - file.position
  const padding = Buffer.alloc(PLAIN_LOG_BLANK_BYTES)
  onDisk(`end of ${file.path}`, () => {
    const descriptor = openSync(file.path, 'r+')
    try {
      if (reason !== 'unused') {
        readSync(descriptor, padding, 0, PLAIN_LOG_BLANK_BYTES, at)
        logEvent(
          report,
          `${file.path}: ignoring invalid bytes after the last message, at position ${end} ` +
            `(${reason}; ${padding.toString('hex')}…): an incomplete write or stale file contents`,
          'store.tail_discarded',
          { path: file.path, position: end },
        )
      }
      writePlainLogBlank(padding, 0, leftBytes)
      writeFully(descriptor, padding, 0, PLAIN_LOG_BLANK_BYTES, at, 'old commit log')
      onSync(`sync of ${file.path}`, () => fsyncSync(descriptor))
    } finally {
      closeSync(descriptor)
    }
  })
}
