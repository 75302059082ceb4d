/**
 * The lookups within a queue: messages from an offset, with read-ahead, and the offset by time.
 * Invariant: the messages of a result are consecutive. Read-ahead only fills the caches, so its
 * failures and its guesses change no result.
 */

import { assert, setNewest } from '@ringledger/base'
import { ObjectStoreError } from '../objects/object-store.ts'
import type { LookupRequests, LookupResults, SpanRun } from './contract.ts'
import { storedMsAt } from './pack-messages.ts'
import type { PackReader, Slice } from './pack-reader.ts'
import {
  endOf,
  findSlice,
  firstOffsetOf,
  numbersIn,
  orFailure,
  Search,
  slicesOf,
} from './pack-search.ts'
import { hasMember } from './pack-writer.ts'

export const MAX_RESULT_BYTES: number = 4 * 1024 ** 2
/** With many queues, each pack has only a few messages of each. */
const PACKS_PER_LOOKUP = 32
const PACKS_AHEAD = 96
const MAX_PACKS_AT_ONCE = 32
const MAX_STREAMS = 16_384

/** Where a consumer is expected to continue. */
interface Stream {
  readonly pack: number
  /** `#servedBytes` after its last lookup. */
  readonly servedBytes: number
  readonly windowBytes: number
  /** What has been requested for it and is not consumed yet. */
  readonly aheadBytes: number
}

interface Place {
  readonly span: SpanRun
  readonly queueId: number
  readonly offset: number
  /** No earlier pack has the offset. */
  readonly pack: number
}

function streamKey({ spanId }: SpanRun, queueId: number, offset: number): string {
  return `${spanId}/${queueId}/${offset}`
}

export class QueueLookups {
  readonly #reader: PackReader
  readonly #streams = new Map<string, Stream>()
  /** The cost of all lookups so far. */
  #servedBytes = 0

  constructor(reader: PackReader) {
    this.#reader = reader
  }

