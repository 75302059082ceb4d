/** An LRU cache of at most `limit` descriptors, by path. Invariant: each is closed exactly once. */
import { sep } from 'node:path'
import type { DiskFile } from '@ringledger/io/readers'

export interface OpenFile {
  readonly handle: DiskFile
  unsyncedBytes: number
}

export class OpenFiles {
  readonly #limit: number
  /** The least recently used comes first. */
  readonly #files = new Map<string, OpenFile>()

  constructor(limit: number) {
    this.#limit = limit
  }

  get count(): number {
    return this.#files.size
  }

  find(path: string): OpenFile | undefined {
    const file = this.#files.get(path)
    if (file === undefined) return undefined
    this.#files.delete(path)
    this.#files.set(path, file)
    return file
  }

  add(path: string, handle: DiskFile): OpenFile {
    if (this.#files.size >= this.#limit) this.#close(this.#files.keys().next().value as string)
    const file = { handle, unsyncedBytes: 0 }
    this.#files.set(path, file)
    return file
  }

  /** Closes the file at `root`, or all files below it. */
  closeTree(root: string): void {
    for (const path of this.#files.keys()) if (isWithin(root, path)) this.#close(path)
  }

  closeAll(): void {
    if (this.#files.size > 0) for (const path of this.#files.keys()) this.#close(path)
  }

  #close(path: string): void {
    const { handle } = this.#files.get(path) as OpenFile
    this.#files.delete(path)
    handle.close()
  }
}

export function isWithin(root: string, path: string): boolean {
  return path.startsWith(root) && (path.length === root.length || path[root.length] === sep)
}
