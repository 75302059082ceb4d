import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, RequestCode, ResponseCode } from '@ringledger/protocol'
import { setUp } from '../../grpc/consumer-fake.ts'
import { subscriptionOf } from '../groups/members/heartbeat.ts'
import { failOver, keyLeader, sendKeyed } from '../pop/order/key-client-fake.ts'
import {
  ack,
  changeTime,
  pop,
  popLeader,
  poppedIn,
  popRequest,
  send,
  texts,
} from '../pop/pop-client-fake.ts'

const { PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY, SUBSCRIPTION_NOT_LATEST } = ResponseCode
const MINUTE_MS = 60_000
const typeOf = (expression: string) => (/[=(]/.test(expression) ? 'SQL92' : 'TAG')

/** A body's first letter is its tag. */
function leader(t, bodies = '') {
  const broker = popLeader(t, { enablePropertyFilter: true }, 1)
  sendAll(broker, bodies)
  return broker
}

function sendAll(broker, bodies: string): void {
  for (const body of bodies.split(' ')) if (body !== '') send(broker, body, body.charAt(0))
}

/** Consumer `c<id>` of G on connection `id`. */
function beat(broker, id: number, subString: string, more = {}, subVersion = id): void {
  if (!broker.agent.context.connections.has(id)) broker.connect(id)
  const subscriptionDataSet = [
    { topic: 'T', subString, expressionType: typeOf(subString), subVersion },
    { topic: '%RETRY%G', subString: '*', subVersion },
  ]
  const consumerDataSet = [{ groupName: 'G', subscriptionDataSet, ...more }]
  const body = JSON.stringify({ clientID: `c${id}`, consumerDataSet })
  assert.equal(broker.request({ code: RequestCode.HEART_BEAT, body, connectionId: id })?.code, 0)
}

function pullRequest(connectionId: number, offset: number, more = {}) {
  const queue = { consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: `${offset}` }
  const rest = { maxMsgNums: '32', sysFlag: '0', commitOffset: '0', subVersion: '0' }
  const ext = { ...queue, ...rest, suspendTimeoutMillis: '0', ...more }
  return { code: RequestCode.PULL_MESSAGE, ext, connectionId, language: 'GO' }
}

const LONG_POLL = { sysFlag: '2', suspendTimeoutMillis: '100000' }

function messagesIn({ body }) {
  const messages = []
  for (let at = 0; at < body.length; at += messages.at(-1).totalSize) {
    messages.push(decodeMessage(body, at))
  }
  return messages
}

/** The bodies, and after them the next offset. */
function shown(response): string {
  return [...messagesIn(response).map(({ body }) => body), response.ext.nextBeginOffset].join(' ')
}

const pull = (broker, ...values: [number, number, object?]) =>
  shown(broker.request(pullRequest(...values)))
const as = (clientId: string, exp: string) => ({ clientId, exp, expType: typeOf(exp) })

function commit(broker, offset: number): void {
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0', commitOffset: `${offset}` }
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext, oneWay: true })
  for (let count = 0; count < 2; count++) broker.advance(1_000)
}

function waitsIn(broker): string[] {
  const ext = { consumerGroup: 'G' }
  const { body } = broker.request({ code: RequestCode.GET_CONSUMER_CONNECTION_LIST, ext })
  const [{ variants = [] } = {}] = JSON.parse(`${body}`).mixedSubscriptions ?? []
  return variants
    .filter(({ waitingQueues }) => waitingQueues)
    .map((one) => `${one.waitingQueues} for ${one.type} ${one.expression} of ${one.consumers}`)
}

for (const [own, other] of [
  ['a', 'a||b'],
  ['a', "TAGS = 'b' OR missing > 1"],
  ["missing > 1 OR TAGS = 'a'", 'b'],
  ["TAGS = 'a'", "TAGS IN ('a', 'b')"],
]) {
  test(`a pull for ${own} stops at a message for ${other}, and passes one for neither`, (t) => {
    const broker = leader(t, 'a0 x1 a2 x3 b4 a5')
    beat(broker, 2, own)
    beat(broker, 3, other)
    assert.equal(pull(broker, 2, 0), 'a0 a2 4')
    assert.equal(pull(broker, 2, 3), '4')
    assert.equal(broker.request(pullRequest(2, 4))?.code, PULL_NOT_FOUND)
    const named = { sysFlag: '4', subscription: own, expressionType: typeOf(own) }
    assert.equal(pull(broker, 2, 0, named), 'a0 a2 4')
    assert.match(pull(broker, 3, 4), /^b4 /)
  })
}

