/**
 * Copies and hashes files in chunks, without blocking the event loop for long: a program may back
 * up the ledger that it is running.
 */
import { createHash } from 'node:crypto'
import { fsync, read, readSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { promisify } from 'node:util'
import { LedgerError, PRIVATE_FILE } from '@ringledger/base'
import { hasNoSpaceCode } from '../disk/disk.ts'

export const CHUNK_BYTES: number = 1024 ** 2
/** Limits dirty pages, whose writeback would delay the syncs of a replica on the same disk. */
const SYNC_EVERY_BYTES: number = 64 * 1024 ** 2

export const readAsync: typeof read.__promisify__ = promisify(read)
/** Under Yarn's Plug'n'Play, a `FileHandle` cannot sync. */
export const syncAsync: (descriptor: number) => Promise<void> = promisify(fsync)

export interface TransferOptions {
  /** `totalBytes` counts each pass over the data: copying and verifying. */
  readonly onProgress?: ((doneBytes: number, totalBytes: number) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

/** Reports progress, and stops the work once the signal has fired. */
export class Meter {
  readonly #options: TransferOptions
  readonly #totalBytes: number
  #doneBytes = 0

  constructor(options: TransferOptions, totalBytes: number) {
    this.#options = options
    this.#totalBytes = totalBytes
  }

  /** @throws LedgerError ABORTED */
  add(sizeBytes: number): void {
    this.#doneBytes += sizeBytes
    this.#options.onProgress?.(this.#doneBytes, this.#totalBytes)
    throwIfAborted(this.#options.signal)
  }
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted !== true) return
  throw new LedgerError('ABORTED', 'the operation was interrupted', { cause: signal.reason })
}

export interface Source {
  readonly path: string
  readonly descriptor: number
  /** How much of the file is read, from its start. */
  readonly sizeBytes: number
}

/** Returns the SHA-256 of `source`. @throws LedgerError CORRUPT if the file is too short */
export async function hashFile(
  source: Source,
  meter: Meter,
  onChunk?: (chunk: Buffer, position: number) => Promise<void>,
): Promise<string> {
  const hash = createHash('sha256')
  const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, source.sizeBytes))
  for (let position = 0; position < source.sizeBytes;) {
    const wantedBytes = Math.min(buffer.length, source.sizeBytes - position)
    const { bytesRead } = await readAsync(source.descriptor, buffer, 0, wantedBytes, position)
    if (bytesRead === 0) {
      const found = `${source.path} has ${position} bytes instead of ${source.sizeBytes}`
      throw new LedgerError('CORRUPT', found)
    }
    const chunk = buffer.subarray(0, bytesRead)
    hash.update(chunk)
    await onChunk?.(chunk, position)
    position += bytesRead
    meter.add(bytesRead)
  }
  return hash.digest('hex')
}

/**
 * Copies `source` to a new file of `lengthBytes`, in which zeros take no space. Its content is
 * durable on return. Returns the SHA-256 of the source.
 */
export async function copyFile(
  source: Source,
  path: string,
  lengthBytes: number,
  meter: Meter,
): Promise<string> {
  const target = await open(path, 'wx', PRIVATE_FILE)
  try {
    let unsyncedBytes = 0
    const sha256 = await hashFile(source, meter, async (chunk, position) => {
      if (chunk[0] === 0 && chunk.subarray(1).equals(chunk.subarray(0, -1))) return
      await writeFully(target, chunk, position)
      unsyncedBytes += chunk.length
      if (unsyncedBytes < SYNC_EVERY_BYTES) return
      await syncAsync(target.fd)
      unsyncedBytes = 0
    })
    await target.truncate(lengthBytes)
    await syncAsync(target.fd)
    return sha256
  } finally {
    await target.close()
  }
}

/** Writes a new file, whose content is durable on return. Returns its SHA-256. */
export async function writeNewFile(path: string, bytes: Buffer): Promise<string> {
  const target = await open(path, 'wx', PRIVATE_FILE)
  try {
    await writeFully(target, bytes, 0)
    await syncAsync(target.fd)
  } finally {
    await target.close()
  }
  return sha256Of(bytes)
}

export function sha256Of(content: Buffer | string): string {
  return createHash('sha256').update(content).digest('hex')
}

export async function writeFully(
  target: FileHandle,
  bytes: Uint8Array,
  position: number,
): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    done += (await target.write(bytes, done, bytes.length - done, position + done)).bytesWritten
  }
}

/** Reads up to `sizeBytes`; fewer only at the end of the file. */
export function readFully(
  descriptor: number,
  target: Uint8Array,
  offset: number,
  sizeBytes: number,
  position: number,
): number {
  let done = 0
  while (done < sizeBytes) {
    const count = readSync(descriptor, target, offset + done, sizeBytes - done, position + done)
    if (count === 0) break
    done += count
  }
  return done
}

/** Runs `work`, and turns failed system calls into LedgerError DISK_FULL or DISK_FAILED. */
export async function withDiskErrors<Result>(
  what: string,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work()
  } catch (error) {
    if ((error as NodeJS.ErrnoException | undefined)?.syscall === undefined) throw error
    const code = hasNoSpaceCode(error) ? 'DISK_FULL' : 'DISK_FAILED'
    throw new LedgerError(code, `${what} failed: ${(error as Error).message}`, { cause: error })
  }
}
