import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, DEDUPLICATION_MS, ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig, ENDLESS_RETRIES } from '@ringledger/store/state'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { TestBroker } from '../broker-agent-fake.ts'
import { injectDefect } from '../common/messages/defect-fake.ts'
import { consumerGroupLag } from '../consuming/backlog/consumer-lag-fake.ts'
import { OFFSETS_FLUSH_MS } from '../consuming/groups/offsets/offsets.ts'
import { failOver } from '../consuming/pop/order/key-client-fake.ts'
import { pop, popLeader, texts } from '../consuming/pop/pop-client-fake.ts'
import { AGING, expire, grow } from '../storage/retention/aging-log-fake.ts'
import { outlive } from '../storage/retention/moves-fake.ts'
import { postCall } from './grpc-client-fake.ts'

const TIMEOUT_MS = 10_000
const PERIOD_SECONDS = 3_600
const NAMES = { group: { name: 'G' }, topic: { name: 'T' } }
const { OK, INVALID_RECEIPT_HANDLE: INVALID } = GrpcCode
const KINDS = {
  standard: {},
  FIFO: { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
}
let sentCount = 0

function configure(broker, attributes, more = {}) {
  const body = JSON.stringify({ groupName: 'G', ...more, attributes })
  return broker.request({ code: Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
}

function create(broker, kind = 'standard') {
  const attributes = { ...KINDS[kind].attributes, '+sqs.topic': 'T' }
  assert.equal(configure(broker, attributes, KINDS[kind]).code, 0)
}

/** A body's first letter is its message group. */
function queue(t, bodies = '', kind = 'standard', settings = {}) {
  const broker = popLeader(t, settings, 1)
  create(broker, kind)
  for (const body of bodies.match(/\S+/g) ?? []) send(broker, body)
  return broker
}

/** The result returns the responses, once there are some. */
function post(broker, method, request) {
  const bytes = proto.encode(`${method}Request`, request)
  const opaque = postCall(broker, method, (writer) => writer.raw(bytes))
  return () => {
    broker.run()
    const body = broker.responseFor(opaque)?.body
    if (body === undefined) return undefined
    const all = []
    for (let at = 0; at < body.length; at += 5 + body.readUInt32BE(at + 1)) {
      const part = body.subarray(at + 5, at + 5 + body.readUInt32BE(at + 1))
      all.push(proto.decode(`${method}Response`, part))
    }
    return all
  }
}

function messageOf(body, more = {}) {
  const systemProperties = { messageId: `id${sentCount++}`, messageGroup: body[0], ...more }
  return { topic: NAMES.topic, body: Buffer.from(body), systemProperties }
}

function send(broker, body, more = {}) {
  const [{ status, entries }] = post(broker, 'SendMessage', { messages: [messageOf(body, more)] })()
  assert.equal(status.code, OK, status.text)
  return { messageId: entries[0].messageId, offset: entries[0].offset }
}

function poll(broker, batchSize = 10, longPollingTimeout = 0, more = {}) {
  const { group, topic } = NAMES
  const wanted = { batchSize, longPollingTimeout, invisibleDuration: TIMEOUT_MS }
  const request = { group, messageQueue: { topic }, ...wanted, requiresQueue: true, ...more }
  return post(broker, 'ReceiveMessage', request)
}

function messagesIn(responses) {
  return responses.flatMap(({ message }) =>
    message ? [{ text: String(message.body), ...message.systemProperties }] : [],
  )
}

const receive = (broker, count = 10) => messagesIn(poll(broker, count)())
const attempts = (all) =>
  all.map((one) => `${one.text.slice(0, 2)}:${one.deliveryAttempt}`).join(' ')

function remove(broker, { receiptHandle }) {
  return post(broker, 'AckMessage', { ...NAMES, entries: [{ receiptHandle }] })()[0].status.code
}

function extend(broker, { receiptHandle }, invisibleDuration) {
  const request = { ...NAMES, receiptHandle, invisibleDuration }
  return post(broker, 'ChangeInvisibleDuration', request)()[0].status.code
}

function assertLag(broker, ready, inflight) {
  const expected = { messages: ready + inflight, ready, inflight, retrying: 0 }
  assert.deepEqual(consumerGroupLag(broker.agent.context, 'G'), expected)
}

function set(broker, kind, name, value) {
  assert.equal(configure(broker, { [`+${name}`]: String(value) }, KINDS[kind]).code, 0)
}

function agingQueue(t, bodies, kind) {
  const broker = new TestBroker({ ...AGING, channelExpiredTimeout: 1e9 }, 2 ** 27).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 1), () => {})
  broker.run()
  create(broker, kind)
  set(broker, kind, 'sqs.retention.seconds', PERIOD_SECONDS)
  for (const body of bodies.split(' ')) send(broker, body)
  return broker
}

function accountOf(broker) {
  const request = { code: Code.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup: 'G' } }
  return JSON.parse(broker.request(request).body).topics.find(({ topic }) => topic === 'T')
}

