/**
 * The interface of the disk: synchronous calls on ranges of files. `disk-node.ts` is the real disk,
 * `disk-fake.ts` a faulty one for tests. Defines what is durable: the bytes and the length of a
 * file after its `sync` or `syncMetadata`, what a `DirectFile` has written when it returns, and
 * file names after `syncDirectory`. A crash may lose any part of everything else.
 */
import { LedgerError } from '@ringledger/base'

/** Error codes that mean "there is no space at the moment", not "this disk is broken". */
const NO_SPACE_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT'])

/** The errors with which a file system rejects direct I/O, or one particular direct call. */
export const REJECTED_CODES: ReadonlySet<string> = new Set(['EINVAL', 'EOPNOTSUPP', 'ENOTSUP'])

/** Whether an error of Node.js means lack of space. */
export function hasNoSpaceCode(error: unknown): boolean {
  return NO_SPACE_CODES.has((error as NodeJS.ErrnoException).code ?? '')
}

/** A failed disk call. `code` is DISK_FULL if there was no space, else DISK_FAILED. */
export class DiskError extends LedgerError {
  readonly path: string
  readonly operation: string
  /** The system's name of the cause, such as ENOENT. */
  readonly errno: string

  constructor(operation: string, path: string, errno: string, detail: string) {
    const full = NO_SPACE_CODES.has(errno)
    super(full ? 'DISK_FULL' : 'DISK_FAILED', `${operation} of ${path} failed: ${detail}`)
    this.operation = operation
    this.path = path
    this.errno = errno
  }
}

/** Whether `error` means lack of space, which may pass, and not a broken disk. */
export function isNoSpace(error: unknown): boolean {
  return error instanceof DiskError && error.code === 'DISK_FULL'
}

/**
 * Block size for reads and writes that bypass the page cache. It is the page size, which every
 * device and file system accepts.
 */
export const BLOCK_BYTES = 4096

/** At this many `Disk.pendingRemovals`, a caller that can wait removes no further file. */
export const MAX_PENDING_REMOVALS = 4

export const OpenMode = {
  /** The file must exist. Read only. */
  READ: 'read',
  /**
   * The file must exist. Read only, without the page cache: positions, sizes and memory are
   * multiples of {@link BLOCK_BYTES}. Opening or reading throws if the file system does not support
   * this.
   */
  READ_BLOCKS: 'read blocks',
  /** The file must exist. Read and write. */
  WRITE: 'write',
  /** The file must exist. Write only; each write is durable when it returns. */
  WRITE_SYNCED: 'write synced',
  /** The file must not exist. Read and write. */
  CREATE: 'create',
} as const
export type OpenMode = (typeof OpenMode)[keyof typeof OpenMode]

export interface DiskFile {
  readonly path: string
  /**
   * Writes all of `bytes[offset, offset + sizeBytes)` at `position`. If it throws, any part may
   * have been written.
   */
  writeAt(bytes: Uint8Array, offset: number, sizeBytes: number, position: number): void
  /**
   * Returns how many bytes were read. There are fewer than requested only at the end of the file.
   */
  readAt(target: Uint8Array, offset: number, sizeBytes: number, position: number): number
  /**
   * Like {@link readAt}, for threads with an event loop. `target` must not be used until the
   * promise settles.
   */
  readAtAsync(
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
    position: number,
  ): Promise<number>
  /**
   * Makes written bytes durable (fdatasync). If it throws, the state of all bytes written since the
   * last sync is unknown.
   */
  sync(): void
  /** Makes the bytes and the length durable (fsync). */
  syncMetadata(): void
  /** Truncates the file, or extends it sparsely with zeros. */
  setLength(sizeBytes: number): void
  sizeBytes(): number
  close(): void
}

/** A file that is open for writes that bypass the page cache. */
export interface DirectFile {
  /** Positions, sizes and memory are multiples of this. */
  readonly blockBytes: number
  /**
   * Writes `parts` one after another from `position` on, without extending the file. They are
   * durable when it returns true. False: the file system does not support such writes, but others
   * may work. After false or an error, any part may have been written.
   */
  write(parts: readonly Uint8Array[], position: number): boolean
  close(): void
}

/** Held as long as this process has the store open. */
export interface StoreLock {
  /**
   * Shows other processes that the holder is alive. Throws LedgerError DISK_FAILED if another
   * process has taken the lock.
   */
  refresh(): void
  release(): void
}

export interface DiskStats {
  readonly isDirectory: boolean
  readonly sizeBytes: number
  /** Less than the size in a sparse file. */
  readonly allocatedBytes: number
  /** The time of the last write, by the file system's clock. */
  readonly modifiedMs: number
}

/** How a file system differs from one that takes every name as it is. */
export interface NameRules {
  readonly ignoresCase: boolean
  /** A composed and a decomposed character are the same. */
  readonly normalizesUnicode: boolean
  /** Characters such as `|` and names such as `NUL` are invalid, and a final dot is dropped. */
  readonly rejectsLikeWindows: boolean
}

export interface Disk {
  /** For a disk whose power losses are not those of this host. */
  readonly bootId?: string
  /** For a disk that knows them without a probe. */
  nameRules?(): NameRules | undefined
  /** Only its owner can read a file that is created. */
  open(path: string, mode: OpenMode): DiskFile
  /** Opens an existing file for direct writes; undefined if they are not supported. */
  openDirect(path: string): DirectFile | undefined
  exists(path: string): boolean
  /** Undefined if there is no such file or directory. */
  stat(path: string): DiskStats | undefined
  /** Fails with EPERM unless the process owns the file. */
  setModifiedMs(path: string, modifiedMs: number): void
  /** A value that stays with the file when it is written or renamed, and that no copy of it has. */
  fingerprint(path: string): string
  /** A random id of 16 hexadecimal digits. It comes from here so that a fake can seed it. */
  uniqueId(): string
  /** The names in the directory, sorted. Empty if it does not exist. */
  list(directory: string): string[]
  /** Like {@link list}, but only the names of directories. */
  listDirectories(directory: string): string[]
  /** Creates the directory and its parents, if necessary. Those that it creates are durable. */
  makeDirectory(directory: string): void
  /** Like {@link makeDirectory}, but a new directory is durable only once its parent is synced. */
  makeDirectoryUnsynced(directory: string): void
  /** Of a file or a directory. */
  rename(from: string, to: string): void
  /** The caller waits until the space is free, which may take a second for each GiB. */
  remove(path: string): void
  /** The name is gone on return, as with {@link remove}, but the space may be freed later. */
  removeInBackground?(path: string): void
  /** The number of files whose space is being freed in the background. */
  pendingRemovals?(): number
  /** Removes a file, or a directory with its content, if it exists. This is not atomic. */
  removeAll(path: string): void
  /** Makes it durable which files the directory contains. */
  syncDirectory(directory: string): void
  /** The bytes available to an unprivileged process on the directory's file system. */
  freeBytes(directory: string): number
  /** The usage of the directory's file system, from 0 to 1; -1 if unknown. */
  usedRatio(directory: string): number
  /**
   * @throws LedgerError BAD_REQUEST, which names the holder, if another living process has the lock
   */
  lock(path: string): StoreLock
}

/** A program's own disk may be unable to free space in the background. */
export function removeLargeFile(disk: Disk, path: string): void {
  if (disk.removeInBackground === undefined) disk.remove(path)
  else disk.removeInBackground(path)
}
