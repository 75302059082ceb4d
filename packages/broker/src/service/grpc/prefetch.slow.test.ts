import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { MetricSamples } from '../../metrics/samples.ts'
import { bodiesOf } from '../consuming/pop/order/key-client-fake.ts'
import { BY_BROKER, bodiesUpTo, GROUPS, setUp, TIMEOUT_MS } from './consumer-fake.ts'
import { postCall } from './grpc-client-fake.ts'

const limitOf = (limit) => ({ '+prefetch.limit': `${limit}` })

/** Receives until nothing more comes. */
function prefetch({ receive }, clientId, ext = {}) {
  const held = []
  const next = () => receive(clientId, { batchSize: 32 }, ext)
  for (let batch = next(); batch.length > 0; batch = next()) held.push(...batch)
  return held
}

function backlog(t, count, attributes = {}) {
  return setUp(t, 'unordered', 16, Array(count).fill('a0').join(' '), attributes)
}

/** Renews the messages, as a socket's thread does for a consumer that lives. */
function keep({ change }, messages) {
  for (const message of messages) change(message, 3_600_000, BY_BROKER)
}

/** Polls for so many seconds, and returns what arrives. */
function pollFor({ broker, poll }, clientId, seconds) {
  const arrived = []
  for (let left = 2 * seconds, waiting = poll(clientId); left > 0; left--) {
    broker.advance(500)
    if (waiting() === undefined) continue
    arrived.push(...waiting())
    waiting = poll(clientId)
  }
  return arrived
}

function statesOf({ broker }) {
  const ext = { consumerGroup: 'G' }
  const { body } = broker.request({ code: RequestCode.GET_CONSUMER_CONNECTION_LIST, ext })
  const { connectionSet } = parseJsonBody(body)
  return Object.fromEntries(connectionSet.map((one) => [one.clientId, { ...one.prefetch }]))
}

function idleConsumersOf({ broker }) {
  const { body } = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  return JSON.parse(parseJsonBody(body).table.idleConsumers ?? '[]')
}

test('a new push consumer gets 256 messages at once, and leaves the rest to others', (t) => {
  const scene = backlog(t, 300)
  assert.deepEqual([prefetch(scene, 'first').length, prefetch(scene, 'second').length], [256, 44])
})

test('a renewal whose record fails leaves the message with its consumer, and the limit as it is', (t) => {
  const scene = backlog(t, 500)
  const { broker } = scene
  const held = prefetch(scene, 'push')
  broker.port.autoCommit = false
  keep(scene, held.slice(-1))
  broker.advance(50)
  broker.port.abort('BUSY')
  broker.port.autoCommit = true
  broker.advance(50)
  assert.equal(prefetch(scene, 'push').length, 0)
  scene.ack(held[0])
  assert.ok(prefetch(scene, 'push').length <= 2)
})

test('a pop whose record fails leaves the limit as it is', (t) => {
  const scene = backlog(t, 800)
  const { broker, poll, receive } = scene
  for (let count = 0; count < 7; count++) receive('push', { batchSize: 32 })
  broker.port.autoCommit = false
  poll('push')
  broker.advance(50)
  broker.port.abort('BUSY')
  broker.port.autoCommit = true
  broker.advance(50)
  assert.equal(prefetch(scene, 'push').length, 32)
})

test('a message that the broker takes back leaves the limit as it is', (t) => {
  const scene = backlog(t, 800)
  const held = prefetch(scene, 'push')
  scene.change(held.at(-1), 3_600_000, BY_BROKER, true)
  assert.equal(prefetch(scene, 'push').length, 1)
})

test('a Node.js consumer gets all that it asks for, unless a number limits it', (t) => {
  for (const language of ['HTTP', 'NODE_JS']) {
    assert.equal(prefetch(backlog(t, 300), 'push', { language }).length, 300)
    assert.equal(prefetch(backlog(t, 9, limitOf(5)), 'push', { language }).length, 5)
  }
})

test('an acknowledgement that overtakes open messages raises the limit by them permanently', (t) => {
  const scene = backlog(t, 500)
  const held = prefetch(scene, 'push')
  keep(scene, held)
  const finished = held.find(({ receiptHandle }) => receiptHandle.split(' ').at(-2) === '200')
  scene.ack(finished)
  keep(scene, prefetch(scene, 'push'))
  scene.broker.advance(60_000)
  assert.deepEqual(statesOf(scene).push, { unacknowledged: 456, limit: 456, isWaiting: false })
})