function bodiesForOthers(broker) {
  return texts(pop(broker, { consumerGroup: 'H', initMode: 0 }))
}

function notice(broker, kind, pollTime = 0) {
  const names = { consumerGroup: 'G', topic: 'T', requiresQueue: 'true' }
  const ext = { ...names, pollTime: String(pollTime), order: String(kind === 'FIFO') }
  const opaque = broker.post({ code: Code.NOTIFICATION, ext })
  broker.run()
  return () => broker.responseFor(opaque)
}

for (const kind of Object.keys(KINDS)) {
  for (const [event, happen] of Object.entries({
    'no failover': () => {},
    'a failover': failOver,
  })) {
    test(`${kind}, ${event}: a late handle counts until its message is received again`, (t) => {
      const broker = queue(t, 'a0 b0 c0 d0', kind)
      const [a, b, c, d] = receive(broker)
      assertLag(broker, 0, 4)
      broker.advance(3_600_000)
      happen(broker)
      assertLag(broker, 4, 0)
      send(broker, 'e0')
      const [again] = receive(broker, 1)
      assert.equal(attempts([again]), 'a0:2')
      assert.equal(remove(broker, a), INVALID)
      assert.equal(extend(broker, a, TIMEOUT_MS), kind === 'FIFO' ? INVALID : OK)
      if (kind === 'FIFO') {
        assert.equal(remove(broker, b), INVALID, 'a late delete needs an extension first')
        assert.equal(extend(broker, b, 1_000), OK)
      }
      assert.deepEqual([remove(broker, b), extend(broker, c, 60_000)], [OK, OK])
      if (kind === 'FIFO') assert.equal(remove(broker, b), OK, 'a repetition succeeds')
      assertLag(broker, 2, 2)
      happen(broker)
      assert.equal(attempts(receive(broker)), 'd0:2 e0:1')
      assert.equal(extend(broker, b, 1), INVALID)
      assert.equal(extend(broker, d, TIMEOUT_MS), kind === 'FIFO' ? INVALID : OK)
      assert.deepEqual([remove(broker, c), remove(broker, again)], [OK, OK])
      assertLag(broker, 0, 2)
    })

    test(`${kind}, ${event}: the first handle and the first receive's time outlive changes`, (t) => {
      const broker = queue(t, 'a0', kind)
      const firstMs = broker.clock.wallMs()
      for (let attempt = 1; attempt <= 5; attempt++) {
        const [one] = receive(broker)
        assert.deepEqual([one.deliveryAttempt, one.firstDeliveryTimestamp], [attempt, firstMs])
        for (const pauseMs of [1_000, 60_000, 1_000]) {
          broker.advance(pauseMs)
          happen(broker)
          assert.equal(extend(broker, one, 5_000), OK)
          assert.deepEqual(receive(broker), [])
        }
        assert.equal(extend(broker, one, 0), OK)
        assertLag(broker, 1, 0)
      }
    })
  }

  for (const count of [1, 10]) {
    test(`${kind}: jobs that always fail hide no other from receives of ${count}`, (t) => {
      const broker = queue(t, '', kind)
      const unseen = new Set()
      const fail = () => {
        for (const one of receive(broker, count)) {
          unseen.delete(one.text)
          assert.equal(extend(broker, one, 0), OK)
        }
      }
      for (const round of ['first', 'later']) {
        for (let at = 0; at < 3 * count; at++) {
          unseen.add(`${round}${at}`)
          send(broker, `${round}${at}`, { messageGroup: `${round}${at}` })
        }
        for (let turn = 0; turn < 7; turn++) fail()
        assert.deepEqual([...unseen], [])
      }
    })
  }

  for (const [owner, receives] of [
    ['topic', 1],
    ['topic', 5],
    ['queue', 0],
    ['queue', 1],
    ['queue', 5],
  ]) {
    test(`${kind}: the ${owner}'s period counts from the send, after ${receives} receives`, (t) => {
      const broker = queue(t, 'a0', kind)
      const ext = { topic: 'T', readQueueNums: '1', writeQueueNums: '1', perm: '6' }
      const attributes = '+retention.time=60s'
      const request = { code: Code.UPDATE_AND_CREATE_TOPIC, ext: { ...ext, attributes } }
      if (owner === 'topic') assert.equal(broker.request(request).code, 0)
      else set(broker, kind, 'sqs.retention.seconds', 60)
      for (let attempt = 1; attempt <= receives; attempt++) {
        assert.equal(attempts(receive(broker)), `a0:${attempt}`)
        broker.advance(TIMEOUT_MS)
      }
      failOver(broker)
      broker.advance(55_000 - receives * TIMEOUT_MS)
      send(broker, 'b0')
      assertLag(broker, 2, 0)
      for (let step = 0; step < 3; step++) broker.advance(5_000)
      assertLag(broker, 1, 0)
      assert.equal(attempts(receive(broker)), 'b0:1')
      assert.equal(accountOf(broker).expired, 1)
      assert.deepEqual(bodiesForOthers(broker), owner === 'topic' ? ['b0'] : ['a0', 'b0'])
    })
  }

  for (const [event, happen] of Object.entries({ 'no failover': () => {}, failovers: failOver })) {
    test(`${kind}, ${event}: waiting messages keep no old log, and expire on time`, (t) => {
      const broker = agingQueue(t, 'a0 b0 a1 c0', kind)
      const firstMs = broker.clock.wallMs()
      const before = receive(broker, 3)
      assert.equal(
        remove(broker, before.find(({ text }) => text === 'b0') ?? receive(broker, 1)[0]),
        OK,
      )
      for (const body of ['a2', 'a3']) {
        outlive(broker)
        happen(broker)
        send(broker, body)
      }
      assertLag(broker, 5, 0)
      const all = [...receive(broker), ...receive(broker)]
      const expected = kind === 'FIFO' ? 'a0:2 a1:2 c0:1 a2:1' : 'a0:2 a1:2 a2:1 a3:1 c0:1'
      if (kind !== 'FIFO') all.sort((left, right) => left.text.localeCompare(right.text))
      assert.equal(attempts(all), expected)
      assert.equal(all[0].firstDeliveryTimestamp, firstMs)
      if (kind === 'FIFO')
        assert.deepEqual(
          all.map((one) => one.queueOffset),
          [0, 2, 3, 4],
        )
      broker.advance(TIMEOUT_MS)
      outlive(broker)
      broker.advance(firstMs + PERIOD_SECONDS * 1_000 - broker.clock.wallMs() + 1_000)
      for (let step = 0; step < 3; step++) broker.advance(5_000)
      assert.deepEqual(
        receive(broker)
          .map(({ text }) => text)
          .sort(),
        ['a2', 'a3'],
      )
      assert.equal(accountOf(broker).expired, 3)
    })
  }

  test(`${kind}: a pop that reaches no client is not the first receive`, (t) => {
    const broker = queue(t, 'a0', kind)
    const fields = receive(broker)[0].receiptHandle.split(' ').map(Number)
    const [startOffset, popTimeMs, invisibleMs, reviveQueueId] = fields
    const receipt = { startOffset, popTimeMs, invisibleMs, reviveQueueId }
    broker.agent.services.pop.release({ topic: 'T', group: 'G', queueId: 0, offset: 0, receipt })
    broker.run()
    broker.advance(60_000)
    const firstMs = broker.clock.wallMs()
    for (let attempt = 1; attempt <= 3; attempt++) {
      const [one] = receive(broker)
      assert.deepEqual([one.deliveryAttempt, one.firstDeliveryTimestamp], [attempt, firstMs])
      broker.advance(60_000)
    }
  })

  test(`${kind}: a timeout wakes a receive, and a notification takes nothing`, (t) => {
    const broker = queue(t, 'a0', kind)
    receive(broker)
    const waiting = poll(broker, 10, 20_000)
    assert.equal(waiting(), undefined)
    broker.advance(TIMEOUT_MS)
    const [second] = messagesIn(waiting())
    const noticed = notice(broker, kind, 20_000)
    assert.equal(noticed(), undefined)
    broker.advance(TIMEOUT_MS)
    assert.equal(noticed().ext.hasMsg, 'true')
    assert.deepEqual([extend(broker, second, 1_000), remove(broker, second)], [OK, OK])
    assert.equal(notice(broker, kind)().ext.hasMsg, 'false')
    assertLag(broker, 0, 0)
  })

  test(`${kind}: concurrent receives share the due messages`, (t) => {
    const broker = queue(t, 'a0 b0 c0 d0', kind)
    const held = receive(broker)
    const waiting = [1, 1, 1].map((count) => poll(broker, count, 20_000))
    broker.run()
    broker.advance(TIMEOUT_MS)
    const again = waiting.map((one) => messagesIn(one())[0].text)
    const others = held.filter(({ text }) => !again.includes(text))
    assert.deepEqual(
      others.flatMap((one) => [extend(broker, one, 1_000), remove(broker, one)]),
      [OK, OK],
    )
    assertLag(broker, 0, 3)
  })

  test(`${kind}: a queue begins with the backlog of its topic, also in the lag`, (t) => {
    const broker = popLeader(t, { accessMessageInMemoryMaxRatio: 0 }, 1)
    for (const body of ['a0', 'b0', 'c0']) send(broker, body)
    create(broker, kind)
    // Reports go by this offset alone.
    assert.equal(broker.store.state.offset('T', 'G', 0), 0)
    assertLag(broker, 3, 0)
    assert.equal(attempts(receive(broker)), 'a0:1 b0:1 c0:1')
  })

  test(`${kind}: a queue can be deleted while it is polled, and no poll creates it again`, (t) => {
    const broker = queue(t, 'a0', kind)
    receive(broker)
    const waiting = poll(broker, 10, 5_000)
    const ext = { groupName: 'G', cleanOffset: 'true', force: 'true' }
    assert.equal(broker.request({ code: Code.DELETE_SUBSCRIPTIONGROUP, ext }).code, 0)
    send(broker, 'b0')
    for (const [{ status }] of [waiting(), poll(broker)()]) {
      assert.equal(status.code, GrpcCode.CONSUMER_GROUP_NOT_FOUND)
    }
    assert.equal(notice(broker, kind)().code, ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST)
    assert.equal(broker.store.state.groups.has('G'), false)
    assert.equal(broker.agent.context.offsets.hasAny('T', 'G'), false)
  })

  test(`${kind}: retention ends a due message, and the accounting counts it`, (t) => {
    const broker = queue(t, 'a0 b0', kind)
    receive(broker)
    broker.advance(TIMEOUT_MS)
    broker.store.logFirstPosition = broker.store.dispatchedPosition
    broker.advance(5_000)
    assertLag(broker, 0, 0)
    assert.equal(broker.agent.context.openWork().pop.openPops, 0)
    const ext = { consumerGroup: 'G' }
    const { topics } = JSON.parse(broker.request({ code: Code.GET_MESSAGE_ACCOUNTING, ext }).body)
    const { waiting, expired } = topics.find(({ topic }) => topic === 'T')
    assert.deepEqual({ waiting, expired }, { waiting: 0, expired: 2 })
  })
}

