/**
 * `ObjectStore` on a directory, such as a mount that all replicas share. Invariants: an object is
 * durable when `put` returns; the bucket's directory is never created, so that a missing mount is
 * an error instead of a backup on the local disk.
 */

import { randomUUID } from 'node:crypto'
import { createReadStream, fsync } from 'node:fs'
import { mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join, toNamespacedPath } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import {
  makePrivateOnWindows,
  PRIVATE_DIRECTORY,
  PRIVATE_FILE,
  SYNC_ONLY_FLAGS,
} from '@ringledger/base'
import {
  type ByteRange,
  type ListPage,
  locationOf,
  type ObjectStore,
  ObjectStoreError,
  type ObjectStoreSettings,
} from './object-store.ts'

const DRAFT = '.draft-'
/** A draft of this age was left by a process that has ended. */
const ABANDONED_MS: number = 24 * 3_600_000

export class DirectoryStore implements ObjectStore {
  readonly location: string
  readonly #bucket: string
  readonly #root: string
  #isPrivate = false

  constructor(settings: ObjectStoreSettings) {
    this.location = locationOf(settings)
    this.#bucket = join(fileURLToPath(settings.endpoint), settings.bucket)
    this.#root = join(this.#bucket, settings.prefix)
  }

  put(key: string, bytes: Buffer): Promise<boolean> {
    return this.#request('PUT', key, async (path) => {
      if (!this.#isPrivate) makePrivateOnWindows(this.#root)
      this.#isPrivate = true
      const directory = dirname(path)
      const created = await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY })
      const draft = join(directory, DRAFT + randomUUID())
      try {
        await writeFile(draft, bytes, { mode: PRIVATE_FILE, flush: true })
        await rename(draft, path)
      } finally {
        await rm(draft, { force: true })
      }
      // On Windows, `created` may have a namespace prefix that `directory` lacks.
      const top = toNamespacedPath(created === undefined ? directory : dirname(created))
      for (let at = toNamespacedPath(directory); at.length >= top.length; at = dirname(at)) {
        const handle = await open(at, SYNC_ONLY_FLAGS)
        // Under Yarn's Plug'n'Play, a `FileHandle` cannot sync.
        await promisify(fsync)(handle.fd).finally(() => handle.close())
      }
      return true
    })
  }

  get(key: string, range?: ByteRange): Promise<Buffer> {
    return this.#request('GET', key, async (path) => {
      if (range === undefined) return await readFile(path)
      const { offset: start, sizeBytes } = range
      const bytes = await buffer(createReadStream(path, { start, end: start + sizeBytes - 1 }))
      if (bytes.length === sizeBytes) return bytes
      const cause = `${path} ends before the requested range`
      throw new ObjectStoreError('corrupt', `GET ${this.location}/${key}`, cause)
    })
  }

  list(directory: string): Promise<ListPage> {
    return this.#request('LIST', directory, async (path) => {
      const entries = await readdir(path, { withFileTypes: true }).catch(ifMissing([]))
      const names: string[] = []
      for (const entry of entries) {
        if (entry.name.startsWith(DRAFT)) await removeIfAbandoned(join(path, entry.name))
        else names.push(entry.isDirectory() ? `${entry.name}/` : entry.name)
      }
      return { names: names.sort(), next: undefined }
    })
  }

  delete(key: string): Promise<boolean> {
    return this.#request('DELETE', key, (path) => rm(path, { force: true }).then(() => true))
  }

  async #request<Result>(
    operation: string,
    key: string,
    work: (path: string) => Promise<Result>,
  ): Promise<Result> {
    const request = `${operation} ${this.location}/${key}`
    try {
      if (await stat(this.#bucket).catch(ifMissing(undefined))) {
        return await work(join(this.#root, key))
      }
    } catch (error) {
      if (error instanceof ObjectStoreError) throw error
      const { code, message } = error as NodeJS.ErrnoException
      const reason = code === 'ENOENT' ? 'missing' : code === 'EACCES' ? 'denied' : 'other'
      throw new ObjectStoreError(reason, request, message)
    }
    const cause = `the bucket's directory ${this.#bucket} does not exist; create or mount it`
    throw new ObjectStoreError('bucket', request, cause)
  }
}

function ifMissing<Value>(value: Value): (error: NodeJS.ErrnoException) => Value {
  return (error) => {
    if (error.code !== 'ENOENT') throw error
    return value
  }
}

async function removeIfAbandoned(path: string): Promise<void> {
  try {
    if (Date.now() - (await stat(path)).mtimeMs > ABANDONED_MS) await rm(path)
  } catch {
    // Its writer has renamed it, or this is a restore from a read-only mount.
  }
}
