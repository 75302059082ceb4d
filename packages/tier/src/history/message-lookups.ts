/**
 * The lookups of single messages: by position and by key. Invariant: a hash only selects
 * candidates, and the message decides.
 */
import { assert } from '@ringledger/base'
import { ObjectStoreError } from '../objects/object-store.ts'
import type { LookupFailure, LookupRequests, LookupResults, PackRun, SpanRun } from './contract.ts'
import {
  INDEX_KEYS,
  KEYS,
  type KeyTable,
  POSITIONS,
  type Row,
  SLICES,
  type TimeRange,
} from './pack-format.ts'
import { forEachKey, type HashKey, positionAt } from './pack-messages.ts'
import type { Pack } from './pack-reader.ts'
import { numbersIn, orFailure, orIfLost, type Search } from './pack-search.ts'
import { MAX_RESULT_BYTES, transferableOf } from './queue-lookups.ts'

const GROUPS_AT_ONCE = 32
const PACKS_AT_ONCE = 16
const MESSAGES_AT_ONCE = 16

type KeyQuery = LookupRequests['key']

export async function findByPosition(
  search: Search,
  { runs, position }: LookupRequests['position'],
): Promise<LookupResults['position']> {
  let failure: ObjectStoreError | undefined
  for (const run of runs) {
    const message = await orFailure(findInRun(search, run, position))
    if (message instanceof ObjectStoreError) failure ??= message
    else if (message !== undefined) return { bytes: transferableOf([message]) }
  }
  if (failure !== undefined) throw failure
  return { bytes: new Uint8Array(0) }
}

async function findInRun(
  search: Search,
  run: PackRun,
  position: number,
): Promise<Buffer | undefined> {
  const count = run.endPack - run.firstPack
  const { high, failures } = await search.narrow(count, async (place) => {
    const { summary } = await search.open(run, run.firstPack + place)
    return summary.maxPosition < position ? 'before' : 'after'
  })
  const pack = high < count ? await search.open(run, run.firstPack + high) : undefined
  if (pack === undefined || position < pack.summary.minPosition) {
    if (failures.length > 0) throw failures[0]!.error
    return undefined
  }
  const [row] = await search.reader.rows(
    pack,
    POSITIONS,
    (one) => one.position < position,
    (one) => one.position === position,
  )
  return row && (await messageOf(search, pack, row)).bytes
}

async function messageOf(
  { reader }: Search,
  pack: Pack,
  row: Row<'position' | 'slice'>,
): Promise<{ spanId: number; bytes: Buffer }> {
  const slice = { ...(await reader.row(pack, SLICES, row.slice)), pack }
  const block = await reader.blocks([slice])[0]!
  let { at } = slice
  while (positionAt(block, at) < row.position) at += block.readInt32BE(at)
  assert(positionAt(block, at) === row.position, 'a position row names the slice of its message')
  return { spanId: slice.spanId, bytes: block.subarray(at, at + block.readInt32BE(at)) }
}

/** Reads the newest indexes first, and ends when it has enough. */
export class KeyLookup {
  readonly #search: Search
  readonly #query: KeyQuery
  readonly #key: Buffer
  readonly #found: Buffer[] = []
  #foundBytes = 0
  #loss: string | undefined

  constructor(search: Search, query: KeyQuery) {
    this.#search = search
    this.#query = query
    this.#key = Buffer.from(query.key)
  }