test('each of many filters stops a pull, and so does a tag with the same hash as its own', (t) => {
  const broker = leader(t)
  for (const tag of ['Aa', 'BB']) send(broker, tag, tag)
  beat(broker, 2, 'Aa')
  beat(broker, 3, 'BB')
  assert.equal(pull(broker, 2, 0), 'Aa 1')
  for (let id = 4; id < 30; id++) beat(broker, id, `tag${id}`)
  for (const tag of ['none', 'tag29']) send(broker, tag, tag)
  assert.equal(pull(broker, 2, 2), '3')
})

test('a pull that waits stays a long poll, is reported, and ends a minute after the other has left', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'a')
  beat(broker, 3, 'b')
  const opaque = broker.post(pullRequest(2, 0, LONG_POLL))
  broker.run()
  assert.deepEqual(waitsIn(broker), [])
  broker.advance(1_000)
  assert.deepEqual(waitsIn(broker), ['1 for TAG b of 1'])
  broker.disconnect(3)
  broker.advance(MINUTE_MS - 1_000)
  assert.deepEqual([broker.responseFor(opaque), waitsIn(broker)], [undefined, ['1 for TAG b of 0']])
  for (let count = 0; count < 2; count++) broker.advance(1_000)
  assert.equal(shown(broker.responseFor(opaque)), 'a1 2')
})

test('nothing waits for a filter that was replaced, or that never met another', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'b')
  commit(broker, 0)
  broker.disconnect(2)
  beat(broker, 3, 'a')
  assert.equal(pull(broker, 3, 0), 'a1 2')
  beat(broker, 4, 'b')
  assert.equal(pull(broker, 3, 0), '0')
  beat(broker, 4, 'a')
  assert.equal(pull(broker, 3, 0), 'a1 2')
})

test('an invalid filter, and one that only a pull names, stop no other pull', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'a')
  beat(broker, 3, 'b = = 1')
  assert.equal(pull(broker, 1, 0, { sysFlag: '4', subscription: 'b' }), 'b0 1')
  assert.equal(pull(broker, 2, 0), 'a1 2')
})

test('broadcasting consumers get their own tags, and never wait', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'a', { messageModel: 'BROADCASTING' })
  beat(broker, 3, 'b', { messageModel: 'BROADCASTING' })
  assert.deepEqual([pull(broker, 2, 0), pull(broker, 3, 0)], ['a1 2', 'b0 2'])
})

test('a pull consumer that declares all tags and names one does not wait for itself', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, '*', { consumeType: 'CONSUME_ACTIVELY' })
  assert.equal(pull(broker, 2, 0, { sysFlag: '4', subscription: 'a' }), 'a1 2')
})

test('a pull whose own filter is not known is rejected while the filters differ', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'a')
  assert.equal(pull(broker, 1, 0), 'a1 2')
  beat(broker, 3, 'b')
  for (const request of [pullRequest(1, 0), pullRequest(2, 0, { subVersion: '3' })]) {
    assert.equal(broker.request(request)?.code, SUBSCRIPTION_NOT_LATEST)
  }
})

test('a long poll ends without a move when its consumer has changed its tags', (t) => {
  const broker = leader(t)
  beat(broker, 2, 'a')
  const opaque = broker.post(pullRequest(2, 0, LONG_POLL))
  broker.run()
  beat(broker, 2, 'b', {}, 9)
  sendAll(broker, 'b0 a1')
  const response = broker.responseFor(opaque)
  assert.deepEqual([response?.code, shown(response)], [PULL_RETRY_IMMEDIATELY, '0'])
})

