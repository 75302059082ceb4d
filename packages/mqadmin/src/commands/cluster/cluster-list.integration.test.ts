import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { captured, FakeCluster, runAdmin } from '../../cluster-fake.ts'

async function started(t: TestContext): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  return cluster
}

test('clusterList shows leaders, followers and brokers that do not respond', async (t) => {
  const cluster = await started(t)
  const leader = await cluster.addBroker(
    'RaftNode00',
    0,
    ['A'],
    [[28, () => captured('runtimeInfo')]],
  )
  const silent = await cluster.addBroker('RaftNode00', 2, [])
  const { code, out } = await cluster.run('clusterList')
  assert.equal(code, 0)
  const [head, first, second] = out.trimEnd().split('\n')
  assert.match(
    head ?? '',
    /^Cluster +Broker +Id +Address +Version +In\/s +Out\/s +Queued +Hours +Disk +Replica +Release +Active$/,
  )
  assert.match(
    first ?? '',
    new RegExp(
      `^RaftCluster +RaftNode00 +0 +${leader.address} +V5_4_0 +0\\.10 +0\\.10 +0 +\\S+ +\\d+ % +- +- +true$`,
    ),
  )
  assert.match(
    second ?? '',
    new RegExp(`^RaftCluster +RaftNode00 +2 +${silent.address} .*no response$`),
  )
})

test('clusterList --json has every metric of every broker', async (t) => {
  const cluster = await started(t)
  const { address } = await cluster.addBroker('b', 0, ['A'], [[28, () => captured('runtimeInfo')]])
  const dead = '127.0.0.1:1'
  await cluster.register('b', 1, dead, [])
  const brokers = (await cluster.json('clusterList', '-c', 'RaftCluster')) as Record<
    string,
    unknown
  >[]
  assert.deepEqual(
    brokers.map(({ runtime, status, ...facts }) => facts),
    [
      { cluster: 'RaftCluster', broker: 'b', id: 0, address, name: address, answers: true },
      { cluster: 'RaftCluster', broker: 'b', id: 1, address: dead, name: dead, answers: false },
    ],
  )
  const runtime = brokers[0]?.runtime as Record<string, string> | undefined
  assert.equal(runtime?.brokerActive, 'true')
  assert.equal(brokers[0]?.status.brokerActive, true)
})

test('clusterList -m shows messages by day', async (t) => {
  const cluster = await started(t)
  await cluster.addBroker('b', 0, ['A'], [[28, () => captured('runtimeInfo')]])
  const { out } = await cluster.run('clusterList', '-m')
  assert.match(out, /^Cluster +Broker +Id +In yesterday +In today +Out yesterday +Out today\n/)
  assert.match(out, /\nRaftCluster +b +0 +0 +34 +0 +47\n$/)
})

test('for an unknown cluster the error names the known ones', async (t) => {
  const cluster = await started(t)
  const none = await cluster.run('clusterList', '-c', 'Other')
  assert.deepEqual([none.code, none.out], [1, ''])
  assert.match(
    none.err,
    /^mqadmin: the name server has no cluster Other\n {2}no broker has registered at this name server/,
  )
  await cluster.addBroker('b', 0, ['A'])
  const other = await cluster.run('clusterList', '-c', 'Other')
  assert.match(other.err, /^ {2}known clusters: RaftCluster$/m)
})

test('brokerStatus and getBrokerConfig list names and values', async (t) => {
  const cluster = await started(t)
  const handlers = [
    [28, () => captured('runtimeInfo')],
    [26, () => captured('brokerConfig')],
  ] as const
  const { address } = await cluster.addBroker('b', 0, ['A'], handlers)
  const status = await cluster.run('brokerStatus', '-b', address)
  assert.match(status.out, new RegExp(`^${address}:\n`))
  assert.match(status.out, /\nbrokerVersionDesc +V5_4_0\n/)
  const config = (await cluster.json('getBrokerConfig', '-c', 'RaftCluster')) as Record<
    string,
    Record<string, string>
  >
  assert.equal(config[address]?.brokerName, 'broker-a')
})

test('an error for a broker that does not respond names its address', async () => {
  const { code, err } = await runAdmin(['brokerStatus', '-b', '127.0.0.1:1'])
  assert.equal(code, 1)
  assert.match(
    err,
    /^mqadmin: the broker at 127\.0\.0\.1:1 does not respond: nothing is listening there\n/,
  )
})

test('an error for a rejected request has its reason and code', async (t) => {
  const cluster = await started(t)
  const { address } = await cluster.addBroker('b', 0, ['A'])
  const { code, err } = await cluster.run('brokerStatus', '-b', address)
  assert.equal(code, 1)
  assert.match(
    err,
    /rejected request 28: request type 28 not supported \(REQUEST_CODE_NOT_SUPPORTED, code 3\)/,
  )
})

test('updateBrokerConfig changes every node of the cluster', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const responses = [{ code: 0 }, { code: 10, remark: 'fileReservedTime=48 until the next start' }]
  const brokers = await Promise.all(
    responses.map((response, id) => cluster.addBroker('b', id, [], [[25, () => response]])),
  )
  const setting = ['-k', 'fileReservedTime', '-v', '48']
  const { code, out } = await cluster.run('updateBrokerConfig', '-c', 'RaftCluster', ...setting)
  assert.equal(code, 0)
  const [first, second] = brokers.map(({ address }) => address)
  assert.equal(
    out,
    `${first}: fileReservedTime=48\n${second}: fileReservedTime=48 until the next start\n`,
  )
  const changes = brokers.flatMap(({ requests }) => requests.filter((one) => one.code === 25))
  const bodies = changes.map(({ body }) => body.toString())
  assert.deepEqual(bodies, ['fileReservedTime=48\n', 'fileReservedTime=48\n'])
})

test('clusterList names members and their release, and on demand those that are missing', async (t) => {
  const cluster = await started(t)
  const { table } = JSON.parse(String(captured('runtimeInfo').body))
  const own = {
    raftRole: 'leader',
    dLegerSelfId: 'n1',
    dLegerPeers: 'n0-10.0.0.1:40911;n1-127.0.0.1:40911',
    release: '0.1.0+a89bdad',
  }
  const runtime = { code: 0, body: Buffer.from(JSON.stringify({ table: { ...table, ...own } })) }
  const { address } = await cluster.addBroker('b', 0, ['A'], [[28, () => runtime]])
  const gone = await cluster.addBroker('gone', 0, ['A'])
  await cluster.unregister('gone', gone.address)
  await gone.close()
  const { out } = await cluster.run('clusterList')
  assert.match(out, new RegExp(`${address} .* n1 +0\\.1\\.0\\+a89bdad +true\\n$`))
  const all = (await cluster.json('clusterList', '--missing')) as Record<string, unknown>[]
  assert.deepEqual(
    all.map(({ broker, id, name, answers }) => [broker, id, name, answers]),
    [
      ['b', 0, 'n1 (127.0.0.1)', true],
      ['b', -1, 'n0 (10.0.0.1)', false],
      ['gone', -1, gone.address, false],
    ],
  )
})