test('a short poll of a FIFO queue waits for the records of a purge', (t) => {
  const broker = queue(t, 'a0', 'FIFO')
  const { offsets } = broker.agent.context
  assert.equal(offsets.reset('T', 'G', [[0, 1]], assert.ifError), undefined)
  broker.run()
  send(broker, 'a1')
  const waiting = poll(broker)
  broker.run()
  broker.advance(OFFSETS_FLUSH_MS)
  assert.equal(attempts(messagesIn(waiting())), 'a1:1')
})

for (const [event, happen] of Object.entries({ 'no failover': () => {}, 'a failover': failOver })) {
  test(`${event}: a message group comes together, and waits while any of it is in flight`, (t) => {
    const broker = queue(t, 'a0 b0 a1 a2 a3 a4', 'FIFO')
    const [a0, a1, a2, a3] = receive(broker, 4)
    assert.equal(attempts([a0, a1, a2, a3]), 'a0:1 a1:1 a2:1 a3:1')
    assert.equal(remove(broker, receive(broker)[0]), OK)
    assert.deepEqual([extend(broker, a0, 0), remove(broker, a1)], [OK, OK])
    happen(broker)
    assert.deepEqual(receive(broker, 1), [])
    assertLag(broker, 2, 2)
    assert.deepEqual([extend(broker, a2, 0), remove(broker, a3)], [OK, OK])
    const [again] = receive(broker, 1)
    assert.equal(attempts([again]), 'a0:2')
    happen(broker)
    const waiting = poll(broker, 10, 5_000)
    assert.equal(waiting(), undefined)
    assert.equal(remove(broker, again), OK)
    assert.equal(attempts(messagesIn(waiting())), 'a2:2 a4:1')
  })
}

