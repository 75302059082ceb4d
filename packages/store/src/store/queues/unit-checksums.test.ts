import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { StoreFiles } from '../writer/store-files.ts'
import { ConsumeQueues } from './consume-queues.ts'

/** Also the size of a block, and the number of checksums that their file holds. */
const FILE_UNITS = 4

function open(disk) {
  const queues = new ConsumeQueues({
    ...{ directory: '/queues', files: new StoreFiles({ disk }), keepsChecksums: true },
    fileBytes: FILE_UNITS * 20,
  })
  queues.recover(Number.POSITIVE_INFINITY, true)
  return queues
}

function append(queues, count) {
  const queue = queues.obtain('T', 0)
  for (let left = count; left > 0; left--) {
    queue.append(queue.maxOffset, 1_000 + queue.maxOffset * 100, 100, 65)
    queues.flush()
  }
}

function blockStates(queues) {
  const queue = queues.obtain('T', 0)
  const blocks = Math.ceil(queue.maxOffset / FILE_UNITS)
  return Array.from({ length: blocks }, (_, block) => queue.check(block * FILE_UNITS).state)
}

test('every flipped bit of a unit is noticed, also in the block that is still open', () => {
  const disk = new FakeDisk(seededRandom(1))
  const queues = open(disk)
  append(queues, 6)
  assert.deepEqual(blockStates(queues), ['intact', 'intact'])
  for (let bit = 0; bit < 160; bit++) {
    const flipBoth = () => {
      for (const start of ['00', '80']) {
        disk.flipBit(`/queues/T/0/${start.padStart(20, '0')}`, 20 + (bit >> 3), bit & 7)
      }
    }
    flipBoth()
    assert.deepEqual(blockStates(queues), ['suspect', 'suspect'])
    flipBoth()
  }
})

test('a block that two processes have written gets no checksum', () => {
  const disk = new FakeDisk(seededRandom(1))
  for (const _ of [1, 2]) {
    const queues = open(disk)
    append(queues, 6)
    queues.sync()
    queues.close()
  }
  assert.deepEqual(blockStates(open(disk)), ['intact', 'unknown', 'intact'])
})

test('the file keeps its size, and the checksums of the newest blocks', () => {
  const disk = new FakeDisk(seededRandom(1))
  const queues = open(disk)
  for (const _ of [1, 2]) {
    append(queues, 3 * FILE_UNITS)
    queues.sync()
  }
  queues.close()
  assert.equal(disk.stat('/queues/T/ringledger-crc-0').sizeBytes, FILE_UNITS * 4)
  assert.deepEqual(blockStates(open(disk)), ['suspect', 'suspect', ...Array(4).fill('intact')])
})