test('a consumer whose jobs all hang gets a message per second, until one succeeds', (t) => {
  const scene = backlog(t, 400)
  prefetch(scene, 'push')
  const trickle = pollFor(scene, 'push', 5)
  assert.equal(trickle.length, 5)
  scene.ack(trickle[0])
  assert.ok(prefetch(scene, 'push').length > 100)
  assert.equal(statesOf(scene).push.unacknowledged, 399)
  scene.broker.agent.checkInvariants()
})

test('a fixed limit has no trickle', (t) => {
  const scene = backlog(t, 9, limitOf(5))
  prefetch(scene, 'push')
  assert.deepEqual(pollFor(scene, 'push', 5), [])
})

test('operators see what each consumer holds, its limit, and whether it waits there', (t) => {
  const scene = backlog(t, 260)
  prefetch(scene, 'full')
  prefetch(scene, 'node', { language: 'HTTP' })
  scene.poll('full')
  assert.deepEqual(statesOf(scene), {
    full: { unacknowledged: 256, limit: 256, isWaiting: true },
    node: { unacknowledged: 4, isWaiting: false },
  })
  for (let at = 0; at < 220; at++) scene.poll(`idle-${at}`)
  const samples = new MetricSamples(1_000)
  scene.broker.agent.context.openWork().pop.measure(samples)
  const lists = samples.take()
  const { values, labels } = lists.get('ringledger_prefetch_unacknowledged_messages')
  assert.deepEqual([values.length, ...values.slice(0, 3)], [200, 256, 4, 0])
  assert.deepEqual(labels.slice(0, 4), ['G', 'full', 'G', 'node'])
  assert.deepEqual(lists.get('ringledger_prefetch_limit_reached').values.slice(0, 2), [1, 0])
  assert.equal(lists.get('ringledger_prefetch_limit_messages').values.length, 199)
})

test('an idle consumer is reported only if old messages may wait in another one', (t) => {
  const reported = (count, ageMs, ext = {}) => {
    const scene = backlog(t, count)
    keep(scene, prefetch(scene, 'busy', ext))
    scene.broker.advance(ageMs)
    scene.poll('idle')
    return idleConsumersOf(scene).map((one) => [one.clientId, one.busyClientId, one.heldCount])
  }
  assert.deepEqual(reported(21, 31_000), [['idle', 'busy', 21]])
  assert.deepEqual(reported(20, 31_000), [])
  assert.deepEqual(reported(21, 20_000), [])
  assert.deepEqual(reported(21, 31_000, { language: 'HTTP' }), [])
})

for (const mode of ['unordered', 'key order']) {
  test(`${mode}: a fixed limit leaves the rest of a backlog to others`, (t) => {
    const scene = setUp(t, mode, 16, bodiesUpTo(50), limitOf(32))
    assert.equal(prefetch(scene, 'first').length, 32)
    assert.equal(prefetch(scene, 'second').length, 18)
  })

  test(`${mode}: the limit can be lifted, and spares simple consumers`, (t) => {
    const bodies = Array.from({ length: 300 }, (_, at) => `${String.fromCharCode(0x4e00 + at)}0`)
    const lifted = setUp(t, mode, 16, bodies.join(' '), limitOf('unlimited'))
    assert.equal(prefetch(lifted, 'push').length, 300)
    assert.equal(prefetch(setUp(t, mode, 16, bodiesUpTo(50), limitOf(1))).length, 50)
  })
}

for (const mode of ['unordered', 'key order', 'lite topics']) {
  test(`${mode}: a renewal makes no room, but an acknowledgement and a failure do at once`, (t) => {
    const scene = setUp(t, mode, 16, 'a0 b0 c0 d0 e0', limitOf(2))
    const { broker, poll, ack, change } = scene
    const [a, b, ...more] = prefetch(scene, 'push')
    let waiting = poll('push')
    for (const message of [a, b]) change(message, 60_000, BY_BROKER)
    assert.deepEqual([more, waiting()], [[], undefined])
    ack(a)
    assert.equal(bodiesOf(waiting()), 'c0')
    waiting = poll('push')
    change(b, 60_000)
    assert.equal(bodiesOf(waiting()), 'd0')
    waiting = poll('push')
    broker.advance(2_000)
    assert.deepEqual(waiting(), [])
    broker.agent.checkInvariants()
  })

  test(`${mode}: a consumer at its limit does not keep a new message from another`, (t) => {
    const { send, poll } = setUp(t, mode, 16, 'a0', limitOf(2))
    poll('full')
    const polls = [poll('full'), poll('full'), poll('other')]
    for (const body of ['b0', 'c0']) send(body)
    assert.deepEqual(
      polls.map((result) => result() && bodiesOf(result())),
      ['b0', undefined, 'c0'],
    )
  })
}

