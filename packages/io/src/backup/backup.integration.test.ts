import assert from 'node:assert/strict'
import {
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { encodeMessage, messageParts, messageSize, writePlainLogBlank } from '@ringledger/protocol'
import { NodeDisk } from '../disk/disk-node.ts'
import { storeLayout } from '../files/config.ts'
import { readIdentity } from '../store/new-group.ts'
import { openStore } from '../store/recovery.ts'
import { StoreFake } from '../thread/store-fake.ts'
import { backupStore } from './backup.ts'
import { sha256Of } from './copy-file.ts'
import { confirmStoreMoved, forceStore } from './force.ts'
import { formatManifest, readManifest } from './manifest.ts'
import { rejectPartialRestore } from './offline.ts'
import { restoreStore } from './restore.ts'

const SEGMENT_BYTES = 8192
const FIRST_SEGMENT = '0'.repeat(20)
const MEMBER = {
  diskId: 'd0',
  standing: 'member',
  groupId: 'g0',
  groupCommitted: true,
  restored: false,
}

/** An open store with 60 committed entries in five segments. */
function scene(context) {
  const root = mkdtempSync(join(tmpdir(), 'backup-'))
  const configOf = (selfId) => ({
    rootDirectory: join(root, selfId),
    selfId,
    segmentBytes: SEGMENT_BYTES,
    indexSegmentBytes: 32 * 16,
    zeroAheadBytes: 4096,
    minimumFreeBytes: 1,
    directWrites: false,
  })
  const config = configOf('n0')
  const fake = new StoreFake(config, new NodeDisk())
  const { store } = fake
  context.after(() => {
    store.abandon()
    rmSync(root, { recursive: true, force: true })
  })
  store.hardState.save({ term: 2, votedFor: 'n0' })
  store.saveIdentity(MEMBER)
  const append = (count, term = 1) => {
    fake.append(count, term)
    fake.settle()
    return store.end
  }
  const commit = ({ position, index }) => {
    store.checkpoint(position, index)
    store.writeText()
  }
  const committed = append(60)
  commit(committed)
  const to = join(root, 'backup')
  const backup = (request = {}) => backupStore(config, { to, commitWaitMs: 0, ...request })
  const restore = (id, request = {}) =>
    restoreStore(configOf(id), { from: to, as: 'replica', ...request })
  return { root, config, configOf, fake, store, append, commit, committed, to, backup, restore }
}

function recover(config) {
  rejectPartialRestore(config)
  const { store, recovered } = openStore(config)
  store.closeClean()
  return recovered
}

function flipByte(path, at) {
  const bytes = readFileSync(path)
  bytes[at] ^= 1
  writeFileSync(path, bytes)
}

test('a backup has committed entries only, and restores to a cleanly closed store', async (t) => {
  const { configOf, append, committed, backup, restore } = scene(t)
  append(20)
  const progress = []
  const info = await backup({ onProgress: (done, total) => progress.push(done / total) })
  assert.deepEqual([info.firstIndex, info.lastIndex, info.omittedEntries], [0, 59, 20])
  assert.equal(progress.at(-1), 1)
  await restore('n1', { onProgress: (done, total) => progress.push(total - done) })
  assert.equal(progress.at(-1), 0)
  const found = recover(configOf('n1'))
  assert.deepEqual(
    [found.tail.endPosition, found.committedPosition, found.lastChainCrc, found.cleanShutdown],
    [committed.position, committed.position, committed.chainCrc, true],
  )
  assert.deepEqual([found.hardState.term, found.report], [2, []])
})

test('a backup waits until the entries that are durable at its start are committed', async (t) => {
  const { append, commit, backup } = scene(t)
  const end = append(5)
  const running = backup({ commitWaitMs: Number.POSITIVE_INFINITY })
  append(5)
  commit(end)
  const { lastIndex, omittedEntries } = await running
  assert.deepEqual([lastIndex, omittedEntries], [64, 0])
})

test('a replica whose disk is never idle records its commit position, too', async (t) => {
  const { fake, store, backup } = scene(t)
  for (let second = 0; second < 6; second++) {
    fake.client.checkpoint(store.end.position, store.end.index)
    fake.append(1)
    fake.client.flush()
    fake.clock.advance(1_000)
    fake.agent.duty()
  }
  assert.equal((await backup()).lastIndex, 63)
})

test('retention, truncation and appends during a backup do not change it', async (t) => {
  const { config, configOf, fake, store, append, committed, backup, restore } = scene(t)
  append(30)
  let isDisturbed = false
  const onProgress = () => {
    if (isDisturbed) return
    isDisturbed = true
    fake.client.truncate(committed.position)
    fake.settle()
    fake.core.cut(store.end)
    append(10, 2)
    store.removeBelow(committed.position)
  }
  await backup({ onProgress })
  assert.ok(!existsSync(join(storeLayout(config).dataDirectory, FIRST_SEGMENT)))
  await restore('n1')
  const { tail, lastChainCrc } = recover(configOf('n1'))
  assert.deepEqual([tail.firstIndex, tail.lastIndex, lastChainCrc], [0, 59, committed.chainCrc])
})

test('a trimmed log is restored from its first entry on', async (t) => {
  const { configOf, store, backup, restore } = scene(t)
  const { firstIndex } = store.removeBelow(3 * SEGMENT_BYTES)
  assert.ok(firstIndex > 32)
  await backup()
  await restore('n1', { as: 'new-group' })
  const { tail } = recover(configOf('n1'))
  assert.deepEqual(
    [tail.firstIndex, tail.firstPosition, tail.lastIndex],
    [firstIndex, 3 * SEGMENT_BYTES, 59],
  )
})

test('tables prove a commit position, and must reach back to the start of the log', async (t) => {
  const { store, append, backup, to } = scene(t)
  const brokerAt = (appliedPosition, neededPosition) => ({
    brokerName: 'a',
    oldLogDirectories: [],
    readTables: () => ({ files: new Map(), appliedPosition, neededPosition }),
  })
  const applied = append(3)
  append(3)
  assert.equal((await backup({ broker: brokerAt(applied.position, 0) })).lastIndex, 62)
  rmSync(to, { recursive: true })
  store.removeBelow(SEGMENT_BYTES)
  store.closeClean()
  await assert.rejects(backup({ broker: brokerAt(applied.position, 0) }), /older than the start/)
  await assert.rejects(backup({ broker: brokerAt(10 ** 6, 10 ** 6) }), /ahead of its log/)
})

test('a failed or interrupted backup leaves nothing, and a used directory is rejected', async (t) => {
  const { config, configOf, to, backup, restore } = scene(t)
  const stop = new AbortController()
  await assert.rejects(backup({ signal: stop.signal, onProgress: () => stop.abort() }), {
    code: 'ABORTED',
  })
  assert.deepEqual(readdirSync(to), [])
  await assert.rejects(restore('n1'), /has no manifest.json/)
  const { dataDirectory } = storeLayout(config)
  flipByte(join(dataDirectory, FIRST_SEGMENT), 700)
  await assert.rejects(backup(), { code: 'CORRUPT', message: /position 548/ })
  assert.deepEqual(readdirSync(to), [])
  writeFileSync(join(to, 'precious'), '')
  await assert.rejects(backup(), /is not empty/)
  assert.deepEqual(readdirSync(to), ['precious'])
  await assert.rejects(backup({ to: join(dataDirectory, 'x') }), /inside the store/)
  await assert.rejects(backupStore(configOf('n5'), { to }), /contains no RingLedger store/)
})

test('a store is replaced only on request, when stopped, and by an intact backup', async (t) => {
  const { root, config, store, append, to, backup, restore } = scene(t)
  await backup()
  append(5)
  await assert.rejects(restore('n0', { replace: true }), { code: 'IN_USE' })
  store.closeClean()
  await assert.rejects(restore('n0'), /the store is not empty/)
  const files = readdirSync(to, { recursive: true }).filter((name) =>
    statSync(join(to, name)).isFile(),
  )
  assert.equal(files.length, 8)
  for (const name of files) {
    flipByte(join(to, name), 40)
    await assert.rejects(restore('n0', { replace: true }), { code: 'CORRUPT' }, name)
    flipByte(join(to, name), 40)
  }
  const inside = join(storeLayout(config).directory, 'copy')
  cpSync(to, inside, { recursive: true })
  await assert.rejects(restore('n0', { from: inside, replace: true }), /inside the store/)
  const otherSize = { rootDirectory: join(root, 'x'), selfId: 'n0', segmentBytes: 4096 }
  await assert.rejects(restoreStore(otherSize, { from: to, as: 'replica' }), { code: 'BAD_CONFIG' })
  assert.equal(recover(config).tail.lastIndex, 64)
  await restore('n0', { replace: true })
  assert.equal(recover(config).tail.lastIndex, 59)
})

test('a store is kept if the backup cannot join its group, is incomplete or does not fit', async (t) => {
  const { config, configOf, store, append, to, backup, restore } = scene(t)
  await backup()
  append(5)
  store.saveIdentity({ ...MEMBER, groupId: 'g1' })
  store.closeClean()
  await assert.rejects(
    restore('n0', { replace: true }),
    /group id g0.*group id g1.*nothing was changed/,
  )
  await forceStore(config, { voters: undefined })
  await assert.rejects(restore('n0', { replace: true }), /belongs to a new Raft group/)
  const again = { replace: true, as: 'new-group' }
  const manifest = readManifest(to)
  const huge = { ...manifest, info: { ...manifest.info, lastIndex: 2 ** 50 } }
  writeFileSync(join(to, 'manifest.json'), formatManifest(huge))
  await assert.rejects(restore('n0', again), { code: 'DISK_FULL' })
  writeFileSync(join(to, 'manifest.json'), formatManifest(manifest))
  rmSync(join(to, 'log', FIRST_SEGMENT))
  for (const id of ['n0', 'n1']) await assert.rejects(restore(id, again), /is missing/)
  rejectPartialRestore(configOf('n1'))
  assert.equal(recover(config).tail.lastIndex, 64)
})

test('the padding of an old commit log is left out of a backup, and restored', async (t) => {
  const { root, store, to, backup, restore } = scene(t)
  store.removeBelow(3 * SEGMENT_BYTES)
  const old = join(root, 'old')
  mkdirSync(old)
  const parts = messageParts({ topic: 'T', body: Buffer.alloc(300) })
  const messageBytes = messageSize(parts)
  // The last file has no padding header, so nothing proves that its zeros are no data.
  const originals = [13, 1, 1].map((count, at) => {
    const bytes = Buffer.alloc(SEGMENT_BYTES)
    for (let n = 0; n < count; n++) encodeMessage(bytes, n * messageBytes, parts)
    if (at < 2) writePlainLogBlank(bytes, count * messageBytes, bytes.length - count * messageBytes)
    const name = String(at * SEGMENT_BYTES).padStart(20, '0')
    writeFileSync(join(old, name), bytes)
    return { name, bytes }
  })
  const readTables = () => ({ files: new Map(), appliedPosition: 0, neededPosition: 10 ** 6 })
  await backup({ broker: { brokerName: 'a', oldLogDirectories: [old], readTables } })
  assert.deepEqual(
    originals.map(({ name }) => statSync(join(to, 'commitlog', name)).size),
    [13 * messageBytes + 8, messageBytes + 8, SEGMENT_BYTES],
  )
  const assertRestored = async (id) => {
    const directory = join(root, id, 'commitlog')
    const tablesDirectory = join(root, id, 'config')
    await restore(id, {
      broker: {
        brokerName: 'a',
        tablesDirectory,
        oldLogDirectories: [directory],
        derivedPaths: [],
      },
    })
    for (const { name, bytes } of originals)
      assert.ok(readFileSync(join(directory, name)).equals(bytes))
  }
  await assertRestored('n1')
  // As 0.2.0 wrote it.
  const { info, files } = readManifest(to)
  const whole = originals.map(({ name, bytes }) => {
    writeFileSync(join(to, 'commitlog', name), bytes)
    return { part: 'commitlog', name, sizeBytes: bytes.length, sha256: sha256Of(bytes) }
  })
  const others = files.filter(({ part }) => part !== 'commitlog')
  writeFileSync(join(to, 'manifest.json'), formatManifest({ info, files: [...whole, ...others] }))
  await assertRestored('n2')
})

test('a restore that is interrupted at any step blocks the store until it is repeated', async (t) => {
  const { configOf, backup, restore } = scene(t)
  await backup()
  let steps = 0
  await restore('all', { onProgress: () => steps++ })
  for (let step = 1; step <= steps; step++) {
    const id = `n${step}`
    const stop = new AbortController()
    let left = step
    const onProgress = () => --left === 0 && stop.abort()
    await assert.rejects(restore(id, { signal: stop.signal, onProgress }), { code: 'ABORTED' })
    assert.throws(() => rejectPartialRestore(configOf(id)), /run it again/)
    await assert.rejects(forceStore(configOf(id), { voters: undefined }), /run it again/)
    await restore(id)
    assert.equal(recover(configOf(id)).tail.lastIndex, 59)
  }
})

test('a restored store is a new disk, whatever its backup says', async (t) => {
  const { config, configOf, store, to, backup, restore } = scene(t)
  await backup()
  await restore('n1', { as: 'new-group' })
  const { groupId, restored } = recover(configOf('n1')).identity
  assert.deepEqual([groupId, restored], ['', true])
  store.closeClean()
  await restore('n0', { replace: true })
  await assert.rejects(confirmStoreMoved(config), /is treated as a new disk/)
  const { identity } = recover(config)
  assert.deepEqual([identity.groupId, identity.standing], ['g0', 'new'])
  assert.notEqual(identity.diskId, MEMBER.diskId)
  rmSync(to, { recursive: true })
  rmSync(storeLayout(config).identityPath)
  await backup()
  await restore('n2')
  assert.equal(recover(configOf('n2')).identity.standing, 'new')
})

test('forcing reports what may be lost, and changes nothing unless confirmed', async (t) => {
  const { config, store, append } = scene(t)
  append(4, 2)
  const voters = [{ id: 'n0', address: 'here:1' }]
  await assert.rejects(forceStore(config, { voters }), { code: 'IN_USE' })
  store.closeClean()
  const declined = await forceStore(config, { voters, confirm: () => false })
  assert.deepEqual(
    [declined.isForced, declined.groupId, readIdentity(config)],
    [false, 'g0', MEMBER],
  )
  assert.match(
    declined.warning,
    /entry 63 of term 2.*Entries 60 to 63 are not recorded.*n0-here:1/s,
  )
  assert.equal((await forceStore(config, { voters, confirm: () => true })).isForced, true)
  const { identity, tail } = recover(config)
  assert.deepEqual([identity.groupId, tail.lastIndex], ['', 63])
})

test('a move keeps the vote, unless the group has stored another address', async (t) => {
  const { root, config, store } = scene(t)
  const members = [{ id: 'n0', address: 'old:1', votes: true }]
  const lists = { committed: { firstPosition: 0, term: 1, members }, latest: null }
  store.hardState.save({ ...store.hardState.current, lists })
  store.closeClean()
  recover({ ...config, members })
  const moved = { ...config, rootDirectory: join(root, 'moved'), members }
  cpSync(config.rootDirectory, moved.rootDirectory, { recursive: true })
  const elsewhere = { ...moved, members: [{ id: 'n0', address: 'new:1' }] }
  await assert.rejects(confirmStoreMoved(elsewhere), /at old:1, not at new:1/)
  await confirmStoreMoved(moved)
  assert.deepEqual(recover(moved).identity, MEMBER)
})

test('restored files belong to the owner of the directory above the store', async (t) => {
  const { root, configOf, to, backup } = scene(t)
  await backup()
  const home = join(root, 'home')
  mkdirSync(home)
  if (process.getuid() === 0) chownSync(home, 1234, 1234)
  const config = { ...configOf('n1'), rootDirectory: join(home, 'store') }
  await restoreStore(config, { from: to, as: 'new-group' })
  const owners = readdirSync(home, { recursive: true }).map(
    (name) => statSync(join(home, name)).uid,
  )
  assert.deepEqual(new Set(owners), new Set([statSync(home).uid]))
})
