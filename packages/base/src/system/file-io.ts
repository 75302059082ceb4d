/**
 * Reads and writes whole ranges of files, and replaces files. Invariants: a short write is
 * continued; a failed call becomes a `DISK_FULL` or `DISK_FAILED` error that names the file; and
 * replacing a file is atomic across a crash.
 *
 * For configuration files and the migration of Apache's stores. Code that runs in the simulation
 * uses `Disk` of @ringledger/io instead.
 */

import {
  accessSync,
  chownSync,
  closeSync,
  constants,
  fchmodSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  realpathSync,
  renameSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { dirname, isAbsolute, relative, sep } from 'node:path'
import { LedgerError } from '../errors.ts'
import { retryWhileInUse, SYNC_ONLY_FLAGS } from '../platform.ts'
import { withDescriptor } from './descriptors.ts'
import { PRIVATE_FILE } from './private-files.ts'

/** Whether a call failed for lack of space, which an operator can free. */
export function isNoSpace(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException).code
  return code === 'DISK_FULL' || code === 'ENOSPC' || code === 'EDQUOT'
}

function diskError(what: string, error: unknown): LedgerError {
  if (error instanceof LedgerError) return error
  const code = isNoSpace(error) ? 'DISK_FULL' : 'DISK_FAILED'
  return new LedgerError(code, `${what}: ${(error as Error).message}`, { cause: error })
}

/** Runs a file call; its failure becomes a LedgerError `DISK_FULL` or `DISK_FAILED`. */
export function onDisk<Result>(what: string, call: () => Result): Result {
  try {
    return withDescriptor(call)
  } catch (error) {
    throw diskError(what, error)
  }
}

/**
 * Like `onDisk`, for a sync. The code is always `DISK_FAILED`, even for lack of space, because the
 * disk's contents are unknown after a failed sync.
 */
export function onSync(what: string, call: () => void): void {
  try {
    call()
  } catch (error) {
    throw new LedgerError('DISK_FAILED', `${what}: ${(error as Error).message}`, { cause: error })
  }
}

/** Writes all of `bytes[offset, offset + sizeBytes)` at `position`. */
export function writeFully(
  descriptor: number,
  bytes: Buffer,
  offset: number,
  sizeBytes: number,
  position: number,
  what: string,
): void {
  let done = 0
  try {
    while (done < sizeBytes) {
      done += writeSync(descriptor, bytes, offset + done, sizeBytes - done, position + done)
    }
  } catch (error) {
    throw diskError(what, error)
  }
}

/** Reads up to `sizeBytes`; fewer only at the end of the file. */
export function readFully(
  descriptor: number,
  target: Buffer,
  offset: number,
  sizeBytes: number,
  position: number,
  what: string,
): number {
  let done = 0
  try {
    while (done < sizeBytes) {
      const count = readSync(descriptor, target, offset + done, sizeBytes - done, position + done)
      if (count === 0) break
      done += count
    }
  } catch (error) {
    throw diskError(what, error)
  }
  return done
}

/** Makes new, renamed and removed names in a directory durable. */
export function syncDirectory(path: string): void {
  onDisk(`sync of directory ${path}`, () => {
    const descriptor = openSync(path, SYNC_ONLY_FLAGS)
    try {
      fsyncSync(descriptor)
    } finally {
      closeSync(descriptor)
    }
  })
}

/**
 * Writes a whole file. Its bytes are durable on return, its name only after `syncDirectory`. `mode`
 * sets its permissions, whatever the umask; without it a new file is private.
 * @throws LedgerError DISK_FULL or DISK_FAILED; any part may have been written
 */
function writeSynced(path: string, bytes: Buffer, mode?: number): void {
  const what = `write of ${path}`
  const descriptor = onDisk(what, () => openSync(path, 'w', mode ?? PRIVATE_FILE))
  try {
    writeFully(descriptor, bytes, 0, bytes.length, 0, what)
    onDisk(what, () => {
      if (mode !== undefined) fchmodSync(descriptor, mode)
      fsyncSync(descriptor)
    })
  } finally {
    closeSync(descriptor)
  }
}

/**
 * Replaces the content of a file through `<path>.tmp`, durably on return. Its directory must exist.
 * @throws LedgerError DISK_FULL or DISK_FAILED; the file is the old one then, or the new one whose
 *   name may not last
 */
export function replaceFile(path: string, bytes: Buffer, mode?: number): void {
  const draft = `${path}.tmp`
  writeSynced(draft, bytes, mode)
  onDisk(`write of ${path}`, () => retryWhileInUse(() => renameSync(draft, path)))
  syncDirectory(dirname(path))
}

/**
 * Durably replaces the contents of an operator's file, preserving its owner, permissions and links
 * to it. A file that cannot be renamed over, such as a single file mounted into a container, is
 * overwritten in place, so a crash at that moment can corrupt it.
 * @throws LedgerError DISK_FULL or DISK_FAILED; the file is unchanged unless overwritten in place
 */
export function rewriteFile(path: string, bytes: Buffer): void {
  const what = `write of ${path}`
  const place = onDisk(what, () => realpathSync(path))
  const { mode, uid, gid } = onDisk(what, () => {
    // As its owner, one can exchange a file that must not be written.
    accessSync(place, constants.W_OK)
    return statSync(place)
  })
  const draft = `${place}.tmp`
  try {
    writeSynced(draft, bytes, mode & 0o777)
    chownSync(draft, uid, gid)
    retryWhileInUse(() => renameSync(draft, place))
  } catch (error) {
    unlinkIfThere(draft)
    if (isNoSpace(error)) throw diskError(what, error)
    overwrite(place, bytes, what)
  }
  syncDirectory(dirname(place))
}

function overwrite(path: string, bytes: Buffer, what: string): void {
  const descriptor = onDisk(what, () => openSync(path, 'r+'))
  try {
    writeFully(descriptor, bytes, 0, bytes.length, 0, what)
    onDisk(what, () => {
      ftruncateSync(descriptor, bytes.length)
      fsyncSync(descriptor)
    })
  } finally {
    closeSync(descriptor)
  }
}

function unlinkIfThere(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // It was never made.
  }
}

/** Whether `path` is `directory` or inside it. */
export function isWithin(path: string, directory: string): boolean {
  const relativePath = relative(directory, path)
  return relativePath !== '..' && !relativePath.startsWith(`..${sep}`) && !isAbsolute(relativePath)
}
