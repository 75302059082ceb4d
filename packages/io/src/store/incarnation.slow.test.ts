/** When a store is a new disk (incarnation.ts), and what an operator can decide (new-group.ts). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '../disk/disk-fake.ts'
import { type StoreConfig, storeLayout } from '../files/config.ts'
import { StoreFake } from '../thread/store-fake.ts'
import { confirmMovedStore, forceNewGroup, readIdentity } from './new-group.ts'
import { openStore } from './recovery.ts'

const membersAt = (host: string, ids = ['n0', 'n1', 'n2']) =>
  ids.map((id) => ({ id, address: `${id}.${host}:40911` }))
const listOf = (members: readonly { id: string; address: string }[]) => {
  return { firstPosition: 0, term: 0, members: members.map((one) => ({ ...one, votes: true })) }
}

const CONFIG: StoreConfig = {
  rootDirectory: '/r',
  selfId: 'n0',
  members: membersAt('here'),
  segmentBytes: 16 * 1024,
  indexSegmentBytes: 32 * 64,
  minimumFreeBytes: 1,
  zeroAheadBytes: 0,
}
const ELSEWHERE: StoreConfig = { ...CONFIG, members: membersAt('there', ['n0', 'n1']) }
const LAYOUT = storeLayout(CONFIG)
const MEMBER = {
  diskId: 'first',
  standing: 'member',
  groupId: 'group',
  groupCommitted: true,
  restored: false,
} as const
const LISTS = { committed: listOf(membersAt('here')), latest: null }
const ENTRIES = 5

class PowerLost extends Error {}

/** The stopped store of a member, with or without a stored membership configuration. */
function memberStore({ seed = 1, hasLists = true } = {}): FakeDisk {
  const disk = new FakeDisk(seededRandom(seed))
  const io = new StoreFake(CONFIG, disk)
  io.append(ENTRIES)
  io.settle()
  disk.kill()
  const { store } = openStore(CONFIG, disk)
  store.saveIdentity(MEMBER)
  store.hardState.save({ term: 3, votedFor: 'n1', ...(hasLists && { lists: LISTS }) })
  store.closeClean()
  return disk
}

function copyOf(disk: FakeDisk, seed = 1_000, rename?: (path: string) => string): FakeDisk {
  const copy = new FakeDisk(seededRandom(seed))
  disk.copyTo(copy, rename)
  return copy
}

function start(disk: FakeDisk, config = CONFIG) {
  const { store, recovered } = openStore(config, disk)
  store.closeClean()
  return recovered
}

function assertNewDisk({ diskId, standing }: { diskId: string; standing: string }): void {
  assert.match(diskId, /^[0-9a-f]{16}$/)
  assert.equal(standing, 'new')
}

/** Yields a disk for each step of `work` before which the power can fail. */
function* powerLosses(prepare: (seed: number) => FakeDisk, work: (disk: FakeDisk) => void) {
  for (let step = 0, isDone = false; !isDone; step++) {
    for (let seed = 0; seed < 4; seed++) {
      const disk = prepare(4 * step + seed)
      let changes = 0
      disk.beforeChange = () => {
        if (changes++ >= step) throw new PowerLost()
      }
      try {
        work(disk)
        isDone = true
      } catch (error) {
        if (changes <= step) throw error
      }
      disk.beforeChange = () => {}
      disk.crash()
      yield disk
    }
  }
}

test('an empty store is a new disk, whose id survives a power loss', () => {
  const disk = new FakeDisk(seededRandom(1))
  assert.equal(readIdentity(CONFIG, disk), undefined)
  const { identity } = openStore(CONFIG, disk).recovered
  assertNewDisk(identity)
  assert.equal(identity.groupId, '')
  disk.crash()
  assert.deepEqual(start(disk).identity, identity)
  assert.deepEqual(readIdentity(CONFIG, disk), identity)
})

test('a member stays one across a power loss in any step of a start', () => {
  for (const disk of powerLosses((seed) => memberStore({ seed }), start)) {
    assert.deepEqual(start(disk).identity, MEMBER)
  }
})

test('a copy becomes a new disk once, and keeps its group, log and vote', () => {
  const copy = copyOf(memberStore())
  const { identity, tail, hardState, report } = start(copy)
  assertNewDisk(identity)
  assert.deepEqual([identity.groupId, tail.lastIndex], ['group', ENTRIES - 1])
  assert.deepEqual(hardState, { term: 3, votedFor: 'n1', lists: LISTS })
  assert.match(report.join(), /is a copy: it is treated as a new disk/)
  assert.deepEqual(start(copy).identity, identity)
})

test('a relocated store becomes a new disk, and forgets every former address', () => {
  const { identity, hardState, report } = start(memberStore(), ELSEWHERE)
  assertNewDisk(identity)
  const addresses = hardState.lists?.committed.members.map(({ address }) => address)
  assert.deepEqual(addresses, ['n0.there:40911', 'n1.there:40911', ''])
  assert.match(report.join(), /previously opened at another address/)
})

test('no power loss lets a copied or relocated store pass for the original', () => {
  const copied = (seed: number) => copyOf(memberStore(), 1_000 + seed)
  for (const disk of powerLosses(copied, start)) assertNewDisk(start(disk).identity)
  const relocate = (disk: FakeDisk) => start(disk, ELSEWHERE)
  for (const disk of powerLosses((seed) => memberStore({ seed }), relocate)) {
    const { identity, hardState } = relocate(disk)
    assertNewDisk(identity)
    assert.doesNotMatch(JSON.stringify(hardState), /\.here:/)
  }
})