test('the lag of a lite pull consumer keeps the messages that it leaves to another', (t) => {
  const broker = leader(t, 'x0 b1 x2')
  beat(broker, 2, 'a', { consumeType: 'CONSUME_ACTIVELY' })
  beat(broker, 3, 'b', { consumeType: 'CONSUME_ACTIVELY' })
  commit(broker, 0)
  assert.equal(pull(broker, 2, 1, { sysFlag: '4', subscription: 'a' }), '1')
  assert.ok(broker.agent.context.offsets.firstUnconsumed('T', 'G', 0) <= 1)
})

test('a pull retry waits for a consumer with its tag', (t) => {
  const broker = leader(t, 'b0')
  beat(broker, 2, 'a')
  beat(broker, 3, 'a||b')
  const [{ physicalOffset }] = messagesIn(broker.request(pullRequest(3, 0)))
  const ext = { group: 'G', offset: `${physicalOffset}`, delayLevel: '1' }
  assert.equal(broker.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })?.code, 0)
  broker.advance(2_000)
  const retries = { topic: '%RETRY%G' }
  assert.deepEqual([pull(broker, 2, 0, retries), pull(broker, 3, 0, retries)], ['0', 'b0 1'])
})

test('a new leader passes nothing for a minute if the filters have differed', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, 'a')
  beat(broker, 3, 'b')
  commit(broker, 0)
  for (let count = 0; count < 2; count++) {
    failOver(broker)
    beat(broker, 2, 'a')
    for (const afterMs of [1_000, 1_000, 30_000]) {
      assert.equal(pull(broker, 2, 0), '0')
      if (afterMs > 1_000) assert.deepEqual(waitsIn(broker), ['1 for UNKNOWN  of 0'])
      broker.advance(afterMs)
    }
  }
  broker.advance(30_000)
  assert.equal(pull(broker, 2, 0), 'a1 2')
  broker.advance(1_000)
  failOver(broker)
  beat(broker, 2, 'a')
  assert.equal(pull(broker, 2, 0), 'a1 2', 'a consumer group that agrees does not wait')
})

test('a new leader passes nothing that a consumer without a filter may still want', (t) => {
  const broker = leader(t)
  assert.deepEqual(pop(broker, as('old', '*')), [])
  for (let count = 0; count < 2; count++) broker.advance(1_000)
  failOver(broker)
  sendAll(broker, 'b0 a1')
  assert.deepEqual(pop(broker, as('new', 'a')), [])
  assert.deepEqual(texts(pop(broker, as('old', '*'))), ['a1', 'b0'])
})

test('that includes lite pull consumers, but a pull consumer does not wait for itself', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 2, '*', { consumeType: 'CONSUME_ACTIVELY' })
  commit(broker, 0)
  broker.disconnect(2)
  failOver(broker)
  assert.equal(pull(broker, 1, 0, { sysFlag: '4', subscription: 'a' }), 'a1 2')
  const lite = { sysFlag: '20', subscription: 'a' }
  assert.equal(pull(broker, 1, 0, lite), '0')
  beat(broker, 3, 'a', { consumeType: 'CONSUME_ACTIVELY' })
  assert.equal(pull(broker, 3, 0, lite), '0')
})

test('a filter reaches the next leader without a pause after its first pull', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 3, 'b')
  assert.equal(pull(broker, 3, 0), 'b0 2')
  broker.advance(10)
  broker.disconnect(3)
  failOver(broker)
  beat(broker, 2, 'a')
  assert.equal(pull(broker, 2, 0), '0')
})

test('nor does it for a consumer whose filter is new, and neither does a follower', (t) => {
  const broker = leader(t, 'b0 a1')
  beat(broker, 3, 'b')
  commit(broker, 0)
  broker.disconnect(3)
  broker.follow(2)
  beat(broker, 2, 'a')
  const opaque = broker.post(pullRequest(2, 0, LONG_POLL))
  broker.run()
  broker.advance(1_000)
  assert.equal(shown(broker.responseFor(opaque)), '0')
  broker.lead(3)
  assert.equal(pull(broker, 2, 0), '0')
})

