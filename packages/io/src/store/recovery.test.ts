import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LedgerError, seededRandom } from '@ringledger/base'
import { writeEntryHeader, writeIndexUnit } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { OpenMode } from '../disk/disk.ts'
import { FakeDisk } from '../disk/disk-fake.ts'
import { LogFileReader } from '../entries/log-file-reader.ts'
import type { StoreConfig } from '../files/config.ts'
import { StoreFake } from '../thread/store-fake.ts'
import { openStore } from './recovery.ts'

const CONFIG: StoreConfig = {
  rootDirectory: '/r',
  selfId: 'n0',
  segmentBytes: 16 * 1024,
  indexSegmentBytes: 32 * 64,
  minimumFreeBytes: 1,
  zeroAheadBytes: 0,
  markEveryBytes: 1024 ** 2,
}
const HOME = '/r/dledger-n0'

/** A store with `count` entries of 548 bytes whose process was killed. */
function killedStore(count: number): { disk: FakeDisk; io: StoreFake; reader: LogFileReader } {
  const disk = new FakeDisk(seededRandom(count))
  const io = new StoreFake(CONFIG, disk)
  for (let left = count; left > 0; left -= 10) {
    io.append(Math.min(left, 10))
    io.settle()
  }
  disk.kill()
  return { disk, io, reader: new LogFileReader(CONFIG, disk) }
}

function segmentPath(position: number): string {
  const base = position - (position % CONFIG.segmentBytes!)
  return `${HOME}/data/${String(base).padStart(20, '0')}`
}

function rot(disk: FakeDisk, position: number): void {
  disk.flipBit(segmentPath(position), position % CONFIG.segmentBytes!, 3)
}

function rejects(disk: FakeDisk, pattern: RegExp): void {
  assert.throws(
    () => openStore(CONFIG, disk),
    (error) =>
      error instanceof LedgerError && error.code === 'CORRUPT' && pattern.test(error.message),
  )
}

test('a log that continues a plain one starts where that ends, and its first entry starts the chain', () => {
  const config = { ...CONFIG, beginsAt: 3 * CONFIG.segmentBytes! }
  const disk = new FakeDisk(seededRandom(7))
  assert.deepEqual(openEmpty(config, disk), { firstPosition: config.beginsAt, firstIndex: 0 })
  disk.kill()
  const io = new StoreFake(config, disk)
  assert.equal(io.recovered.lastChainCrc, 0)
  io.append(40)
  io.settle()
  disk.kill()
  const { recovered } = openStore(config, disk)
  assert.equal(recovered.tail.firstPosition, config.beginsAt)
  assert.equal(recovered.tail.lastIndex, 39)
  assert.deepEqual(recovered.damage, [])
  assert.ok(disk.exists(segmentPath(config.beginsAt)))
  assert.ok(!disk.exists(segmentPath(0)))
})

function openEmpty(
  config: StoreConfig,
  disk: FakeDisk,
): { firstPosition: number; firstIndex: number } {
  const { firstPosition, firstIndex, endPosition } = openStore(config, disk).recovered.tail
  assert.equal(endPosition, firstPosition)
  return { firstPosition, firstIndex }
}

test('a new store is empty and starts at 0', () => {
  const { recovered } = openStore(CONFIG, new FakeDisk(seededRandom(1)))
  assert.deepEqual(recovered.tail, {
    firstPosition: 0,
    firstIndex: 0,
    endPosition: 0,
    lastIndex: -1,
    lastTerm: -1,
    spans: [],
  })
  assert.equal(recovered.lastChainCrc, 0)
  assert.equal(recovered.cleanShutdown, false)
  assert.deepEqual(recovered.hardState, { term: 0, votedFor: null })
})

