import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Ledger } from '../shared/ledger.ts'
import { admitted, Servers, textsOf } from './servers-fake.ts'

function votersOf(ledger: Ledger): string[] {
  return ledger
    .members()
    .filter(({ votes }) => votes)
    .map(({ id }) => id)
}

test('one node grows to three while it runs, and shrinks to another one', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const first = await servers.start('n0')
  await first.append(Buffer.from('alone'))
  const [second, third] = await Promise.all([servers.joins('n1'), servers.joins('n2')])
  assert.deepEqual(second.members(), [])
  await first.addMember(servers.member('n1'))
  await first.addMember(servers.member('n2'))
  assert.deepEqual(votersOf(first), ['n0', 'n1', 'n2'])
  await first.append(Buffer.from('three'))
  assert.deepEqual(await textsOf(third), ['alone', 'three'])
  // It leads: another one has to take over first.
  await first.removeMember('n0')
  assert.notEqual(first.status().role, 'leader')
  await second.catchUp()
  assert.deepEqual(votersOf(second), ['n1', 'n2'])
  await servers.stop('n0')
  const leaderId = await second.waitForLeader()
  const [leader, other] = leaderId === 'n1' ? [second, third] : [third, second]
  await leader.removeMember(other.status().selfId)
  await leader.append(Buffer.from('alone again'))
  assert.deepEqual(await textsOf(leader), ['alone', 'three', 'alone again'])
})

test('`joins` may stay when a node starts again, and has no effect on one with a log', async (t) => {
  const servers = await Servers.prepare(t, 2)
  const first = await servers.start('n0')
  await first.append(Buffer.from('alone'))
  await servers.stop('n0')
  const again = await servers.joins('n0')
  await again.append(Buffer.from('again'))
  const options = { joins: true, preferredLeaderId: 'n0' }
  await servers.start('n1', options)
  await again.addMember(servers.member('n1'))
  await servers.stop('n1')
  const second = await servers.start('n1', options)
  assert.deepEqual(await textsOf(second), ['alone', 'again'])
  assert.deepEqual(votersOf(second), ['n0', 'n1'])
})

test('a new server takes the place and the id of a dead one that nobody has seen since', async (t) => {
  const servers = await Servers.prepare(t, 4)
  const members = ['n0', 'n1', 'n2'].map((id) => servers.member(id))
  await Promise.all(members.map(({ id }) => servers.start(id, { members })))
  await (await servers.leader()).append(Buffer.from('before'))
  // Then it has everything, and its vote counts.
  await Promise.all([...servers.running.values()].map((ledger) => ledger.catchUp()))
  await Promise.all(members.map(({ id }) => servers.stop(id)))
  await Promise.all(['n0', 'n1'].map((id) => servers.start(id, { members })))
  const place = { ...servers.member('n3'), id: 'n2' }
  const [n0, n1] = members as [LedgerMember, LedgerMember]
  const known = { members: [n0, n1, place], joins: true }
  const fresh = await servers.start('n2', { directory: servers.directory('new'), ...known })
  const leader = await servers.leader()
  await leader.replaceMember('n2', place)
  await leader.append(Buffer.from('after'))
  assert.deepEqual(await textsOf(fresh), ['before', 'after'])
  assert.deepEqual(votersOf(fresh), ['n0', 'n1', 'n2'])
})

test('a member whose disk was emptied catches up before its vote counts', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const members = ['n0', 'n1', 'n2'].map((id) => servers.member(id))
  await Promise.all(members.map(({ id }) => servers.start(id, { members })))
  const leader = await servers.leader()
  await leader.append(Buffer.from('kept'))
  const { selfId } = leader.status()
  const [emptied, other] = ['n0', 'n1', 'n2'].filter((id) => id !== selfId) as [string, string]
  await servers.stop(emptied)
  const empty = await servers.start(emptied, { members, directory: servers.directory('empty') })
  assert.deepEqual(await textsOf(empty), ['kept'])
  await admitted(empty)
  // From here on nobody leads without its vote.
  await servers.stop(selfId)
  const next = await servers.leader()
  await next.append(Buffer.from('with its help'))
  const last = servers.running.get(other) as Ledger
  assert.deepEqual(await textsOf(last), ['kept', 'with its help'])
})