test('a short poll of a FIFO queue looks past the backlog of a blocked message group', (t) => {
  const broker = queue(t, 'a0', 'FIFO')
  receive(broker)
  const backlog = Array.from({ length: 1_000 }, () => messageOf('a1'))
  post(broker, 'SendMessage', { messages: [...backlog, messageOf('b0')] })()
  assert.equal(attempts(receive(broker)), 'b0:1')
})

test('a repeated receive of a FIFO queue has the same handles, also after a failover', (t) => {
  const broker = queue(t, 'a0 a1', 'FIFO')
  const again = () => messagesIn(poll(broker, 10, 0, { attemptId: 'one' })())
  const handlesOf = (all) => all.map(({ receiptHandle }) => receiptHandle)
  const first = again()
  for (const happen of [() => {}, failOver, failOver]) {
    broker.advance(TIMEOUT_MS - 1_000)
    happen(broker)
    assertLag(broker, 0, 2)
    assert.deepEqual(handlesOf(again()), handlesOf(first))
  }
  for (const one of first) assert.equal(remove(broker, one), OK)
  failOver(broker)
  assertLag(broker, 0, 0)
})

test('a purge drops the delayed messages that precede it, also for the next leader', (t) => {
  const broker = queue(t)
  const delayed = (body) => {
    send(broker, body, { messageGroup: '', deliveryTimestamp: broker.clock.wallMs() + 60_000 })
  }
  const pending = () => {
    const { body } = broker.request({ code: Code.GET_PENDING_MESSAGES, ext: { topic: 'T' } })
    return JSON.parse(body).counts.map(({ messages }) => messages)
  }
  for (const body of ['a0', 'b0']) delayed(body)
  assert.deepEqual(pending(), [2])
  const ext = { group: 'G', topic: 'T', timestamp: '-1', dropRetries: 'true', dropDelayed: 'true' }
  const purge = broker.post({ code: Code.INVOKE_BROKER_TO_RESET_OFFSET, ext })
  broker.run()
  broker.advance(OFFSETS_FLUSH_MS)
  assert.equal(broker.responseFor(purge).code, 0)
  delayed('c0')
  assert.deepEqual(pending(), [1])
  failOver(broker)
  broker.advance(61_000)
  assert.equal(attempts(receive(broker)), 'c0:1')
})