test('after a proper end, the next start scans nothing', () => {
  const { disk } = killedStore(50)
  new StoreFake(CONFIG, disk).close()
  const { recovered } = openStore(CONFIG, disk)
  assert.equal(recovered.cleanShutdown, true)
  assert.deepEqual(recovered.report, [])
  assert.equal(recovered.tail.lastIndex, 49)
})

test('a corrupt entry amid acknowledged ones is a hole in the log, and nothing is changed', () => {
  const { disk, reader } = killedStore(60)
  const position = reader.entryPositionOfIndex(30)
  rot(disk, position + 100)
  const before = disk.content(segmentPath(position))
  const { recovered } = openStore(CONFIG, disk)
  const bounds = { previousEndPosition: position, position, endPosition: position + 548 }
  assert.deepEqual(recovered.holes, [{ ...bounds, index: 30, term: 1, reason: 'bodyCrc' }])
  assert.equal(recovered.tail.lastIndex, 59)
  assert.ok(disk.content(segmentPath(position)).equals(before), 'the file is as it was')
})

test('the intact log before a corrupt first entry of a segment ends before the padding', () => {
  const { disk, reader } = killedStore(60)
  const opening = [29, 58]
  const before = opening.map((index) => reader.entryPositionOfIndex(index - 1) + 548)
  const entries = opening.map((index) => {
    const position = reader.entryPositionOfIndex(index)
    assert.equal(position % CONFIG.segmentBytes!, 0, 'it is the first of a segment')
    const file = disk.content(segmentPath(position))
    rot(disk, position + 100)
    return { position, bytes: file.subarray(0, 548) }
  })
  const io = new StoreFake(CONFIG, disk)
  assert.deepEqual(
    io.recovered.holes.map((hole) => hole.previousEndPosition),
    before,
  )
  assert.equal(io.store.holes.soundPosition, before[0])
  const sound = entries.map(({ position, bytes }) => {
    io.client.repair(position, bytes)
    return io.settle()
  })
  assert.deepEqual(sound, [
    [{ kind: 'repaired', soundPosition: before[1], refusal: '' }],
    [{ kind: 'repaired', soundPosition: Number.POSITIVE_INFINITY, refusal: '' }],
  ])
})

test('the last acknowledged entry is not mistaken for a torn write', () => {
  const { disk, reader } = killedStore(60)
  rot(disk, reader.entryPositionOfIndex(59) + 100)
  const { recovered } = openStore(CONFIG, disk)
  assert.equal(recovered.tail.lastIndex, 59)
  assert.equal(recovered.holes[0]?.index, 59)
  assert.equal(recovered.lastChainCrc, -1)
})

/** Ten entries of term 4 and `laterCount` of term 7. Corrupts entry 10 and its unit's term. */
function withCorruptTerm(laterCount: number, isClosed: boolean, entryAt: number, bit: number) {
  const disk = new FakeDisk(seededRandom(bit))
  const io = new StoreFake(CONFIG, disk)
  io.client.saveHardState({ term: 7, votedFor: null }, 1)
  io.append(10, 4)
  io.append(laterCount, 7)
  io.settle()
  if (isClosed) io.close()
  disk.kill()
  rot(disk, 10 * 548 + entryAt)
  disk.flipBit(`${HOME}/index/00000000000000000000`, 10 * 32 + 31 - (bit >> 3), bit & 7)
  return disk
}

test('a corrupt entry whose unit has a corrupt term keeps the term of its header or the mark', () => {
  const [body, headerTerm] = [100, 20]
  const cases = [
    [1, false, body],
    [1, true, body],
    [1, true, headerTerm],
    [5, false, body],
    [5, true, body],
  ] as const
  for (const [laterCount, isClosed, entryAt] of cases) {
    for (let bit = 0; bit < 64; bit++) {
      const { tail } = openStore(
        CONFIG,
        withCorruptTerm(laterCount, isClosed, entryAt, bit),
      ).recovered
      const what = JSON.stringify({ laterCount, isClosed, entryAt, bit })
      assert.equal(tail.lastTerm, 7, what)
      assert.deepEqual(tail.spans[1], { term: 7, firstPosition: 5480, firstIndex: 10 }, what)
    }
  }
})

