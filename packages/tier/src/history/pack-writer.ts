/**
 * Collects messages, and turns them into a pack. Invariant: `buildPack` is pure and needs only its
 * task, whose buffers can be transferred to another thread.
 */
import { endianness } from 'node:os'
import { assert } from '@ringledger/base'
import { QUEUE_ID_AT, QUEUE_OFFSET_AT, readInt64 } from '@ringledger/protocol'
import type { OpenPack } from './contract.ts'
import {
  BLOCK_HEADER_BYTES,
  ENDS,
  type EndRow,
  type IndexSummary,
  KEYS,
  layoutOf,
  POSITIONS,
  PREFIX_BYTES,
  type QueueEnd,
  SLICES,
  type SliceRow,
  type TimeRange,
  writeBlock,
  writeTables,
} from './pack-format.ts'
import type { PackLimits } from './pack-limits.ts'
import { forEachKey, type HashKey, positionAt, storedMsAt } from './pack-messages.ts'

const MIN_CHUNK_BYTES = 16 * 1024
const MAX_CHUNK_BYTES = 4 * 1024 ** 2
const NO_ROWS = Buffer.alloc(0)

/** What the index needs of the group's earlier packs. */
export interface IndexInput extends IndexSummary {
  readonly ends: Uint8Array
  /** Their key rows up to `keysEnd`, and then space for those of the new pack. */
  readonly keys: Uint8Array
  readonly keysEnd: number
}

export interface PackTask {
  readonly classId: number
  readonly pack: number
  readonly limits: PackLimits
  /** Whole messages in log order. */
  readonly chunks: readonly Uint8Array[]
  /** By message. */
  readonly spanIds: readonly number[]
  readonly keyCount: number
  readonly index: IndexInput | undefined
}

export class MessageCollector implements OpenPack {
  sizeBytes = 0
  keyCount = 0
  readonly #limits: PackLimits
  #chunks: Buffer[] = []
  #spanIds: number[] = []
  #chunk = NO_ROWS
  #usedBytes = 0

  constructor(limits: PackLimits) {
    this.#limits = limits
  }

  get messageCount(): number {
    return this.#spanIds.length
  }

  get isFull(): boolean {
    const { packBytes, packKeys } = this.#limits
    return this.sizeBytes >= packBytes || Math.max(this.keyCount, this.messageCount) >= packKeys
  }

