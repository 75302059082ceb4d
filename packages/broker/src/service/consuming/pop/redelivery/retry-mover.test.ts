import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, RequestCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { acknowledging, at, call, receiving } from '../../../grpc/grpc-client-fake.ts'
import { refreshLag } from '../../backlog/consumer-lag.ts'
import { consumerGroupLag } from '../../backlog/consumer-lag-fake.ts'
import { SWITCHED_AFTER_MS } from '../../groups/members/recent-readers.ts'
import { OFFSETS_FLUSH_MS } from '../../groups/offsets/offsets.ts'
import { commit, must, produce, statusOf } from '../../timeline/timeline-client-fake.ts'
import { ack, pop, popLeader, poppedIn, popRequest, texts } from '../pop-client-fake.ts'

const RETRY = '%RETRY%G'
const LONG = { invisibleTime: '3600000' }
const ORDERED = { order: 'true', ...LONG }

function leader(t, group = {}, settings = {}) {
  const broker = popLeader(t, settings, 1)
  change(broker, { kind: 'topic', config: defaultTopicConfig('U', 1) })
  change(broker, { kind: 'group', config: { ...defaultConsumerGroupConfig('G'), ...group } })
  return broker
}

function change(broker, record) {
  broker.agent.context.changes.propose(record, () => {})
  broker.run()
}

/** Pulls from the committed offset, and commits. */
function consume(broker, topic, queueId = 0, consumerGroup = 'G') {
  const from = Math.max(0, broker.agent.context.offsets.query(topic, consumerGroup, queueId))
  const { body, ext } = broker.request({
    code: RequestCode.PULL_MESSAGE,
    ext: {
      ...{ consumerGroup, topic, queueId: `${queueId}`, queueOffset: `${from}`, maxMsgNums: '32' },
      ...{ sysFlag: '4', commitOffset: '0', suspendTimeoutMillis: '0' },
      ...{ subscription: '*', subVersion: '0' },
    },
  })
  const found = []
  for (let start = 0; start < body.length; start += body.readInt32BE(start)) {
    found.push(decodeMessage(body, start))
  }
  commit(broker, consumerGroup, Number(ext.nextBeginOffset), { topic, queueId })
  return found
}

/** As a push consumer of T reports them: body, topic and retry count. */
function push(broker) {
  return [...consume(broker, 'T'), ...consume(broker, RETRY)].map(
    ({ body, topic, properties, reconsumeTimes }) =>
      `${body} ${properties.get('RETRY_TOPIC') ?? topic} ${reconsumeTimes}`,
  )
}

/** The same for a POP consumer that acknowledges. */
function popAll(broker, more = {}) {
  return pop(broker, more).map((one) => {
    assert.equal(ack(broker, one), 0)
    return `${one.text} ${one.message.topic} ${one.message.reconsumeTimes}`
  })
}

/** A pull consumer fails a new message. Level 3 is 10 s, level 6 is 2 min. */
function fail(broker, body, topic = 'T', delayLevel = 3, group = 'G') {
  produce(broker, body, {}, { b: topic })
  const [message] = consume(broker, topic, 0, group)
  const back = { offset: message.physicalOffset, group, delayLevel }
  must(broker, RequestCode.CONSUMER_SEND_MSG_BACK, back)
  return message
}

/** Runs a consumer every 5 s, and returns what it got. */
function during(broker, durationMs, poll) {
  const got = []
  for (let leftMs = durationMs; leftMs > 0; leftMs -= 5_000) {
    got.push(...poll())
    broker.advance(5_000)
  }
  return got.sort()
}

function lagOf(broker) {
  assert.ok(refreshLag(broker.agent.context))
  return consumerGroupLag(broker.agent.context, 'G').messages
}

function failOver(broker, term) {
  broker.follow(term)
  broker.lead(term + 1)
}

function subscribeWithoutRetries(broker) {
  const consumer = { groupName: 'G', subscriptionDataSet: [{ topic: 'T' }, { topic: 'U' }] }
  const body = JSON.stringify({ clientID: 'client', consumerDataSet: [consumer] })
  must(broker, RequestCode.HEART_BEAT, {}, body)
}