test('a replica does not start in a later term that only a corrupt unit names', () => {
  for (let bit = 3; bit < 64; bit++) {
    rejects(withCorruptTerm(1, false, 20, bit), /entry 10 at position 5480 was acknowledged/)
  }
})

test('corruption before the resume mark is found when the mark no longer matches', () => {
  const { disk, reader } = killedStore(60)
  new StoreFake(CONFIG, disk).close()
  rot(disk, reader.entryPositionOfIndex(59) + 20)
  assert.equal(openStore(CONFIG, disk).recovered.holes[0]?.index, 59)
})

test('corruption of unknown extent prevents the start, and nothing is changed', () => {
  const { disk, reader } = killedStore(60)
  const position = reader.entryPositionOfIndex(30)
  rot(disk, position + 100)
  const index = disk.open(`${HOME}/index/00000000000000000000`, OpenMode.WRITE)
  index.writeAt(Buffer.alloc(32 * 3), 0, 32 * 3, 30 * 32)
  index.close()
  const before = disk.content(segmentPath(position))
  rejects(disk, /entry 30 at position \d+ was acknowledged .*bodyCrc/)
  assert.ok(disk.content(segmentPath(position)).equals(before), 'the file is as it was')
})

test('a tail without index units is truncated, reported and zeroed', () => {
  const { disk, reader } = killedStore(60)
  const position = reader.entryPositionOfIndex(55)
  const index = disk.open(`${HOME}/index/00000000000000000000`, OpenMode.WRITE)
  index.writeAt(Buffer.alloc(32 * 5), 0, 32 * 5, 55 * 32)
  index.close()
  rot(disk, position + 60)
  const { store, recovered } = openStore(CONFIG, disk)
  assert.equal(recovered.tail.lastIndex, 54)
  assert.deepEqual(recovered.damage, [{ position, index: 55, reason: 'bodyCrc' }])
  store.abandon()
  const rest = Buffer.alloc(4096)
  reader.forget(0)
  reader.read(recovered.tail.endPosition, rest, 0, rest.length)
  assert.ok(rest.equals(Buffer.alloc(rest.length)), 'the cut bytes are gone')
})

test('missing segments and unknown files are rejected', () => {
  const { disk } = killedStore(60)
  disk.remove(segmentPath(16 * 1024))
  rejects(disk, /entry 29|files are missing|is unreadable/)
  const other = killedStore(10)
  other.disk.open(`${HOME}/data/notes.txt`, OpenMode.CREATE).close()
  rejects(other.disk, /notes\.txt/)
})

test('a lost index is rebuilt from the data', () => {
  const { disk, reader } = killedStore(150)
  new StoreFake(CONFIG, disk).close()
  for (const name of disk.list(`${HOME}/index`)) disk.remove(`${HOME}/index/${name}`)
  const { recovered } = openStore(CONFIG, disk)
  assert.equal(recovered.tail.lastIndex, 149)
  reader.forget(0)
  for (let index = 0; index < 150; index++) {
    assert.ok(reader.entryPositionOfIndex(index) >= index * 548)
  }
})

test('a corrupt index unit does not hide the terms of the log', () => {
  const { disk } = killedStore(150)
  new StoreFake(CONFIG, disk).close()
  disk.flipBit(`${HOME}/index/00000000000000002048`, 32 * 10 + 20, 1)
  const { recovered } = openStore(CONFIG, disk)
  assert.deepEqual(recovered.tail.spans, [{ term: 1, firstPosition: 0, firstIndex: 0 }])
  assert.equal(recovered.tail.lastIndex, 149)
})

