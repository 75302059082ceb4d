import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { ACK_WAIT_MS } from '../../service/consuming/pop/records/rounds.ts'
import { CallPreparer } from './call-preparer.ts'
import { App, bodiesOf, messagesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

const { OK, FORBIDDEN, HA_NOT_AVAILABLE } = GrpcCode
const WANTED = { batchSize: 1, longPollingTimeout: 10_000, attemptId: 'first' }

/** A consumer that has both of its prepared requests, and an open message. */
async function setUp(t) {
  const cluster = new GrpcCluster(t)
  const { a } = cluster
  a.createTopic('T', '', 1)
  a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName: 'G' })
  await cluster.pass(250)
  const headers = {}
  const [app, producer] = [headers, { user: 'other' }].map((own) => new App(cluster, a, own))
  for (const body of ['done', 'open']) await producer.send(body)
  await app.ack(...(await app.receive(WANTED)))
  const [open] = await app.receive(WANTED)
  assert.equal(a.broker.agent.services.preparedRequests.size, 2)
  return { cluster, a, app, producer, headers, open }
}

function callCountOf({ broker }) {
  const kinds = [...broker.agent.context.requestTimes.kinds()]
  const { counts } = kinds.find(({ request }) => request === 'grpc_call_for_leader')
  return counts.reduce((sum, count) => sum + count)
}

test('prepared calls pass no access gate, and count in the request metrics', async (t) => {
  const { a, app, producer, open } = await setUp(t)
  await producer.send('next')
  const admit = t.mock.method(a.broker.agent.context.access.gate, 'admit')
  const before = callCountOf(a)
  const acknowledged = await app.ack(open)
  assert.deepEqual(bodiesOf(await app.receive({ ...WANTED, attemptId: 'another' })), ['next'])
  assert.deepEqual([admit.mock.callCount(), callCountOf(a) - before], [0, 2])
  const repeated = await app.ack(open)
  assert.equal(admit.mock.callCount(), 1)
  assert.deepEqual(acknowledged.read('AckMessageResponse'), repeated.read('AckMessageResponse'))
})

test('a prepared request serves no wrong signature and no other user of its connection', async (t) => {
  const { a, app, headers, open } = await setUp(t)
  a.admin(RequestCode.AUTH_DELETE_ACL, { subject: 'User:other' })
  const stale = open.systemProperties.receiptHandle.replace(/^\d+/, '7')
  await app.ack({ systemProperties: { receiptHandle: stale } })
  await app.receive()
  assert.equal(a.broker.agent.services.preparedRequests.size, 2)
  for (const user of ['shop:wrong', 'other', 'other']) {
    headers.user = user
    assert.deepEqual([(await app.ack(open)).code, (await app.poll()).code], [FORBIDDEN, FORBIDDEN])
  }
  headers.user = 'shop'
  assert.equal((await app.ack(open)).code, OK)
})

test('a revocation applies to prepared requests, and to a receive that waits in one', async (t) => {
  const { a, app, producer, open } = await setUp(t)
  const waiting = await app.poll(WANTED)
  a.admin(RequestCode.AUTH_DELETE_ACL, { subject: 'User:shop' })
  await producer.send('secret')
  const calls = [waiting, await app.poll(WANTED), await app.ack(open)]
  for (const { code } of calls) assert.equal(code, FORBIDDEN)
})

for (const autoRenew of [false, true]) {
  const kind = autoRenew ? 'push' : 'simple'
  test(`a ${kind} consumer's cancelled receive leaves the next message to another`, async (t) => {
    const { app, producer } = await setUp(t)
    const wanted = { ...WANTED, autoRenew }
    for (let count = 0; count < 2; count++) app.channel.cancel(await app.poll(wanted))
    const waiting = await app.poll(wanted)
    await producer.send('next')
    assert.deepEqual(bodiesOf(messagesOf(waiting)), ['next'])
  })
}

test('a push consumer with a prepared request gets the messages of a failed checkpoint again', async (t) => {
  const { a, app, producer } = await setUp(t)
  const wanted = { ...WANTED, autoRenew: true }
  await producer.send('first')
  await app.receive(wanted)
  await producer.send('next')
  a.broker.port.failWith = () => 'DISK_FULL'
  assert.equal((await app.poll(wanted)).code, HA_NOT_AVAILABLE)
  a.broker.port.failWith = () => undefined
  assert.deepEqual(bodiesOf(await app.receive(wanted)), ['next'])
})

