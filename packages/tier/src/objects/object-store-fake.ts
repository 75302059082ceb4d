/** An `ObjectStore` in memory, with the faults of a real one. Several may share their objects. */
import { crc32 } from 'node:zlib'
import { type Random, randomBetween } from '@ringledger/base'
import {
  type ByteRange,
  type ListPage,
  type ObjectStore,
  ObjectStoreError,
} from './object-store.ts'

/**
 * - `throttle`, `hang`: the request fails without an effect, at once or after a long time.
 * - `loseResponse`: it fails after its effect.
 * - `late`: it fails, and takes effect later, even if its sender has died.
 * - `flip`, `truncate`: a `get` returns a wrong bit, or its response breaks off.
 * - `page`: a proxy responds with the status 200, and the request has no effect.
 * - `unconfirmed`: a `put` or `delete` takes effect, but its response does not prove that.
 * - `emptyPage`: a page of a listing has no names, although more follow.
 */
export type StoreFault =
  | 'throttle'
  | 'hang'
  | 'loseResponse'
  | 'late'
  | 'flip'
  | 'truncate'
  | 'page'
  | 'unconfirmed'
  | 'emptyPage'
export type Operation = 'put' | 'get' | 'list' | 'delete'

export interface FakeStoreOptions {
  readonly objects: Map<string, Buffer>
  readonly random: Random
  readonly pageSize: number
  /** False: as in S3's directory buckets. */
  readonly isSorted: boolean
  faultOf(operation: Operation, key: string): StoreFault | undefined
  /** Lets the sender wait for the network, or for its time limit. */
  wait(isTimeout: boolean): Promise<void>
  /** Runs the effect of a late request. */
  later(effect: () => void): void
  /** Called before `objects` changes. `bytes` is undefined for a deletion. */
  onChange(key: string, bytes: Buffer | undefined): void
}

export class FakeObjectStore implements ObjectStore {
  readonly location = 's3://fake'
  readonly objects: Map<string, Buffer>
  readonly #options: FakeStoreOptions

  constructor(options: Partial<FakeStoreOptions> = {}) {
    this.#options = {
      objects: new Map(),
      random: () => 0.5,
      pageSize: 1_000,
      isSorted: true,
      faultOf: () => undefined,
      wait: async () => {},
      later: (effect) => effect(),
      onChange: () => {},
      ...options,
    }
    this.objects = this.#options.objects
  }

  put(key: string, bytes: Buffer): Promise<boolean> {
    const copy = Buffer.from(bytes)
    return this.#request('put', key, (fault) => {
      if (fault === 'page') return false
      this.#options.onChange(key, copy)
      this.objects.set(key, copy)
      return fault !== 'unconfirmed'
    })
  }

  get(key: string, range?: ByteRange): Promise<Buffer> {
    return this.#request('get', key, (fault) => {
      const object = this.objects.get(key)
      if (object === undefined) throw new ObjectStoreError('missing', `get ${key}`, 'no such key')
      const { offset, sizeBytes } = range ?? { offset: 0, sizeBytes: object.length }
      const bytes = Buffer.from(object.subarray(offset, offset + sizeBytes))
      if (fault === 'truncate' || bytes.length < sizeBytes) {
        throw new ObjectStoreError('corrupt', `get ${key}`, 'the response is too short')
      }
      if (fault !== 'flip') return bytes
      const at = randomBetween(this.#options.random, 0, bytes.length)
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
      return bytes
    })
  }

  list(directory: string, after = ''): Promise<ListPage> {
    return this.#request('list', directory, (fault) => {
      if (fault === 'emptyPage') return { names: [], next: after }
      const keys = [...this.objects.keys()].filter((key) => key.startsWith(directory))
      const all = new Set(keys.map((key) => key.slice(directory.length).replace(/\/.*/, '/')))
      const { isSorted, pageSize } = this.#options
      const ranks = Array.from(all, (name) => `${isSorted ? '' : crc32(name)} ${name}`)
      const rest = ranks.filter((rank) => rank > after).sort()
      const names = rest.slice(0, pageSize).map((rank) => rank.slice(rank.indexOf(' ') + 1))
      return { names, next: rest.length > pageSize ? rest[pageSize - 1] : undefined }
    })
  }

  delete(key: string): Promise<boolean> {
    return this.#request('delete', key, (fault) => {
      if (fault === 'page') return false
      this.#options.onChange(key, undefined)
      this.objects.delete(key)
      return fault !== 'unconfirmed'
    })
  }

  async #request<Result>(
    operation: Operation,
    key: string,
    effect: (fault?: StoreFault) => Result,
  ): Promise<Result> {
    const { faultOf, wait, later } = this.#options
    const fault = faultOf(operation, key)
    const request = `${operation} ${key}`
    if (fault === 'late' && (operation === 'put' || operation === 'delete')) later(effect)
    await wait(fault === 'hang')
    if (fault === 'throttle') throw new ObjectStoreError('throttled', request, 'SlowDown')
    if (fault === 'hang' || fault === 'late') throw new ObjectStoreError('timeout', request, fault)
    if (fault === 'page' && (operation === 'get' || operation === 'list')) {
      throw new ObjectStoreError('other', request, 'the response is not from S3')
    }
    const result = effect(fault)
    await wait(false)
    if (fault === 'loseResponse') throw new ObjectStoreError('unreachable', request, 'reset')
    return result
  }
}
