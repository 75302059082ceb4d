import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, randomBetween, seededRandom } from '@ringledger/base'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { Pieces } from '../cache/pieces.ts'
import { FakeRangeReader } from '../cache/range-reader-fake.ts'
import { Reads } from '../cache/reads.ts'
import { FakeLog } from '../log/log-fake.ts'
import { MessageReader } from '../log/message-reader.ts'
import { RecentLog } from '../log/recent-log.ts'
import type { UnitVisitor } from '../queues/units.ts'
import { ReadAhead } from './read-ahead.ts'

const MIB = 1024 * 1024
/** No multiple of an extent's size. */
const SEGMENT_BYTES = 3_000_000
const QUEUES = 2
const PULLED = 32

class Queue {
  readonly offsets: number[] = []
  readonly sizes: number[] = []

  read(from: number, maxUnits: number, visit: UnitVisitor): number {
    const end = Math.min(this.offsets.length, from + maxUnits)
    let at = from
    while (at < end && visit(at, this.offsets[at], this.sizes[at], 0)) at++
    return at
  }
}

function entryAt(log: FakeLog, offset: number, sizeBytes: number): Buffer {
  const entry = Buffer.alloc(ENTRY_HEADER_BYTES + sizeBytes)
  log.read(offset - ENTRY_HEADER_BYTES, entry, 0, entry.length)
  return entry
}

/** Queues that share a log. The recent log has the messages for which `isRecent` is true. */
function setUp(
  count: number,
  bodyBytes: () => number,
  extentsBytes: number,
  isRecent = () => false,
) {
  const log = new FakeLog({ segmentBytes: SEGMENT_BYTES })
  const clock = new FakeClock(0)
  const recentMemory = new SharedArrayBuffer(4 * MIB)
  const recent = new RecentLog(log.arena, recentMemory, clock)
  const queues = Array.from({ length: QUEUES }, () => new Queue())
  const added = { logShare: { lastPosition: 0, sparseBytes: 0 } }
  const behind = { maxOffset: 0, added, readers: { hasBacklog: () => true } }
  for (let number = 0; number < count; number++) {
    const offset = log.append({ topic: 'T', body: Buffer.alloc(bodyBytes(), number) })
    queues[number % QUEUES].offsets.push(offset)
    queues[number % QUEUES].sizes.push(log.end - offset)
    if (isRecent()) recent.offer(behind, offset, log.end - offset)
    recent.flush()
  }
  const disk = new FakeRangeReader(
    ({ path, position, sizeBytes }, bytes) =>
      log.read(Number(path) + position, bytes, 0, sizeBytes),
    4 * MIB,
    8,
    extentsBytes,
  )
  const reads = new Reads(clock, disk)
  const locate = (at: number) => {
    const position = at - (at % SEGMENT_BYTES)
    return { path: `${position}`, position, sizeBytes: SEGMENT_BYTES }
  }
  const reader = new MessageReader(log.arena, log, { reads, locate, recent })
  const readAhead = new ReadAhead(reads, reader, clock)
  const sources = [log.arena.bytes, Buffer.from(recentMemory), disk.bytes]
  const pieces = new Pieces()
  /** Checks the cold bytes, and that the pieces have the entries. */
  const pull = (queue: Queue, from: number): void => {
    const physicalOffsets = Float64Array.from(queue.offsets.slice(from, from + PULLED))
    const sizesBytes = Int32Array.from(queue.sizes.slice(from, from + PULLED))
    const messages = { physicalOffsets, sizesBytes, count: sizesBytes.length }
    const read = (): number => {
      const coldBytes = reader.require(messages)
      readAhead.advance(queue, 'G', from, from + messages.count)
      return coldBytes
    }
    const use = (coldBytes: number): void => {
      const cold = sizesBytes.filter((size, at) => reader.isCold(physicalOffsets[at], size))
      assert.equal(
        coldBytes,
        cold.reduce((sum, size) => sum + size, 0),
      )
      assert.ok(reader.locate(messages, pieces))
      const located = Array.from({ length: pieces.count }, (_, at) => {
        const [source, offset, sizeBytes] = pieces.values.subarray(3 * at)
        return sources[source].subarray(offset, offset + sizeBytes)
      })
      const entries = Array.from(physicalOffsets, (offset, at) =>
        entryAt(log, offset, sizesBytes[at]),
      )
      assert.ok(Buffer.concat(located).equals(Buffer.concat(entries)), `from ${from}`)
    }
    reads.load({ read, use })
    do reads.beginRound()
    while (reads.endRound() || disk.hasCompleted)
    assert.equal(reads.waitingCount, 0)
  }
  return { log, queues, reads, reader, pull }
}

test('a backlog is located wherever it lies, while its extents come and go', () => {
  for (let seed = 1; seed <= 2; seed++) {
    const random = seededRandom(seed)
    const between = (low: number, high: number): number => randomBetween(random, low, high)
    const isRecent = (): boolean => random() < 0.02
    const { queues, reads, reader, pull } = setUp(2500, () => between(0, 5000), 2 * MIB, isRecent)
    const next = queues.map(() => 0)
    for (let step = 0; step < 150; step++) {
      const id = between(0, QUEUES)
      const { length } = queues[id].offsets
      if (next[id] >= length || random() < 0.03) next[id] = between(0, length)
      if (random() < 0.01) reader.firstPosition = 0
      pull(queues[id], next[id])
      next[id] += PULLED
    }
    assert.ok(reads.extents!.usedBytes > 0 && reader.readCounts.recent > 0)
  }
})

test('queues that are half of the extents apart read each byte once, and wait only at first', () => {
  const extentsBytes = 4 * MIB
  const { log, queues, reads, pull } = setUp(2000, () => 5000, extentsBytes)
  const [first, second] = queues
  const distance = first.offsets.findIndex((offset) => offset >= extentsBytes / 2)
  for (let from = -distance; from < second.offsets.length; from += PULLED) {
    if (from + distance < first.offsets.length) pull(first, from + distance)
    if (from >= 0) pull(second, from)
  }
  assert.ok(reads.stats.totalBytes <= 1.02 * log.end, `${reads.stats.totalBytes} of ${log.end}`)
  assert.ok(reads.stats.misses <= QUEUES)
})
