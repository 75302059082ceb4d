import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_IDENTITY, seededRandom } from '@ringledger/base'
import { fileNameOfOffset } from '@ringledger/protocol'
import { FakeDisk } from '../disk/disk-fake.ts'
import { storeLayout } from '../files/config.ts'
import { saveFence } from '../files/fence-file.ts'
import { StoreFake } from '../thread/store-fake.ts'
import { entriesAfterFork } from './after-fork.ts'

const CONFIG = {
  rootDirectory: '/r',
  selfId: 'n0',
  segmentBytes: 4_096,
  indexSegmentBytes: 32 * 64,
  minimumFreeBytes: 1,
  zeroAheadBytes: 0,
}
const LAYOUT = storeLayout(CONFIG)
const ENTRIES = 30
const SMALLEST_BYTES = 500
const from = (first) => [...Array(ENTRIES).keys()].slice(first)

/** Each term has 10 entries, and the size of a body tells its index. */
function fencedLog() {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  io.store.saveIdentity({ ...NO_IDENTITY, groupId: 'old' })
  const ends = from(0).map((index) => {
    io.append(1, 1 + Math.floor(index / 10), SMALLEST_BYTES + index)
    io.settle()
    return io.core.end.position
  })
  io.close()
  const read = (endPosition, lastTerm, onGap = assert.fail) => {
    saveFence(disk, LAYOUT, { groupId: 'old', endPosition, lastTerm, proof: '' })
    return Array.from(entriesAfterFork(CONFIG, disk, onGap), (body) => body.length - SMALLEST_BYTES)
  }
  return { disk, ends, read }
}

test('the entries after the fork are read, and earlier ones of a later term', () => {
  const { disk, ends, read } = fencedLog()
  assert.throws(() => [...entriesAfterFork(CONFIG, disk)], /is not fenced/)
  for (const [index, end] of ends.entries()) assert.deepEqual(read(end, 3), from(index + 1))
  assert.deepEqual(read(ends[25] + 7, 1), from(10))
  assert.deepEqual(read(1e9, 3), [])
})

test('a corrupt entry and a deleted segment are reported', (t) => {
  const { disk, ends, read } = fencedLog()
  const firstSegment = `${LAYOUT.dataDirectory}/${fileNameOfOffset(0)}`
  disk.flipBit(firstSegment, ends[4] - 1, 0)
  assert.throws(() => read(ends[1], 1), { code: 'CORRUPT' })
  disk.remove(firstSegment)
  const onGap = t.mock.fn()
  assert.deepEqual([read(ends[1], 1, onGap), onGap.mock.callCount()], [from(7), 1])
})