for (const order of ['false', 'true']) {
  test(`pops with order=${order} take turns, each with the messages of its filter`, (t) => {
    const broker = leader(t)
    const [first, second] = [as('1', 'a'), as('2', "TAGS = 'b'")]
    for (const client of [first, second]) pop(broker, { ...client, order })
    sendAll(broker, 'a0 x1 a2 b3 x4 a5')
    const taken = [second, first, first, second, first].map((client) => {
      const popped = pop(broker, { ...client, order })
      for (const message of popped) ack(broker, message)
      return texts(popped).join()
    })
    assert.deepEqual(taken, ['', 'a0,a2', '', 'b3', 'a5'])
  })
}

test('a pop that leaves a message wakes the long poll that wants it', (t) => {
  const broker = leader(t)
  const [first, second] = ["TAGS = 'a'", "TAGS = 'b'"].map((exp, at) => {
    return broker.post(popRequest({ ...as(`${at}`, exp), pollTime: '20000' }))
  })
  broker.run()
  sendAll(broker, 'b0')
  assert.deepEqual(texts(poppedIn(broker.responseFor(second))), ['b0'])
  assert.equal(broker.responseFor(first), undefined)
})

test('a POP retry waits for a consumer with its tag, while there is one', (t) => {
  const broker = leader(t, 'b0')
  changeTime(broker, pop(broker, as('2', 'b'))[0], 1)
  broker.advance(2_000)
  assert.deepEqual(pop(broker, as('1', 'a')), [])
  assert.deepEqual(texts(pop(broker, as('2', 'c'))), ['b0'])
})

test('in key order, a message that has timed out stays for the consumer with its tag', (t) => {
  const broker = keyLeader(t, '')
  const order = 'true'
  for (const body of ['b0', 'a1']) sendKeyed(broker, body, body, body.charAt(0))
  assert.deepEqual(texts(pop(broker, { ...as('2', 'a||b'), order })), ['a1', 'b0'])
  broker.advance(11_000)
  assert.deepEqual(texts(pop(broker, { ...as('1', 'a'), order })), ['a1'])
  assert.deepEqual(texts(pop(broker, { ...as('2', 'a||b'), order })), ['b0'])
})

test('the filters of a proxy count until each has been silent for 3 min', (t) => {
  const broker = leader(t)
  for (const exp of ['a', 'b']) pop(broker, { exp })
  sendAll(broker, 'b0 a1')
  broker.advance(170_000)
  assert.deepEqual(pop(broker, { exp: 'a' }), [])
  broker.advance(20_000)
  assert.deepEqual(texts(pop(broker, { exp: 'a' })), ['a1'])
})

test('a busy POP consumer counts while it renews its message, and not after it has left', (t) => {
  const broker = leader(t, 'b0')
  let [held] = pop(broker, { ...as('2', 'b'), invisibleTime: '200000' })
  sendAll(broker, 'b1 a2')
  for (let count = 0; count < 3; count++) {
    broker.advance(100_000)
    held = changeTime(broker, held, 200_000, { clientId: '2' })
  }
  assert.deepEqual(pop(broker, as('1', 'a')), [])
  const ext = { clientID: '2', consumerGroup: 'G' }
  assert.equal(broker.request({ code: RequestCode.UNREGISTER_CLIENT, ext })?.code, 0)
  broker.advance(MINUTE_MS)
  assert.deepEqual(texts(pop(broker, as('1', 'a'))), ['a2'])
})

test('a gRPC consumer does not wait for the filter that it has declared before a change', (t) => {
  const { broker, receive } = setUp(t, 'unordered', 16, 'x0')
  const declare = () => {
    const member = { connectionId: 1, clientId: 'c', lastUpdateMs: 0 }
    const subscriptions = [subscriptionOf('T', 'A', 0, 'TAG')]
    const heartbeat = { name: 'G', messageModel: 'CLUSTERING', subscriptions }
    broker.agent.context.consumers.registration.register(member, heartbeat, true)
  }
  const filterExpression = { type: 1, expression: 'b' }
  declare()
  sendAll(broker, 'b1')
  assert.equal(receive('c', { filterExpression })?.[0]?.text, 'b1')
  declare()
  sendAll(broker, 'A2 b3')
  assert.equal(receive('c', { filterExpression })?.[0]?.text, 'b3')
})