for (const mode of Object.keys(GROUPS)) {
  test(`${mode}: messages that have timed out no longer count`, (t) => {
    const scene = setUp(t, mode, 16, 'a0 b0', limitOf(2))
    assert.equal(prefetch(scene, 'push').length, 2)
    scene.broker.advance(TIMEOUT_MS - 500)
    const waiting = scene.poll('push')
    for (let step = 0; step < 3; step++) scene.broker.advance(600)
    assert.equal(bodiesOf(waiting()), 'a0 b0')
  })
}

for (const mode of ['queue order', 'key order']) {
  test(`${mode}: a consumer at its limit gets a missed response again`, (t) => {
    const { receive } = setUp(t, mode, 16, 'a0 b0', limitOf(2))
    const batches = [1, 2, 3].map(() => bodiesOf(receive('push', { attemptId: 'same' })))
    assert.deepEqual(batches, Array(3).fill('a0 b0'))
  })
}

test('a consumer that keeps up soon has no limit to speak of', (t) => {
  const scene = backlog(t, 800)
  const counts = [1, 2].map(() => prefetch(scene, 'push').filter(scene.ack).length)
  assert.ok(counts[1] > 480, `${counts}`)
})

test('the next leader keeps the threads of a consumer with long jobs busy, and no more', (t) => {
  const scene = backlog(t, 450, limitOf(400))
  const { broker, change, ack } = scene
  const held = prefetch(scene, 'push')
  broker.advance(4_000)
  const renewal = { ...BY_BROKER, isHeld: 'true', clientId: 'push' }
  for (const message of held) change(message, 60_000, renewal)
  const body = JSON.stringify({ groupName: 'G', attributes: limitOf('auto') })
  broker.request({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  broker.follow(2)
  broker.lead(3)
  postCall(broker, 'AdoptHolds', () => {}, { clientId: 'push', renewer: 'thread' })
  assert.deepEqual([held.length, prefetch(scene, 'push').length], [400, 0])
  for (const message of held.slice(0, 50)) ack(message)
  assert.equal(prefetch(scene, 'push').length, 50)
  broker.agent.checkInvariants()
})

test('a pop at the limit learns of a lost leadership', (t) => {
  const { broker, poll } = setUp(t, 'unordered', 16, 'a0 b0', limitOf(1))
  poll('push')
  const waiting = poll('push')
  broker.follow()
  assert.deepEqual(waiting(), [])
})

test('a limit is a positive number, unlimited or auto', (t) => {
  const { broker } = setUp(t, 'unordered', 16, 'a0', limitOf('auto'))
  for (const limit of [0, -1, 1.5, 'none']) {
    const body = JSON.stringify({ groupName: 'G', attributes: limitOf(limit) })
    const { remark } = broker.request({
      code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
      body,
    })
    assert.match(remark, /expected a positive number of messages, unlimited or auto/)
  }
})

test('popInflightMessageThreshold stops a queue for all consumers while it is exceeded', (t) => {
  const { broker, receive, poll, ack, change } = setUp(t, 'unordered', 16, bodiesUpTo(12))
  const settings = { enablePopMessageThreshold: true, popInflightMessageThreshold: 4 }
  Object.assign(broker.agent.context.settings, settings)
  const held = [1, 2, 3].flatMap(() => receive(undefined, { batchSize: 3 }))
  const waiting = poll('push', { batchSize: 2 })
  change(held[0], 60_000)
  ack(held[1])
  assert.deepEqual([held.length, waiting()], [6, undefined])
  ack(held[0])
  assert.equal(bodiesOf(waiting()), 'g0 h0')
  broker.agent.checkInvariants()
})
