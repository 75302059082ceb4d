/**
 * Determines which files of a plain log are in use, and removes the others before the log is
 * opened. Invariant: a file that contains a message is never moved or deleted.
 */
import { renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import {
  LedgerError,
  type LogSink,
  logEvent,
  makeDirectory,
  onDisk,
  syncDirectory,
} from '@ringledger/base'
import type { PlainLogFile } from '../plain-log.ts'
import { hasMessage, isUnused } from './file-end.ts'

export type Report = LogSink

/** Keeps bytes that are not served. RocketMQ ignores directories beside its files. */
export const ASIDE_DIRECTORY = 'ringledger-aside'

/**
 * The files up to the last one that holds a message, oldest first. Those behind it were made in
 * advance and are cleared away, unless a file that is in use has a wrong size. @throws LedgerError
 * BAD_CONFIG
 */
export function keepUsedFiles(
  files: readonly PlainLogFile[],
  fileBytes: number,
  report: Report,
): readonly PlainLogFile[] {
  const usedFiles = files.findLastIndex(hasMessage) + 1
  const used = files.slice(0, usedFiles)
  checkSizes(used, fileBytes)
  for (const file of files.slice(usedFiles)) clearAway(file, report)
  return used
}

function checkSizes(files: readonly PlainLogFile[], fileBytes: number): void {
  const wrong = files.find(
    ({ position, sizeBytes }) => sizeBytes !== fileBytes || position % fileBytes !== 0,
  )
  if (wrong === undefined) return
  throw new LedgerError(
    'BAD_CONFIG',
    `${wrong.path} has ${wrong.sizeBytes} bytes, but mappedFileSizeCommitLog is ${fileBytes}: set ` +
      "it to the old broker's value; all files of a log must have that size; nothing was changed",
  )
}

function clearAway(file: PlainLogFile, report: Report): void {
  const directory = dirname(file.path)
  onDisk(`cleanup of ${file.path}`, () => {
    if (isUnused(file)) {
      rmSync(file.path)
      report('info', `removed the unused preallocated file ${file.path}`)
    } else {
      makeDirectory(join(directory, ASIDE_DIRECTORY))
      const aside = join(directory, ASIDE_DIRECTORY, basename(file.path))
      renameSync(file.path, aside)
      logEvent(
        report,
        `moved ${file.path} to ${aside}: it follows the last message and contains none`,
        'store.tail_discarded',
        { path: file.path },
      )
    }
    syncDirectory(directory)
  })
}