for (const enableRetryTopicV2 of [false, true]) {
  test(`due and delayed retries follow a change to POP, each to its topic, V2 ${enableRetryTopicV2}`, (t) => {
    const broker = leader(t, { retryQueueNums: 3 }, { enableRetryTopicV2 })
    const first = fail(broker, 'a')
    for (const body of ['b', 'c']) fail(broker, body, 'U')
    fail(broker, 'late', 'T', 6)
    subscribeWithoutRetries(broker)
    assert.equal(lagOf(broker), 4)
    const ofT = () => popAll(broker)
    assert.deepEqual(during(broker, 30_000, ofT), ['a T 1'])
    assert.equal(lagOf(broker), 3)
    assert.equal(statusOf(broker, first, 'G'), 'ACKNOWLEDGED')
    assert.deepEqual(popAll(broker, { topic: 'U' }), ['b U 1', 'c U 1'])
    failOver(broker, 2)
    subscribeWithoutRetries(broker)
    assert.deepEqual(during(broker, 110_000, ofT), ['late T 1'])
    assert.equal(lagOf(broker), 0)
  })
}

test('timed-out and open pops follow a change to pull, for the topics that are pulled', (t) => {
  const broker = leader(t)
  produce(broker, 'other', {}, { b: 'U' })
  pop(broker, { topic: 'U' })
  produce(broker, 'due')
  pop(broker)
  produce(broker, 'open')
  pop(broker, { invisibleTime: '60000' })
  const pulls = () => push(broker)
  assert.deepEqual(during(broker, 30_000, pulls), ['due T 1'])
  assert.equal(lagOf(broker), 2)
  failOver(broker, 2)
  assert.deepEqual(during(broker, 45_000, pulls), ['open T 1'])
  assert.deepEqual(popAll(broker, { topic: 'U' }), ['other U 1'])
  assert.equal(lagOf(broker), 0)
})

test('a retry that nobody takes moves with every change, and arrives once', (t) => {
  const broker = leader(t)
  fail(broker, 'a')
  const { queues } = broker.store
  for (let round = 1; round <= 3; round++) {
    during(broker, 25_000, () => pop(broker, { topic: 'U' }))
    assert.equal(queues.maxOffset('%RETRY%G_T', 0), round)
    assert.equal(lagOf(broker), 1)
    for (const topic of ['T', RETRY]) consume(broker, topic)
    broker.advance(1_000)
    assert.equal(queues.maxOffset(RETRY, 0), round + 1)
    assert.equal(lagOf(broker), 1)
  }
  assert.deepEqual(push(broker), ['a T 1'])
})

test('nothing moves while both kinds read, or after both have stopped', (t) => {
  const broker = leader(t)
  produce(broker, 'popped')
  pop(broker, { invisibleTime: '40000' })
  fail(broker, 'pulled')
  // A consumer that is busy with its retries only commits.
  during(broker, 35_000, () => {
    commit(broker, 'G', 0, { topic: RETRY })
    commit(broker, 'G', 2)
    return pop(broker)
  })
  during(broker, 300_000, () => [])
  assert.deepEqual(popAll(broker), ['popped T 1'])
  assert.deepEqual(push(broker), ['pulled T 1'])
})

test('nothing moves when a consumer of both kinds pops first after a pause', (t) => {
  const broker = leader(t)
  fail(broker, 'pulled')
  during(broker, 20_000, () => [])
  broker.advance(900)
  for (let step = 0; step < 3; step++) {
    assert.deepEqual(pop(broker), [])
    broker.advance(100)
  }
  assert.deepEqual(push(broker), ['pulled T 1'])
})

test('a long poll gets a backlog that is larger than one move', (t) => {
  const broker = leader(t)
  for (let count = 0; count < 100; count++) fail(broker, `${count}`, 'T', 6)
  broker.advance(120_000)
  broker.makeCold()
  const opaque = broker.post(popRequest({ pollTime: '20000', ...LONG }))
  broker.run()
  broker.advance(1_000)
  const got = poppedIn(broker.responseFor(opaque))
  assert.ok(got.length > 0)
  for (let count = 0; count < 4; count++) got.push(...pop(broker, LONG))
  assert.equal(new Set(texts(got)).size, 100)
  assert.equal(got.length, 100)
})

