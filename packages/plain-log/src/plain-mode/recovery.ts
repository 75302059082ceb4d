/**
 * Recovers the plain commit log of a stopped store, so that appends can resume. Invariants: no
 * complete message is ever dropped, even after corruption. Bytes after the last message (a partial
 * message or stale file contents) are saved to another file and durably zeroed before new writes,
 * so that no reader mistakes them for a message.
 */
import { closeSync, fsyncSync, openSync, readSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  LedgerError,
  logEvent,
  makeDirectory,
  onDisk,
  onSync,
  PRIVATE_FILE,
  syncDirectory,
  writeFully,
} from '@ringledger/base'
import { fileNameOfOffset } from '@ringledger/protocol'
import { findMessagesEnd } from '../files/file-end.ts'
import { fileEnd, plainLogFiles } from '../files/file-list.ts'
import { ASIDE_DIRECTORY, keepUsedFiles, type Report } from '../files/used-files.ts'
import type { PlainLogFile } from '../plain-log.ts'

/** Plain data: it travels between threads. */
export interface PlainRecovered {
  readonly firstPosition: number
  /** Behind the last message; where the next file begins when the last one is full. */
  readonly endPosition: number
}

const PIECE_BYTES = 1024 * 1024

/** `directories`: storePathCommitLog. @throws LedgerError BAD_CONFIG, DISK_FAILED, DISK_FULL */
export function recoverPlainLog(
  directories: string,
  fileBytes: number,
  report: Report,
): PlainRecovered {
  for (const directory of directories.split(',')) {
    onDisk(`directory ${directory}`, () => makeDirectory(directory))
  }
  const files = plainLogFiles(directories)
  const used = keepUsedFiles(files, fileBytes, report)
  const last = used.at(-1)
  if (last === undefined) {
    // Positions are never reused.
    const position = Math.floor((files.at(-1)?.position ?? 0) / fileBytes) * fileBytes
    return { firstPosition: position, endPosition: position }
  }
  const endPosition = endOf(last, report)
  report(
    'info',
    `plain commit log: ${used.length} files from position ${used[0]!.position}; resuming at ${endPosition}`,
  )
  return { firstPosition: used[0]!.position, endPosition }
}

function endOf(file: PlainLogFile, report: Report): number {
  const { end, reason, isClosed } = findMessagesEnd(file)
  if (isClosed || end === fileEnd(file)) return fileEnd(file)
  if (reason !== 'unused') clear(file, end, reason, report)
  return end
}

function clear(file: PlainLogFile, end: number, reason: string, report: Report): void {
  const directory = join(dirname(file.path), ASIDE_DIRECTORY)
  const aside = join(directory, `${fileNameOfOffset(end)}.tail`)
  onDisk(`end of ${file.path}`, () => {
    const descriptor = openSync(file.path, 'r+')
    try {
      const from = end - file.position
      const to = lastUsed(descriptor, from, file.sizeBytes)
      makeDirectory(directory)
      keepAside(descriptor, from, to, aside)
      syncDirectory(directory)
      syncDirectory(dirname(file.path))
      fillZero(descriptor, from, to, file.path)
      onSync(`sync of ${file.path}`, () => fsyncSync(descriptor))
    } finally {
      closeSync(descriptor)
    }
  })
  logEvent(
    report,
    `${file.path}: moved invalid bytes after the last message, at position ${end}, to ${aside} ` +
      `(${reason}): an incomplete write or stale file contents`,
    'store.tail_discarded',
    { path: file.path, position: end },
  )
}

/** The position after the last non-zero byte in `[from, to)`. */
function lastUsed(descriptor: number, from: number, to: number): number {
  const piece = Buffer.alloc(PIECE_BYTES)
  let end = from
  for (let at = from; at < to;) {
    const count = readSync(descriptor, piece, 0, Math.min(PIECE_BYTES, to - at), at)
    if (count === 0) break
    for (let last = count - 1; last >= 0; last--) {
      if (piece[last] === 0) continue
      end = at + last + 1
      break
    }
    at += count
  }
  return end
}

function keepAside(descriptor: number, from: number, to: number, path: string): void {
  const copy = openSync(path, 'w', PRIVATE_FILE)
  try {
    const piece = Buffer.alloc(PIECE_BYTES)
    for (let at = from; at < to;) {
      const count = readSync(descriptor, piece, 0, Math.min(PIECE_BYTES, to - at), at)
      if (count === 0)
        throw new LedgerError('DISK_FAILED', `${path}: the log file shrank unexpectedly`)
      writeFully(copy, piece, 0, count, at - from, path)
      at += count
    }
    onSync(`sync of ${path}`, () => fsyncSync(copy))
  } finally {
    closeSync(copy)
  }
}

function fillZero(descriptor: number, from: number, to: number, path: string): void {
  const zeros = Buffer.alloc(PIECE_BYTES)
  for (let at = from; at < to; at += PIECE_BYTES) {
    writeFully(descriptor, zeros, 0, Math.min(PIECE_BYTES, to - at), at, path)
  }
}