  async run(hashKey: HashKey): Promise<LookupResults['key'] | LookupFailure> {
    const { maxIndexesPerQuery, packsPerIndex } = this.#search.reader.limits
    let indexCount = 0
    for (const span of this.#query.spans.toReversed()) {
      if (this.#isDone || span.firstPack === span.endPack) continue
      const hash = hashKey(span.spanId, this.#key)
      const [first, end] = await this.#groupsInTime(span)
      for (let to = end; to > first && !this.#isDone; to -= GROUPS_AT_ONCE) {
        if (indexCount >= maxIndexesPerQuery) {
          if (this.#found.length > 0) return this.#result()
          const message = `the newest ${indexCount * packsPerIndex} packs of ${this.#query.topic}`
          const remedy = 'do not have the key; query a narrower time range'
          return { kind: 'failed', reason: 'tooWide', message: `${message} ${remedy}` }
        }
        const groups = numbersIn(Math.max(first, to - GROUPS_AT_ONCE), to)
        indexCount += groups.length
        const packs = await Promise.all(groups.map((group) => this.#packsOf(span, group, hash)))
        await this.#searchPacks(span, packs.flat().reverse(), hash)
      }
    }
    return this.#result()
  }

  get #isDone(): boolean {
    const { maxCount, maxBytes } = this.#query
    const isLarge = this.#foundBytes >= Math.min(Math.max(1, maxBytes), MAX_RESULT_BYTES)
    return isLarge || this.#found.length >= maxCount
  }

  #result(): LookupResults['key'] {
    const loss = this.#loss
    return { count: this.#found.length, bytes: transferableOf(this.#found), ...(loss && { loss }) }
  }

  /** A lost pack hides only its own messages. */
  #noteLoss(error: ObjectStoreError): void {
    if (!error.isLoss) throw error
    this.#loss ??= error.message
  }

  #isInTime({ minStoredMs, maxStoredMs }: TimeRange): boolean {
    return maxStoredMs >= this.#query.beginMs && minStoredMs <= this.#query.endMs
  }

  /** Group numbers [first, end), with one more at each side for a clock that went back. */
  async #groupsInTime(span: SpanRun): Promise<[number, number]> {
    const search = this.#search
    const { packsPerIndex } = search.reader.limits
    const first = Math.floor(span.firstPack / packsPerIndex)
    const end = Math.ceil(span.endPack / packsPerIndex)
    if (end - first <= GROUPS_AT_ONCE) return [first, end]
    const narrow = (timeMs: number): ReturnType<Search['narrow']> =>
      search.narrow(end - first - 1, async (place) => {
        const { summary } = await search.open(span, (first + place + 1) * packsPerIndex - 1)
        return summary.maxStoredMs < timeMs ? 'before' : 'after'
      })
    const { beginMs, endMs } = this.#query
    const [{ low }, { high }] = await Promise.all([narrow(beginMs), narrow(endMs + 1)])
    return [first + Math.max(0, low - 1), Math.min(end, first + high + 2)]
  }

  /** The packs of a group that may have the key. */
  async #packsOf(span: SpanRun, group: number, hash: number): Promise<number[]> {
    const { packsPerIndex } = this.#search.reader.limits
    const [start, end] = [group * packsPerIndex, (group + 1) * packsPerIndex]
    const packs = numbersIn(Math.max(start, span.firstPack), Math.min(end, span.endPack))
    if (end > span.endPack) return packs
    const pack = await orIfLost(this.#search.open(span, end - 1))
    const index = pack?.summary.index
    if (pack === undefined || index === undefined) return packs
    const members = this.#isInTime(index)
      ? await orIfLost(this.#targetsOf(pack, INDEX_KEYS, hash))
      : []
    if (members === undefined) return packs
    const [from, to] = index.unindexed
    return packs.filter((one) => members.includes(one - start) || (one >= from && one < to))
  }

  async #targetsOf(pack: Pack, table: KeyTable, hash: number): Promise<number[]> {
    const rows = await this.#search.reader.rows(
      pack,
      table,
      (row) => row.hash < hash,
      (row) => row.hash === hash,
    )
    return rows.map(({ target }) => target)
  }

  async #searchPacks(span: SpanRun, packs: number[], hash: number): Promise<void> {
    const probe = async (number: number): Promise<{ pack: Pack; targets: number[] }> => {
      const pack = await this.#search.open(span, number)
      const { summary } = pack
      const isWanted = this.#isInTime(summary) && summary.minPosition < this.#query.belowPosition
      return { pack, targets: isWanted ? await this.#targetsOf(pack, KEYS, hash) : [] }
    }
    while (packs.length > 0 && !this.#isDone) {
      const probes = packs.splice(0, PACKS_AT_ONCE).map((pack) => orFailure(probe(pack)))
      for (const probed of await Promise.all(probes)) {
        if (this.#isDone) return
        if (probed instanceof ObjectStoreError) this.#noteLoss(probed)
        else await this.#take(span, probed.pack, probed.targets)
      }
    }
  }

  /** `targets`: numbers of position rows, ascending. */
  async #take({ spanId }: SpanRun, pack: Pack, targets: number[]): Promise<void> {
    const search = this.#search
    const read = async (target: number): Promise<Buffer | undefined> => {
      const row = await search.reader.row(pack, POSITIONS, target)
      const isInTime = this.#isInTime({ minStoredMs: row.storedMs, maxStoredMs: row.storedMs })
      if (!isInTime || row.position >= this.#query.belowPosition) return undefined
      const message = await messageOf(search, pack, row)
      return message.spanId === spanId && this.#hasKey(message.bytes) ? message.bytes : undefined
    }
    while (targets.length > 0 && !this.#isDone) {
      search.checkDeadline()
      const newest = targets.splice(-MESSAGES_AT_ONCE).reverse()
      for (const message of await Promise.all(newest.map((one) => orFailure(read(one))))) {
        if (this.#isDone) return
        if (message instanceof ObjectStoreError) this.#noteLoss(message)
        if (!Buffer.isBuffer(message)) continue
        // A copy, which does not keep its block in memory.
        this.#found.push(Buffer.from(message))
        this.#foundBytes += message.length
      }
    }
  }

  #hasKey(message: Buffer): boolean {
    let hasKey = false
    forEachKey(message, 0, (bytes, start, end) => {
      hasKey ||= this.#key.compare(bytes, start, end) === 0
    })
    return hasKey
  }
}
