/**
 * The bytes of a pack (docs/reference/files.md): a head, sorted tables in pages, and blocks of
 * messages. Invariant: each of these parts has a checksum that also depends on its place, and is
 * verified on its own, so a reader needs only the ranges that it uses.
 */
import zlib from 'node:zlib'
import { crc32, readInt64, writeInt64 } from '@ringledger/protocol'

/** A reader does not know a pack's size, so it asks for these bytes first. No pack is shorter. */
export const PREFIX_BYTES: number = 16 * 1024
export const BLOCK_HEADER_BYTES = 9
const MAGIC = 0x524c4850
const FORMAT = 1
const HEAD_FIXED_BYTES = 16
const MAX_HEAD_BYTES = 16 * 1024 ** 2
const CRC_BYTES = 4
const Codec = { NONE: 0, ZSTD: 1 } as const

/** Its message continues "the pack …". */
export class PackFormatError extends Error {
  override readonly name: string = 'PackFormatError'
}

export type Row<Column extends string> = Record<Column, number>

/** Rows of unsigned big-endian numbers with 1 to 6 or with 8 bytes. */
export class Table<Column extends string> {
  readonly name: TableName
  readonly rowBytes: number = 0
  readonly #columns: { name: Column; at: number; sizeBytes: number }[] = []

  constructor(name: TableName, widths: Row<Column>) {
    this.name = name
    for (const [column, sizeBytes] of Object.entries<number>(widths)) {
      this.#columns.push({ name: column as Column, at: this.rowBytes, sizeBytes })
      this.rowBytes += sizeBytes
    }
  }

  count(rows: Buffer): number {
    return rows.length / this.rowBytes
  }

  read(rows: Buffer, index: number): Row<Column> {
    const row = {} as Row<Column>
    for (const { name, at, sizeBytes } of this.#columns) {
      const from = index * this.rowBytes + at
      row[name] = sizeBytes === 8 ? readInt64(rows, from) : rows.readUIntBE(from, sizeBytes)
    }
    return row
  }

  write(rows: Buffer, index: number, row: Row<Column>): void {
    for (const { name, at, sizeBytes } of this.#columns) {
      const to = index * this.rowBytes + at
      if (sizeBytes === 8) writeInt64(rows, to, row[name])
      else rows.writeUIntBE(row[name], to, sizeBytes)
    }
  }
}

export function rowsOf<Column extends string>(
  table: Table<Column>,
  pages: Buffer[],
): Row<Column>[] {
  return pages.flatMap((page) =>
    Array.from({ length: table.count(page) }, (_, at) => table.read(page, at)),
  )
}

export type TableName = 'slices' | 'ends' | 'positions' | 'keys' | 'indexKeys'
type QueueEndColumn = 'spanId' | 'queueId' | 'endOffset' | 'lastStoredMs'
type SliceColumn = QueueEndColumn | 'count' | 'blockAt' | 'blockBytes' | 'at' | 'sizeBytes'
type EndColumn = QueueEndColumn | 'highPacks' | 'lowPacks'
export type QueueEnd = Row<QueueEndColumn>
export type SliceRow = Row<SliceColumn>
export type EndRow = Row<EndColumn>

const QUEUE_END = { spanId: 8, queueId: 4, endOffset: 8, lastStoredMs: 6 }
/** Consecutive messages of one queue in one block. */
export const SLICES: Table<SliceColumn> = new Table('slices', {
  ...QUEUE_END,
  count: 3,
  blockAt: 4,
  blockBytes: 4,
  at: 3,
  sizeBytes: 4,
})
/** In an index: each queue's end so far, and a bit for each pack of the group that has it. */
export const ENDS: Table<EndColumn> = new Table('ends', { ...QUEUE_END, highPacks: 4, lowPacks: 4 })
/** One row for each message, in log order. */
export const POSITIONS: Table<'position' | 'storedMs' | 'slice'> = new Table('positions', {
  position: 8,
  storedMs: 6,
  slice: 3,
})
export type KeyTable = Table<'hash' | 'target'>
/** `target` is the number of a position row. */
export const KEYS: KeyTable = new Table('keys', { hash: 5, target: 3 })
/** In an index: `target` is the number of a pack within the group. */
export const INDEX_KEYS: KeyTable = new Table('indexKeys', { hash: 5, target: 3 })
/** In their order in a pack. */
const TABLES = [SLICES, ENDS, POSITIONS, KEYS, INDEX_KEYS] as const

export interface TimeRange {
  readonly minStoredMs: number
  readonly maxStoredMs: number
}

/** The times are those of the group's packs. */
export interface IndexSummary extends TimeRange {
  /** Some of the packs [from, end) could not be read for this index or for an earlier one. */
  readonly unindexed: readonly [number, number]
}

export interface PackSummary extends TimeRange {
  readonly classId: number
  readonly pack: number
  readonly minPosition: number
  readonly maxPosition: number
  readonly pageBytes: number
  readonly rowCounts: Readonly<Record<TableName, number>>
  readonly index?: IndexSummary
}

export interface TablePlace {
  readonly at: number
  readonly sizeBytes: number
  readonly pageCount: number
  readonly rowsPerPage: number
  /** Of a full page, with its checksum. */
  readonly pageBytes: number
  /** The head has a copy of each page's first row. */
  readonly fencesAt: number
  readonly fencesEnd: number
}

export interface PackLayout {
  readonly summary: PackSummary
  readonly headBytes: number
  readonly tables: Readonly<Record<TableName, TablePlace>>
  readonly blocksAt: number
}

function summaryText(summary: PackSummary): string {
  return JSON.stringify({ format: FORMAT, ...summary })
}

