/**
 * Opening, reading and replacing whole files on a `Disk`. Invariant: after a crash, a
 * replaced file, or the backup of a text file, is complete.
 */
import { dirname } from 'node:path'
import { type EventLog, LedgerError } from '@ringledger/base'
import { type Disk, DiskError, type DiskFile, OpenMode } from './disk.ts'

export function withFile<Result>(
  disk: Disk,
  path: string,
  mode: OpenMode,
  use: (file: DiskFile) => Result,
): Result {
  const file = disk.open(path, mode)
  try {
    return use(file)
  } finally {
    file.close()
  }
}

/** Undefined if the file does not exist. */
export function openExisting(disk: Disk, path: string, mode: OpenMode): DiskFile | undefined {
  try {
    return disk.open(path, mode)
  } catch (error) {
    if (error instanceof DiskError && error.errno === 'ENOENT') return undefined
    throw error
  }
}

/** For reading and writing. An existing file keeps its content. */
export function openOrCreate(disk: Disk, path: string): DiskFile {
  return openExisting(disk, path, OpenMode.WRITE) ?? disk.open(path, OpenMode.CREATE)
}

/**
 * Like `file.sync`, but the code is DISK_FAILED also for lack of space: a failed sync may have
 * dropped the written pages, so the caller must not try again.
 */
export function syncOrFail(file: DiskFile): void {
  try {
    file.sync()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new LedgerError('DISK_FAILED', error.message, { cause: error })
  }
}

/** Undefined if the file does not exist. */
export function readFile(disk: Disk, path: string): Buffer | undefined {
  const file = openExisting(disk, path, OpenMode.READ)
  if (file === undefined) return undefined
  try {
    const bytes = Buffer.allocUnsafeSlow(file.sizeBytes())
    return bytes.subarray(0, file.readAt(bytes, 0, bytes.length, 0))
  } finally {
    file.close()
  }
}

/** Replaces the file through `<path>.tmp`, durably on return. Its directory must exist. */
export function replaceFile(disk: Disk, path: string, bytes: Uint8Array): void {
  disk.rename(writeDraft(disk, path, bytes), path)
  disk.syncDirectory(dirname(path))
}

/**
 * Like `replaceFile`; the previous text stays as `.bak`, as with Apache's config files. Creates the
 * directory if necessary.
 */
export function replaceText(disk: Disk, path: string, text: string): void {
  for (const _ of replaceTextInSteps(disk, path, [Buffer.from(text)]));
}

/**
 * `replaceText` that yields between two pieces of the text. Each piece is synced, so that no step
 * waits for more than one. No file stays open at a `yield`, so the caller may stop there.
 */
export function* replaceTextInSteps(
  disk: Disk,
  path: string,
  pieces: readonly [Uint8Array, ...Uint8Array[]],
): Generator<undefined, void> {
  disk.makeDirectory(dirname(path))
  const draft = yield* writeDraftInSteps(disk, path, pieces)
  if (disk.exists(path)) disk.rename(path, `${path}.bak`)
  else {
    // The first text gets a backup, too: the file may be corrupted before it is ever replaced.
    disk.rename(draft, `${path}.bak`)
    yield* writeDraftInSteps(disk, path, pieces)
  }
  disk.rename(draft, path)
  disk.syncDirectory(dirname(path))
}

function* writeDraftInSteps(
  disk: Disk,
  path: string,
  [first, ...rest]: readonly [Uint8Array, ...Uint8Array[]],
): Generator<undefined, string> {
  const draft = writeDraft(disk, path, first)
  let position = first.length
  for (const piece of rest) {
    yield
    withFile(disk, draft, OpenMode.WRITE, (file) => {
      file.writeAt(piece, 0, piece.length, position)
      file.syncMetadata()
    })
    position += piece.length
  }
  return draft
}

/**
 * Parses the file, or its `.bak` if the file is missing, empty or rejected by `parse`. Returns
 * undefined if neither exists.
 * @throws LedgerError CORRUPT if there is text but none of it is usable
 */
export function readText<Value>(
  disk: Disk,
  path: string,
  log: EventLog,
  parse: (text: string) => Value,
): Value | undefined {
  let failure: unknown
  for (const candidate of [path, `${path}.bak`]) {
    const text = readFile(disk, candidate)?.toString() ?? ''
    if (text === '') continue
    try {
      return parse(text)
    } catch (error) {
      failure = error
      log(`ignoring ${candidate}: ${String(error)}`, 'store.file_ignored', { path: candidate })
    }
  }
  if (failure === undefined) return undefined
  throw new LedgerError('CORRUPT', `neither ${path} nor its .bak can be read: ${String(failure)}`, {
    cause: failure,
  })
}

/** A draft that a crash left is removed first: it may have other permissions. */
function writeDraft(disk: Disk, path: string, bytes: Uint8Array): string {
  const draft = `${path}.tmp`
  if (disk.exists(draft)) disk.remove(draft)
  const file = disk.open(draft, OpenMode.CREATE)
  try {
    file.writeAt(bytes, 0, bytes.length, 0)
    file.syncMetadata()
  } finally {
    file.close()
  }
  return draft
}
