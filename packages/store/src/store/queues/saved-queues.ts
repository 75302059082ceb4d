/**
 * The rows of a queue list (`queue-list.ts`), searched in place. Loading creates no object or
 * string per queue, so that a million idle queues do not delay startup.
 *
 * A row is the `u16` length of the topic, the topic, the `i32` queue id and the `i64` next offset.
 * A later row replaces an earlier one of its queue; queue id -1 deletes the topic.
 */
import { LedgerError } from '@ringledger/base'
import { equalBytes, getInt64, setInt64 } from '@ringledger/protocol'

export const DELETED_TOPIC = -1
const LENGTH_BYTES = 2
const QUEUE_ID_BYTES = 4
const FIXED_BYTES = LENGTH_BYTES + QUEUE_ID_BYTES + 8
const MAX_UTF8_BYTES_PER_UNIT = 3

export type EndVisitor = (topic: string, queueId: number, maxOffset: number) => void

export class RowWriter {
  #bytes: Buffer = Buffer.allocUnsafeSlow(1024)
  #view: DataView = new DataView(this.#bytes.buffer)
  #sizeBytes = 0

  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#sizeBytes)
  }

  readonly add: EndVisitor = (topic, queueId, maxOffset) => {
    const at = this.#sizeBytes
    const neededBytes = at + FIXED_BYTES + topic.length * MAX_UTF8_BYTES_PER_UNIT
    if (neededBytes > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * neededBytes)
      this.#bytes.copy(larger, 0, 0, at)
      this.#bytes = larger
      this.#view = new DataView(larger.buffer)
    }
    const topicBytes = this.#bytes.write(topic, at + LENGTH_BYTES)
    const topicEnd = at + LENGTH_BYTES + topicBytes
    this.#view.setUint16(at, topicBytes)
    this.#view.setInt32(topicEnd, queueId)
    setInt64(this.#view, topicEnd + QUEUE_ID_BYTES, maxOffset)
    this.#sizeBytes += FIXED_BYTES + topicBytes
  }
}

export class SavedQueues {
  readonly #bytes: Buffer
  readonly #view: DataView
  readonly #seed: number
  /** Where each row begins, and where the last one ends. */
  readonly #rowStarts: Uint32Array
  /** For each row the previous one of its topic, or -1. */
  readonly #previous: Int32Array
  /** 1 for the newest row of each topic that was not taken. */
  readonly #isNewest: Uint8Array
  /** A hash table with open addressing: the newest row of each topic, or -1. */
  readonly #cells: Int32Array

  /** `seed`: of the hash. @throws LedgerError CORRUPT when `bytes` end inside a row */
  constructor(bytes: Buffer, seed: number) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#seed = seed
    this.#rowStarts = rowStartsOf(this.#view)
    const rows = this.#rowStarts.length - 1
    this.#previous = new Int32Array(rows)
    this.#isNewest = new Uint8Array(rows).fill(1)
    this.#cells = new Int32Array(2 ** Math.ceil(Math.log2(2 * rows + 1))).fill(-1)
    for (let row = 0; row < rows; row++) {
      const cell = this.#cellOf(bytes, this.#topicStart(row), this.#topicEnd(row))
      const previous = this.#cells[cell]!
      if (previous >= 0) this.#isNewest[previous] = 0
      this.#previous[row] = previous
      this.#cells[cell] = row
    }
  }

  /** The topics whose newest row deletes them. */
  *deletedTopics(): Generator<string> {
    for (let row = 0; row < this.#previous.length; row++) {
      if (this.#isNewest[row] === 1 && this.#queueId(row) === DELETED_TOPIC) yield this.#topic(row)
    }
  }

  /** Next offsets by queue id; undefined when the topic is unknown or was taken. */
  endsOf(topic: Buffer, start = 0, end: number = topic.length): Map<number, number> | undefined {
    const row = this.#cells[this.#cellOf(topic, start, end)]!
    const ends = row >= 0 && this.#isNewest[row] === 1 ? this.#endsFrom(row) : undefined
    return ends?.size === 0 ? undefined : ends
  }

  /** Like `endsOf`, but moves the topic to the caller: later lookups do not find it. */
  take(topic: Buffer, start: number, end: number): Map<number, number> | undefined {
    const ends = this.endsOf(topic, start, end)
    if (ends !== undefined) this.#isNewest[this.#cells[this.#cellOf(topic, start, end)]!] = 0
    return ends
  }

  /** Visits the queues of the topics that were not taken and have a row from `fromBytes` on. */
  forEachEnd(visit: EndVisitor, fromBytes = 0): void {
    for (let row = 0; row < this.#previous.length; row++) {
      if (this.#isNewest[row] === 0 || this.#rowStarts[row]! < fromBytes) continue
      const queueId = this.#queueId(row)
      if (queueId === DELETED_TOPIC) continue
      const topic = this.#topic(row)
      if (this.#previous[row] === -1) visit(topic, queueId, this.#maxOffset(row))
      else for (const [id, maxOffset] of this.#endsFrom(row)) visit(topic, id, maxOffset)
    }
  }

  /** Up to `count` topics that were not taken, spread over all rows. */
  sample(count: number): string[] {
    const topics: string[] = []
    const rows = this.#previous.length
    for (let row = 0; row < rows; row += Math.ceil(rows / count)) {
      row = this.#isNewest.indexOf(1, row)
      if (row < 0) break
      topics.push(this.#topic(row))
    }
    return topics
  }

  #endsFrom(newest: number): Map<number, number> {
    const ends = new Map<number, number>()
    for (let row = newest; row >= 0; row = this.#previous[row]!) {
      const queueId = this.#queueId(row)
      if (queueId === DELETED_TOPIC) break
      if (!ends.has(queueId)) ends.set(queueId, this.#maxOffset(row))
    }
    return ends
  }

  /** The topic's cell, or the free one where it belongs. */
  #cellOf(topic: Buffer, start: number, end: number): number {
    const mask = this.#cells.length - 1
    for (let cell = topicHash(this.#seed, topic, start, end) & mask; ; cell = (cell + 1) & mask) {
      const row = this.#cells[cell]!
      if (row < 0) return cell
      if (equalBytes(topic, start, end, this.#bytes, this.#topicStart(row), this.#topicEnd(row))) {
        return cell
      }
    }
  }

  #topicStart(row: number): number {
    return this.#rowStarts[row]! + LENGTH_BYTES
  }

  #topicEnd(row: number): number {
    return this.#rowStarts[row + 1]! - FIXED_BYTES + LENGTH_BYTES
  }

  #topic(row: number): string {
    return this.#bytes.toString('utf8', this.#topicStart(row), this.#topicEnd(row))
  }

  #queueId(row: number): number {
    return this.#view.getInt32(this.#topicEnd(row))
  }

  #maxOffset(row: number): number {
    return getInt64(this.#view, this.#topicEnd(row) + QUEUE_ID_BYTES)
  }
}

export function topicHash(seed: number, bytes: Buffer, start: number, end: number): number {
  let hash = seed
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return (hash ^ (hash >>> 15)) >>> 0
}

function rowStartsOf(view: DataView): Uint32Array {
  const starts = new Uint32Array(Math.floor(view.byteLength / FIXED_BYTES) + 1)
  let rows = 0
  let at = 0
  while (at + FIXED_BYTES <= view.byteLength) {
    at += FIXED_BYTES + view.getUint16(at)
    starts[++rows] = at
  }
  if (at !== view.byteLength) throw new LedgerError('CORRUPT', 'the queue list ends inside a row')
  return starts.slice(0, rows + 1)
}