  add(spanId: number, bytes: Buffer, at: number): void {
    const sizeBytes = bytes.readInt32BE(at)
    if (this.#usedBytes + sizeBytes > this.#chunk.length) {
      this.#closeChunk()
      const wanted = Math.max(MIN_CHUNK_BYTES, Math.min(this.sizeBytes, MAX_CHUNK_BYTES))
      this.#chunk = Buffer.allocUnsafeSlow(Math.max(wanted, sizeBytes))
    }
    this.#usedBytes += bytes.copy(this.#chunk, this.#usedBytes, at, at + sizeBytes)
    this.sizeBytes += sizeBytes
    this.#spanIds.push(spanId)
    forEachKey(bytes, at, this.#countKey)
  }

  /** Leaves the collector empty. */
  take(): Pick<PackTask, 'chunks' | 'spanIds' | 'keyCount'> {
    this.#closeChunk()
    const taken = { chunks: this.#chunks, spanIds: this.#spanIds, keyCount: this.keyCount }
    this.#chunks = []
    this.#spanIds = []
    this.sizeBytes = this.keyCount = 0
    return taken
  }

  readonly #countKey = (): void => {
    this.keyCount++
  }

  #closeChunk(): void {
    if (this.#usedBytes > 0) this.#chunks.push(this.#chunk.subarray(0, this.#usedBytes))
    this.#chunk = NO_ROWS
    this.#usedBytes = 0
  }
}

interface Message {
  readonly chunk: Buffer
  readonly at: number
  readonly sizeBytes: number
  readonly spanId: number
  readonly queueId: number
  readonly position: number
  readonly storedMs: number
  slice: number
}

interface Block {
  readonly messages: Message[]
  readonly slices: SliceRow[]
  sizeBytes: number
}

export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

export function buildPack(task: PackTask, hashKey: HashKey): Buffer {
  const { classId, pack, limits } = task
  const messages = messagesOf(task)
  const blocks = blocksOf(messages.toSorted(byQueue), limits.blockBytes)
  const slices = blocks.flatMap((block) => block.slices)
  const keys = keyRowsOf(messages, task.keyCount, hashKey)
  const times = messages.reduce(
    (range, { storedMs }) => joinTimes(range, { minStoredMs: storedMs, maxStoredMs: storedMs }),
    NO_TIMES,
  )
  const index = task.index && finishIndex(task.index, pack % limits.packsPerIndex, slices, keys)
  const { ends = NO_ROWS, indexKeys = NO_ROWS } = index ?? {}
  const layout = layoutOf({
    classId,
    pack,
    minPosition: messages[0]!.position,
    maxPosition: messages.at(-1)!.position,
    ...times,
    pageBytes: limits.pageBytes,
    rowCounts: {
      slices: slices.length,
      ends: ENDS.count(ends),
      positions: messages.length,
      keys: KEYS.count(keys),
      indexKeys: KEYS.count(indexKeys),
    },
    ...(task.index && {
      index: { ...joinTimes(task.index, times), unindexed: task.index.unindexed },
    }),
  })
  // What compression saves is never touched, and so takes no memory.
  const maxBytes = blocks.reduce((sum, one) => sum + one.sizeBytes + BLOCK_HEADER_BYTES, 0)
  const bytes = Buffer.from(new ArrayBuffer(Math.max(PREFIX_BYTES, layout.blocksAt + maxBytes)))
  const end = layout.blocksAt + writeBlocks(bytes.subarray(layout.blocksAt), blocks)
  const sliceRows = Buffer.allocUnsafe(slices.length * SLICES.rowBytes)
  for (const [row, slice] of slices.entries()) SLICES.write(sliceRows, row, slice)
  const positions = Buffer.allocUnsafe(messages.length * POSITIONS.rowBytes)
  for (const [row, message] of messages.entries()) POSITIONS.write(positions, row, message)
  writeTables(bytes, layout, { slices: sliceRows, ends, positions, keys, indexKeys })
  return bytes.subarray(0, Math.max(PREFIX_BYTES, end))
}

export const NO_TIMES: TimeRange = { minStoredMs: Number.MAX_SAFE_INTEGER, maxStoredMs: 0 }

export function joinTimes(a: TimeRange, b: TimeRange): TimeRange {
  return {
    minStoredMs: Math.min(a.minStoredMs, b.minStoredMs),
    maxStoredMs: Math.max(a.maxStoredMs, b.maxStoredMs),
  }
}

type QueueName = Pick<QueueEnd, 'spanId' | 'queueId'>

export function byQueue(a: QueueName, b: QueueName): number {
  return a.spanId - b.spanId || a.queueId - b.queueId
}

function messagesOf({ chunks, spanIds }: PackTask): Message[] {
  const messages: Message[] = []
  for (const chunk of chunks.map(bufferOf)) {
    for (let at = 0; at < chunk.length; at += chunk.readInt32BE(at)) {
      const position = positionAt(chunk, at)
      assert(position > (messages.at(-1)?.position ?? -1), 'a pack takes messages in log order')
      messages.push({
        chunk,
        at,
        sizeBytes: chunk.readInt32BE(at),
        spanId: spanIds[messages.length]!,
        queueId: chunk.readUInt32BE(at + QUEUE_ID_AT),
        position,
        storedMs: storedMsAt(chunk, at),
        slice: 0,
      })
    }
  }
  assert(messages.length > 0, 'a pack has a message')
  return messages
}

/** Also tells each message its slice. The places of the blocks are not known yet. */
function blocksOf(sorted: readonly Message[], blockBytes: number): Block[] {
  const blocks: Block[] = []
  let sliceCount = 0
  for (const message of sorted) {
    const { spanId, queueId, sizeBytes } = message
    let block = blocks.at(-1)
    if (block === undefined || block.sizeBytes + sizeBytes > blockBytes) {
      block = { messages: [], slices: [], sizeBytes: 0 }
      blocks.push(block)
    }
    const offset = readInt64(message.chunk, message.at + QUEUE_OFFSET_AT)
    let slice = block.slices.at(-1)
    if (slice?.endOffset !== offset || byQueue(slice, message) !== 0) {
      const place = { blockAt: 0, blockBytes: 0, at: block.sizeBytes, sizeBytes: 0 }
      slice = { spanId, queueId, endOffset: offset, lastStoredMs: 0, count: 0, ...place }
      block.slices.push(slice)
      sliceCount++
    }
    slice.endOffset++
    slice.count++
    slice.sizeBytes += sizeBytes
    slice.lastStoredMs = Math.max(slice.lastStoredMs, message.storedMs)
    message.slice = sliceCount - 1
    block.messages.push(message)
    block.sizeBytes += sizeBytes
  }
  return blocks
}

function writeBlocks(target: Buffer, blocks: readonly Block[]): number {
  let scratch = NO_ROWS
  let blockAt = 0
  for (const block of blocks) {
    if (scratch.length < block.sizeBytes) scratch = Buffer.allocUnsafeSlow(block.sizeBytes)
    let end = 0
    for (const { chunk, at, sizeBytes } of block.messages) {
      end += chunk.copy(scratch, end, at, at + sizeBytes)
    }
    const blockBytes = writeBlock(target, blockAt, scratch.subarray(0, end))
    for (const slice of block.slices) {
      slice.blockAt = blockAt
      slice.blockBytes = blockBytes
    }
    blockAt += blockBytes
  }
  return blockAt
}

function keyRowsOf(messages: readonly Message[], keyCount: number, hashKey: HashKey): Buffer {
  const rows = Buffer.allocUnsafeSlow(keyCount * KEYS.rowBytes)
  let count = 0
  let target = 0
  const add = (bytes: Buffer, start: number, end: number): void => {
    const key = new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start)
    KEYS.write(rows, count++, { hash: hashKey(messages[target]!.spanId, key), target })
  }
  for (; target < messages.length; target++) {
    forEachKey(messages[target]!.chunk, messages[target]!.at, add)
  }
  return sortKeyRows(rows)
}

