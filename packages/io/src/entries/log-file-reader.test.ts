import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { fileNameOfOffset, INDEX_UNIT_BYTES } from '@ringledger/protocol'
import { FakeDisk } from '../disk/disk-fake.ts'
import { StoreFake } from '../thread/store-fake.ts'
import { CommittedLogReader } from './committed-log-reader.ts'
import { BLOCKS_AROUND_BYTES, LogFileReader } from './log-file-reader.ts'

const CONFIG = {
  rootDirectory: '/r',
  selfId: 'n0',
  segmentBytes: 4096,
  indexSegmentBytes: 32 * 16,
  minimumFreeBytes: 1,
  zeroAheadBytes: 0,
}
const TARGET_BYTES = 32 * 1024

/** A log of 60 entries. `reads` counts the reader's calls. */
function filled() {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  const ends = Array.from({ length: 60 }, (_, at) => {
    io.append(1, 1, (at * 373) % 1900)
    io.settle()
    return io.core.end.position
  })
  const reads = { blocking: 0, async: 0 }
  const open = (path, mode) => {
    const file = disk.open(path, mode)
    return {
      readAt: (...read) => ++reads.blocking && file.readAt(...read),
      readAtAsync: async (...read) => ++reads.async && file.readAt(...read),
      close: () => file.close(),
    }
  }
  const list = (path) => ++reads.blocking && disk.list(path)
  const reported = []
  const watched = { open, list, exists: (path) => disk.exists(path) }
  const reader = new LogFileReader(CONFIG, watched, (position) => reported.push(position))
  return { disk, io, ends, reader, reads, reported, target: Buffer.alloc(TARGET_BYTES) }
}

test('a batch has the entries of its range, and no read of it blocks', async () => {
  const { io, ends, reader, reads, target } = filled()
  const limit = ends[55]
  for (const maxBytes of [1, 50, 700, 3000, 10_000]) {
    for (const [index, from] of [0, ...ends.slice(0, 55)].entries()) {
      if (index % 2 === 0) reader.forget(0)
      const end = ends.findLast((one) => one > from && one <= Math.min(limit, from + maxBytes))
      const endPosition = end ?? ends[index]
      const { offset, ...range } = await reader.readBatch(from, limit, maxBytes, target)
      assert.deepEqual(range, { endPosition, lastIndex: ends.indexOf(endPosition) })
      const entries = io.core.arena.bytes.subarray(from, endPosition)
      assert.ok(target.subarray(offset, offset + entries.length).equals(entries))
    }
  }
  assert.equal(reads.blocking, 0)
})

test('peers that catch up in turns need one read for each further batch', async () => {
  const { ends, reader, reads, target } = filled()
  for (const from of [ends[0], ends[10]]) await reader.readBatch(from, ends.at(-1), 1, target)
  reads.async = 0
  await reader.readBatch(ends[1], ends[2], 2000, target)
  await reader.readBatch(ends[11], ends[12], 2000, target)
  assert.deepEqual(reads, { blocking: 0, async: 2 })
})

test('no flipped bit leaves in a batch', async () => {
  const { disk, ends, reader, reported, target } = filled()
  const path = `/r/dledger-n0/data/${fileNameOfOffset(0)}`
  for (let position = ends[0]; position < ends[0] + 60; position++) {
    disk.flipBit(path, position, position % 8)
    reader.forget(0)
    reported.length = 0
    const batch = await reader.readBatch(ends[0], ends.at(-1), 3000, target).catch((error) => {
      assert.equal(error.code, 'CORRUPT')
      assert.ok(reported.includes(ends[0]))
    })
    assert.equal(batch, undefined, `a bit of byte ${position}`)
    disk.flipBit(path, position, position % 8)
  }
})

test('a batch is read although the unit before it is corrupt, but not into too little space', async () => {
  const { disk, ends, reader, target } = filled()
  disk.flipBit(`/r/dledger-n0/index/${fileNameOfOffset(0)}`, INDEX_UNIT_BYTES + 11, 3)
  assert.equal((await reader.readBatch(ends[1], ends[2], 1, target)).endPosition, ends[2])
  const small = target.subarray(0, BLOCKS_AROUND_BYTES + 100)
  assert.equal(await reader.readBatch(ends[1], ends[2], 1, small), undefined)
})

test('committed bytes that are not in the files yet are read from the arena', () => {
  const { disk, io } = filled()
  const { arena } = io.core
  const reader = new CommittedLogReader(arena, CONFIG, disk, assert.fail)
  const { durable } = arena
  // Past the end of a lap, and into segments that do not exist.
  io.append(50, 1, 1500)
  arena.committed = io.core.end.position
  io.append(1)
  const readFrom = (position) => {
    const bytes = Buffer.alloc(100_000)
    return bytes.subarray(7, 7 + reader.read(position, bytes, 7, bytes.length - 7))
  }
  const positions = [durable - 5000, durable, durable + 5000]
  const early = positions.map(readFrom)
  assert.ok(arena.committed > arena.sizeBytes)
  io.settle()
  for (const [at, position] of positions.entries()) {
    assert.ok(early[at].equals(readFrom(position).subarray(0, arena.committed - position)))
  }
})
