import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel, seededRandom } from '@ringledger/base'
import { fileNameOfOffset, INDEX_UNIT_BYTES } from '@ringledger/protocol'
import { MAX_PENDING_REMOVALS } from '../disk/disk.ts'
import { FakeDisk } from '../disk/disk-fake.ts'
import { LogFileReader } from '../entries/log-file-reader.ts'
import type { StoreConfig } from '../files/config.ts'
import { StoreFake } from './store-fake.ts'

const CONFIG: StoreConfig = {
  rootDirectory: '/r',
  selfId: 'n0',
  segmentBytes: 16 * 1024,
  indexSegmentBytes: 32 * 64,
  minimumFreeBytes: 1,
  zeroAheadBytes: 0,
  markEveryBytes: 1024 ** 2,
}
const DATA = '/r/dledger-n0/data/00000000000000000000'

function kinds(heard: readonly { kind: string }[]): string[] {
  return heard.map((event) => event.kind)
}

test('everything that is waiting is one batch, with one write and one sync for all commands', () => {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  io.append(1)
  io.settle()
  const calls: string[] = []
  disk.trace = (operation, path) => calls.push(`${operation} ${path.split('/').at(-2)}`)
  for (let i = 0; i < 5; i++) {
    io.append(2)
    io.client.checkpoint(io.core.end.position, io.core.end.index)
    io.client.flush()
  }
  const heard = io.settle()
  assert.deepEqual(heard, [{ kind: 'durable', position: io.core.end.position }])
  assert.deepEqual(calls, ['write data', 'fdatasync data', 'write index'])
})

test('a probe syncs a write, and counts as pending until then', () => {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  io.settle()
  const calls: string[] = []
  disk.trace = (operation) => calls.push(operation)
  io.client.probe()
  assert.deepEqual(io.client.syncs, { requested: 1, completed: 0 })
  io.settle()
  assert.deepEqual([calls.slice(-2), io.client.syncs.completed], [['write', 'fdatasync'], 1])
})

test('a batch across two segments takes two writes and two syncs', () => {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  io.append(28)
  io.settle()
  const writes: string[] = []
  disk.trace = (operation, path) => {
    if (path.includes('/data/') && operation !== 'read') writes.push(operation)
  }
  io.append(8)
  io.settle()
  assert.deepEqual(writes, [
    'write',
    'open',
    'truncate',
    'fsync',
    'write',
    'fdatasync',
    'fdatasync',
  ])
})

test('after the first failed sync, nothing is written any more and the file is named', () => {
  const disk = new FakeDisk(seededRandom(2))
  const io = new StoreFake(CONFIG, disk)
  io.append(3)
  io.settle()
  const durable = io.core.arena.durable
  disk.failOn({ operation: 'fdatasync', path: '/data/', errno: 'EIO' })
  io.append(3)
  const heard = io.settle()
  assert.deepEqual(kinds(heard), ['failed'])
  assert.ok(heard[0]?.kind === 'failed' && heard[0].file === DATA)
  assert.match(heard[0]?.kind === 'failed' ? heard[0].error : '', /fdatasync of .* EIO/)
  const before = disk.content(DATA)
  io.append(3)
  io.client.saveHardState({ term: 9, votedFor: null }, 1)
  io.client.truncate(0, 2)
  io.clock.advance(60_000)
  assert.deepEqual(io.settle(), [])
  assert.equal(io.core.arena.durable, durable)
  assert.ok(disk.content(DATA).equals(before), 'the file is as it was')
  io.close()
})

test('a failed save of term and vote is never reported as saved', () => {
  const disk = new FakeDisk(seededRandom(2))
  const io = new StoreFake(CONFIG, disk)
  disk.failOn({ operation: 'fdatasync', path: 'hardstate', errno: 'EIO' })
  io.client.saveHardState({ term: 1, votedFor: 'n0' }, 1)
  assert.deepEqual(kinds(io.settle()), ['failed'])
})

test('a full disk is no failure: what was accepted is written when there is space again', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(CONFIG, disk)
  io.append(3)
  io.settle()
  disk.capacityBytes = disk.usedBytes + 1024
  io.append(10)
  assert.deepEqual(kinds(io.settle()), ['full'])
  io.client.saveHardState({ term: 4, votedFor: 'n1' }, 7)
  assert.deepEqual(io.settle(), [{ kind: 'saved', id: 7 }], 'a vote does not wait for space')
  io.clock.advance(1000)
  assert.deepEqual(io.settle(), [], 'still full')
  disk.capacityBytes = Number.POSITIVE_INFINITY
  io.clock.advance(1000)
  assert.deepEqual(kinds(io.settle()), ['ok', 'durable'])
  io.close()
  const again = new StoreFake(CONFIG, disk)
  assert.equal(again.recovered.tail.lastIndex, 12)
  assert.deepEqual(again.recovered.hardState, { term: 4, votedFor: 'n1' })
})