test('a receive ends the handles of only the messages that fit into its response', (t) => {
  const broker = queue(t, '', 'standard', { maxTransferBytesOnMessageInMemory: 3_000 })
  for (const name of ['a0', 'b0']) send(broker, name.padEnd(2_000))
  const held = [...receive(broker), ...receive(broker)]
  broker.advance(TIMEOUT_MS)
  assert.equal(attempts(receive(broker)), 'a0:2')
  assert.equal(remove(broker, held[1]), OK)
  assertLag(broker, 0, 1)
})

test('a message that cannot be copied holds back no other, and comes once it can', (t) => {
  const broker = queue(t, 'a0 b0')
  receive(broker)
  broker.advance(TIMEOUT_MS)
  const correct = injectDefect((body) => body === 'a0')
  t.after(correct)
  const waiting = poll(broker, 1, 5_000)
  broker.run()
  broker.advance(1_000)
  const [other] = messagesIn(waiting())
  assert.equal(attempts([other]), 'b0:2')
  assert.equal(remove(broker, other), OK)
  correct()
  broker.advance(3_600_000)
  assert.equal(attempts(receive(broker)), 'a0:2')
})

test('a consumer group that stops being a queue gets its due messages as retries', (t) => {
  const broker = queue(t, 'a0 b0')
  receive(broker)
  broker.advance(TIMEOUT_MS)
  assert.equal(configure(broker, { '-sqs.topic': '' }).code, 0)
  broker.advance(5_000)
  assert.equal(broker.store.queues.maxOffset('%RETRY%G_T', 0), 2)
})

