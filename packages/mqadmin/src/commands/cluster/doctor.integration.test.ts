import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  type BrokerHandler,
  captured,
  FakeBroker,
  FakeCluster,
  runAdmin,
} from '../../cluster-fake.ts'
import { mqadminMain } from '../../main.ts'

/** Responds like an Apache RocketMQ broker that has just started. */
const APACHE: readonly (readonly [number, BrokerHandler])[] = [
  [28, () => ({ ...captured('runtimeInfo'), body: runtimeWith({ commitLogDiskRatio: '0.1' }) })],
  [26, () => captured('brokerConfig')],
]

function runtimeWith(changes: Record<string, string>): Buffer {
  const { table } = JSON.parse(String(captured('runtimeInfo').body))
  return Buffer.from(JSON.stringify({ table: { ...table, ...changes } }))
}

async function started(t: TestContext): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  return cluster
}

test('doctor finds nothing in a sound cluster, and exits with 0', async (t) => {
  const cluster = await started(t)
  await cluster.addBroker('b', 0, ['A'], APACHE)
  const { code, out, err } = await cluster.run('doctor')
  assert.equal(code, 0)
  assert.match(
    err,
    /^hint: not checked at \S+: replication, corruption, .*consumer lag.* \(not offered by that release\)\n$/,
  )
  assert.equal(
    out,
    'The cluster is healthy: 1 broker responds.\nThe hints name what was not checked.\n',
  )
})

test('when all brokers are dead, doctor says so and exits with 1', async (t) => {
  const cluster = await started(t)
  const kinds = async (...args: string[]) => {
    const { code, out } = await cluster.run('doctor', '--json', ...args)
    const found = JSON.parse(out) as { kind: string; problem: string }[]
    return [code, ...found.map(({ kind }) => kind)]
  }
  assert.deepEqual(await kinds(), [1, 'noBroker'])
  await cluster.addBroker('a', 0, ['A'], APACHE)
  const dead = await cluster.addBroker('b', 0, ['B'], APACHE)
  assert.deepEqual(await kinds(), [0])
  assert.deepEqual(await kinds('--expect', 'a,c'), [1, 'noBroker'])
  await dead.close()
  assert.deepEqual(await kinds(), [1, 'noLeader'])
  await cluster.unregister('b', dead.address)
  const { out } = await cluster.run('doctor')
  assert.match(out, new RegExp(`^- b is down for \\d+ s: ${dead.address} does not respond`))
  assert.match(out, /forgetBroker -b b\n/)
  assert.equal((await cluster.run('forgetBroker', '-b', 'b')).code, 0)
  assert.deepEqual(await kinds(), [0])
  const again = await cluster.run('forgetBroker', '-b', 'b')
  assert.match(
    again.err,
    /no name server has a record of the broker group b\n {2}known broker groups: a\n/,
  )
})

test('doctor waits until a server is back, and says for whom', async (t) => {
  const cluster = await started(t)
  const lost = await cluster.addBroker('b', 0, ['A'], APACHE)
  await lost.close()
  const late = await cluster.run('doctor', '--wait', '0')
  assert.equal(late.code, 1)
  const waiting = cluster.run('doctor', '--wait', '600')
  await cluster.unregister('b', lost.address)
  await cluster.addBroker('b', 0, ['A'], APACHE)
  const { code, out, err } = await waiting
  assert.equal(code, 0)
  assert.equal(out, 'Every server is up and has caught up: 1 broker responds.\n')
  assert.match(err, /^waiting: b is down/)
})

test('doctor --wait sees a broker that returns at the address that it found closed', async (t) => {
  const cluster = await started(t)
  const lost = await cluster.addBroker('b', 0, ['A'], APACHE)
  const back = new FakeBroker(APACHE, Number(lost.address.split(':')[1]))
  await lost.close()
  t.after(() => back.close())
  const isMissed = Promise.withResolvers()
  const io = { stdout: { write: () => {} }, stderr: { write: isMissed.resolve } }
  const waiting = mqadminMain(['doctor', '--wait', '600', '-n', cluster.nameServerAddress], io)
  assert.match(await isMissed.promise, /^waiting: b is down/)
  await back.listen()
  assert.equal(await waiting, 0)
})

test('a follower that registers between the two samples is not reported', async (t) => {
  const [first, second] = [await started(t), await started(t)]
  const leader = await first.addBroker('b', 0, ['A'], APACHE)
  await second.register('b', 0, leader.address, ['A'])
  const follower = await first.addBroker('b', 2, [], APACHE)
  const isReported = async () => {
    const nameServers = `${first.nameServerAddress};${second.nameServerAddress}`
    const { out } = await runAdmin(['doctor', '--json', '-n', nameServers])
    return JSON.parse(out).some(({ kind }) => kind === 'notRegistered')
  }
  assert.equal(await isReported(), true)
  const isSampled = Promise.withResolvers()
  follower.handlers.set(26, () => {
    isSampled.resolve()
    return captured('brokerConfig')
  })
  const reported = isReported()
  await isSampled.promise
  await second.register('b', 2, follower.address, [])
  assert.equal(await reported, false)
})

