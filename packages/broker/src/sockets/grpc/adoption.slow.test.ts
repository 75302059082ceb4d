/** A push consumer keeps its messages when its connection, its replica or the leader changes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App, bodiesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'
import { RENEW_AFTER_MS, Renewals } from './renewals.ts'

const DAY_MS = 86_400_000
const KINDS = {
  unordered: { type: '', config: {} },
  'without retries': { type: '', config: { retryMaxTimes: 0 } },
  'queue order': { type: 'FIFO', config: { consumeMessageOrderly: true } },
  'key order': {
    type: 'FIFO',
    config: { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
  },
  lite: { type: 'LITE', config: { attributes: { '+lite.bind.topic': 'T' } } },
}

/** A push consumer at group A has the messages `m` and `n` of the broker group `owner`. */
async function working(t, { kind = 'unordered', owner = 'a', headers = {} } = {}) {
  const cluster = new GrpcCluster(t)
  const { a } = cluster
  const group = cluster[owner]
  const { type, config } = KINDS[kind]
  group.createTopic('T', type, 1)
  group.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName: 'G', ...config })
  const app = new App(cluster, a, headers)
  const other = new App(cluster, group, { 'x-mq-client-id': 'other' })
  await app.subscribe()
  if (type === 'LITE') for (const one of [app, other]) await one.subscribeLite('one')
  const receive = (one, more = {}) => one.receive({ broker: group.name, queueId: 0, ...more })
  await receive(other)
  for (const body of ['m', 'n']) {
    await other.send(body, { FIFO: { messageGroup: body }, LITE: { liteTopic: 'one' } }[type])
  }
  const messages = await receive(app, { autoRenew: true })
  assert.deepEqual(bodiesOf(messages), ['m', 'n'])
  let term = 1
  const scene = {
    cluster,
    app,
    messages,
    /** The consumer connects to another thread, which knows nothing of it. */
    async move() {
      a.newThread()
      app.channel = a.connect()
      await app.subscribe()
    },
    async failOver() {
      group.broker.follow(++term)
      group.broker.lead(++term)
      await cluster.settle()
    },
    /** Its cache is full, so it receives nothing. */
    async work(durationMs) {
      for (let leftMs = durationMs; leftMs > 0; leftMs -= 5_000) {
        await app.queryAssignment()
        if (leftMs % 30_000 === 0)
          await app.call('Heartbeat', 'HeartbeatRequest', { clientType: 2 })
        await cluster.pass(5_000)
      }
    },
    /** What another consumer gets, or what becomes a dead letter on the way. */
    async lostAfter(durationMs = 0) {
      await cluster.pass(durationMs)
      const bodies = bodiesOf(await receive(other)).sort()
      return group.stored('%DLQ%G', 1)[0] === 2 ? ['m', 'n'] : bodies
    },
  }
  return scene
}

/** Nothing of the thread runs again. */
function kill({ client }) {
  client.changeTime = () => {}
}

async function drain({ app, cluster }) {
  app.channel.client.goAway()
  app.channel.close()
  await cluster.settle()
}

const CHANGES = {
  async 'a drain directly after the delivery'({ app, cluster, failOver }) {
    await failOver()
    app.channel.client.goAway()
    await cluster.pass(500)
    assert.equal(app.channel.client.mayClose, true)
    app.channel.close()
  },
  async 'a drain whose client closes the connection directly behind its PING response'({
    app,
    cluster,
  }) {
    app.channel.isSilent = true
    app.channel.client.goAway()
    app.channel.client.onPingAcknowledged()
    app.channel.close()
    await cluster.settle()
  },
  async "the leader's death"({ app, cluster, failOver }) {
    await cluster.pass(43_000)
    kill(app.channel)
    await failOver()
  },
}

