/**
 * Fetches the missing part of the old commit log from peers. Invariants: a file joins the log only
 * when it is complete and its digest matches the reference. Until then it is staged in
 * `ringledger-incoming`, where a later start resumes. An existing file is replaced only by one of
 * which it is a prefix.
 */
import {
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import {
  LedgerError,
  type LogSink,
  logEvent,
  makeDirectory,
  onDisk,
  onSync,
  PRIVATE_FILE,
  syncDirectory,
  writeFully,
} from '@ringledger/base'
import { directoryFor } from '@ringledger/plain-log'
import { PLAIN_LOG_BLANK_BYTES, writePlainLogBlank } from '@ringledger/protocol'
import type { FileReport, StoreReport } from '../check/report.ts'
import { surveyFile } from '../check/survey.ts'
import type { CopyState } from './copy.ts'
import { MAX_READ_BYTES } from './copy-messages.ts'

const INCOMING = 'ringledger-incoming'
const MAX_ATTEMPTS = 3

export interface CompletionOptions {
  /** storePathCommitLog; several are joined by commas. */
  readonly directories: string
  readonly reference: CopyState
  readonly own: StoreReport
  /** Reads from a copy that is equal to the reference; waits until a peer with one is connected. */
  read(position: number, sizeBytes: number): Promise<Buffer>
  onProgress(doneBytes: number, totalBytes: number): void
  log: LogSink
}

/**
 * @throws LedgerError CORRUPT when a file never arrives with the right digest; DISK_FULL,
 * DISK_FAILED
 */
export async function completeCopy(options: CompletionOptions): Promise<void> {
  const { reference, own } = options
  const missing = reference.report.files.filter((file) => {
    const ownFile = own.files.find(({ offset }) => offset === file.offset)
    const isThere = ownFile?.endOffset === file.endOffset && ownFile.digest === file.digest
    return file.messages > 0 && !isThere
  })
  const totalBytes = missing.reduce((sum, file) => sum + dataBytes(file), 0)
  let doneBytes = 0
  for (const file of missing) {
    const before = doneBytes
    const ownFile = own.files.find(({ offset }) => offset === file.offset)
    await completeFile(options, file, ownFile, (bytes) => {
      options.onProgress(before + bytes, totalBytes)
    })
    doneBytes += dataBytes(file)
  }
}

/** Removes the leftovers of a start that was interrupted between the last file and its cleanup. */
export function removeIncoming(directories: string): void {
  for (const directory of directories.split(',')) {
    const incoming = join(directory, INCOMING)
    onDisk(`removal of ${incoming}`, () => rmSync(incoming, { recursive: true, force: true }))
  }
}

async function completeFile(
  options: CompletionOptions,
  file: FileReport,
  ownFile: FileReport | undefined,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const directory = directoryFor(options.directories, file.name)
  const incoming = join(directory, INCOMING)
  onDisk(`creation of ${incoming}`, () => makeDirectory(incoming))
  const path = join(incoming, file.name)
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    begin(directory, path, file, ownFile)
    await fetchRemainder(options, path, file, onBytes)
    const found = await surveyFile({ path, offset: file.offset, digestAt: [] })
    if (found.endOffset === file.endOffset && found.digest === file.digest) {
      settle(directory, path, options.reference.modifiedMs[file.name])
      return
    }
    rmSync(path)
    logEvent(
      options.log,
      `digest mismatch in ${file.name}; fetching it again`,
      'migration.digest_mismatch',
      { path },
    )
  }
  throw new LedgerError(
    'CORRUPT',
    `${file.name} of the old commit log had a digest mismatch in ${MAX_ATTEMPTS} transfers: nothing ` +
      "was changed on this replica; check the network and the peers' copies",
  )
}

/**
 * Starts with a copy of this replica's part of the file. From then on, the file's length is the
 * transfer's progress.
 */
function begin(
  directory: string,
  path: string,
  file: FileReport,
  ownFile: FileReport | undefined,
): void {
  onDisk(`staging of ${path}`, () => {
    if (existsSync(path) && statSync(path).size <= dataBytes(file)) return
    const temporary = `${path}.tmp`
    if (ownFile !== undefined && ownFile.endOffset <= file.endOffset) {
      copyFileSync(join(directory, file.name), temporary, constants.COPYFILE_FICLONE)
      truncateSync(temporary, dataBytes(ownFile))
    } else closeSync(openSync(temporary, 'w', PRIVATE_FILE))
    renameSync(temporary, path)
  })
}

async function fetchRemainder(
  { read }: CompletionOptions,
  path: string,
  file: FileReport,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const end = dataBytes(file)
  const descriptor = onDisk(`opening ${path}`, () => openSync(path, 'r+'))
  try {
    let done = statSync(path).size
    while (done < end) {
      onBytes(done)
      const bytes = await read(file.offset + done, Math.min(MAX_READ_BYTES, end - done))
      writeFully(descriptor, bytes, 0, bytes.length, done, `writing ${path}`)
      done += bytes.length
    }
    onBytes(done)
    onDisk(`end of ${path}`, () => ftruncateSync(descriptor, file.sizeBytes))
    // The legacy log's last file is padded during migration, on every replica.
    if (file.end !== 'unused' && file.sizeBytes - end >= PLAIN_LOG_BLANK_BYTES) {
      const padding = Buffer.alloc(PLAIN_LOG_BLANK_BYTES)
      writePlainLogBlank(padding, 0, file.sizeBytes - end)
      writeFully(descriptor, padding, 0, PLAIN_LOG_BLANK_BYTES, end, `end of ${path}`)
    }
    onSync(`sync of ${path}`, () => fsyncSync(descriptor))
  } finally {
    closeSync(descriptor)
  }
}

/** Keeps the time of the file's last change: retention decides by it. */
function settle(directory: string, path: string, modifiedMs: number | undefined): void {
  onDisk(`installation of ${path}`, () => {
    if (modifiedMs !== undefined) utimesSync(path, modifiedMs / 1000, modifiedMs / 1000)
    renameSync(path, join(directory, basename(path)))
    syncDirectory(directory)
  })
}

function dataBytes(file: FileReport): number {
  return file.endOffset - file.offset
}
