import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FakeCluster } from '../cluster-fake.ts'

const ELECT = 1002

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
  assert.deepEqual(first, { brokerId: '2', designateElect: 'true' })
  assert.deepEqual([second?.brokerName, second?.clusterName], ['b', 'RaftCluster'])
})

test('electMaster explains why leadership did not move, and lists the groups if it must', async (t) => {
  const cluster = await started(t)
  const remark = 'leadership transfer failed: n1 is not connected'
  await cluster.addBroker('b', 0, [], [[ELECT, () => ({ code: 2012, remark })]])
  assert.match((await cluster.run('electMaster', '-b', '2')).err, /n1 is not connected/)
  await cluster.register('c', 1, '127.0.0.1:1', [])
  assert.match((await cluster.run('electMaster', '-b', '2')).err, /several broker groups\n.*b, c/)
  const none = await cluster.run('electMaster', '-b', '2', '--brokerName', 'c')
  assert.match(none.err, /the broker group c has no leader/)
  const unknown = await cluster.run('electMaster', '-b', '2', '--brokerName', 'd')
  assert.match(unknown.err, /has no broker group d\n.*b, c/)
})