test('after the loss of the resume mark, everything is scanned and nothing is lost', () => {
  const { disk, io } = killedStore(60)
  for (const slot of [0, 4096]) disk.flipBit(`${HOME}/ringledger-durable`, slot + 30, 0)
  const { recovered } = openStore(CONFIG, disk)
  assert.equal(recovered.tail.lastIndex, 59)
  assert.equal(recovered.lastChainCrc, io.core.end.chainCrc)
  assert.match(recovered.report.join('\n'), /ringledger-durable is unreadable/)
})

test('with one corrupt copy of term and vote nothing is lost, with two the node does not start', () => {
  for (const slot of [0, 4096]) {
    const disk = new FakeDisk(seededRandom(1))
    const io = new StoreFake(CONFIG, disk)
    for (const term of [1, 2, 3]) io.client.saveHardState({ term, votedFor: 'n2' }, term)
    io.settle()
    disk.kill()
    disk.flipBit(`${HOME}/ringledger-hardstate`, slot + 26, 2)
    const { store, recovered } = openStore(CONFIG, disk)
    assert.deepEqual(recovered.hardState, { term: 3, votedFor: 'n2' })
    store.abandon()
    for (const both of [0, 4096]) disk.flipBit(`${HOME}/ringledger-hardstate`, both + 26, 2)
    rejects(disk, /term and vote/)
  }
})

test('membership configurations are kept with term and vote, and a bit may flip in them', () => {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  const members = ['n0', 'n1'].map((id) => ({ id, address: `${id}:20911`, votes: true }))
  const lists = { committed: { firstPosition: 148, term: 2, members }, latest: null }
  io.client.saveHardState({ term: 2, votedFor: null }, 1)
  io.client.saveHardState({ term: 3, votedFor: 'n1', lists }, 2)
  io.settle()
  disk.kill()
  disk.flipBit(`${HOME}/ringledger-hardstate`, 60, 2)
  const { store, recovered } = openStore(CONFIG, disk)
  assert.deepEqual(recovered.hardState, { term: 3, votedFor: 'n1', lists })
  store.abandon()
})

test('a store whose term and vote were deleted does not start', () => {
  const { disk } = killedStore(5)
  disk.remove(`${HOME}/ringledger-hardstate`)
  rejects(disk, /term and vote/)
})

test('the vote of an Apache node that ran in the meantime is adopted', () => {
  const { disk } = killedStore(5)
  const file = disk.open(`${HOME}/currterm`, OpenMode.CREATE)
  const text = Buffer.from('voteLeader=n7\ncurrTerm=41\n')
  file.writeAt(text, 0, text.length, 0)
  file.close()
  const { recovered } = openStore(CONFIG, disk)
  assert.deepEqual(recovered.hardState, { term: 41, votedFor: 'n7' })
})

test('the commit position survives a restart and never lies beyond the end', () => {
  const disk = new FakeDisk(seededRandom(1))
  const io = new StoreFake(CONFIG, disk)
  io.append(10)
  io.settle()
  const reader = new LogFileReader(CONFIG, disk)
  const committed = reader.entryPositionOfIndex(8)
  io.client.checkpoint(committed, 7)
  io.close()
  const again = new StoreFake(CONFIG, disk)
  assert.equal(again.recovered.committedPosition, committed)
  assert.equal(again.recovered.committedIndex, 7)
})

test('impossible configurations are rejected', () => {
  const disk = new FakeDisk(seededRandom(1))
  const cases: Partial<StoreConfig>[] = [
    { selfId: 'n-0' },
    { selfId: '' },
    { segmentBytes: 10 },
    { segmentBytes: 4096.5 },
    { indexSegmentBytes: 33 },
  ]
  for (const change of cases) {
    assert.throws(
      () => openStore({ ...CONFIG, ...change }, disk),
      (error) => error instanceof LedgerError && error.code === 'BAD_CONFIG',
    )
  }
})