/** In place, and without duplicates. A key row is one 64-bit number. */
function sortKeyRows(rows: Buffer): Buffer {
  const needsSwap = endianness() === 'LE'
  if (needsSwap) rows.swap64()
  new BigUint64Array(rows.buffer, rows.byteOffset, KEYS.count(rows)).sort()
  if (needsSwap) rows.swap64()
  const words = new Int32Array(rows.buffer, rows.byteOffset, rows.length / 4)
  let end = 0
  for (let at = 0; at < words.length; at += 2) {
    if (end > 0 && words[at] === words[end - 2] && words[at + 1] === words[end - 1]) continue
    words[end++] = words[at]!
    words[end++] = words[at + 1]!
  }
  return rows.subarray(0, end * 4)
}

/** Copies a pack's key rows into those of its index. `member` is its number within the group. */
export function copyIndexKeys(keys: Buffer, member: number, target: Buffer, at: number): void {
  const end = at + keys.copy(target, at)
  for (let rowEnd = at + KEYS.rowBytes; rowEnd <= end; rowEnd += KEYS.rowBytes) {
    target[rowEnd - 3] = target[rowEnd - 2] = 0
    target[rowEnd - 1] = member
  }
}

function finishIndex(
  input: IndexInput,
  member: number,
  slices: readonly SliceRow[],
  keys: Buffer,
): { ends: Buffer; indexKeys: Buffer } {
  const rows = bufferOf(input.keys)
  copyIndexKeys(keys, member, rows, input.keysEnd)
  return {
    ends: mergeEnds(bufferOf(input.ends), slices, member),
    indexKeys: sortKeyRows(rows.subarray(0, input.keysEnd + keys.length)),
  }
}

/**
 * Adds sorted rows to an index's ends. They are the slices of the group's pack `member`, or without
 * it the ends of the previous index.
 */
export function mergeEnds(ends: Buffer, added: readonly QueueEnd[], member?: number): Buffer {
  const merged = Buffer.allocUnsafeSlow(ends.length + added.length * ENDS.rowBytes)
  const knownCount = ENDS.count(ends)
  let [taken, count] = [0, 0]
  const next = (): EndRow | undefined => (taken < knownCount ? ENDS.read(ends, taken++) : undefined)
  let known = next()
  let row: EndRow | undefined
  for (const { spanId, queueId, endOffset, lastStoredMs } of added) {
    if (row?.spanId !== spanId || row.queueId !== queueId) {
      row = { spanId, queueId, endOffset, lastStoredMs, highPacks: 0, lowPacks: 0 }
      for (; known !== undefined && byQueue(known, row) <= 0; known = next()) {
        if (byQueue(known, row) === 0) row = known
        else ENDS.write(merged, count++, known)
      }
      count++
    }
    row.endOffset = Math.max(row.endOffset, endOffset)
    row.lastStoredMs = Math.max(row.lastStoredMs, lastStoredMs)
    if (member !== undefined) {
      const half = member < 32 ? 'lowPacks' : 'highPacks'
      row[half] = (row[half] | (1 << (member % 32))) >>> 0
    }
    ENDS.write(merged, count - 1, row)
  }
  for (; known !== undefined; known = next()) ENDS.write(merged, count++, known)
  return merged.subarray(0, count * ENDS.rowBytes)
}

export function hasMember({ lowPacks, highPacks }: EndRow, member: number): boolean {
  return (((member < 32 ? lowPacks : highPacks) >>> (member % 32)) & 1) === 1
}