for (const kind of Object.keys(KINDS)) {
  for (const [name, change] of Object.entries(CHANGES)) {
    test(`a lease outlasts ${name}, and ends with its consumer: ${kind}`, async (t) => {
      const scene = await working(t, { kind })
      await change(scene)
      await scene.move()
      await scene.work(90_000)
      assert.deepEqual(await scene.lostAfter(), [])
      scene.app.channel.close()
      assert.deepEqual(await scene.lostAfter(1_500), ['m', 'n'])
    })
  }

  test(`a lease that nobody adopts ends 13 s after its drained connection: ${kind}`, async (t) => {
    const scene = await working(t, { kind })
    await scene.work(5_000)
    await drain(scene)
    assert.deepEqual(await scene.lostAfter(12_000), [])
    assert.deepEqual(await scene.lostAfter(1_500), ['m', 'n'])
  })

  test(`a consumer that returns after 12 s keeps its messages: ${kind}`, async (t) => {
    const scene = await working(t, { kind })
    await scene.work(5_000)
    await drain(scene)
    await scene.cluster.pass(12_000)
    await scene.move()
    await scene.work(70_000)
    assert.deepEqual(await scene.lostAfter(), [])
  })

  test(`a connection that its consumer has left cannot release its messages: ${kind}`, async (t) => {
    const scene = await working(t, { kind })
    const first = scene.app.channel
    await scene.work(5_000)
    await scene.move()
    first.close()
    assert.deepEqual(await scene.lostAfter(3_000), [])
    await scene.app.ack(...scene.messages)
    assert.equal(scene.cluster.a.limits.sessions.find({ key: 'shop client' }).hasMessages, false)
  })
}

for (const kind of ['unordered', 'key order']) {
  for (const [name, stepMs, failsOver, ageSeconds] of [
    // It began with its first renewal.
    ['a backward step of the clock', -DAY_MS, false, 11],
    ['a forward step of the clock', DAY_MS, false, 11],
    ['a failover', 0, true, 15],
    ['a failover to a clock that is behind', -DAY_MS, true, 5],
  ]) {
    test(`a lease keeps ageing after ${name}: ${kind}`, async (t) => {
      const { cluster, app, move, failOver } = await working(t, { kind })
      await cluster.pass(10_000)
      cluster.a.broker.clock.jump(stepMs)
      if (failsOver) await failOver()
      await cluster.pass(5_000)
      const adopt = t.mock.method(Renewals.prototype, 'adopt')
      kill(app.channel)
      await move()
      const ages = adopt.mock.calls[0].arguments[0].map(({ ageMs }) => Math.round(ageMs / 1_000))
      assert.deepEqual(ages, [ageSeconds, ageSeconds])
    })
  }
}

test('a lease that moves after a backward step of the clock still ends after 3 hours', async (t) => {
  const { cluster, app, work, move, lostAfter } = await working(t, { kind: 'key order' })
  const { clock } = cluster.a.broker
  const hold = async (minutes) => {
    for (let leftMs = minutes * 60_000; leftMs > 0; leftMs -= RENEW_AFTER_MS) {
      clock.advance(RENEW_AFTER_MS)
      t.mock.timers.tick(RENEW_AFTER_MS)
      await app.call('Heartbeat', 'HeartbeatRequest', { clientType: 2 })
    }
  }
  await work(5_000)
  clock.jump(-DAY_MS)
  await hold(120)
  kill(app.channel)
  await move()
  await hold(58)
  assert.deepEqual(await lostAfter(), [])
  await hold(6)
  assert.deepEqual(await lostAfter(), ['m', 'n'])
})

test('a consumer that crashes directly after its move loses its messages at once', async (t) => {
  const { app, work, move, lostAfter } = await working(t)
  await work(5_000)
  kill(app.channel)
  await move()
  app.channel.close()
  assert.deepEqual(await lostAfter(1_500), ['m', 'n'])
})

test("Java's first receive adopts its messages, so that its crash releases them", async (t) => {
  const scene = await working(t)
  const { cluster, app } = scene
  await scene.work(5_000)
  await drain(scene)
  cluster.a.newThread()
  app.channel = cluster.a.connect()
  const settings = Buffer.from('000300000000000600002000', 'hex')
  const start = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x0c\x04\0\0\0\0\0', 'latin1')
  app.channel.isSilent = true
  app.channel.client.take(Buffer.concat([start, settings]), 0, start.length + settings.length)
  app.channel.isSilent = false
  await app.poll({ autoRenew: true, longPollingTimeout: 20_000 })
  app.channel.close()
  assert.deepEqual(await scene.lostAfter(1_500), ['m', 'n'])
})

test('a Node.js consumer, whose listener may block it, has a minute to return', async (t) => {
  const scene = await working(t, { headers: { 'x-mq-language': 'HTTP' } })
  await scene.work(5_000)
  await drain(scene)
  assert.deepEqual(await scene.lostAfter(59_000), [])
})