test('without a stored configuration, a new address is no relocation', () => {
  assert.deepEqual(start(memberStore({ hasLists: false }), ELSEWHERE).identity, MEMBER)
})

test('a tool that knows no address neither relocates a store nor hides a relocation', () => {
  const disk = memberStore()
  assert.deepEqual(start(disk, { ...CONFIG, members: [] }).identity, MEMBER)
  assertNewDisk(start(disk, { ...CONFIG, members: membersAt('there', ['n0']) }).identity)
})

test('one corrupt copy of the identity is rewritten; two make the store a new disk', () => {
  const disk = memberStore()
  const corrupt = (slot: number) => disk.flipBit(LAYOUT.identityPath, slot * 4096 + 30, 1)
  for (const slot of [0, 1]) {
    corrupt(slot)
    const { identity, report } = start(disk)
    assert.deepEqual(identity, MEMBER)
    assert.match(report.join(), /rewrote a corrupt copy in .*ringledger-identity/)
  }
  for (const slot of [0, 1]) corrupt(slot)
  assert.equal(readIdentity(CONFIG, disk), undefined)
  assertNewDisk(start(disk).identity)
})

test('a store without an identity keeps its vote, unless all addresses have changed', () => {
  const older = (seed = 1): FakeDisk => {
    const disk = memberStore({ seed })
    disk.remove(LAYOUT.identityPath)
    disk.syncDirectory(LAYOUT.directory)
    return disk
  }
  const { standing, groupId } = start(older()).identity
  assert.deepEqual([standing, groupId], ['member', ''])
  const relocate = (disk: FakeDisk) => start(disk, ELSEWHERE)
  for (const disk of powerLosses(older, relocate)) assertNewDisk(relocate(disk).identity)
})

test('a forced store keeps its log, leaves its group, and may start at any address', () => {
  const disk = memberStore()
  const voters = membersAt('there', ['n0'])
  assert.deepEqual(forceNewGroup(CONFIG, voters, disk).identity, MEMBER)
  const forced = readIdentity(CONFIG, disk)
  const { identity, hardState, tail } = start(disk, ELSEWHERE)
  assertNewDisk(identity)
  assert.deepEqual(identity, { ...forced, groupId: '', groupCommitted: false, restored: true })
  assert.deepEqual(hardState.lists, { committed: { ...listOf(voters), term: 0 }, latest: null })
  assert.deepEqual([hardState.term, tail.lastIndex], [3, ENTRIES - 1])

  forceNewGroup(ELSEWHERE, undefined, disk)
  assert.equal(start(disk).hardState.lists, undefined)
})

test('no power loss leaves a member of the former group with the forced configuration', () => {
  const force = (disk: FakeDisk) => forceNewGroup(CONFIG, membersAt('here', ['n0']), disk)
  for (const disk of powerLosses((seed) => memberStore({ seed }), force)) {
    const { identity, hardState, tail } = start(disk)
    assert.equal(tail.lastIndex, ENTRIES - 1)
    if (identity.restored) assertNewDisk(identity)
    else assert.deepEqual([identity, hardState.lists], [MEMBER, LISTS])
  }
})

test('forcing rejects a missing, open or corrupt store, and a group without this replica', () => {
  const force = (disk: FakeDisk, ids = ['n0']) => {
    return () => forceNewGroup(CONFIG, membersAt('here', ids), disk)
  }
  assert.throws(force(new FakeDisk(seededRandom(1))), /there is no store in/)
  const disk = memberStore()
  assert.throws(force(disk, ['n1']), /must include n0 itself/)
  const { store } = openStore(CONFIG, disk)
  assert.throws(force(disk), { code: 'IN_USE' })
  store.closeClean()
  // Without a mark, a start checks the whole log.
  for (const slot of [0, 4096]) disk.flipBit(LAYOUT.markPath, slot + 30, 1)
  disk.flipBit(`${LAYOUT.dataDirectory}/${'0'.repeat(20)}`, 700, 1)
  assert.throws(force(disk), { code: 'CORRUPT' })
  assert.deepEqual(readIdentity(CONFIG, disk), MEMBER)
})

test('a confirmed move keeps the vote, unless the copy has started or is of another replica', () => {
  const moved = copyOf(memberStore())
  confirmMovedStore(CONFIG, moved)
  assert.deepEqual(start(moved).identity, MEMBER)

  const started = copyOf(memberStore())
  start(started)
  confirmMovedStore(CONFIG, started)
  assertNewDisk(start(started).identity)

  const renamed = copyOf(memberStore(), 2, (path) => path.replace('dledger-n0', 'dledger-n1'))
  assert.throws(
    () => confirmMovedStore({ ...CONFIG, selfId: 'n1' }, renamed),
    /store of n0, not of n1/,
  )
})

test('a new store whose first start was interrupted can begin to recover on a full disk', () => {
  const empty = (seed: number) => new FakeDisk(seededRandom(seed))
  for (const disk of powerLosses(empty, (one) => openStore(CONFIG, one))) {
    const { store } = openStore(CONFIG, disk)
    disk.capacityBytes = 0
    store.learns({ untilPosition: 1, term: 1 })
    disk.kill()
    disk.capacityBytes = Number.POSITIVE_INFINITY
    assert.deepEqual(start(disk).lost, { untilPosition: 1, term: 1 })
  }
})
