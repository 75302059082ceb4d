/** A record that a killed process left in the page cache is acted on, so it must be durable. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '../disk/disk-fake.ts'
import { openStore } from '../store/recovery.ts'
import { storeLayout } from './config.ts'
import { LostFile } from './lost-file.ts'
import { MarkFile } from './resume-mark.ts'

const CONFIG = { rootDirectory: '/r', selfId: 'n0', segmentBytes: 4096, indexSegmentBytes: 640 }
const LAYOUT = storeLayout(CONFIG)
const SEEDS = 200

class Interrupted extends Error {}

/** Ends `work` before its sync of `path` with this number, if it gets that far. */
function untilSync(disk: FakeDisk, path: string, number: number, work: () => void): void {
  let syncs = 0
  disk.trace = (operation, touched) => {
    if (operation === 'fdatasync' && touched === path && syncs++ === number) throw new Interrupted()
  }
  try {
    work()
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error
  }
  disk.trace = () => {}
}

function* stores(): Generator<{ disk: FakeDisk; seed: number }> {
  for (let seed = 0; seed < SEEDS; seed++) {
    const disk = new FakeDisk(seededRandom(seed))
    openStore(CONFIG, disk).store.closeClean()
    yield { disk, seed }
  }
}

test('term and vote survive a kill during a save and a power loss during the next start', () => {
  const members = ['n0', 'n1', 'n2', 'n3', 'n4'].map((id) => {
    return { id, address: `${id}.brokers.example.org:40911`, votes: true }
  })
  const committed = { firstPosition: 64, term: 2, members }
  // With two configurations the record spans several sectors.
  const latest = { ...committed, firstPosition: 128 }
  for (const { disk, seed } of stores()) {
    const { hardState } = openStore(CONFIG, disk).store
    hardState.save({ term: 2, votedFor: 'n2', lists: { committed, latest: null } })
    untilSync(disk, LAYOUT.hardStatePath, 0, () => {
      hardState.save({ term: 2, votedFor: 'n2', lists: { committed, latest } })
    })
    disk.kill()
    untilSync(disk, LAYOUT.hardStatePath, seed % 3, () => openStore(CONFIG, disk))
    disk.crash()
    const { term, votedFor, lists } = openStore(CONFIG, disk).recovered.hardState
    assert.deepEqual([term, votedFor, lists?.committed], [2, 'n2', committed], `seed ${seed}`)
  }
})

test('a record of lost entries that a start has read survives a power loss', () => {
  const lost = { untilPosition: 900, term: 4 }
  for (const { disk, seed } of stores()) {
    const open = (): LostFile => {
      const file = new LostFile(disk, LAYOUT)
      file.open()
      return file
    }
    const file = open()
    untilSync(disk, LAYOUT.lostPath, 0, () => file.learns(lost))
    disk.kill()
    assert.deepEqual(open().lost, lost)
    disk.crash()
    assert.deepEqual(open().lost, lost, `seed ${seed}`)
  }
})

test('a mark that a start has read survives a power loss', () => {
  for (const { disk, seed } of stores()) {
    const read = () => new MarkFile(disk, LAYOUT).read().mark
    const file = new MarkFile(disk, LAYOUT)
    const mark = { ...file.read().mark, zeroedTo: 2048 }
    file.advance(mark)
    disk.kill()
    assert.deepEqual(read(), mark)
    disk.crash()
    assert.deepEqual(read(), mark, `seed ${seed}`)
  }
})
