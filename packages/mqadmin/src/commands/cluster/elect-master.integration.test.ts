import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import { FakeCluster } from '../../cluster-fake.ts'

const ELECT = 1002
const GET_MEMBERS = 900_003

async function started(t: TestContext): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  return cluster
}

test('electMaster asks the leader named by the name server, or the broker that is given', async (t) => {
  const cluster = await started(t)
  const elected = { code: 0, ext: { masterBrokerId: '2', masterEpoch: '7' } }
  const broker = await cluster.addBroker('b', 0, [], [[ELECT, () => elected]])
  await cluster.register('b', 2, '127.0.0.1:1', [])
  const { code, out } = await cluster.run('electMaster', '-b', '2')
  assert.deepEqual([code, out], [0, 'broker 2 is now the leader, in term 7\n'])
  const argv = ['-a', broker.address, '-b', '2', '-bn', 'b', '-c', 'RaftCluster']
  assert.deepEqual(await cluster.json('electMaster', ...argv), { brokerId: 2, term: 7 })
  const [first, second] = broker.asked(ELECT)
  assert.deepEqual(first, { brokerId: '2', designateElect: 'true', forward: 'true' })
  assert.deepEqual([second?.brokerName, second?.clusterName], ['b', 'RaftCluster'])
})

test('electMaster explains why leadership did not move, and lists the groups if it must', async (t) => {
  const cluster = await started(t)
  const remark = 'leadership transfer failed: n1 is not connected'
  await cluster.addBroker('b', 0, [], [[ELECT, () => ({ code: 2012, remark })]])
  assert.match((await cluster.run('electMaster', '-b', '2')).err, /n1 is not connected/)
  await cluster.addBroker(
    'c',
    1,
    [],
    [[ELECT, () => ({ code: ResponseCode.CONTROLLER_NOT_LEADER })]],
  )
  assert.match((await cluster.run('electMaster', '-b', '2')).err, /several broker groups\n.*b, c/)
  const none = await cluster.run('electMaster', '-b', '2', '--brokerName', 'c')
  assert.match(none.err, /the broker group c has no leader/)
  const unknown = await cluster.run('electMaster', '-b', '2', '--brokerName', 'd')
  assert.match(unknown.err, /has no broker group d\n.*b, c/)
})

test('electMaster goes through a follower, and leaves no request at a stalled leader', async (t) => {
  const cluster = await started(t)
  let received = ''
  const stalled = createServer((socket) => socket.on('data', (bytes) => (received += bytes)))
  await once(stalled.listen(0, '127.0.0.1'), 'listening')
  t.after(() => stalled.close())
  await cluster.register('b', 0, `127.0.0.1:${stalled.address().port}`, [])
  const follower = await cluster.addBroker(
    'b',
    2,
    [],
    [
      [GET_MEMBERS, () => ({ code: 0, ext: { monotonicMs: '1000' } })],
      [ELECT, () => ({ code: 0, ext: { masterEpoch: '7' } })],
    ],
  )
  assert.deepEqual(await cluster.json('electMaster', '-b', '2'), { brokerId: 2, term: 7 })
  const [{ forward, expiresAtMonotonicMs }] = follower.asked(ELECT)
  assert.deepEqual([forward, expiresAtMonotonicMs], ['true', '5000'])
  assert.notEqual(received, '')
  assert.doesNotMatch(received, /designateElect/)
})