test('a queue that precedes its topic gets its offsets with the topic', (t) => {
  const broker = popLeader(t)
  assert.equal(configure(broker, { '+sqs.topic': 'U' }).code, 0)
  broker.agent.context.topics.create(defaultTopicConfig('U', 2), () => {})
  broker.run()
  assert.equal(broker.store.state.offset('U', 'G', 1), 0)
})

test('a deduplication id lasts 5 minutes, whatever the body, and across a failover', (t) => {
  const broker = queue(t, 'z0', 'FIFO')
  const once = { deduplicationId: 'order#1', keys: ['own'] }
  const calls = ['a0', 'a1'].map((body) => {
    return post(broker, 'SendMessage', { messages: [messageOf(body, once)] })
  })
  const [first, second] = calls.map((one) => one()[0].entries[0])
  const stored = { messageId: first.messageId, offset: 1 }
  assert.deepEqual({ messageId: second.messageId, offset: second.offset }, stored)
  broker.advance(DEDUPLICATION_MS - 1)
  failOver(broker)
  assert.deepEqual(send(broker, 'a2', once), stored)
  assert.equal(send(broker, 'b0', { keys: ['other'] }).offset, 2)
  assert.equal(send(broker, 'c0', { deduplicationId: 'other' }).offset, 3)
  broker.advance(1)
  const later = send(broker, 'd0', once)
  assert.equal(later.offset, 4)
  assert.notEqual(later.messageId, stored.messageId)
  assert.deepEqual(send(broker, 'd1', once), later)
  const ids = receive(broker).map((one) => `${one.text}=${one.deduplicationId}`)
  assert.deepEqual(ids, ['z0=', 'a0=order#1', 'b0=', 'c0=other', 'd0=order#1'])
})

test('a send that cannot be deduplicated is rejected', (t) => {
  const broker = queue(t)
  const once = { deduplicationId: 'x' }
  const codeOf = (...messages) => post(broker, 'SendMessage', { messages })()[0].status.code
  const codes = [
    codeOf(messageOf('a0', { deduplicationId: 'a b' })),
    codeOf(messageOf('a0', { deduplicationId: 'x'.repeat(129) })),
    codeOf(messageOf('a0', { ...once, deliveryTimestamp: broker.clock.wallMs() + 1_000 })),
    codeOf(messageOf('a0'), messageOf('a1', once)),
    codeOf(messageOf('a0', once), messageOf('a1', once)),
  ]
  configure(broker, { '-sqs.topic': '' })
  codes.push(codeOf(messageOf('a0', once)))
  assert.deepEqual(new Set(codes), new Set([GrpcCode.BAD_REQUEST]))
  assert.equal(broker.store.queues.maxOffset('T', 0), 0)
})