export function layoutOf(
  summary: PackSummary,
  textBytes: number = summaryText(summary).length,
): PackLayout {
  let fencesEnd = HEAD_FIXED_BYTES + textBytes
  const shapes = TABLES.map(({ name, rowBytes }) => {
    const rowsPerPage = Math.max(1, Math.floor(summary.pageBytes / rowBytes))
    const pageCount = Math.ceil(summary.rowCounts[name] / rowsPerPage)
    const sizeBytes = summary.rowCounts[name] * rowBytes + pageCount * CRC_BYTES
    const fencesAt = fencesEnd
    fencesEnd += pageCount * rowBytes
    const pageBytes = rowsPerPage * rowBytes + CRC_BYTES
    return { name, sizeBytes, pageCount, rowsPerPage, pageBytes, fencesAt, fencesEnd }
  })
  const tables = {} as Record<TableName, TablePlace>
  let at = fencesEnd
  for (const { name, ...shape } of shapes) {
    tables[name] = { ...shape, at }
    at += shape.sizeBytes
  }
  return { summary, headBytes: fencesEnd, tables, blocksAt: at }
}

/** Writes all that precedes the blocks. */
export function writeTables(
  pack: Buffer,
  layout: PackLayout,
  rows: Record<TableName, Buffer>,
): void {
  for (const { name, rowBytes } of TABLES) {
    const { at, pageCount, pageBytes, fencesAt } = layout.tables[name]
    for (let page = 0; page < pageCount; page++) {
      const from = page * (pageBytes - CRC_BYTES)
      const to = at + page * pageBytes
      const end = to + rows[name].copy(pack, to, from, from + pageBytes - CRC_BYTES)
      pack.writeUInt32BE(crc32(pack, to, end, to), end)
      rows[name].copy(pack, fencesAt + page * rowBytes, from, from + rowBytes)
    }
  }
  pack.writeUInt32BE(MAGIC, 0)
  pack.writeUInt32BE(layout.headBytes, 8)
  pack.writeUInt32BE(pack.write(summaryText(layout.summary), HEAD_FIXED_BYTES), 12)
  pack.writeUInt32BE(crc32(pack, 8, layout.headBytes), 4)
}

/** Not verified yet. */
export function headBytesOf(prefix: Buffer): number {
  const headBytes = prefix.readUInt32BE(8)
  if (prefix.readUInt32BE(0) === MAGIC && headBytes <= MAX_HEAD_BYTES) return headBytes
  throw new PackFormatError('does not begin like a pack')
}

export function readHead(bytes: Buffer, classId: number, pack: number): PackLayout {
  const headBytes = headBytesOf(bytes)
  if (headBytes < HEAD_FIXED_BYTES || crc32(bytes, 8, headBytes) !== bytes.readUInt32BE(4)) {
    throw new PackFormatError('has a wrong checksum in its head')
  }
  const textBytes = bytes.readUInt32BE(12)
  const text = bytes.toString('latin1', HEAD_FIXED_BYTES, HEAD_FIXED_BYTES + textBytes)
  const { format, ...summary } = JSON.parse(text) as PackSummary & { format: number }
  if (format !== FORMAT) throw new PackFormatError(`has format ${format}; upgrade this broker`)
  if (summary.classId !== classId || summary.pack !== pack) {
    throw new PackFormatError(`is a copy of pack ${summary.pack} of class ${summary.classId}`)
  }
  return layoutOf(summary, textBytes)
}

/** The rows of the page that lies at `at` in its pack. */
export function readPage(page: Buffer, at: number): Buffer {
  const end = page.length - CRC_BYTES
  if (crc32(page, 0, end, at) === page.readUInt32BE(end)) return page.subarray(0, end)
  throw new PackFormatError(`has a wrong checksum in the page at byte ${at}`)
}

/** Returns the block's size, which exceeds that of `messages` by its header at most. */
export function writeBlock(blocks: Buffer, blockAt: number, messages: Buffer): number {
  const compressed = zlib.zstdCompressSync(messages, {
    chunkSize: messages.length + 1024,
    params: { [zlib.constants.ZSTD_c_compressionLevel]: 1 },
  })
  const isSmaller = compressed.length < messages.length
  const payloadAt = blockAt + BLOCK_HEADER_BYTES
  const end = payloadAt + (isSmaller ? compressed : messages).copy(blocks, payloadAt)
  blocks.writeUInt8(isSmaller ? Codec.ZSTD : Codec.NONE, blockAt + 4)
  blocks.writeUInt32BE(messages.length, blockAt + 5)
  blocks.writeUInt32BE(crc32(blocks, blockAt + CRC_BYTES, end, blockAt), blockAt)
  return end - blockAt
}

/** The block's messages, which keep no other memory alive. */
export function readBlock(block: Buffer, blockAt: number): Buffer {
  if (crc32(block, CRC_BYTES, block.length, blockAt) !== block.readUInt32BE(0)) {
    throw new PackFormatError(`has a wrong checksum in the block at byte ${blockAt} of its blocks`)
  }
  const payload = block.subarray(BLOCK_HEADER_BYTES)
  if (block[4] === Codec.NONE) return ownedCopy(payload)
  // An output that fills its chunk exactly would cost a second one.
  const chunkSize = block.readUInt32BE(5) + 64
  const messages = zlib.zstdDecompressSync(payload, { chunkSize })
  // A small chunk is part of a shared pool.
  return messages.buffer.byteLength > chunkSize ? ownedCopy(messages) : messages
}

function ownedCopy(bytes: Buffer): Buffer {
  return Buffer.from(new Uint8Array(bytes).buffer)
}