test('the drain of a connection that its consumer left long ago takes nothing', async (t) => {
  const { cluster, app, work, move, failOver, lostAfter } = await working(t)
  const first = app.channel
  await work(5_000)
  await move()
  await work(25_000)
  // The next leader does not know which thread has adopted them, so both renew them.
  await failOver()
  await work(60_000)
  first.client.goAway()
  first.close()
  await cluster.settle()
  await work(30_000)
  assert.deepEqual(await lostAfter(), [])
})

test('a response that may not have arrived is not adopted', async (t) => {
  const { app, work, move, lostAfter } = await working(t)
  app.channel.isSilent = true
  await work(5_000)
  app.channel.client.goAway()
  assert.equal(app.channel.client.mayClose, false)
  app.channel.close()
  await move()
  await work(60_000)
  assert.deepEqual(await lostAfter(), ['m', 'n'])
})

test('a drained connection delivers nothing more', async (t) => {
  const { cluster, app, lostAfter } = await working(t)
  const waiting = await app.poll({ autoRenew: true, longPollingTimeout: 20_000 })
  app.channel.client.goAway()
  await app.send('next')
  const late = await app.poll({ autoRenew: true })
  await cluster.settle()
  assert.deepEqual([waiting.code, late.code], Array(2).fill(GrpcCode.MESSAGE_NOT_FOUND))
  assert.deepEqual(await lostAfter(), ['next'])
})

test('a reset by the replica itself is no exit', async (t) => {
  const { app, work, move, lostAfter } = await working(t)
  await work(5_000)
  app.channel.socket.wasReset = true
  app.channel.close()
  assert.deepEqual(await lostAfter(3_000), [])
  await move()
  await work(70_000)
  assert.deepEqual(await lostAfter(), [])
})

for (const [lostId, lost] of [
  ['n1', []],
  ['n2', ['m', 'n']],
]) {
  test(`a connection through the follower n1 ends, and so does the link to ${lostId}`, async (t) => {
    const { cluster, app, work, lostAfter } = await working(t)
    await work(5_000)
    app.channel.socket.forwarderId = 'n1'
    app.channel.close()
    await cluster.pass(500)
    cluster.a.limits.sessions.onForwarderLost(lostId)
    assert.deepEqual(await lostAfter(1_000), lost)
  })
}

test('the leases of another broker group are adopted through the only endpoint', async (t) => {
  const { app, work, move, lostAfter } = await working(t, { owner: 'b' })
  await work(5_000)
  kill(app.channel)
  await move()
  await work(70_000)
  assert.deepEqual(await lostAfter(), [])
})

test('behind a load balancer, heartbeats adopt what nobody renews', async (t) => {
  const { cluster, app, lostAfter } = await working(t)
  await cluster.pass(5_000)
  kill(app.channel)
  const { sessions } = cluster.a.newThread()
  app.channel = undefined
  for (let beat = 0; beat < 10; beat++) {
    await app.call('Heartbeat', 'HeartbeatRequest', { clientType: 2 })
    assert.equal(sessions.size, beat < 4 ? 0 : 1)
    await cluster.pass(10_000)
  }
  assert.deepEqual(await lostAfter(), [])
})

test('a message that its consumer has postponed is not adopted', async (t) => {
  for (const kind of ['unordered', 'key order']) {
    await t.test(kind, async (t) => {
      const { app, messages, work, move, lostAfter } = await working(t, { kind })
      await work(5_000)
      await app.changeTime(messages[0], 8_000)
      kill(app.channel)
      await move()
      await work(70_000)
      assert.deepEqual(await lostAfter(), ['m'])
    })
  }
})

for (const [who, headers, settings] of [
  ['another client', { 'x-mq-client-id': 'stranger' }, {}],
  ['another user with the same client id', { user: 'other' }, {}],
  ["a client that acknowledges at one replica's host name", {}, { brokerIP1: 'host-a' }],
]) {
  test(`${who} adopts nothing`, async (t) => {
    const { cluster, app, work, lostAfter } = await working(t)
    Object.assign(cluster.a.broker.agent.context.settings, settings)
    await work(5_000)
    kill(app.channel)
    cluster.a.newThread()
    await new App(cluster, cluster.a, headers).subscribe()
    assert.deepEqual(await lostAfter(61_000), ['m', 'n'])
  })
}
