/** Stores that releases wrote after membership changes, with the programs in `testdata`. */

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { IS_WINDOWS } from '@ringledger/base'
import { NodeDisk, openStore, readIdentity } from '@ringledger/io'
import { Servers, textsOf } from './servers-fake.ts'

const SIZES = { segmentBytes: 64 * 1024, maxEntryBytes: 4096 }
const TEXTS = Array.from({ length: 100 }, (_, n) => `entry ${n}`.padEnd(1000, '.'))
const ID = /^[0-9a-f]{16}$/

async function unpacked(t: TestContext, name = 'store-3057885'): Promise<Servers> {
  const sample = join(import.meta.dirname, `../../testdata/${name}.tar.gz`)
  const servers = await Servers.prepare(t, 1)
  execFileSync('tar', ['xzf', sample, '-C', servers.directory('.')])
  return servers
}

test('a follower of 3057885 keeps its log, vote and configuration, and gets a disk id', async (t) => {
  const servers = await unpacked(t)
  const members = [0, 1, 2].map((n) => ({ id: `n${n}`, address: `127.0.0.1:${19_410 + n}` }))
  const { segmentBytes } = SIZES
  const config = {
    rootDirectory: servers.directory('follower'),
    selfId: 'n1',
    members,
    segmentBytes,
  }
  assert.equal(readIdentity(config), undefined)
  const { store, recovered } = openStore(config, new NodeDisk())
  store.closeClean()
  const { hardState, identity, tail, damage, lost } = recovered
  const committed = {
    firstPosition: 200,
    term: 1,
    members: members.map((one) => ({ ...one, votes: true })),
  }
  assert.deepEqual(hardState, { term: 1, votedFor: 'n0', lists: { committed, latest: null } })
  // The leader's first entry, and two changes for each added replica.
  assert.deepEqual([tail.lastIndex + 1, damage, lost], [5 + TEXTS.length, [], undefined])
  assert.deepEqual([identity.standing, identity.groupId], ['member', ''])
  assert.match(identity.diskId, ID)
  assert.deepEqual(readIdentity(config), identity)
})

test('a group of 3057885 serves its whole log, and acquires an id that it keeps', async (t) => {
  const servers = await unpacked(t)
  const directory = servers.directory('alone')
  const identityAfterRun = async (texts: readonly string[], added: string) => {
    const ledger = await servers.start('n0', { directory, ...SIZES })
    assert.deepEqual(await textsOf(ledger), texts)
    await ledger.append(Buffer.from(added))
    await servers.stop('n0')
    return readIdentity({ rootDirectory: directory, selfId: 'n0' })
  }
  const identity = await identityAfterRun(TEXTS, 'upgraded')
  const { diskId, groupId, ...rest } = identity
  assert.match(diskId, ID)
  assert.match(groupId, ID)
  assert.deepEqual(rest, { standing: 'member', groupCommitted: true, restored: false })
  assert.deepEqual(await identityAfterRun([...TEXTS, 'upgraded'], 'again'), identity)
})

test('a store of format 3 serves its whole log, and takes new entries', async (t) => {
  const servers = await unpacked(t, 'store-d207757')
  const ledger = await servers.start('n0', { directory: servers.directory('alone'), ...SIZES })
  await ledger.append(Buffer.from('upgraded'))
  assert.deepEqual(await textsOf(ledger), [...TEXTS, 'upgraded'])
})

test('an old store is closed to other users, and the directory around it is not', {
  skip: IS_WINDOWS && 'Windows has no modes',
}, async (t) => {
  const servers = await unpacked(t, 'store-d207757')
  const directory = servers.directory('alone')
  const paths = [directory, join(directory, 'dledger-n0')]
  for (const path of paths) chmodSync(path, 0o755)
  await servers.start('n0', { directory, ...SIZES })
  const modes = paths.map((path) => statSync(path).mode & 0o777)
  assert.deepEqual(modes, [0o755, 0o700])
})

test('the replicas of format 4 keep their logs, and know which of them is the witness', async (t) => {
  const servers = await unpacked(t, 'witness-29fb865')
  const members = [0, 1, 2].map((n) => {
    return { id: `n${n}`, address: `127.0.0.1:${19_410 + n}`, ...(n === 2 && { witness: true }) }
  })
  const common = {
    rootDirectory: servers.directory('.'),
    members,
    segmentBytes: SIZES.segmentBytes,
  }
  for (const [selfId, count] of Object.entries({ n0: TEXTS.length, n1: 0, n2: TEXTS.length })) {
    const config = { ...common, selfId, isWitness: selfId === 'n2' }
    const { store, recovered } = openStore(config, new NodeDisk())
    store.closeClean()
    const { hardState, tail, damage, lost } = recovered
    const voters = members.map((one) => ({ ...one, votes: true }))
    assert.deepEqual(hardState.lists.committed.members, voters, selfId)
    // That release wrote seven entries of its own first.
    assert.deepEqual([tail.lastIndex + 1, damage, lost], [7 + count, [], undefined], selfId)
  }
})
