import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { offsetMessageId, RequestCode, ResponseCode } from '@ringledger/protocol'
import { captured, FakeBroker, FakeCluster } from './cluster-fake.ts'

const { SEND_MESSAGE_V2, GET_BROKER_CONFIG, GET_BROKER_RUNTIME_INFO, VIEW_MESSAGE_BY_ID } =
  RequestCode

function handlers(brokerName: string) {
  return [
    [VIEW_MESSAGE_BY_ID, () => captured('messageById')],
    [SEND_MESSAGE_V2, () => ({ code: 0, ext: { queueId: 0, queueOffset: 0, msgId: 'A' } })],
    [GET_BROKER_CONFIG, () => ({ code: 0, body: Buffer.from(`brokerName=${brokerName}`) })],
    [GET_BROKER_RUNTIME_INFO, () => ({ code: 0, body: Buffer.from('{"table":{}}') })],
  ]
}

/** The broker group `a`, with a group address at which `frontName` responds. */
async function start(t: TestContext, frontName: string, more = []) {
  const cluster = await FakeCluster.start()
  const front = new FakeBroker([...handlers(frontName), ...more])
  t.after(() => Promise.all([cluster.close(), front.close()]))
  await front.listen()
  // The captured message belongs to the second topic.
  const topics = ['T', 'Cap54Normal']
  const leader = await cluster.addBroker('a', 0, topics, handlers('a'))
  await cluster.register('a', 0, leader.address, topics, front.address)
  return { cluster, front, leader }
}

test("sendMessage and doctor take the clients' path, and clusterList shows it", async (t) => {
  const { cluster, front, leader } = await start(t, 'a')
  const send = () => cluster.run('sendMessage', '-t', 'T', '-p', 'x')
  assert.equal((await send()).code, 0)
  assert.equal(front.asked(SEND_MESSAGE_V2).length, 1)
  assert.equal((await cluster.run('doctor', '--wait', '0')).code, 0)
  const { out } = await cluster.run('clusterList')
  assert.match(out, new RegExp(` a +0 +${front.address} .*its leader is at ${leader.address}`, 's'))
  const [row] = await cluster.json('clusterList')
  assert.deepEqual([row.address, row.groupAddress], [leader.address, front.address])

  await front.close()
  const failed = await send()
  assert.equal(failed.code, 1)
  assert.match(failed.err, /nothing is listening there.*the group address of a/s)
  assert.deepEqual(leader.asked(SEND_MESSAGE_V2), [])
  const waited = await cluster.run('doctor', '--wait', '0')
  assert.equal(waited.code, 1)
  assert.match(waited.out, /group address .* does not reach a .*nothing is listening there/)
  assert.match(waited.out, /check that its load balancer, relay/)
})

test('queryMsgById asks the replicas behind the group address in an id', async (t) => {
  const { cluster, front } = await start(t, 'a')
  const id = offsetMessageId(Uint8Array.of(127, 0, 0, 1), Number(front.address.split(':')[1]), 0)
  assert.equal(
    (await cluster.json('queryMsgById', '-t', 'Cap54Normal', '-i', id)).body,
    'hello normal',
  )
  assert.deepEqual(front.asked(VIEW_MESSAGE_BY_ID), [])
})

test('doctor reports a group address that leads to another broker group', async (t) => {
  const { cluster } = await start(t, 'b')
  assert.match((await cluster.run('doctor', '--wait', '0')).out, /does not reach a .*leads to b/)
})

test("doctor reports a group address that leads to another cluster's broker group of that name", async (t) => {
  const json = (value) => () => ({ code: 0, body: Buffer.from(JSON.stringify(value)) })
  const { cluster, front, leader } = await start(t, 'a')
  const doctor = () => cluster.run('doctor', '--wait', '0')
  leader.handlers.set(GET_BROKER_RUNTIME_INFO, json({ table: { raftGroupId: 'ours' } }))
  front.handlers.set(GET_BROKER_RUNTIME_INFO, json({ table: { raftGroupId: 'ours' } }))
  assert.equal((await doctor()).code, 0)
  const foreign = /group address .* id theirs instead of ours.*its own group address/s
  front.handlers.set(GET_BROKER_RUNTIME_INFO, json({ table: { raftGroupId: 'theirs' } }))
  assert.match((await doctor()).out, foreign)
  front.handlers.set(GET_BROKER_CONFIG, () => ({ code: ResponseCode.NO_PERMISSION }))
  front.handlers.set(RequestCode.GET_RELAY_STATUS, json({ replicas: [], groupId: 'theirs' }))
  assert.match((await doctor()).out, foreign)
  const rejection = { code: ResponseCode.NO_PERMISSION, ext: { groupId: 'theirs' } }
  front.handlers.set(RequestCode.GET_RELAY_STATUS, () => rejection)
  assert.match((await doctor()).out, foreign)
})

test('doctor reports a running replica that the relay cannot use, until it can', async (t) => {
  let status = {}
  const respond = () => ({ code: 0, body: Buffer.from(JSON.stringify(status)) })
  const { cluster, leader } = await start(t, 'a', [[RequestCode.GET_RELAY_STATUS, respond]])
  const findings = async () => {
    const problems = JSON.parse((await cluster.run('doctor', '--json')).out)
    return problems.filter(({ kind }) => kind === 'relayCutOff')
  }
  assert.deepEqual(await findings(), [], 'an invalid status')
  const stopped = { address: '127.0.0.1:1', state: 'unreachable' }
  for (const [state, advice] of [
    ['unreachable', /^allow connections/],
    ['unsupported', /replica of RingLedger 0.7.0 or later/],
    ['leader', undefined],
  ]) {
    status = { replicas: [{ address: leader.address, state }, stopped] }
    const found = await findings()
    assert.equal(found.length, advice ? 1 : 0)
    if (advice) assert.match(found[0].advice, advice)
  }
})

test('a relay that withholds its status is listed with the reason', async (t) => {
  const rejection = { code: ResponseCode.SYSTEM_ERROR, remark: 'no name server responds' }
  const { cluster } = await start(t, 'a', [[RequestCode.GET_RELAY_STATUS, () => rejection]])
  const { out } = await cluster.run('clusterList', '--relays')
  assert.match(out, /:\d+ +- +- +no name server responds/)
})
