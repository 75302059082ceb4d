/** For how long a push consumer keeps its messages, with and without a load balancer. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App, bodiesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

/** A push consumer at group A has one message of the broker group `owner`. */
async function working(t, { isBalanced = false, owner = 'group-a', hasTelemetry = true } = {}) {
  const cluster = new GrpcCluster(t)
  for (const group of cluster.groups) group.createTopic('T')
  const other = new App(cluster, owner === 'group-a' ? cluster.a : cluster.b, {
    'x-mq-client-id': 'other',
  })
  await other.send('m')
  const app = new App(cluster, cluster.a)
  if (isBalanced) app.channel = undefined
  const telemetry = hasTelemetry ? await app.subscribe() : undefined
  const [message] = await app.receive({ autoRenew: true, broker: owner })
  const after = async (durationMs) => {
    await cluster.pass(durationMs)
    return bodiesOf(await other.receive())
  }
  return { cluster, app, message, telemetry, after }
}

const terminate = (app) => app.call('NotifyClientTermination', 'Response', {})

for (const owner of ['group-a', 'group-b']) {
  for (const isBalanced of [false, true]) {
    const way = `${owner}, ${isBalanced ? 'behind a load balancer' : 'connected directly'}`
    test(`a message is renewed in its consumer's name until that ends: ${way}`, async (t) => {
      const { app, after } = await working(t, { owner, isBalanced })
      assert.deepEqual(await after(110_000), [])
      await terminate(app)
      assert.deepEqual(await after(3_000), ['m'])
    })
  }

  test(`others get the messages of a consumer whose connection closes: ${owner}`, async (t) => {
    const { cluster, app, after } = await working(t, { owner })
    assert.deepEqual(await after(5_000), [])
    app.channel.close()
    assert.deepEqual(await after(3_000), ['m'])
    assert.equal(cluster.a.connections.has(app.channel.client.id), false)
    assert.equal(cluster.a.limits.sessions.size, 0)
  })
}

for (const isSilent of [true, false]) {
  test(`a consumer moves to another connection, and the first one is ${isSilent ? 'dead' : 'idle'}`, async (t) => {
    const { cluster, app, after } = await working(t)
    app.channel.isSilent = isSilent
    app.channel = cluster.a.connect()
    await app.subscribe()
    await app.send('next')
    assert.deepEqual(bodiesOf(await app.receive({ autoRenew: true })), ['next'])
    assert.deepEqual(await after(20_000), [])
    assert.deepEqual(await after(8_000), isSilent ? ['m'] : [])
  })
}

for (const [delayMs, attempt] of [
  [33_000, 1],
  [0, 2],
]) {
  test(`a response that is discarded after ${delayMs} ms returns as attempt ${attempt}`, async (t) => {
    const { cluster, app, message } = await working(t)
    const { client } = app.channel
    await app.send('missed')
    const call = await app.poll({ autoRenew: true })
    await cluster.pass(delayMs)
    client.onDiscarded(call.id)
    await cluster.pass(3_000)
    const again = await app.receive({ autoRenew: true })
    assert.deepEqual(bodiesOf(again), ['missed'], 'the slow listener keeps its own message')
    assert.equal(again[0].systemProperties.deliveryAttempt, attempt)
    await app.ack(message, ...again)
    assert.equal(client.deliveries.size, 0)
  })
}

test('a response does not outlive a connection that breaks after its consumer has moved', async (t) => {
  const { cluster, app, after } = await working(t)
  const first = app.channel
  app.channel = cluster.a.connect()
  await app.subscribe()
  await app.send('next')
  await app.receive({ autoRenew: true })
  first.close()
  assert.deepEqual(await after(7_000), ['m'])
})

/** The preface, and a SETTINGS frame with the setting of gRPC's C library. */
function greetAsPython({ channel }) {
  const settings = Buffer.from('000006040000000000fe0300000001', 'hex')
  const bytes = Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), settings])
  channel.client.take(bytes, 0, bytes.length)
}

const subscribe = (app) => app.subscribe()
const poll = (app) => app.receive({ autoRenew: true })
for (const [who, steps, returned] of [
  ['Python', [greetAsPython], ['m']],
  ['Python after a GOAWAY', [greetAsPython, (app) => app.channel.client.goAway()], []],
  ['a client whose telemetry has followed', [subscribe, poll], ['m']],
  ['a load balancer that has reused it', [poll, subscribe], []],
]) {
  test(`a connection that delivered without telemetry is closed by ${who}`, async (t) => {
    const { app, after } = await working(t, { hasTelemetry: false })
    for (const step of steps) await step(app)
    assert.deepEqual(await after(15_000), [])
    app.channel.close()
    assert.deepEqual(await after(3_000), returned)
  })
}