test('without a name server doctor says what that means', async () => {
  const { code, out } = await runAdmin(['doctor', '-n', '127.0.0.1:1', '--json'])
  const [finding] = JSON.parse(out) as { kind: string; problem: string }[]
  assert.deepEqual([code, finding?.kind], [1, 'nameServerDown'])
  assert.match(finding?.problem ?? '', /^no name server responds at 127\.0\.0\.1:1: nothing is /)
})

test('doctor reports problems with their remedies, and exits with 1', async (t) => {
  const cluster = await started(t)
  const waits = {
    '{"brokerName":"b","queueId":0,"topic":"A"}': { brokerOffset: 20_000, consumerOffset: 0 },
  }
  const stats = { consumeStatsList: [{ readers: [{ consumeTps: 0, offsetTable: waits }] }] }
  const dead = {
    offsetTable: {
      '{"brokerName":"b","queueId":0,"topic":"%DLQ%readers"}': { minOffset: 1, maxOffset: 4 },
    },
  }
  const sick: readonly (readonly [number, BrokerHandler])[] = [
    ...APACHE,
    [317, () => ({ code: 0, body: Buffer.from(JSON.stringify(stats)) })],
    [202, () => ({ code: 0, body: Buffer.from(JSON.stringify(dead)) })],
    [203, () => ({ code: 206, remark: 'not online' })],
  ]
  await cluster.addBroker('b', 0, ['A', '%DLQ%readers'], sick)
  const { code, out } = await cluster.run('doctor', '--json')
  assert.equal(code, 1)
  const findings = JSON.parse(out) as { kind: string; problem: string; advice: string }[]
  assert.deepEqual(
    findings.map(({ kind, problem }) => [kind, problem]),
    [
      ['nobodyConsumes', 'readers has no consumer: a backlog of 20,000 messages on b'],
      ['deadLetters', 'readers has 3 dead letters'],
    ],
  )
  assert.match((await cluster.run('doctor')).out, /^- readers has no consumer.*\n {2}start its/)
})

test('a missing permission is reported as such, not as an outage', async (t) => {
  const cluster = await started(t)
  const acl = 'org.apache.rocketmq.acl.common.AclException: No accessKey is configured'
  const rejections = [
    { code: 16, remark: 'username cannot be null.' },
    { code: 1, remark: acl },
  ]
  for (const [at, rejection] of rejections.entries()) {
    const broker = await cluster.addBroker(`b${at}`, 0, ['A'], [[28, () => rejection]])
    for (const command of ['doctor', 'clusterList']) {
      const { code, out, err } = await cluster.run(command)
      assert.deepEqual([code, out], [1, ''])
      assert.match(err, /rejected request 28: .*\n.*--credentials/)
    }
    assert.ok(broker.requests.length > 0)
  }
  await cluster.addBroker('open', 0, ['A'], APACHE)
  const { out } = await cluster.run('clusterList')
  assert.match(out, /b0 .* rejected\n/)
  assert.match(out, /open .* true\n/)
})

test("doctor --wait and clusterList follow the leader's view of its peers", async (t) => {
  const cluster = await started(t)
  const members = ['n0', 'n1'].map((id) => {
    return { id, address: `${id}:1`, votes: true, connected: true, behindBytes: 0 }
  })
  const view = { leads: true, members }
  for (const [at, raftRole] of ['leader', 'follower'].entries()) {
    const own = { raftRole, raftLeaderId: 'n0', dLegerSelfId: `n${at}` }
    await cluster.addBroker(
      'b',
      2 * at,
      [],
      [
        [28, () => ({ code: 0, body: runtimeWith(own) })],
        [26, () => ({ code: 0, body: Buffer.from('dLegerPeers=n0-n0:1;n1-n1:1') })],
        [900_003, () => ({ code: 0, body: Buffer.from(JSON.stringify(view)) })],
      ],
    )
  }
  const wait = () => cluster.run('doctor', '--wait', '0')
  assert.equal((await wait()).code, 0)
  Object.assign(members[1], { replicating: false, roundTripMs: 30 })
  assert.match((await wait()).out, /^- b: n1 .* is not replicating/)
  const { out } = await cluster.run('clusterList', '--replication')
  assert.match(out, /\nb +n1 +n1:1 +follower, not replicating +0 +30 ms\n/)
  view.leads = false
  assert.match((await wait()).out, /^- b has no reachable leader/)
})

test('a failover during a check is neither a missing permission nor health', async (t) => {
  const cluster = await started(t)
  const deposed = () => ({ code: 16, remark: 'not on a slave broker' })
  await cluster.addBroker('b', 0, ['A'], [...APACHE, [317, deposed]])
  const { code, out } = await cluster.run('doctor')
  assert.equal(code, 1)
  assert.match(out, /^- not checked at \S+: consumer lag/)
})