test('a retry stays until its copy has committed', (t) => {
  const broker = leader(t)
  fail(broker, 'a')
  const { appendAsOne } = broker.port
  let rejected = 0
  broker.port.appendAsOne = (slot, bytes, onDone) => {
    if (decodeMessage(bytes, 0).topic !== '%RETRY%G_T') {
      return appendAsOne.call(broker.port, slot, bytes, onDone)
    }
    rejected += 1
    onDone({ ok: false, code: 'DISK_FULL' })
    return true
  }
  const pops = () => popAll(broker)
  assert.deepEqual(during(broker, 30_000, pops), [])
  assert.ok(rejected > 0)
  broker.port.appendAsOne = appendAsOne
  broker.restart(false)
  broker.lead(2)
  assert.deepEqual(during(broker, 30_000, pops), ['a T 1'])
})

test('a retry of a deleted topic becomes a dead letter, and blocks no other', (t) => {
  const broker = leader(t)
  fail(broker, 'orphan', 'U')
  fail(broker, 'a')
  must(broker, RequestCode.DELETE_TOPIC_IN_BROKER, { topic: 'U' })
  const pops = () => popAll(broker)
  assert.deepEqual(during(broker, 30_000, pops), ['a T 1'])
  const letters = consume(broker, '%DLQ%G')
  assert.deepEqual(
    letters.map(({ body, properties }) => `${body} ${properties.get('RETRY_TOPIC')}`),
    ['orphan U'],
  )
  assert.equal(broker.agent.context.topics.get('%RETRY%G_U'), undefined)
})

test('the retries of a consumer group with a similar name stay where they are', (t) => {
  const broker = leader(t)
  produce(broker, 'own')
  pop(broker)
  broker.advance(11_000)
  change(broker, { kind: 'group', config: defaultConsumerGroupConfig('G_T') })
  fail(broker, 'foreign', 'U', 3, 'G_T')
  const pulls = () => push(broker)
  assert.deepEqual(during(broker, 30_000, pulls), ['own T 1'])
  const bodies = consume(broker, '%RETRY%G_T', 0, 'G_T').map(({ body }) => `${body}`)
  assert.deepEqual(bodies, ['foreign'])
})

test('ordered pops get the retries from before, and repeat them in place', (t) => {
  const broker = leader(t)
  produce(broker, 'popped')
  pop(broker)
  fail(broker, 'pulled')
  broker.advance(SWITCHED_AFTER_MS)
  const [first] = pop(broker, { order: 'true' })
  assert.equal(first.text, 'popped')
  broker.advance(1_000)
  assert.deepEqual(pop(broker, ORDERED), [])
  broker.advance(OFFSETS_FLUSH_MS)
  failOver(broker, 2)
  const opaque = broker.post(popRequest({ ...ORDERED, queueId: '0', pollTime: '20000' }))
  broker.run()
  broker.advance(10_000)
  const again = poppedIn(broker.responseFor(opaque))
  assert.deepEqual(
    again.map(({ text, message }) => `${text} ${message.topic} ${message.reconsumeTimes}`),
    ['popped T 2', 'pulled T 1'],
  )
  for (const one of again) assert.equal(ack(broker, one), 0)
  assert.equal(lagOf(broker), 0)
})

test('pull consumers take over the messages of an open ordered pop', (t) => {
  const broker = leader(t)
  produce(broker, 'a')
  pop(broker, ORDERED)
  assert.deepEqual(push(broker), ['a T 0'])
  assert.equal(lagOf(broker), 0)
  failOver(broker, 2)
  assert.equal(lagOf(broker), 0)
  produce(broker, 'b')
  assert.deepEqual(popAll(broker, ORDERED), ['b T 0'])
})

for (const consumeMessageOrderly of [false, true]) {
  test(`a gRPC consumer gets the retry under its topic, orderly ${consumeMessageOrderly}`, (t) => {
    const broker = leader(t, { consumeMessageOrderly })
    fail(broker, 'a')
    broker.advance(SWITCHED_AFTER_MS)
    pop(broker)
    broker.advance(1_000)
    const message = call(broker, 'ReceiveMessage', receiving()).find((one) => one.has(2))
    const [body, topic, attempt] = [at(message, 2, 4), at(message, 2, 1, 2), at(message, 2, 3, 16)]
    assert.deepEqual([body, topic, attempt], ['a', 'T', 2])
    call(broker, 'AckMessage', acknowledging([at(message, 2, 3, 12)]))
    assert.equal(lagOf(broker), 0)
  })
}
