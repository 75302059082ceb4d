/**
 * The real disk. It uses the synchronous calls of `node:fs`, because the tail latency of fdatasync
 * is ten times higher in libuv's thread pool than on a dedicated thread.
 */
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  read,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  utimesSync,
  writeSync,
  writevSync,
} from 'node:fs'
import { dirname } from 'node:path'
import {
  IS_LINUX,
  IS_WINDOWS,
  LedgerError,
  makeDirectory,
  PRIVATE_FILE,
  retryWhileInUse,
  SYNC_ONLY_FLAGS,
  SYNCED_WRITE_FLAG,
  UNCACHED_FLAG,
  withDescriptor,
} from '@ringledger/base'
import {
  BLOCK_BYTES,
  type DirectFile,
  type Disk,
  DiskError,
  type DiskFile,
  type DiskStats,
  OpenMode,
  REJECTED_CODES,
  type StoreLock,
} from './disk.ts'
import { diskUsage, STAT_BLOCK_BYTES } from './disk-usage.ts'
import { lockStore } from './lock.ts'
import type { Reclaimer } from './reclaimer.ts'
import { syncOrFail } from './whole-files.ts'

/** NFS and FUSE rename a file that is deleted while it is open, and a crash leaves it behind. */
const DELETED_WHILE_OPEN = /^\.(nfs|fuse_hidden)[\da-f]+$/i

const OPEN_FLAGS: Record<OpenMode, string | number> = {
  [OpenMode.READ]: 'r',
  [OpenMode.READ_BLOCKS]: constants.O_RDONLY | UNCACHED_FLAG,
  [OpenMode.WRITE]: 'r+',
  [OpenMode.WRITE_SYNCED]: constants.O_WRONLY | (SYNCED_WRITE_FLAG ?? 0),
  [OpenMode.CREATE]: 'wx+',
}

function attempt<Result>(operation: string, path: string, call: () => Result): Result {
  try {
    return withDescriptor(call)
  } catch (error) {
    throw toDiskError(operation, path, error)
  }
}

function changeName(operation: string, path: string, change: () => void): void {
  attempt(operation, path, () => retryWhileInUse(change))
}

function toDiskError(operation: string, path: string, error: unknown): DiskError {
  const errno = (error as NodeJS.ErrnoException).code ?? 'UNKNOWN'
  return new DiskError(operation, path, errno, (error as Error).message)
}

class NodeDiskFile implements DiskFile {
  readonly path: string
  readonly #descriptor: number

  constructor(path: string, descriptor: number) {
    this.path = path
    this.#descriptor = descriptor
  }