test('a prepared acknowledgement reports a failed record in its entry', async (t) => {
  const { a, app, open } = await setUp(t)
  a.broker.port.failWith = () => 'DISK_FULL'
  const [{ status, entries }] = (await app.ack(open)).read('AckMessageResponse')
  const results = entries.map((entry) => [entry.messageId, entry.status.code])
  assert.deepEqual([status.code, results], [HA_NOT_AVAILABLE, [['open', HA_NOT_AVAILABLE]]])
})

test('a consumer group that becomes ordered uses the attempt id of each receive', async (t) => {
  const { a, app, producer, open } = await setUp(t)
  await app.ack(open)
  const config = { groupName: 'G', consumeMessageOrderly: true }
  a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  await producer.send('next')
  assert.deepEqual(bodiesOf(await app.receive({ ...WANTED, attemptId: 'second' })), ['next'])
  assert.equal((await app.poll({ ...WANTED, attemptId: 'third' })).code, undefined)
})

test('unused prepared requests and cursors end', async (t) => {
  const { a, app, open } = await setUp(t)
  const { broker } = a
  await app.ack(open)
  for (let sweep = 0; sweep < 2; sweep++) broker.advance(60_000)
  assert.equal(broker.agent.services.preparedRequests.size, 0)
  assert.equal(broker.store.queues.find('T', 0).waiters, 0)
})

test('a prepared receive is validated again, and its rejection is recorded', async (t) => {
  const { a, app } = await setUp(t)
  const { context, services } = a.broker.agent
  const note = t.mock.method(context.stats.rejectedClients, 'noteStatus')
  context.settings.brokerPermission = 2
  assert.equal(services.preparedRequests.size, 2)
  assert.equal((await app.poll(WANTED)).code, FORBIDDEN)
  const subjects = note.mock.calls.map((call) => call.arguments[0])
  assert.deepEqual(subjects, [{ code: RequestCode.POP_MESSAGE, topic: 'T', group: 'G' }])
})

/** A consumer whose acknowledgement has arrived as a prepared request. */
async function acknowledging(t, language, wanted) {
  const { cluster, app, producer, headers, open } = await setUp(t)
  await app.ack(open)
  headers['x-mq-language'] = language
  await producer.send('first')
  const [message] = await app.receive({ ...WANTED, ...wanted })
  return { cluster, app, producer, ack: await app.ack(message) }
}

const PUSH = { autoRenew: true, batchSize: 32 }

test("an acknowledgement of Java's push consumer shares the next pop's round, or waits 20 ms", async (t) => {
  const { cluster, app, producer, ack } = await acknowledging(t, 'JAVA', PUSH)
  await producer.send('second')
  assert.equal(ack.isOver, false)
  const [second] = await app.receive({ ...WANTED, ...PUSH })
  assert.equal(ack.code, OK)
  const last = await app.ack(second)
  assert.equal(last.isOver, false)
  await cluster.pass(ACK_WAIT_MS)
  assert.equal(last.code, OK)
})

for (const [consumer, language, wanted] of [
  ['a simple consumer', 'JAVA', { ...PUSH, autoRenew: false }],
  ['a push consumer with a nearly full cache', 'JAVA', { ...PUSH, batchSize: 31 }],
  ["Go's push consumer", 'GO', PUSH],
]) {
  test(`an acknowledgement of ${consumer} does not wait`, async (t) => {
    assert.equal((await acknowledging(t, language, wanted)).ack.code, OK)
  })
}

test('clients on one connection share prepared acknowledgements only without order', () => {
  const preparer = new CallPreparer('broker-a')
  const numberOf = (identity, reviveQueueId) => {
    const request = Buffer.from(`0 1 1 ${reviveQueueId} 0 broker-a 0 0 0`)
    const entries = [{ liteTopic: '', handleStart: 0, handleEnd: request.length }]
    return preparer.ofAck({ group: 'G', topic: 'T', entries }, request, {
      identity,
      areShort: true,
    }).number
  }
  assert.equal(numberOf('a', 0), numberOf('b', 0))
  assert.notEqual(numberOf('a', 999), numberOf('b', 999))
  assert.equal(numberOf('a', 999), numberOf('a', 999))
})
