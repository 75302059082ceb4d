/**
 * Reads heads, rows and blocks of packs from the bucket. Invariants: only verified bytes are
 * returned or cached; bytes that fail their check are requested again; every failure is an
 * `ObjectStoreError`.
 */
import { assert, firstNotBefore } from '@ringledger/base'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { type OnFailure, retried } from '../objects/retries.ts'
import { type PackRun, packKey } from './contract.ts'
import { LoadCache, Slots } from './pack-cache.ts'
import {
  headBytesOf,
  PackFormatError,
  type PackLayout,
  PREFIX_BYTES,
  type Row,
  readBlock,
  readHead,
  readPage,
  type SliceRow,
  type Table,
} from './pack-format.ts'
import type { PackLimits } from './pack-limits.ts'

/** Adjacent blocks are read with one request, up to about this size after decompression. */
const MAX_REQUEST_BYTES = 4 * 1024 ** 2

export interface Pack extends PackLayout {
  readonly key: string
  /** The head, and the pages that came with it. Those are not verified yet. */
  readonly prefix: Buffer
}

export interface Slice extends SliceRow {
  readonly pack: Pack
}

export class PackReader {
  readonly limits: PackLimits
  readonly #store: ObjectStore
  readonly #onFailure: OnFailure | undefined
  readonly #requests: Slots
  readonly #heads: LoadCache<Pack>
  readonly #pages: LoadCache<Buffer>
  readonly #blocks: LoadCache<Buffer>
  /** The decompressed size of the blocks that are requested. */
  loadingBytes = 0

  constructor(store: ObjectStore, limits: PackLimits, onFailure?: OnFailure) {
    this.limits = limits
    this.#store = store
    this.#onFailure = onFailure
    this.#requests = new Slots(limits.maxRequests)
    const heldBytes = (bytes: Buffer): number => bytes.buffer.byteLength
    this.#heads = new LoadCache(limits.cacheBytes / 8, ({ prefix }) => heldBytes(prefix))
    this.#pages = new LoadCache(limits.cacheBytes / 8, heldBytes)
    this.#blocks = new LoadCache((limits.cacheBytes * 3) / 4, heldBytes)
  }

  get cachedBytes(): number {
    return this.#heads.sizeBytes + this.#pages.sizeBytes + this.#blocks.sizeBytes
  }

  /** Requests wait for a free slot. */
  get isSaturated(): boolean {
    return this.#requests.waitingCount > 0
  }

  open({ classId, writers }: PackRun, pack: number): Promise<Pack> {
    const writer = writers.findLast(({ firstPack }) => firstPack <= pack)
    assert(writer !== undefined, 'a recorded pack has a writer')
    const key = packKey(writer.groupId, classId, pack, writer.term)
    const load = async (): Promise<Pack> => {
      let prefix = await this.#get(key, 0, PREFIX_BYTES)
      const headBytes = headBytesOf(prefix)
      if (headBytes > PREFIX_BYTES) prefix = await this.#get(key, 0, headBytes)
      return { ...readHead(prefix, classId, pack), key, prefix }
    }
    return this.#heads.get(key) ?? this.#heads.set(key, this.#retried(key, load))
  }

  /**
   * The rows from the first one that is not `isBefore`, as long as they are `isWithin`. That is
   * also asked about the first row of a page before the page is read, so it must have no effect.
   */
  async rows<Column extends string>(
    pack: Pack,
    table: Table<Column>,
    isBefore: (row: Row<Column>) => boolean,
    isWithin: (row: Row<Column>, earlier: readonly Row<Column>[]) => boolean,
  ): Promise<Row<Column>[]> {
    const { pageCount, fencesAt, fencesEnd } = pack.tables[table.name]
    const fences = pack.prefix.subarray(fencesAt, fencesEnd)
    const after = firstNotBefore(0, pageCount, (page) => isBefore(table.read(fences, page)))
    const found: Row<Column>[] = []
    for (let page = Math.max(0, after - 1); page < pageCount; page++) {
      if (page >= after && !isWithin(table.read(fences, page), found)) break
      const rows = await this.#page(pack, table, page)
      const count = table.count(rows)
      let index =
        page < after ? firstNotBefore(0, count, (at) => isBefore(table.read(rows, at))) : 0
      for (; index < count; index++) {
        const row = table.read(rows, index)
        if (!isWithin(row, found)) return found
        found.push(row)
      }
    }
    return found
  }

  async row<Column extends string>(
    pack: Pack,
    table: Table<Column>,
    index: number,
  ): Promise<Row<Column>> {
    const { rowsPerPage } = pack.tables[table.name]
    const rows = await this.#page(pack, table, Math.floor(index / rowsPerPage))
    return table.read(rows, index % rowsPerPage)
  }

