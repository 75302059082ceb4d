/**
 * An LRU cache of at most `limit` consume queue file descriptors. Invariant: a descriptor is closed
 * exactly once, and is then removed from its owner's list.
 */

import { dirname } from 'node:path'
import {
  type Disk,
  type DiskFile,
  OpenMode,
  openExisting,
  syncOrFail,
} from '@ringledger/io/readers'

/**
 * A file is synced after this many written bytes. Otherwise the kernel would eventually flush all
 * queue files at once and stall the log.
 */
const SYNC_BYTES = 2 * 1024 * 1024

export interface OpenFile {
  readonly handle: DiskFile
  /** Byte offset of the file's first byte in its queue, which is the file's name. */
  readonly fileStart: number
  readonly owner: OpenFile[]
  /** The file is new, so the directory must be synced, too. */
  created: boolean
  unsyncedBytes: number
  newer: OpenFile | undefined
  older: OpenFile | undefined
}

export class OpenFiles {
  readonly #disk: Disk
  readonly #limit: number
  #count = 0
  #newest: OpenFile | undefined
  #oldest: OpenFile | undefined

  constructor(disk: Disk, limit: number) {
    this.#disk = disk
    this.#limit = limit
  }

  get count(): number {
    return this.#count
  }

  /**
   * Returns the owner's file that starts at `fileStart`, and opens it if necessary. With `create` a
   * file that is missing or shorter than `sizeBytes` gets that length (sparse); without it the
   * result is undefined.
   */
  use(
    owner: OpenFile[],
    fileStart: number,
    path: () => string,
    sizeBytes: number,
    create: boolean,
  ): OpenFile | undefined {
    for (let at = 0; at < owner.length; at++) {
      const file = owner[at]!
      if (file.fileStart === fileStart) {
        if (file !== this.#newest) this.#touch(file)
        return file
      }
    }
    const opened = openQueueFile(this.#disk, path(), sizeBytes, create)
    if (opened === undefined) return undefined
    if (this.#count >= this.#limit) this.close(this.#oldest!)
    const file: OpenFile = {
      ...opened,
      fileStart,
      owner,
      unsyncedBytes: 0,
      newer: undefined,
      older: this.#newest,
    }
    if (this.#newest !== undefined) this.#newest.newer = file
    this.#newest = file
    this.#oldest ??= file
    this.#count++
    owner.push(file)
    return file
  }

  close(file: OpenFile): void {
    this.#unlink(file)
    this.#count--
    file.owner.splice(file.owner.indexOf(file), 1)
    file.handle.close()
  }

  sync(file: OpenFile): void {
    syncOrFail(file.handle)
    file.unsyncedBytes = 0
  }

  /** To be called after every write. */
  wrote(file: OpenFile, sizeBytes: number): void {
    file.unsyncedBytes += sizeBytes
    if (file.unsyncedBytes >= SYNC_BYTES) this.sync(file)
  }

  closeAll(): void {
    while (this.#oldest !== undefined) this.close(this.#oldest)
  }

  #touch(file: OpenFile): void {
    this.#unlink(file)
    file.newer = undefined
    file.older = this.#newest
    if (this.#newest !== undefined) this.#newest.newer = file
    this.#newest = file
    this.#oldest ??= file
  }

  #unlink(file: OpenFile): void {
    if (file.newer === undefined) this.#newest = file.older
    else file.newer.older = file.older
    if (file.older === undefined) this.#oldest = file.newer
    else file.older.newer = file.newer
  }
}

function openQueueFile(
  disk: Disk,
  path: string,
  sizeBytes: number,
  create: boolean,
): { handle: DiskFile; created: boolean } | undefined {
  const existing = openExisting(disk, path, OpenMode.WRITE)
  if (existing === undefined && !create) return undefined
  if (existing === undefined) disk.makeDirectoryUnsynced(dirname(path))
  const handle = existing ?? disk.open(path, OpenMode.CREATE)
  let isShort: boolean
  try {
    isShort = handle.sizeBytes() < sizeBytes
    if (isShort && create) handle.setLength(sizeBytes)
  } catch (error) {
    handle.close()
    throw error
  }
  // A short file is new, too: an earlier attempt failed after creating it.
  if (create || !isShort) return { handle, created: isShort }
  handle.close()
  return undefined
}
