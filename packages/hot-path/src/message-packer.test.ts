import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { randomBetween, seededRandom } from '@ringledger/base'
import { ARENA, MAX_PACK_ENTRIES_BYTES, MAX_PACKED_PIECES, PACK_AREA_BYTES } from './layout.ts'
import { allocateWorkMemory, spareAddressOf } from './memory.ts'
import { MessagePacker } from './message-packer.ts'
import { openWorkModule } from './module.ts'

const HEADER_BYTES = 48
const STORED_CRC_AT = 40
const MIN_BYTES = 92
const SOURCE_BYTES = 2 * MAX_PACK_ENTRIES_BYTES
const TOPIC = Buffer.from('T')

const random = seededRandom(1)
const between = (low: number, high: number): number => randomBetween(random, low, high)
const noise = Buffer.from(Array.from({ length: 4099 }, () => between(0, 256)))
const memory = allocateWorkMemory(SOURCE_BYTES, PACK_AREA_BYTES)!
const work = openWorkModule(memory)
const outside = Buffer.from(new SharedArrayBuffer(SOURCE_BYTES))
const sources = [work.bytes.subarray(ARENA, ARENA + SOURCE_BYTES), outside]
const packer = new MessagePacker(work, spareAddressOf(memory, PACK_AREA_BYTES), [ARENA, outside])

const positionOf = (queueOffset: number): number => 2 ** 40 + queueOffset * SOURCE_BYTES

function entryOf(sizeBytes: number, queueOffset: number): Buffer {
  const entry = Buffer.alloc(HEADER_BYTES + sizeBytes, noise.subarray(between(0, 4000)))
  const message = entry.subarray(HEADER_BYTES)
  message.writeInt32BE(sizeBytes, 0)
  message.writeUInt32BE(0xdaa320a7, 4)
  message.writeInt32BE(0, 12)
  message.writeBigInt64BE(BigInt(queueOffset), 20)
  message.writeBigInt64BE(BigInt(positionOf(queueOffset) + HEADER_BYTES), 28)
  message.writeInt32BE(0, 36)
  message.writeInt32BE(sizeBytes - MIN_BYTES, 84)
  message.write('\x01T', sizeBytes - 4, 'latin1')
  entry.writeInt32BE(1, 0)
  entry.writeBigInt64BE(BigInt(positionOf(queueOffset)), 24)
  entry.writeUInt32BE(crc32(message), STORED_CRC_AT)
  entry.writeInt32BE(sizeBytes, 44)
  return entry
}

/** Cuts the entries into pieces at any byte, and spreads those over both sources. */
function pack(entries: readonly Buffer[], mostPieceBytes: number): boolean {
  const all = Buffer.concat(entries)
  const leastPieceBytes = Math.ceil(all.length / MAX_PACKED_PIECES)
  packer.begin()
  for (const [queueOffset, { length }] of entries.entries()) {
    packer.expect(positionOf(queueOffset) + HEADER_BYTES, queueOffset, length - HEADER_BYTES)
  }
  for (let at = 0, offset = 0; at < all.length;) {
    const piece = all.subarray(at, at + leastPieceBytes + between(0, mostPieceBytes))
    const source = between(0, sources.length)
    offset += between(0, 100)
    piece.copy(sources[source], offset)
    packer.add(source, offset, piece.length)
    at += piece.length
    offset += piece.length
  }
  return packer.pack(0, TOPIC, 0, TOPIC.length)
}

function assertPacked(entries: readonly Buffer[], mostPieceBytes: number): void {
  assert.ok(pack(entries, mostPieceBytes))
  const body = Buffer.alloc(packer.sizeBytes)
  packer.copyTo(body, 0)
  assert.ok(body.equals(Buffer.concat(entries.map((entry) => entry.subarray(HEADER_BYTES)))))
}

test('intact messages are packed from any pieces, and a few wrong bits are found', () => {
  for (let round = 0; round < 1000; round++) {
    const mostBytes = [200, 1500, 1500, 20_000][between(0, 4)]
    const length = between(1, between(2, 40))
    const entries = Array.from({ length }, (_, at) => entryOf(between(MIN_BYTES, mostBytes), at))
    const mostPieceBytes = [60, 5000, SOURCE_BYTES][between(0, 3)]
    assertPacked(entries, mostPieceBytes)
    // The same error in several messages must not cancel out in their common checksum.
    const [at, bit] = [between(STORED_CRC_AT, HEADER_BYTES + MIN_BYTES), 1 << between(0, 8)]
    const first = between(0, length)
    for (const entry of entries.slice(first, first + between(1, 4))) entry[at] ^= bit
    assert.ok(!pack(entries, mostPieceBytes), `round ${round}`)
  }
})

test('every bit of each message and of its stored checksum is verified', () => {
  for (const sizes of [
    [MIN_BYTES, 333],
    [MIN_BYTES, 2500, 333],
  ]) {
    const entries = sizes.map(entryOf)
    for (const entry of entries) {
      for (let bit = 8 * STORED_CRC_AT; bit < 8 * entry.length; bit++) {
        entry[bit >> 3] ^= 1 << (bit & 7)
        assert.ok(!pack(entries, 5000), `bit ${bit}`)
        entry[bit >> 3] ^= 1 << (bit & 7)
      }
    }
    assertPacked(entries, 5000)
  }
})

test('the largest bodies fit the area, also in the most pieces', () => {
  for (const length of [1, 1024]) {
    const sizeBytes = MAX_PACK_ENTRIES_BYTES / length - HEADER_BYTES
    const entries = Array.from({ length }, (_, at) => entryOf(sizeBytes, at))
    for (const mostPieceBytes of [2, SOURCE_BYTES]) assertPacked(entries, mostPieceBytes)
  }
})
