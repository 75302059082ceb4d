/**
 * Finds where the consume queues of a store end. A queue whose messages have all expired leaves no
 * trace in the commit log, so its end is saved before the queues are rebuilt. Invariant: a saved
 * end is never lowered, because the files that it came from may be gone at the next start.
 */
import { closeSync, existsSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { firstNotBefore, LedgerError, makeDirectory, replaceFile } from '@ringledger/base'
import { NodeDisk, readNamedDirectories } from '@ringledger/io/readers'
import {
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  fileNameOfOffset,
  offsetOfFileName,
} from '@ringledger/protocol'
import { names } from './config-file.ts'

/** Below `config/`: a JSON list of `QueueEndRow`. */
export const QUEUE_ENDS_FILE = 'ringledger-queue-ends.json'

export type QueueEndRow = [topic: string, queueId: number, nextOffset: number]

export interface QueueEnd {
  readonly topic: string
  readonly queueId: number
  readonly nextOffset: number
  /** Physical offset of the newest message; 0 if the queue has none. */
  readonly lastPosition: number
}

const SIZE_AT = 8
const BATCH_UNIT_BYTES = 46
const BATCH_BASE_AT = 28
const BATCH_COUNT_AT = 36
/** RingLedger writes a `b` before the queue id of a batch topic. */
const QUEUE_DIRECTORY = /^b?(\d{1,9})$/

/** The queues below `<root>/consumequeue`, or with `areBatches` below `batchconsumequeue`. */
export function readQueueEnds(root: string, areBatches = false): QueueEnd[] {
  const directory = join(root, areBatches ? 'batchconsumequeue' : 'consumequeue')
  return [...readNamedDirectories(new NodeDisk(), directory)].flatMap(([topic, path]) =>
    names(path).flatMap((name) => {
      const [, queueId] = QUEUE_DIRECTORY.exec(name) ?? []
      if (queueId === undefined) return []
      const end = endOf(join(path, name), areBatches)
      return [{ topic, queueId: Number(queueId), ...end }]
    }),
  )
}

/** The queues without a message in a commit log that begins at `firstPosition`. */
export function expiredQueueEnds(root: string, firstPosition: number): QueueEndRow[] {
  return [...readQueueEnds(root), ...readQueueEnds(root, true)]
    .filter(({ nextOffset, lastPosition }) => nextOffset > 0 && lastPosition < firstPosition)
    .map(({ topic, queueId, nextOffset }): QueueEndRow => [topic, queueId, nextOffset])
    .filter(isQueueEndRow)
}

/** Adds rows to the file in `configDirectory`. Durable on return. @throws LedgerError CORRUPT */
export function saveQueueEnds(configDirectory: string, rows: readonly QueueEndRow[]): void {
  const path = join(configDirectory, QUEUE_ENDS_FILE)
  const saved = existsSync(path) ? parseQueueEnds(readFileSync(path, 'utf8'), path) : []
  const highest = new Map<string, QueueEndRow>()
  for (const row of [...saved, ...rows]) {
    const key = `${row[0]}/${row[1]}`
    if (row[2] > (highest.get(key)?.[2] ?? 0)) highest.set(key, row)
  }
  makeDirectory(configDirectory)
  replaceFile(path, Buffer.from(JSON.stringify([...highest.values()])))
}

/** @throws LedgerError CORRUPT, which names `source` */
export function parseQueueEnds(text: string, source: string): QueueEndRow[] {
  try {
    const rows = JSON.parse(text) as unknown
    if (Array.isArray(rows) && rows.every(isQueueEndRow)) return rows
  } catch {}
  throw new LedgerError('CORRUPT', `${source} is not a list of [topic, queueId, nextOffset]`)
}

const MAX_NAME_BYTES = 255
const MAX_QUEUE_ID = 999_999_999
/** Its byte offset in the queue must be a safe integer. */
const MAX_NEXT_OFFSET = 2 ** 48

/** Whether a consume queue with this name and end can be created. */
export function isQueueEndRow(row: unknown): row is QueueEndRow {
  if (!Array.isArray(row) || row.length !== 3) return false
  const [topic, queueId, nextOffset] = row as unknown[]
  const isName =
    typeof topic === 'string' &&
    !/^\.{0,2}$|[/\0]/.test(topic) &&
    Buffer.byteLength(topic) <= MAX_NAME_BYTES
  return isName && isBetween(queueId, 0, MAX_QUEUE_ID) && isBetween(nextOffset, 1, MAX_NEXT_OFFSET)
}

function isBetween(value: unknown, lowest: number, highest: number): boolean {
  return Number.isInteger(value) && (value as number) >= lowest && (value as number) <= highest
}

function endOf(directory: string, isBatch: boolean): Pick<QueueEnd, 'nextOffset' | 'lastPosition'> {
  const starts = names(directory)
    .map(offsetOfFileName)
    .filter((start) => start !== undefined)
  const unit = Buffer.alloc(isBatch ? BATCH_UNIT_BYTES : CQ_UNIT_BYTES)
  for (const start of starts.reverse()) {
    const count = readLastUnit(join(directory, fileNameOfOffset(start)), unit)
    if (count === 0) continue
    const nextOffset = isBatch
      ? Number(unit.readBigInt64BE(BATCH_BASE_AT)) + unit.readInt16BE(BATCH_COUNT_AT)
      : Math.floor(start / CQ_UNIT_BYTES) + count
    const isFiller = unit.readInt32BE(SIZE_AT) === CQ_FILLER_SIZE
    return { nextOffset, lastPosition: isFiller ? 0 : Number(unit.readBigInt64BE(0)) }
  }
  return { nextOffset: 0, lastPosition: 0 }
}

/** Returns the number of units. A binary search, because the files are large and mostly zeros. */
function readLastUnit(path: string, unit: Buffer): number {
  const descriptor = openSync(path, 'r')
  try {
    const read = (at: number): number =>
      readSync(descriptor, unit, 0, unit.length, at * unit.length)
    const count = firstNotBefore(0, Math.floor(fstatSync(descriptor).size / unit.length), (at) => {
      read(at)
      return unit.readInt32BE(SIZE_AT) > 0
    })
    if (count > 0) read(count - 1)
    return count
  } finally {
    closeSync(descriptor)
  }
}