test('a dead connection blocks an ordered queue only briefly, unless Node.js may be busy', async (t) => {
  const cluster = new GrpcCluster(t)
  cluster.a.createTopic('T', 'FIFO', 1)
  const config = { groupName: 'G', consumeMessageOrderly: true }
  cluster.a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  const [java, nodeJs, other] = ['JAVA', 'HTTP', 'GO'].map(
    (name) => new App(cluster, cluster.a, { 'x-mq-client-id': name, 'x-mq-language': name }),
  )
  await java.send('m', { messageGroup: 'key' })
  for (const app of [java, nodeJs]) {
    await app.subscribe()
    assert.deepEqual(bodiesOf(await app.receive({ autoRenew: true, queueId: 0 })), ['m'])
    app.channel.isSilent = true
    await cluster.pass(28_000)
  }
  assert.deepEqual(await other.receive(), [])
})

test('a client that closes its telemetry keeps its messages only if it polls on', async (t) => {
  const { app, telemetry, after } = await working(t)
  app.channel.cancel(telemetry)
  await app.receive({ autoRenew: true })
  assert.deepEqual(await after(20_000), [])
  app.channel.cancel(await app.subscribe())
  assert.deepEqual(await after(3_000), ['m'])
})

test('a client whose telemetry is at another replica keeps its messages while it calls', async (t) => {
  const { cluster, app, after } = await working(t, { isBalanced: true, hasTelemetry: false })
  assert.deepEqual(await after(100_000), [])
  await app.call('Heartbeat', 'Response', {})
  assert.deepEqual(await after(100_000), [])
  assert.deepEqual(await after(25_000), ['m'])
  assert.equal(cluster.a.limits.sessions.size, 0)
  assert.equal(cluster.a.connections.size, 2, 'those that the test has left open')
})

test('renewals leave a message alone that its consumer has postponed at another replica', async (t) => {
  const { cluster, app, message, after } = await working(t, { isBalanced: true })
  cluster.a.newThread()
  assert.equal((await app.changeTime(message, 8_000)).code, GrpcCode.OK)
  assert.deepEqual(await after(7_000), [])
  assert.deepEqual(await after(3_000), ['m'])
})

test('renewals end when the message is acknowledged at another replica', async (t) => {
  const { cluster, app, message } = await working(t, { isBalanced: true })
  const { sessions } = cluster.a.limits
  const client = { key: 'shop client' }
  cluster.a.newThread()
  await app.ack(message)
  assert.equal(sessions.find(client).hasMessages, true)
  await cluster.pass(5_000)
  assert.equal(sessions.find(client).hasMessages, false)
})

test('renewals continue at the next leader', async (t) => {
  const { cluster, after } = await working(t, { owner: 'group-b' })
  assert.deepEqual(await after(43_000), [])
  cluster.b.broker.follow(2)
  await cluster.pass(2_000)
  cluster.b.broker.lead(3)
  assert.deepEqual(await after(60_000), [])
})

test('neither another user nor a wrong signature can end a client by its id', async (t) => {
  const { cluster, after } = await working(t)
  for (const user of ['other', 'shop:guessed'])
    await terminate(new App(cluster, cluster.a, { user }))
  assert.deepEqual(await after(20_000), [])
  assert.deepEqual(cluster.a.broker.agent.context.consumers.of('G').clientIds, ['client'])
})

test('heartbeats on other connections keep a client in its group', async (t) => {
  const { cluster, app } = await working(t, { isBalanced: true })
  const { consumers, clock } = cluster.a.broker.agent.context
  await cluster.pass(10_000)
  await app.call('Heartbeat', 'Response', {})
  const heardAtMs = [...consumers.registered('G').members.values()].map(
    ({ lastUpdateMs }) => lastUpdateMs,
  )
  assert.deepEqual(heardAtMs, [clock.monotonicMs()])
  await terminate(app)
  assert.equal(consumers.registered('G')?.members.size ?? 0, 0)
})

test('a message of a lite topic is renewed', async (t) => {
  const cluster = new GrpcCluster(t)
  cluster.a.createTopic('T', 'LITE')
  const config = { groupName: 'G', attributes: { '+lite.bind.topic': 'T' } }
  cluster.a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  const app = new App(cluster, cluster.a)
  await app.subscribe()
  await app.subscribeLite('one')
  await app.send('m', { liteTopic: 'one' })
  assert.deepEqual(bodiesOf(await app.receive({ autoRenew: true })), ['m'])
  await cluster.pass(30_000)
  assert.deepEqual(await app.receive({ autoRenew: true }), [])
})