test('other consumer groups of the topic see none of this', (t) => {
  const broker = queue(t)
  send(broker, 'a0', { deduplicationId: 'x' })
  const wanted = { messageQueue: { topic: NAMES.topic }, invisibleDuration: TIMEOUT_MS }
  const [one] = messagesIn(post(broker, 'ReceiveMessage', { group: { name: 'H' }, ...wanted })())
  assert.deepEqual([one.deduplicationId, one.firstDeliveryTimestamp], ['', undefined])
  broker.advance(TIMEOUT_MS)
  assert.equal(broker.store.queues.maxOffset('%RETRY%H_T', 0), 1)
})

test('a queue keeps its endless retries when an attribute changes', (t) => {
  const broker = popLeader(t)
  create(broker)
  assert.equal(configure(broker, { '+sqs.wait.seconds': '20' }).code, 0)
  assert.equal(broker.store.state.groups.get('G').retryMaxTimes, ENDLESS_RETRIES)
})

test('settings that would keep messages from SQS clients are rejected', (t) => {
  const broker = popLeader(t)
  const topic = { '+sqs.topic': 'T' }
  for (const [attributes, more, remark] of [
    [{ '+sqs.wait.seconds': '1' }, {}, /needs sqs\.topic/],
    [{ '+sqs.topic': '%RETRY%G' }, {}, /a topic that producers send to/],
    [{ ...topic, '+sqs.wait.seconds': '21' }, {}, /from 0 to 20/],
    [{ ...topic, '+sqs.delay.seconds': '1e2' }, {}, /from 0 to 900/],
    [{ ...topic, '+sqs.redrive.queue': 'D' }, {}, /together/],
    [{ ...topic, '+sqs.redrive.queue': 'G', '+sqs.redrive.max.receives': '1' }, {}, /itself/],
    [{ ...topic, '+lane.property': 'lane' }, {}, /cannot have lane\.property/],
    [{ ...topic, '+message.model': 'broadcasting' }, {}, /cannot have message\.model/],
    [topic, { consumeMessageOrderly: true }, /order\.level=key/],
    [topic, { retryMaxTimes: 3 }, /Add -r -1/],
  ]) {
    assert.match(configure(broker, attributes, more).remark, remark)
  }
  assert.equal(broker.store.state.groups.has('G'), false)
})

test('a new queue maps no key with a route from before its creation', (t) => {
  const broker = popLeader(t, { nameServers: ['ns:1'] }, 1)
  const { clusterRoutes, settings } = broker.agent.context
  const respond = (...names) => {
    broker.run()
    const queues = { readQueueNums: 1, writeQueueNums: 1, perm: 6, members: ['10.0.0.1:1'] }
    const routes = new Map([['T', new Map(names.map((name) => [name, queues]))]])
    broker.agent.onClusterResponses({ routes, consumers: new Map() })
  }
  const sizes = []
  const find = () => clusterRoutes.findForKey('T', (route) => sizes.push(route?.size))
  find()
  respond(settings.brokerName)
  create(broker, 'FIFO')
  find()
  assert.deepEqual(sizes, [1])
  respond(settings.brokerName, 'zz')
  assert.deepEqual(sizes, [1, 2])
})

test('a short poll that waits for the replay of a new leader gets timed-out messages', (t) => {
  const broker = queue(t, 'a0 b0')
  const [, { receiptHandle }] = receive(broker)
  broker.advance(TIMEOUT_MS + 1_000)
  broker.follow(2)
  broker.makeCold()
  broker.writeBarrier(3)
  broker.port.role('leader', 3)
  broker.port.commit()
  const { context } = broker.agent
  while (!context.role.serving) broker.agent.duty()
  const deleted = post(broker, 'AckMessage', { ...NAMES, entries: [{ receiptHandle }] })
  const received = poll(broker)
  assert.equal(context.openWork().pop.checkpoints, undefined, 'the replay is in progress')
  assert.equal(deleted()[0].status.code, OK)
  assert.equal(attempts(messagesIn(received())), 'a0:2')
})