test('a store on a full disk can be closed, and opened again to read and to delete old entries', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(CONFIG, disk)
  io.append(60)
  io.settle()
  disk.capacityBytes = disk.usedBytes + 4096
  io.append(20)
  assert.deepEqual(kinds(io.settle()), ['full'])
  io.close()
  disk.capacityBytes = disk.usedBytes
  const again = new StoreFake(CONFIG, disk)
  const { endPosition, lastIndex } = again.recovered.tail
  assert.deepEqual([lastIndex, again.recovered.cleanShutdown], [59, true])
  again.client.checkpoint(endPosition, lastIndex)
  again.client.removeBelow(endPosition)
  const removed = again.settle().find(({ kind }) => kind === 'removed')
  assert.ok(removed?.kind === 'removed' && removed.firstIndex > 0)
})

test('lack of space is reported before anything fails', () => {
  const disk = new FakeDisk(seededRandom(3))
  const needed = 32 * 1024 ** 2
  disk.capacityBytes = 4 * needed
  const io = new StoreFake({ ...CONFIG, minimumFreeBytes: needed }, disk)
  assert.deepEqual(io.settle(), [])
  disk.capacityBytes = needed
  io.clock.advance(10_000)
  assert.deepEqual(kinds(io.settle()), ['full'])
  io.append(10)
  assert.deepEqual(kinds(io.settle()), ['durable'], 'what was accepted is written')
  disk.capacityBytes = 4 * needed
  io.clock.advance(10_000)
  assert.deepEqual(kinds(io.settle()), ['ok'])
})

test('a disk filled by others counts as full above one ratio, until it is below another', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake({ ...CONFIG, fullAboveRatio: 0.9, fullUntilRatio: 0.85 }, disk)
  const events = [0.9, 0.91, 0.86, 0.85, 0.9].map((ratio) => {
    disk.shownUsedRatio = ratio
    io.clock.advance(10_000)
    return kinds(io.settle())
  })
  assert.deepEqual(events, [[], ['full'], [], ['ok'], []])
})

const WITH_RESERVE = { ...CONFIG, usesReserve: true, minimumFreeBytes: 64 * 1024 }

test('the log uses the reserve level by level, and leaves its last part to the owner', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(WITH_RESERVE, disk)
  disk.capacityBytes = disk.usedBytes + 80 * 1024
  const levels = new Set()
  while (io.store.end.position === io.core.end.position) {
    io.append(2)
    io.clock.advance(2000)
    io.settle()
    levels.add(io.client.fullLevel)
  }
  assert.deepEqual([...levels], Object.values(DiskLevel))
  assert.ok(disk.freeBytes('') >= 6 * 1024)
})

test('a store that starts with an exhausted reserve still writes the entry of an election', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(WITH_RESERVE, disk)
  disk.capacityBytes = disk.usedBytes + 4096
  io.append(1)
  assert.ok(kinds(io.settle()).includes('durable'))
  assert.equal(io.client.fullLevel, DiskLevel.EXHAUSTED)
})

test('ballast goes to elections and starts, never to other entries, and is refilled', () => {
  const config = { ...WITH_RESERVE, minimumFreeBytes: 512 * 1024, zeroAheadBytes: 0 }
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(config, disk)
  const ballastBytes = () => disk.stat(`${io.store.layout.directory}/ringledger-ballast`).sizeBytes
  const writesOnFullDisk = (term: number): boolean => {
    disk.capacityBytes = disk.usedBytes
    io.store.hardState.save({ term, votedFor: null })
    io.append(1, term)
    io.clock.advance(2000)
    return kinds(io.settle()).includes('durable')
  }
  io.append(1)
  io.settle()
  assert.equal(writesOnFullDisk(1), false)
  assert.equal(ballastBytes(), 64 * 1024)
  let elections = 0
  while (writesOnFullDisk(elections + 2)) elections++
  assert.equal(elections, 10)
  disk.kill()
  const restarted = new StoreFake(config, disk)
  assert.ok(disk.freeBytes('') >= 2048)
  disk.capacityBytes = Number.POSITIVE_INFINITY
  restarted.settle()
  assert.equal(ballastBytes(), 64 * 1024)
})

test('the ballast survives a power loss', () => {
  const config = { ...WITH_RESERVE, minimumFreeBytes: 512 * 1024, zeroAheadBytes: 0 }
  for (let seed = 1; seed <= 8; seed++) {
    const disk = new FakeDisk(seededRandom(seed))
    const io = new StoreFake(config, disk)
    io.settle()
    disk.crash()
    const stats = disk.stat(`${io.store.layout.directory}/ringledger-ballast`)
    assert.deepEqual([stats?.sizeBytes, stats?.allocatedBytes], [64 * 1024, 64 * 1024])
  }
})

