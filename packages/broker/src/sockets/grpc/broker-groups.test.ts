/** Any broker group takes any gRPC call, with the client's user and address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { MessageType } from '../../shared/grpc/message-types.ts'
import { App, bodiesOf, messagesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

const { OK } = GrpcCode
const READ_ONLY = 4

function setUp(t, type = '', settings = {}) {
  const cluster = new GrpcCluster(t, settings)
  for (const group of cluster.groups) group.createTopic('T', type)
  const { a, b } = cluster
  return { cluster, a, b, atA: new App(cluster, a), atB: new App(cluster, b) }
}

test('a message group has one queue in the cluster, wherever its messages enter', async (t) => {
  const { a, b, atA, atB } = setUp(t, 'FIFO')
  const chosen = []
  for (const messageGroup of ['a', 'order-17', 'order-18']) {
    const before = [...a.stored('T'), ...b.stored('T')]
    for (const app of [atA, atB]) await app.send('m', { messageGroup })
    const after = [...a.stored('T'), ...b.stored('T')]
    chosen.push(after.findIndex((count, at) => count === before[at] + 2))
  }
  // Guava's Hashing.consistentHash(group.hashCode(), 4), as in RocketMQ's proxy.
  assert.deepEqual(chosen, [0, 3, 1])
  const names = async (app) => (await app.route()).map(({ broker }) => broker.name)
  assert.deepEqual(await names(atB), ['group-a', 'group-b', 'group-a', 'group-b'])
  assert.deepEqual(await names(atA), await names(atB))
})

test('receipts of several broker groups are acknowledged in one call, at any of them', async (t) => {
  const { cluster, atA, atB } = setUp(t)
  await atA.send('at a')
  await atB.send('at b')
  const received = [...(await atA.receive()), ...(await atA.receive({ broker: 'group-b' }))]
  assert.deepEqual(bodiesOf(received), ['at a', 'at b'])
  const [{ status, entries }] = (await atB.ack(...received)).read('AckMessageResponse')
  assert.equal(status.code, OK)
  assert.deepEqual(entries.map(({ messageId }) => messageId).sort(), ['at a', 'at b'])
  await cluster.pass(32_000)
  assert.deepEqual([...(await atA.receive()), ...(await atB.receive())], [])
})

test('a receipt of an unknown broker group acknowledges nothing here', async (t) => {
  const { cluster, atA } = setUp(t)
  await atA.send('m')
  const [message] = await atA.receive()
  const { receiptHandle } = message.systemProperties
  const foreign = { systemProperties: { receiptHandle: receiptHandle.replace('-a', '-c') } }
  assert.equal((await atA.ack(foreign)).code, GrpcCode.INVALID_RECEIPT_HANDLE)
  await cluster.pass(32_000)
  assert.deepEqual(bodiesOf(await atA.receive()), ['m'])
})

for (const [cause, routes] of [
  ['its broker group is absent', new Map([['T', new Map()]])],
  ['no name server responds', new Map()],
]) {
  test(`a receipt can be used again after calls that fail because ${cause}`, async (t) => {
    const { cluster, a, atA, atB } = setUp(t)
    await atB.send('m')
    const [message] = await atB.receive()
    const { agent } = a.broker
    const respond = agent.onClusterResponses.bind(agent)
    const absent = new Map([['T', new Map([['group-b', 2]])]])
    const outage = t.mock.method(agent, 'onClusterResponses', (responses) =>
      respond({ ...responses, routes, absent }),
    )
    const first = await atA.ack(message)
    await cluster.pass(1_000)
    const calls = [first, await atA.changeTime(message, 1_000), await atA.giveUp(message)]
    for (const { code } of calls) assert.equal(code, GrpcCode.HA_NOT_AVAILABLE)
    outage.mock.restore()
    await cluster.pass(2_000)
    assert.equal((await atA.ack(message)).code, OK)
    await cluster.pass(32_000)
    assert.deepEqual(await atB.receive(), [])
  })
}

test('a later time and a dead letter reach the broker group of the receipt', async (t) => {
  const { cluster, b, atA, atB } = setUp(t)
  await atB.send('m')
  assert.equal((await atA.changeTime((await atB.receive())[0], 1_000)).code, OK)
  await cluster.pass(3_000)
  const [again] = await atB.receive()
  assert.equal(again.systemProperties.deliveryAttempt, 2)
  assert.equal((await atA.giveUp(again)).code, OK)
  assert.deepEqual(b.stored('%DLQ%G', 1), [1])
})

test('a forwarded poll waits for messages, and takes none once it is cancelled', async (t) => {
  const { cluster, atA, atB } = setUp(t)
  const poll = () => atA.poll({ broker: 'group-b', longPollingTimeout: 10_000 })
  const [cancelled, waiting] = [await poll(), await poll()]
  atA.channel.cancel(cancelled)
  await cluster.settle()
  await atB.send('m')
  const attempts = messagesOf(waiting).map((one) => one.systemProperties.deliveryAttempt)
  assert.deepEqual([messagesOf(cancelled), attempts], [[], [1]])
})

test('an idle simple consumer returns to each broker group within one wait', async (t) => {
  const { cluster, a, atA } = setUp(t)
  for (const [queues, receives] of [
    [2, 1],
    [8, 4],
  ]) {
    a.createTopic('T', '', queues)
    await cluster.pass(16_000)
    const route = (await atA.route()).map(({ broker }) => broker.name)
    assert.deepEqual(route.slice(1, 3 + receives), [
      'group-b',
      ...Array(receives).fill('group-a'),
      'group-b',
    ])
    for (const broker of ['group-a', 'group-b']) {
      const poll = await atA.poll({ broker, longPollingTimeout: 4_000 })
      await cluster.pass(4_000 / receives - 1)
      assert.equal(poll.code, undefined)
      await cluster.pass(1)
      assert.equal(poll.code, GrpcCode.MESSAGE_NOT_FOUND)
    }
  }
})

test('a delayed message is recalled through another broker group', async (t) => {
  const { cluster, b, atA, atB } = setUp(t, 'DELAY')
  const deliveryTimestamp = b.broker.clock.wallMs() + 5_000
  const { recallHandle } = await atB.send('recalled', { deliveryTimestamp })
  await atB.send('kept', { deliveryTimestamp })
  const request = { topic: { name: 'T' }, recallHandle }
  assert.equal((await atA.call('RecallMessage', 'RecallMessageRequest', request)).code, OK)
  await cluster.pass(7_000)
  assert.deepEqual(bodiesOf(await atB.receive()), ['kept'])
})

test('a transaction ends at its own broker group, though another has one at the same offset', async (t) => {
  const { atA, atB } = setUp(t)
  const half = { messageType: MessageType.TRANSACTION }
  await atA.send('at a', half)
  const { transactionId } = await atB.send('at b', half)
  const withoutGroup = transactionId.replace('|group-b', '')
  assert.equal((await atA.commit(withoutGroup)).code, GrpcCode.INTERNAL_SERVER_ERROR)
  assert.equal((await atA.commit(transactionId)).code, OK)
  assert.deepEqual([await atA.receive(), bodiesOf(await atB.receive())], [[], ['at b']])
  assert.equal((await atB.commit(withoutGroup)).code, OK, 'ids of earlier releases')
})

test('with one endpoint for all, any broker group can ask a producer about its transaction', async (t) => {
  const checks = { transactionTimeOut: 1_000, transactionCheckInterval: 1_000 }
  const { cluster, atA, atB } = setUp(t, '', { grpcKeepClientEndpoints: true, ...checks })
  const hosts = (await atA.route('front')).map(({ broker }) => broker.endpoints.addresses[0].host)
  assert.deepEqual(hosts, ['front', 'front', 'front', 'front'])
  const telemetry = await atA.produce()
  const { transactionId } = await atB.send('open', { messageType: MessageType.TRANSACTION })
  await cluster.pass(3_000)
  const asked = telemetry.read('TelemetryCommand').at(-1).recoverOrphanedTransactionCommand
  assert.equal(asked?.transactionId, transactionId)
})

test('a lite topic stays at one broker group, and its subscription reaches that one', async (t) => {
  const { cluster, a, atA, atB } = setUp(t, 'LITE')
  const config = { groupName: 'G', attributes: { '+lite.bind.topic': 'T' } }
  for (const group of cluster.groups) {
    group.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  }
  for (const [at, app] of [atA, atB, atA, atB].entries()) {
    await app.send(`m${at}`, { liteTopic: 'order-17' })
  }
  assert.deepEqual(a.stored('T'), [0, 0])
  assert.equal((await atA.subscribeLite('order-17')).code, OK)
  assert.deepEqual(bodiesOf(await atA.receive({ broker: 'group-b' })), ['m0', 'm1', 'm2', 'm3'])
})

test('a topic of another broker group has its own type, and takes sends and receives', async (t) => {
  const cluster = new GrpcCluster(t)
  cluster.b.createTopic('T', 'PRIORITY')
  const app = new App(cluster, cluster.a)
  const types = (await app.route()).map(({ acceptMessageTypes }) => acceptMessageTypes)
  assert.deepEqual(types, [[MessageType.PRIORITY], [MessageType.PRIORITY]])
  await app.send('m', { priority: 1 })
  assert.deepEqual(cluster.b.stored('T'), [0, 1])
  assert.deepEqual(bodiesOf(await app.receive({ broker: '' })), ['m'])
})

test('a broker group whose writes are turned off at the name servers gets no message', async (t) => {
  const { a, atA } = setUp(t)
  a.permission = READ_ONLY
  const [READ, READ_WRITE] = [2, 4]
  const permissions = (await atA.route()).map(({ permission }) => permission)
  assert.deepEqual(permissions, [READ, READ_WRITE, READ, READ_WRITE])
  await atA.send('plain')
  await atA.send('keyed', { messageGroup: 'a' })
  assert.deepEqual(a.stored('T'), [0, 0])
})

test('a drained broker group that knows no other one rejects a send', (t) => {
  const { a } = setUp(t)
  const queues = { readQueueNums: '2', writeQueueNums: '2', perm: String(READ_ONLY) }
  a.admin(RequestCode.UPDATE_AND_CREATE_TOPIC, { topic: 'T', ...queues })
  const call = sendWithoutRoutes({ a }, '')
  a.broker.advance(1_000)
  a.turn()
  assert.match(call.read('Response')[0].status.text, /^FORBIDDEN: found no writable queue of T/)
  assert.deepEqual(a.stored('T'), [0, 0])
})

test('the broker group that owns a queue decides who may use it', async (t) => {
  const { a, b, atA } = setUp(t, 'FIFO')
  const toB = { messageGroup: 'order-17' }
  b.admin(RequestCode.AUTH_DELETE_ACL, { subject: 'User:shop' })
  assert.equal((await atA.trySend('m', toB)).code, GrpcCode.FORBIDDEN)
  atA.channel = a.connect('10.2.2.2')
  assert.equal((await atA.trySend('m', { messageGroup: 'a' })).code, GrpcCode.FORBIDDEN)
  assert.deepEqual([...a.stored('T'), ...b.stored('T')], [0, 0, 0, 0])
})

function sendWithoutRoutes({ a }, ...messageGroups: string[]) {
  const messages = messageGroups.map((messageGroup) => ({
    topic: { name: 'T' },
    systemProperties: { messageId: 'id', messageGroup },
    body: Buffer.from('whole'),
  }))
  const call = a.connect().open('SendMessage', 'SendMessageRequest', { messages })
  a.broker.run()
  return call
}

function respond({ a, cluster }, absent: [string, number | undefined][]): void {
  const route = new Map(cluster.routeOf('T', a))
  for (const [name] of absent) route.delete(name)
  a.broker.clusterQuestions.length = 0
  a.broker.agent.onClusterResponses({
    routes: new Map([['T', route]]),
    absent: new Map([['T', new Map(absent)]]),
    consumers: new Map(),
  })
}

test('sends wait for the name servers only once', async (t) => {
  const { a } = setUp(t)
  const total = () => a.stored('T').reduce((sum, count) => sum + count)
  sendWithoutRoutes({ a }, '')
  assert.equal(total(), 0)
  a.broker.advance(1_000)
  sendWithoutRoutes({ a }, '')
  assert.equal(total(), 2)
})

test('a key is not mapped without a route, or with one from before a change of its topic', async (t) => {
  const parts = setUp(t)
  const { a, cluster } = parts
  const failsWithoutResponse = () => {
    const call = sendWithoutRoutes(parts, 'a')
    a.broker.advance(3_000)
    a.broker.clusterQuestions.length = 0
    a.turn()
    assert.match(call.read('Response')[0].status.text, /^HA_NOT_AVAILABLE: no name server/)
  }
  failsWithoutResponse()
  await cluster.pass(2_000)
  await parts.atA.send('m', { messageGroup: 'a' })
  a.createTopic('T', 'FIFO')
  failsWithoutResponse()
  assert.deepEqual(a.stored('T'), [1, 0])
})

test('keys keep their queues while a broker group is down, and its own keys fail', async (t) => {
  const parts = setUp(t, 'FIFO')
  const { a, atA } = parts
  const statusOf = async (messageGroup: string) => {
    return (await atA.trySend('m', { messageGroup })).read('Response')[0].status.text
  }
  sendWithoutRoutes(parts, 'a')
  respond(parts, [['group-b', undefined]])
  assert.match(await statusOf('a'), /group-b is down and may have queues of T.*forgetBroker/)
  // The second time a restarted name server does not know the queues, but the broker still does.
  for (const queues of [2, undefined]) {
    respond(parts, [['group-b', queues]])
    assert.match(await statusOf('order-17'), /group-b is down and has the queue of this key/)
    assert.equal(await statusOf('order-18'), 'OK')
  }
  assert.deepEqual(a.stored('T'), [0, 2])
})

test('keys keep their queues on a replica that does not know its own topic yet', async (t) => {
  const cluster = new GrpcCluster(t, {})
  const { a, b } = cluster
  b.createTopic('T', 'FIFO')
  const atA = new App(cluster, a)
  sendWithoutRoutes({ a }, 'order-17')
  respond({ a, cluster }, [['group-a', 2]])
  await cluster.settle()
  assert.deepEqual(b.stored('T'), [0, 1])
  const { text } = (await atA.trySend('m', { messageGroup: 'a' })).read('Response')[0].status
  assert.match(text, /group-a is down and has the queue of this key/)
})

test('a key is not mapped again by its owner, or together with other keys', async (t) => {
  const parts = setUp(t, 'FIFO')
  const { a, b, atA, cluster } = parts
  const mixed = sendWithoutRoutes(parts, 'a', 'order-17')
  await cluster.settle()
  assert.equal(mixed.code, GrpcCode.ILLEGAL_MESSAGE_GROUP)
  b.createTopic('T', 'FIFO', 1)
  const late = await atA.trySend('m', { messageGroup: 'order-17' })
  assert.equal(late.code, GrpcCode.HA_NOT_AVAILABLE)
  assert.deepEqual([...a.stored('T'), ...b.stored('T')], [0, 0, 0, 0])
})