test('a message group waits for its moved messages, and others pass one that fails', (t) => {
  const broker = agingQueue(t, 'a0', 'FIFO')
  outlive(broker)
  for (const body of ['a1', 'b0']) send(broker, body)
  let other = ''
  for (let turn = 0; other === ''; turn++) {
    assert.ok(turn < 50, 'the moved message takes every receive')
    const [one] = receive(broker, 1)
    if (one.text === 'a0') assert.equal(extend(broker, one, 0), OK)
    else other = one.text
  }
  assert.equal(other, 'b0')
  const [moved, ...others] = receive(broker)
  assert.deepEqual([moved.text, others], ['a0', []])
  assert.equal(remove(broker, moved), OK)
  assert.equal(attempts(receive(broker)), 'a1:1')
})

for (const earlierMoves of [0, 1]) {
  test(`a failover within move ${earlierMoves + 1} of a FIFO queue repeats no message`, (t) => {
    const broker = agingQueue(t, 'a0 a1 b0', 'FIFO')
    if (earlierMoves > 0) outlive(broker)
    const { offsets } = broker.agent.context
    // No offset reaches the log after the copies.
    offsets.pinnedGroup = 'G'
    grow(broker, 4)
    expire(broker)
    assert.equal(broker.store.queues.maxOffset('%RETRY%G_T', 0), 3 * (earlierMoves + 1))
    offsets.pinnedGroup = undefined
    failOver(broker)
    assertLag(broker, 3, 0)
    assert.equal(attempts(receive(broker)), 'a0:1 a1:1 b0:1')
  })
}

for (const [event, happen] of Object.entries({ 'no failover': () => {}, 'a failover': failOver })) {
  test(`${event}: a FIFO queue's delay hides each message from its send on`, (t) => {
    const broker = queue(t, '', 'FIFO')
    set(broker, 'FIFO', 'sqs.delay.seconds', 8)
    send(broker, 'a0')
    broker.advance(3_000)
    for (const body of ['a1', 'b0']) send(broker, body)
    happen(broker)
    broker.advance(4_000)
    assert.deepEqual(receive(broker), [])
    assertLag(broker, 0, 0)
    assert.deepEqual(bodiesForOthers(broker), ['a0', 'a1', 'b0'])
    const waiting = poll(broker, 10, 20_000)
    assert.equal(waiting(), undefined)
    broker.advance(1_000)
    assert.equal(attempts(messagesIn(waiting())), 'a0:1')
    const noticed = notice(broker, 'FIFO', 20_000)
    assert.equal(noticed(), undefined)
    set(broker, 'FIFO', 'sqs.delay.seconds', 0)
    assert.equal(noticed().ext.hasMsg, 'true', 'a change also applies to the waiting messages')
    assert.equal(attempts(receive(broker)), 'b0:1')
  })
}

test('an older handle of a standard queue changes the visibility until the delete', (t) => {
  const broker = queue(t, 'a0 b0')
  const handles = []
  for (let attempt = 1; attempt <= 3; attempt++) {
    const [a, b] = receive(broker)
    assert.equal(attempts([a, b]), `a0:${attempt} b0:${attempt}`)
    handles.push(b)
    if (attempt < 3) broker.advance(TIMEOUT_MS)
    else assert.equal(remove(broker, a), OK)
  }
  assert.equal(extend(broker, handles[0], 60_000), OK)
  broker.advance(TIMEOUT_MS)
  assert.deepEqual(receive(broker), [])
  assert.equal(extend(broker, handles[1], 0), OK)
  const [last] = receive(broker)
  assert.equal(attempts([last]), 'b0:4')
  assert.equal(remove(broker, last), OK)
  assert.deepEqual(
    handles.map((one) => extend(broker, one, 0)),
    [INVALID, INVALID, INVALID],
  )
})

test('the messages of a call are stored in order, and each once', (t) => {
  const broker = queue(t, '', 'FIFO')
  const call = (...bodies) => {
    const messages = bodies.map((body) => messageOf(body, { deduplicationId: body }))
    const posted = post(broker, 'SendMessage', { messages })
    return () => posted()[0].entries.map((one) => one.offset)
  }
  const calls = [call('a0', 'a1'), call('a1', 'a2', 'a0', 'a3')]
  assert.deepEqual(
    calls.map((one) => one()),
    [
      [0, 1],
      [1, 2, 0, 3],
    ],
  )
  assert.equal(attempts(receive(broker)), 'a0:1 a1:1 a2:1 a3:1')
})