  writeAt(bytes: Uint8Array, offset: number, sizeBytes: number, position: number): void {
    let done = 0
    try {
      while (done < sizeBytes) {
        done += writeSync(this.#descriptor, bytes, offset + done, sizeBytes - done, position + done)
      }
    } catch (error) {
      throw toDiskError('write', this.path, error)
    }
  }

  readAt(target: Uint8Array, offset: number, sizeBytes: number, position: number): number {
    let done = 0
    try {
      while (done < sizeBytes) {
        const count = readSync(
          this.#descriptor,
          target,
          offset + done,
          sizeBytes - done,
          position + done,
        )
        if (count === 0) break
        done += count
      }
    } catch (error) {
      throw toDiskError('read', this.path, error)
    }
    return done
  }

  async readAtAsync(
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
    position: number,
  ): Promise<number> {
    let done = 0
    while (done < sizeBytes) {
      const count = await this.#readOnce(target, offset + done, sizeBytes - done, position + done)
      if (count === 0) break
      done += count
    }
    return done
  }

  sync(): void {
    attempt('fdatasync', this.path, () => fdatasyncSync(this.#descriptor))
  }

  syncMetadata(): void {
    attempt('fsync', this.path, () => fsyncSync(this.#descriptor))
  }

  setLength(sizeBytes: number): void {
    attempt('truncate', this.path, () => ftruncateSync(this.#descriptor, sizeBytes))
  }

  sizeBytes(): number {
    return attempt('stat', this.path, () => fstatSync(this.#descriptor).size)
  }

  close(): void {
    attempt('close', this.path, () => closeSync(this.#descriptor))
  }

  #readOnce(
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
    position: number,
  ): Promise<number> {
    return new Promise((resolve, reject) => {
      read(this.#descriptor, target, offset, sizeBytes, position, (error, count) => {
        if (error) reject(toDiskError('read', this.path, error))
        else resolve(count)
      })
    })
  }
}

/** `OpenMode.WRITE_SYNCED` where no flag provides it. */
class SyncAfterWriteFile extends NodeDiskFile {
  override writeAt(...write: Parameters<DiskFile['writeAt']>): void {
    super.writeAt(...write)
    syncOrFail(this)
  }
}

class NodeDirectFile implements DirectFile {
  readonly blockBytes: number = BLOCK_BYTES
  readonly #path: string
  readonly #descriptor: number

  constructor(path: string, descriptor: number) {
    this.#path = path
    this.#descriptor = descriptor
  }

  write(parts: readonly Uint8Array[], position: number): boolean {
    let rest = parts
    let at = position
    try {
      for (;;) {
        const count = writevSync(this.#descriptor, rest, at)
        at += count
        rest = remainingParts(rest, count)
        if (rest.length === 0) return true
        if (count === 0 || count % BLOCK_BYTES !== 0) return false
      }
    } catch (error) {
      if (REJECTED_CODES.has((error as NodeJS.ErrnoException).code ?? '')) return false
      throw toDiskError('direct write', this.#path, error)
    }
  }

  close(): void {
    attempt('close', this.#path, () => closeSync(this.#descriptor))
  }
}

/** The part of `parts` that comes after the first `count` bytes. */
function remainingParts(parts: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  const rest: Uint8Array[] = []
  let skip = count
  for (const part of parts) {
    if (skip < part.length) rest.push(skip > 0 ? part.subarray(skip) : part)
    skip = Math.max(0, skip - part.length)
  }
  return rest
}

/**
 * Without statx, Node.js reports the change time as the birth time. Files in /proc have no birth
 * time, so they reveal which one is reported.
 */
function reportsBirthTimes(): boolean {
  return statSync('/proc/self', { throwIfNoEntry: false })?.birthtimeMs === 0
}

export class NodeDisk implements Disk {
  readonly #reclaimer: Reclaimer | undefined

  /** Without a reclaimer, every removal frees its space at once. */
  constructor(reclaimer?: Reclaimer) {
    this.#reclaimer = reclaimer
  }

  open(path: string, mode: OpenMode): DiskFile {
    const descriptor = attempt('open', path, () => openSync(path, OPEN_FLAGS[mode], PRIVATE_FILE))
    return mode === OpenMode.WRITE_SYNCED && SYNCED_WRITE_FLAG === undefined
      ? new SyncAfterWriteFile(path, descriptor)
      : new NodeDiskFile(path, descriptor)
  }

  openDirect(path: string): DirectFile | undefined {
    if (SYNCED_WRITE_FLAG === undefined) return undefined
    const flags = constants.O_RDWR | UNCACHED_FLAG | SYNCED_WRITE_FLAG
    try {
      return new NodeDirectFile(
        path,
        withDescriptor(() => openSync(path, flags)),
      )
    } catch (error) {
      if (REJECTED_CODES.has((error as NodeJS.ErrnoException).code ?? '')) return undefined
      throw toDiskError('open', path, error)
    }
  }

  exists(path: string): boolean {
    return existsSync(path)
  }

  stat(path: string): DiskStats | undefined {
    const stats = attempt('stat', path, () => statSync(path, { throwIfNoEntry: false }))
    if (stats === undefined) return undefined
    return {
      isDirectory: stats.isDirectory(),
      sizeBytes: stats.size,
      allocatedBytes: stats.blocks * STAT_BLOCK_BYTES,
      modifiedMs: stats.mtimeMs,
    }
  }

  setModifiedMs(path: string, modifiedMs: number): void {
    attempt('utimes', path, () => utimesSync(path, modifiedMs / 1000, modifiedMs / 1000))
  }

  /**
   * The time of creation where Linux reports one: no copy can set it, whereas inode numbers are
   * reused at once and change with each mount of some file systems.
   */
  fingerprint(path: string): string {
    const { birthtimeNs, ino } = attempt('stat', path, () => statSync(path, { bigint: true }))
    // NTFS counts the reuses of a file's number in it, and lets programs set the time of creation.
    if (IS_WINDOWS) return `inode-${ino}`
    if (!IS_LINUX) return `${ino}-${birthtimeNs}`
    return birthtimeNs > 0n && reportsBirthTimes() ? `born-${birthtimeNs}` : `inode-${ino}`
  }

  uniqueId(): string {
    return randomBytes(8).toString('hex')
  }

  list(directory: string): string[] {
    if (!existsSync(directory)) return []
    return attempt('list', directory, () => readdirSync(directory))
      .filter((name) => !DELETED_WHILE_OPEN.test(name))
      .sort()
  }

  listDirectories(directory: string): string[] {
    if (!existsSync(directory)) return []
    return attempt('list', directory, () => readdirSync(directory, { withFileTypes: true }))
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name)
      .sort()
  }

  makeDirectoryUnsynced(directory: string): void {
    attempt('mkdir', directory, () => makeDirectory(directory))
  }

  makeDirectory(directory: string): void {
    const first = attempt('mkdir', directory, () => makeDirectory(directory))
    if (first === undefined) return
    // Every new directory is an entry in the one above it. Sync these, up to the first directory
    // that existed before.
    for (let path = directory; path.length >= first.length; path = dirname(path)) {
      this.syncDirectory(dirname(path))
    }
  }

  rename(from: string, to: string): void {
    changeName('rename', from, () => renameSync(from, to))
  }

  remove(path: string): void {
    changeName('remove', path, () => unlinkSync(path))
  }

  removeInBackground(path: string): void {
    if (this.#reclaimer === undefined) this.remove(path)
    else this.#reclaimer.remove(path, () => this.remove(path))
  }

  pendingRemovals(): number {
    return this.#reclaimer?.pendingCount ?? 0
  }

  removeAll(path: string): void {
    changeName('remove', path, () => rmSync(path, { recursive: true, force: true }))
  }

  syncDirectory(directory: string): void {
    attempt('fsync', directory, () => {
      const descriptor = openSync(directory, SYNC_ONLY_FLAGS)
      try {
        fsyncSync(descriptor)
      } finally {
        closeSync(descriptor)
      }
    })
  }

  freeBytes(directory: string): number {
    return attempt('statfs', directory, () => diskUsage(directory).freeBytes)
  }

  usedRatio(directory: string): number {
    return attempt('statfs', directory, () => diskUsage(directory).usedRatio)
  }

  lock(path: string): StoreLock {
    try {
      return lockStore(path)
    } catch (error) {
      if (error instanceof LedgerError) throw error
      throw toDiskError('lock', path, error)
    }
  }
}
