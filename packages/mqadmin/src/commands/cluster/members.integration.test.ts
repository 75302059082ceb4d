import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { FakeCluster } from '../../cluster-fake.ts'

interface Member {
  id: string
  address: string
  votes: boolean
  connected: boolean
  behindBytes: number
}

/** Plays a leading broker. New members have copied everything after `looks` questions. */
class Leader {
  members: Member[] = ['n0', 'n1', 'n2'].map((id, at) => {
    return { id, address: `10.0.0.${at + 1}:40911`, votes: true, connected: true, behindBytes: 0 }
  })
  readonly changes: string[] = []
  refusal = ''

  readonly handlers = [
    [RequestCode.GET_MEMBERS, () => this.#view()],
    [RequestCode.CHANGE_MEMBERS, (request: RemotingCommand) => this.#change(request)],
  ] as const

  #view() {
    const body = Buffer.from(JSON.stringify({ leaderId: 'n0', leads: true, members: this.members }))
    for (const member of this.members) member.behindBytes = Math.max(0, member.behindBytes - 1e9)
    return { code: 0, body }
  }

  #change({ ext }: RemotingCommand) {
    const { change, id = '', address = '' } = ext
    this.changes.push(`${change} ${id}`)
    if (this.refusal !== '') return { code: 1, remark: this.refusal }
    if (change === 'remove') this.members = this.members.filter((member) => member.id !== id)
    if (change === 'promote') this.members.find((member) => member.id === id)!.votes = true
    if (change === 'add') {
      this.members.push({ id, address, votes: false, connected: true, behindBytes: 2e9 })
    }
    return { code: 0 }
  }
}

async function led(t: { after(end: () => unknown): void }): Promise<[FakeCluster, Leader]> {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const leader = new Leader()
  await cluster.addBroker('b', 0, [], leader.handlers)
  return [cluster, leader]
}

test('replaceMember adds the new one, waits for it, and removes the old one', async (t) => {
  const [cluster, leader] = await led(t)
  const options = ['-o', 'n2', '-i', 'n3', '-m', '10.0.0.4:40911']
  const { code, out, err } = await cluster.run('replaceMember', ...options)
  assert.deepEqual([code, leader.changes], [0, ['add n3', 'promote n3', 'remove n2']])
  assert.match(out, /\nn3 +10\.0\.0\.4:40911 +follower +0 +-\n$/)
  assert.match(
    err,
    /^adding n3\nn3 is catching up\nn3 has caught up; promoting it to voter\nremoving n2\n$/,
  )
})

test('a server that is dead leaves before the new one comes', async (t) => {
  const [cluster, leader] = await led(t)
  leader.members[2]!.connected = false
  await cluster.run('replaceMember', '-o', 'n2', '-i', 'n3', '-m', '10.0.0.4:40911')
  assert.deepEqual(leader.changes, ['remove n2', 'add n3', 'promote n3'])
})

test('a learner stays one, and the same command again changes nothing', async (t) => {
  const [cluster, leader] = await led(t)
  const add = ['addMember', '-i', 'n3', '-m', '10.0.0.4:40911', '--learner']
  for (let times = 0; times < 2; times++) assert.equal((await cluster.run(...add)).code, 0)
  assert.deepEqual(leader.changes, ['add n3'])
})

test('a persistent rejection is reported with its reason', async (t) => {
  const [cluster, leader] = await led(t)
  leader.refusal = 'without n1, only 1 of 2 voters would be caught up'
  const { code, err } = await cluster.run('removeMember', '-i', 'n1')
  assert.equal(code, 1)
  assert.match(
    err,
    /mqadmin: the membership change did not complete: without n1, only 1 of 2 voters/,
  )
  const unknown = await cluster.run('removeMember', '-i', 'n9')
  assert.match(unknown.err, /n9 is not a replica of this Raft group: its replicas are n0, n1, n2/)
})

test('a broker without membership changes is named as the reason', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  await cluster.addBroker('b', 0, [])
  const { code, err } = await cluster.run('removeMember', '-i', 'n1')
  assert.equal(code, 1)
  assert.match(err, /they need RingLedger/)
})

test('a split brain with two leaders is changed only by address, or with --skipChecks', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const status = (dLegerSelfId: string, raftRole: string) => () => {
    const table = { dLegerSelfId, raftRole, raftGroupId: `of-${dLegerSelfId}` }
    return { code: 0, body: Buffer.from(JSON.stringify({ table })) }
  }
  const STATUS = RequestCode.GET_BROKER_RUNTIME_INFO
  const leader = new Leader()
  const own = await cluster.addBroker(
    'b',
    0,
    [],
    [...leader.handlers, [STATUS, status('n0', 'leader')]],
  )
  const rival = await cluster.addBroker('b', 2, [], [[STATUS, status('n1', 'leader')]])
  const add = (id: string, ...words: string[]) =>
    cluster.run('addMember', '-i', id, '-m', '10.0.0.4:40911', '--learner', ...words)
  for (const { err } of [await add('n3'), await cluster.run('electMaster', '-b', '2')])
    assert.match(err, /nothing was changed: b has a split brain.*--skipChecks/s)
  assert.deepEqual(own.asked(RequestCode.CONTROLLER_ELECT_MASTER), [])
  await add('n4', '--skipChecks')
  await add('n5', '-b', own.address)
  rival.handlers.set(STATUS, status('n1', 'follower'))
  await add('n6')
  assert.deepEqual(leader.changes, ['add n4', 'add n5', 'add n6'])
})