test('a segment size other than that of the store is rejected', () => {
  const { disk } = killedStore(5)
  const other = { ...CONFIG, segmentBytes: 32 * 1024 }
  assert.throws(
    () => openStore(other, disk),
    (error) => error instanceof LedgerError && error.code === 'BAD_CONFIG',
  )
  disk.remove(`${HOME}/ringledger-durable`)
  assert.throws(() => openStore(other, disk), /has 16384 bytes, but 32768 are configured/)
})

/**
 * A store as Apache writes it: entries without checksums, their index units, and random bytes after
 * the end.
 */
function legacyStore(seed: number, count: number): FakeDisk {
  const disk = new FakeDisk(seededRandom(seed))
  disk.makeDirectory(`${HOME}/data`)
  disk.makeDirectory(`${HOME}/index`)
  const data = disk.open(segmentPath(0), OpenMode.CREATE)
  const bytes = Buffer.alloc(CONFIG.segmentBytes!)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const units = Buffer.alloc(CONFIG.indexSegmentBytes!)
  const unitView = new DataView(units.buffer, units.byteOffset, units.length)
  for (let index = 0; index < count; index++) {
    const position = index * 148
    writeEntryHeader(view, position, { index, term: 2, position, bodyBytes: 100 })
    bytes.fill(index, position + 48, position + 148)
    writeIndexUnit(unitView, index * 32, position, 148, index, 2)
  }
  bytes.fill(0xab, count * 148, count * 148 + 700)
  data.writeAt(bytes, 0, bytes.length, 0)
  data.syncMetadata()
  const table = disk.open(`${HOME}/index/00000000000000000000`, OpenMode.CREATE)
  table.writeAt(units, 0, units.length, 0)
  table.syncMetadata()
  for (const name of ['data', 'index']) disk.syncDirectory(`${HOME}/${name}`)
  return disk
}

test('a crash while a store of Apache is migrated loses nothing of it', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.nat(60), (seed, changes) => {
      const disk = legacyStore(seed, 40)
      let left = changes
      disk.beforeChange = () => {
        if (left-- === 0) throw new Error('power lost')
      }
      try {
        openStore(CONFIG, disk).store.closeClean()
      } catch (error) {
        assert.match((error as Error).message, /power lost/)
      }
      disk.beforeChange = () => {}
      disk.crash()
      const { recovered } = openStore(CONFIG, disk)
      assert.equal(recovered.tail.lastIndex, 39)
      assert.equal(recovered.tail.endPosition, 40 * 148)
      assert.equal(recovered.tail.lastTerm, 2)
    }),
  )
})

test('the next start writes again what a failed sync left in the page cache', () => {
  const { disk, io } = killedStore(0)
  const life = new StoreFake(CONFIG, disk)
  life.append(5)
  life.settle()
  disk.failOn({ operation: 'fdatasync', path: '/data/', errno: 'EIO' })
  life.append(5)
  assert.equal(life.settle().at(-1)?.kind, 'failed')
  disk.kill()
  const found = openStore(CONFIG, disk).recovered.tail.lastIndex
  assert.ok(found >= 4 && io.recovered.tail.lastIndex === -1)
  disk.crash()
  assert.equal(openStore(CONFIG, disk).recovered.tail.lastIndex, found)
})

test('after a truncation, nothing is left of a batch that had found the disk full', () => {
  const disk = new FakeDisk(seededRandom(3))
  const io = new StoreFake(CONFIG, disk)
  io.append(60)
  io.settle()
  const { end } = io.store
  disk.failOn({ operation: 'open', path: '/index/', errno: 'ENOSPC' })
  io.append(10)
  assert.ok(io.settle().some(({ kind }) => kind === 'full'))
  // The log of another leader continues where the last written batch ended.
  io.client.truncate(end.position, 1)
  io.settle()
  io.core.cut(end)
  io.append(1, 2, 100)
  io.settle()
  disk.kill()
  assert.equal(openStore(CONFIG, disk).recovered.tail.lastIndex, 60)
})