test('a deletion does not wait behind a truncation that waits for space', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(WITH_RESERVE, disk)
  io.append(100)
  const { position, index } = io.core.end
  io.client.checkpoint(position, index)
  io.settle()
  disk.capacityBytes = disk.usedBytes
  io.append(5)
  const cutAt = io.core.end.position
  io.append(5)
  io.client.truncate(cutAt, 1)
  assert.deepEqual(kinds(io.settle()), ['full'])
  io.client.removeBelow(position)
  io.clock.advance(1000)
  assert.ok(kinds(io.settle()).includes('truncated'))
})

test('a truncation while the disk is full cancels the waiting writes', () => {
  const disk = new FakeDisk(seededRandom(4))
  const io = new StoreFake(CONFIG, disk)
  io.append(5)
  io.settle()
  const reader = new LogFileReader(CONFIG, disk)
  const cutAt = reader.entryPositionOfIndex(3)
  disk.capacityBytes = disk.usedBytes
  io.append(20)
  assert.deepEqual(kinds(io.settle()), ['full'])
  io.client.truncate(cutAt, 3)
  const heard = io.settle()
  assert.deepEqual(kinds(heard), ['truncated'])
  assert.ok(heard[0]?.kind === 'truncated' && heard[0].end.lastIndex === 2)
})

test('a durable position from before a truncation is not reported once the truncation was requested', () => {
  const disk = new FakeDisk(seededRandom(5))
  const io = new StoreFake(CONFIG, disk)
  io.append(4)
  io.settle()
  const reader = new LogFileReader(CONFIG, disk)
  const cutAt = reader.entryPositionOfIndex(2)
  io.append(6)
  io.client.truncate(cutAt, 1)
  assert.deepEqual(kinds(io.settle()), ['truncated'])
  assert.equal(io.core.arena.durable, cutAt)
})

test('commands that do not fit into the ring wait in order, and none is lost', () => {
  const disk = new FakeDisk(seededRandom(6))
  const io = new StoreFake(CONFIG, disk)
  for (let term = 1; term <= 400; term++) {
    io.client.saveHardState({ term, votedFor: `${'member'.repeat(30)}${term}` }, term)
    if (term % 40 === 0) io.append(1)
  }
  const saved = io.settle().filter((event) => event.kind === 'saved')
  assert.deepEqual(
    saved.map((event) => event.id),
    Array.from({ length: 400 }, (_, i) => i + 1),
  )
  assert.equal(io.core.arena.durable, io.core.end.position)
})

test('segments before the commit position are deleted on request, and the log can still be opened', () => {
  const disk = new FakeDisk(seededRandom(7))
  const io = new StoreFake(CONFIG, disk)
  for (let i = 0; i < 10; i++) {
    io.append(20, 1 + Math.floor(i / 4))
    io.settle()
  }
  io.client.checkpoint(io.core.end.position, io.core.end.index)
  io.client.removeBelow(3 * 16 * 1024 + 5)
  const heard = io.settle()
  const first = heard.find((event) => event.kind === 'removed')
  assert.ok(first !== undefined && first.firstPosition === 3 * 16 * 1024 && first.firstIndex > 64)
  io.agent.duty()
  disk.kill()
  const again = new StoreFake(CONFIG, disk)
  assert.equal(again.recovered.tail.firstPosition, first.firstPosition)
  assert.equal(again.recovered.tail.firstIndex, first.firstIndex)
  assert.equal(again.recovered.tail.lastIndex, 199)
  assert.equal(again.recovered.tail.spans[0]?.firstIndex, first.firstIndex)
  const reader = new LogFileReader(CONFIG, disk)
  assert.equal(reader.indexOfPosition(first.firstPosition), first.firstIndex)
  assert.equal(reader.indexOfPosition(first.firstPosition - 1), -1)
})

test('after a deletion, the first index is right, whichever index unit is corrupt', () => {
  for (let index = 0; index < 100; index++) {
    const disk = new FakeDisk(seededRandom(7))
    const io = new StoreFake(CONFIG, disk)
    for (let i = 0; i < 5; i++) {
      io.append(20)
      io.settle()
    }
    io.client.checkpoint(io.core.end.position, io.core.end.index)
    const unitAt = index * INDEX_UNIT_BYTES
    const inFile = unitAt % CONFIG.indexSegmentBytes!
    const path = `/r/dledger-n0/index/${fileNameOfOffset(unitAt - inFile)}`
    disk.flipBit(path, inFile + 8, 3)
    io.client.removeBelow(2 * 16 * 1024)
    const first = io.settle().find((event) => event.kind === 'removed')
    assert.equal(first?.firstIndex, 58, `unit ${index}`)
  }
})

