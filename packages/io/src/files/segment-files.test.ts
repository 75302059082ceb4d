import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '../disk/disk-fake.ts'
import { SegmentFiles } from './segment-files.ts'

test('a repair keeps the time of its segment, by which retention goes', () => {
  const disk = new FakeDisk(seededRandom(1))
  const files = new SegmentFiles(disk, '/data', 4096)
  files.load(true)
  disk.wallMs = () => 1_000
  files.writeAt(0, Buffer.from('corrupt'), 0, 7)
  disk.wallMs = () => 2_000
  files.repairAt(0, Buffer.from('correct'), 7)
  assert.equal(disk.content(files.pathOf(0)).toString('latin1', 0, 7), 'correct')
  assert.equal(disk.stat(files.pathOf(0))?.modifiedMs, 1_000)
})

test('a segment that is deleted before its sync is not synced', () => {
  const files = new SegmentFiles(new FakeDisk(seededRandom(1)), '/index', 4096)
  files.load(true)
  files.writeAt(4090, Buffer.from('two segments'), 0, 12)
  assert.equal(files.removeBelow(4096), 1)
  assert.doesNotThrow(() => files.sync())
})