  async messages(
    search: Search,
    request: LookupRequests['messages'],
  ): Promise<LookupResults['messages']> {
    const { spans, queueId } = request
    const maxBytes = Math.min(Math.max(1, request.maxBytes), MAX_RESULT_BYTES)
    let { offset } = request
    // Lost packs split a span into runs with the same id.
    let span = spans.find(
      (one) =>
        (this.#streams.get(streamKey(one, queueId, offset))?.pack ?? Number.NaN) < one.endPack,
    )
    let stream: Stream | undefined
    let slices: Slice[] = []
    if (span !== undefined) {
      stream = this.#streams.get(streamKey(span, queueId, offset))!
      this.#streams.delete(streamKey(span, queueId, offset))
      const place = { span, queueId, offset, pack: Math.max(stream.pack, span.firstPack) }
      slices = await follow(search, place, maxBytes, PACKS_PER_LOOKUP)
    }
    if (span === undefined || slices.length === 0) {
      const found = await findSlice(search, spans, { queueId, offset, timeMs: 0 })
      if (found === undefined) return { firstOffset: offset, count: 0, bytes: new Uint8Array(0) }
      span = found.span
      offset = Math.max(offset, firstOffsetOf(found.slice))
      const place = { span, queueId, offset, pack: found.slice.pack.summary.pack }
      slices = await follow(search, place, maxBytes, PACKS_PER_LOOKUP)
      if (slices.length === 0) slices = [found.slice]
    }
    const blocks = this.#reader.blocks(slices)
    const last = slices.at(-1)!
    const next = { span, queueId, offset: last.endOffset, pack: last.pack.summary.pack }
    this.#readAhead(next, stream, slices)
    return await joinSlices(slices, blocks, offset)
  }

  async time(search: Search, request: LookupRequests['time']): Promise<LookupResults['time']> {
    const { spans, queueId, minOffset, timeMs } = request
    for (let offset = minOffset; ;) {
      const { slice } = (await findSlice(search, spans, { queueId, offset, timeMs })) ?? {}
      if (slice === undefined) return { offset: -1, storedMs: 0 }
      const block = await this.#reader.blocks([slice])[0]!
      offset = Math.max(offset, firstOffsetOf(slice))
      for (let at = startOf(slice, block, offset); offset < slice.endOffset; offset++) {
        const storedMs = storedMsAt(block, at)
        if (storedMs >= timeMs) return { offset, storedMs }
        at += block.readInt32BE(at)
      }
      // The clock went back within the slice.
    }
  }

  /**
   * A stream's window doubles with each lookup, up to its share of the traffic times a part of the
   * cache, so that many streams do not evict each other's blocks. It is refilled in large requests.
   */
  #readAhead(next: Place, stream: Stream | undefined, served: readonly Slice[]): void {
    const reader = this.#reader
    const { cacheBytes, readAheadBytes } = reader.limits
    const costBytes = served.reduce((sum, slice) => sum + reader.costBytes(slice), 0)
    this.#servedBytes += costBytes
    let [windowBytes, aheadBytes] = [costBytes, 0]
    if (stream !== undefined) {
      const share = costBytes / (this.#servedBytes - stream.servedBytes)
      windowBytes = Math.min(2 * stream.windowBytes, (share * cacheBytes) / 3, readAheadBytes)
      aheadBytes = Math.max(0, stream.aheadBytes - costBytes)
      const isBusy = reader.isSaturated || reader.loadingBytes > cacheBytes / 3
      if (aheadBytes <= windowBytes / 2 && windowBytes >= costBytes && !isBusy) {
        aheadBytes = windowBytes
        const ahead = follow(new Search(reader), next, windowBytes, PACKS_AHEAD, true)
        void ahead.then((slices) => reader.blocks(slices))
      }
    }
    const { span, queueId, offset, pack } = next
    const state = { pack, servedBytes: this.#servedBytes, windowBytes, aheadBytes }
    setNewest(this.#streams, streamKey(span, queueId, offset), state, MAX_STREAMS)
  }
}

/**
 * Consecutive slices from `place` on, up to a gap or a failure; none if the offset is not nearby.
 * `countsBlocks`: `maxBytes` limits the blocks, and not the messages.
 */
async function follow(
  search: Search,
  place: Place,
  maxBytes: number,
  maxPacks: number,
  countsBlocks = false,
): Promise<Slice[]> {
  const { span, queueId } = place
  const { reader } = search
  const slices: Slice[] = []
  const maxSlices = Math.ceil((2 * maxBytes) / reader.limits.blockBytes) + 1
  const endPack = Math.min(span.endPack, search.indexOf(search.indexOf(place.pack) + 1) + 1)
  let { offset } = place
  let [sizeBytes, packCount] = [0, 0]
  let waiting = place.pack < endPack ? [place.pack] : []
  for (let listedTo = place.pack + 1; packCount < maxPacks;) {
    if (waiting.length === 0) {
      if (listedTo >= endPack) break
      waiting = await restOfGroup(search, span, queueId, listedTo)
      listedTo = search.indexOf(listedTo) + 1
    }
    const width = Math.min(Math.max(1, 3 * packCount), MAX_PACKS_AT_ONCE, maxPacks - packCount)
    const target = { queueId, offset, timeMs: 0 }
    const read = async (pack: number): Promise<Slice[]> =>
      slicesOf(search, await search.open(span, pack), span, target, maxSlices)
    const results = await Promise.all(waiting.splice(0, width).map((one) => orFailure(read(one))))
    packCount += results.length
    for (const result of results) {
      if (result instanceof ObjectStoreError) return slices
      for (const slice of result) {
        const bytes = countsBlocks ? reader.costBytes(slice) : slice.sizeBytes
        if (firstOffsetOf(slice) > offset) return slices
        if (slices.length > 0 && sizeBytes + bytes > maxBytes) return slices
        if (slice.endOffset <= offset) continue
        slices.push(slice)
        sizeBytes += bytes
        offset = slice.endOffset
      }
    }
  }
  return slices
}

/** The packs from `from` to the end of its group that probably have the queue. */
async function restOfGroup(
  search: Search,
  span: SpanRun,
  queueId: number,
  from: number,
): Promise<number[]> {
  const index = search.indexOf(from)
  const packs = numbersIn(from, Math.min(index + 1, span.endPack))
  if (index >= span.endPack) return packs
  const end = await orFailure(
    search.open(span, index).then((at) => endOf(search, at, span, queueId)),
  )
  if (end instanceof ObjectStoreError) return packs
  const { packsPerIndex } = search.reader.limits
  return packs.filter((pack) => end !== undefined && hasMember(end, pack % packsPerIndex))
}

/** Where the message with `offset` begins in the slice's block. */
function startOf(slice: Slice, block: Buffer, offset: number): number {
  let { at } = slice
  for (let skipped = firstOffsetOf(slice); skipped < offset; skipped++) at += block.readInt32BE(at)
  return at
}

/** Ends before a block that cannot be read, unless that is the first. */
async function joinSlices(
  slices: readonly Slice[],
  blocks: readonly Promise<Buffer>[],
  firstOffset: number,
): Promise<LookupResults['messages']> {
  const parts: Buffer[] = []
  let offset = firstOffset
  for (const [index, slice] of slices.entries()) {
    const block = index === 0 ? await blocks[0]! : await orFailure(blocks[index]!)
    if (block instanceof ObjectStoreError) break
    assert(slice.at + slice.sizeBytes <= block.length, 'a slice lies within its block')
    parts.push(block.subarray(startOf(slice, block, offset), slice.at + slice.sizeBytes))
    offset = slice.endOffset
  }
  return { firstOffset, count: offset - firstOffset, bytes: transferableOf(parts) }
}

/** Unlike `Buffer.concat`, this never returns a part of a shared pool. */
export function transferableOf(parts: readonly Buffer[]): Buffer {
  const bytes = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) at += part.copy(bytes, at)
  return bytes
}