test('space after the log is zeroed while nothing else is waiting, at most one segment ahead', () => {
  const disk = new FakeDisk(seededRandom(8))
  const config = { ...CONFIG, zeroAheadBytes: 1024 ** 2 }
  const io = new StoreFake(config, disk)
  io.settle()
  const segments = (): number => disk.list('/r/dledger-n0/data').length
  assert.ok(disk.usedBytes >= CONFIG.segmentBytes!, 'the first segment takes its space')
  for (let i = 0; i < 20; i++) {
    io.append(5)
    io.settle()
    const inUse = Math.floor(io.core.end.position / CONFIG.segmentBytes!) + 1
    assert.ok(segments() <= inUse + 1)
  }
  const synced: string[] = []
  disk.trace = (operation, path) => {
    if (path.includes('/data/') && operation !== 'read') synced.push(operation)
  }
  io.settle()
  assert.deepEqual(synced, [], 'at rest nothing is written')
})

test('a write that is not urgent wakes nobody, and is reported by the next poll', () => {
  const io = new StoreFake(CONFIG, new FakeDisk(seededRandom(1)))
  const state = new Int32Array(io.coreBell)
  const sleeps = 1
  for (const isUrgent of [false, true]) {
    state[0] = sleeps
    io.client.writesWake = isUrgent
    io.append(1)
    assert.deepEqual(io.settle(), [{ kind: 'durable', position: io.core.end.position }])
    assert.equal(state[0] !== sleeps, isUrgent)
  }
})

/** A committed log of a little more than 12 segments. The test frees the space of removed files. */
function longLog() {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake({ ...CONFIG, indexSegmentBytes: 32 * 1024 }, disk)
  while (io.core.end.position <= 12 * CONFIG.segmentBytes) {
    io.append(4)
    io.settle()
    io.core.arena.committed = io.core.end.position
  }
  io.client.checkpoint(io.core.end.position, io.core.end.index)
  const unfreed = []
  disk.planFreeing = (free) => unfreed.push(free)
  disk.chargeFreeing = (_operation, path) => assert.doesNotMatch(path, /\/data\//)
  return { disk, io, unfreed, segmentCount: () => disk.list('/r/dledger-n0/data').length }
}

test('queued deletions are merged, and follow the batch that waits with them', () => {
  const { disk, io, segmentCount } = longLog()
  const calls = []
  disk.trace = (operation, path) => /\/data/.test(path) && calls.push(operation)
  for (const count of [1, 2, 3]) {
    io.append(1)
    io.client.removeBelow(count * CONFIG.segmentBytes)
  }
  assert.deepEqual(kinds(io.settle()).sort(), ['durable', 'removed'])
  assert.deepEqual(
    calls.filter((call) => call !== 'read' && call !== 'open'),
    ['write', 'fdatasync', 'remove', 'remove', 'remove', 'fsync directory'],
  )
  assert.equal(segmentCount(), 10)
  disk.trace = (operation) => assert.fail(`a repeated request causes: ${operation}`)
  io.client.removeBelow(3 * CONFIG.segmentBytes)
  assert.deepEqual(kinds(io.settle()), ['removed'])
})

test('a long deletion proceeds as space is freed, and writes do not wait for it', () => {
  const { io, unfreed, segmentCount } = longLog()
  io.client.removeBelow(10 * CONFIG.segmentBytes)
  io.client.checkpoint(0, -1)
  io.settle()
  for (let removed = MAX_PENDING_REMOVALS; removed < 10; removed++) {
    assert.equal(segmentCount(), 13 - removed)
    io.append(1)
    assert.deepEqual(kinds(io.settle()), ['durable'])
    unfreed.shift()()
    assert.equal(io.settle()[0].firstPosition, (removed + 1) * CONFIG.segmentBytes)
  }
  unfreed.shift()()
  assert.deepEqual(io.settle(), [])
})

test('a close completes a deletion', () => {
  const { io, segmentCount } = longLog()
  io.client.removeBelow(10 * CONFIG.segmentBytes)
  io.close()
  assert.equal(segmentCount(), 3)
})

test('a scrub syncs every segment, but only one between two batches', () => {
  const { disk, io } = longLog()
  const synced = new Set()
  disk.trace = (operation, path) =>
    operation === 'fdatasync' && /\d{20}$/.test(path) && synced.add(path)
  io.client.scrub()
  io.client.flush()
  for (let before = 0; io.agent.duty(); before = synced.size) assert.ok(synced.size <= before + 1)
  assert.equal(synced.size, 13 + 1)
})

test('a disk without background removals deletes too', () => {
  const { disk, io, segmentCount } = longLog()
  Object.assign(disk, {
    removeInBackground: undefined,
    pendingRemovals: undefined,
    chargeFreeing() {},
  })
  io.client.removeBelow(10 * CONFIG.segmentBytes)
  io.settle()
  assert.equal(segmentCount(), 3)
})