  /** The rows of each page, with one request and without the cache. */
  async wholeTable<Column extends string>(pack: Pack, table: Table<Column>): Promise<Buffer[]> {
    const { at, sizeBytes, pageCount, pageBytes } = pack.tables[table.name]
    if (pageCount === 0) return []
    return await this.#retried(pack.key, async () => {
      const bytes = await this.#get(pack.key, at, sizeBytes)
      return Array.from({ length: pageCount }, (_, page) => {
        const from = page * pageBytes
        return readPage(bytes.subarray(from, from + pageBytes), at + from)
      })
    })
  }

  /** The block of each slice. Nobody has to await them. */
  blocks(slices: readonly Slice[]): Promise<Buffer>[] {
    const maxBlocks = MAX_REQUEST_BYTES / this.limits.blockBytes
    let adjacent: Slice[] = []
    let adjacentBytes = 0
    let response: Promise<Buffer[]> | undefined
    return slices.map((slice) => {
      const known = this.#blocks.get(blockKey(slice))
      if (known !== undefined) return known
      const last = adjacent.at(-1)
      const follows =
        last?.pack.key === slice.pack.key && last.blockAt + last.blockBytes === slice.blockAt
      if (!follows || adjacent.length >= maxBlocks || adjacentBytes >= MAX_REQUEST_BYTES) {
        const members: Slice[] = []
        // Runs after this loop, when all members are known.
        response = Promise.resolve().then(() => this.#loadBlocks(members))
        adjacent = members
        adjacentBytes = 0
      }
      adjacentBytes += slice.sizeBytes
      const index = adjacent.push(slice) - 1
      const block = response!.then(
        async (all) => all[index] ?? (await this.#loadBlocks([slice]))[0]!,
      )
      return this.#blocks.set(blockKey(slice), block)
    })
  }

  /** What a slice's block takes in the cache, roughly. */
  costBytes({ sizeBytes }: SliceRow): number {
    return Math.max(sizeBytes, this.limits.blockBytes)
  }

  /** If only some of the blocks are corrupt, those are left out: they must not hide the others. */
  async #loadBlocks(slices: readonly Slice[]): Promise<Buffer[]> {
    const { pack, blockAt: from } = slices[0]!
    const { blockAt: lastAt, blockBytes: lastBytes } = slices.at(-1)!
    const costBytes = slices.reduce((sum, slice) => sum + this.costBytes(slice), 0)
    this.loadingBytes += costBytes
    try {
      return await this.#retried(pack.key, async () => {
        const bytes = await this.#get(pack.key, pack.blocksAt + from, lastAt + lastBytes - from)
        const blocks: Buffer[] = []
        for (const [index, { blockAt, blockBytes }] of slices.entries()) {
          const block = bytes.subarray(blockAt - from, blockAt - from + blockBytes)
          try {
            blocks[index] = readBlock(block, blockAt)
          } catch (error) {
            if (slices.length === 1 || !(error instanceof PackFormatError)) throw error
            this.#onFailure?.(this.#corruption(pack.key, error))
          }
        }
        return blocks
      })
    } finally {
      this.loadingBytes -= costBytes
    }
  }

  #page<Column extends string>(pack: Pack, table: Table<Column>, page: number): Promise<Buffer> {
    const place = pack.tables[table.name]
    const at = place.at + page * place.pageBytes
    const end = Math.min(at + place.pageBytes, place.at + place.sizeBytes)
    const key = `${pack.key}@${at}`
    let isInPrefix = end <= pack.prefix.length
    const load = async (): Promise<Buffer> => {
      const bytes = isInPrefix ? pack.prefix.subarray(at, end) : this.#get(pack.key, at, end - at)
      isInPrefix = false
      return readPage(await bytes, at)
    }
    return this.#pages.get(key) ?? this.#pages.set(key, this.#retried(pack.key, load))
  }

  #get(key: string, offset: number, sizeBytes: number): Promise<Buffer> {
    return this.#requests.run(() => this.#store.get(key, { offset, sizeBytes }))
  }

  #retried<Result>(key: string, load: () => Promise<Result>): Promise<Result> {
    const attempt = (): Promise<Result> =>
      load().catch((error: unknown) => {
        throw error instanceof PackFormatError ? this.#corruption(key, error) : error
      })
    return retried(attempt, this.#onFailure, this.limits.retryPausesMs)
  }

  #corruption(key: string, { message }: PackFormatError): ObjectStoreError {
    const request = `GET ${this.#store.location}/${key}`
    return new ObjectStoreError('corrupt', request, `the pack ${message}`)
  }
}

function blockKey({ pack, blockAt }: Slice): string {
  return `${pack.key}@${blockAt}`
}
