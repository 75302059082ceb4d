import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, RequestCode, ResponseCode } from '@ringledger/protocol'
import { Tenants } from '../../access/tenants-fake.ts'
import { readStoredMessage } from '../../common/messages/read-message.ts'
import { reviveTopicOf } from '../groups/revive-queue.ts'
import { ack, pop, popLeader } from '../pop/pop-client-fake.ts'
import { encodeDone } from '../pop/records/revive-records.ts'
import { WINDOW_RECORDS } from './pop-history.ts'
import {
  commit,
  must,
  produce,
  statusOf,
  subscribe,
  timelineFields,
  timelineOf,
} from './timeline-client-fake.ts'

const { QUERY_MESSAGE_TIMELINE, QUERY_HELD_MESSAGES } = RequestCode
const kindsOf = (broker, message) => timelineOf(broker, message).events.map(({ kind }) => kind)

function reset(broker, group, offset) {
  const ext = { topic: 'T', group, timestamp: 0, isForce: 'true', queueId: 0, offset }
  must(broker, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext)
  broker.agent.context.offsets.takeReset('T', group, 0)
}

test('a consumer offset that began after a message, or was reset over it, proves nothing', (t) => {
  const broker = popLeader(t)
  const messages = ['a', 'b', 'c', 'd'].map((name) => produce(broker, name))
  const statuses = () => messages.map((message) => statusOf(broker, message, 'G'))
  subscribe(broker, 'G', '*')
  commit(broker, 'G', 1)
  commit(broker, 'G', 2)
  reset(broker, 'G', 3)
  assert.deepEqual(statuses(), ['BEFORE_KNOWN_OFFSETS', 'CONSUMED', 'OFFSET_RESET', 'WAITING'])
  reset(broker, 'G', 0)
  assert.deepEqual(statuses(), Array(4).fill('WAITING'))
  commit(broker, 'G', 3)
  assert.deepEqual(statuses(), ['CONSUMED', 'CONSUMED', 'CONSUMED', 'WAITING'])
  broker.restart(true)
  subscribe(broker.lead(2), 'G', '*')
  commit(broker, 'G', 4)
  assert.deepEqual(statuses(), [...Array(3).fill('BEFORE_KNOWN_OFFSETS'), 'CONSUMED'])
})

test('the first consumer offset counts, although the next one replaces it before it is written', (t) => {
  const broker = popLeader(t)
  const message = produce(broker, 'a')
  subscribe(broker, 'G', '*')
  must(broker, RequestCode.QUERY_CONSUMER_OFFSET, { consumerGroup: 'G', topic: 'T', queueId: 0 })
  commit(broker, 'G', 1)
  assert.equal(statusOf(broker, message, 'G'), 'CONSUMED')
})

test('a filter counts after its consumers have left, unless it has changed or was never seen', (t) => {
  const broker = popLeader(t)
  const old = produce(broker, 'old', { TAGS: 'A' })
  subscribe(broker, 'G', 'B')
  subscribe(broker, 'All', '*', { messageModel: 'BROADCASTING' })
  assert.equal(statusOf(broker, old, 'All'), 'BROADCASTING')
  must(broker, 200, {}, JSON.stringify({ groupName: 'Silent' }))
  for (const offset of [0, 1]) for (const group of ['G', 'Silent']) commit(broker, group, offset)
  broker.disconnect(1)
  broker.connect(1)
  assert.equal(statusOf(broker, old, 'G'), 'FILTERED')
  assert.equal(statusOf(broker, old, 'Silent'), 'NO_SUBSCRIPTION')
  subscribe(broker, 'G', 'A')
  broker.advance(1_000)
  const recent = produce(broker, 'recent', { TAGS: 'A' })
  commit(broker, 'G', 2)
  assert.equal(statusOf(broker, old, 'G'), 'FILTER_CHANGED')
  assert.equal(statusOf(broker, recent, 'G'), 'CONSUMED')
})

test('a purged message is not consumed, and a deleted retry topic leaves the outcome unknown', (t) => {
  const broker = popLeader(t)
  const message = produce(broker, 'a')
  subscribe(broker, 'Pull', '*')
  commit(broker, 'Pull', 0)
  pop(broker)
  broker.advance(11_000)
  assert.equal(statusOf(broker, message, 'G'), 'RETRY_PENDING')
  must(broker, RequestCode.DELETE_TOPIC_IN_BROKER, { topic: '%RETRY%G_T' })
  assert.equal(statusOf(broker, message, 'G'), 'REMOVED')
  must(broker, RequestCode.PURGE_TOPIC, { topic: 'T' })
  assert.equal(statusOf(broker, message, 'Pull'), 'PURGED')
  commit(broker, 'Pull', 1)
  assert.equal(statusOf(broker, message, 'Pull'), 'TOPIC_PURGED')
})

test('a discarded dead letter is distinguished from those that remain, also after a restart', (t) => {
  const broker = popLeader(t)
  const messages = ['a', 'b', 'c'].map((name) => produce(broker, name))
  for (const [at, popped] of pop(broker).entries()) {
    must(broker, 36, { offset: messages[at].physicalOffset, group: 'G', delayLevel: -1 })
    ack(broker, popped)
  }
  must(broker, RequestCode.DISCARD_DEAD_LETTERS, { group: 'G', queueId: 0 }, '{"ranges":[[1,2]]}')
  const statuses = () => messages.map((message) => statusOf(broker, message, 'G'))
  broker.advance(250)
  assert.deepEqual(statuses(), ['DEAD_LETTERED', 'DISCARDED', 'DEAD_LETTERED'])
  broker.restart(false)
  broker.lead(2)
  assert.deepEqual(statuses(), ['DEAD_LETTERED', 'DISCARDED', 'DEAD_LETTERED'])
})

test('a pop whose message an earlier leader had deleted at its timeout is not acknowledged', (t) => {
  const broker = popLeader(t)
  const [lost, acknowledged] = ['a', 'b'].map((name) => produce(broker, name))
  const [, second] = pop(broker)
  ack(broker, second)
  const queue = broker.store.queues.find('T', 0)
  const read = t.mock.method(queue, 'unitAt', () => false)
  broker.advance(11_000)
  read.mock.restore()
  assert.equal(statusOf(broker, lost, 'G'), 'REMOVED')
  assert.deepEqual(kindsOf(broker, lost), ['SENT', 'STORED', 'POPPED'])
  assert.equal(statusOf(broker, acknowledged, 'G'), 'ACKNOWLEDGED')
})

test('a message that an earlier leader had deleted before its first pop is not consumed', (t) => {
  const broker = popLeader(t)
  produce(broker, 'before')
  ack(broker, pop(broker)[0])
  const lost = produce(broker, 'lost')
  broker.agent.context.offsets.update('T', 'G', 0, 2, broker.clock.monotonicMs())
  broker.advance(1_000)
  assert.equal(statusOf(broker, lost, 'G'), 'NOT_POPPED')
})

test('a consumer offset does not decide in place of a corrupt pop record', (t) => {
  const broker = popLeader(t)
  const message = produce(broker, 'a')
  ack(broker, pop(broker)[0])
  broker.advance(5_000)
  const { reader, queues } = broker.store
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  queues.find(reviveTopicOf(broker.agent.context), 0).unitAt(0, unit)
  const read = reader.read.bind(reader)
  reader.read = (offset, ...rest) => offset !== unit.physicalOffset && read(offset, ...rest)
  assert.equal(statusOf(broker, message, 'G'), 'UNREADABLE')
})

test('a message whose only copy is corrupt is unreadable, not absent', (t) => {
  const broker = popLeader(t)
  const message = produce(broker, 'a')
  const { reader } = broker.store
  reader.read = () => false
  reader.indexed = (physicalOffset) => ({ physicalOffset, read: () => undefined })
  assert.deepEqual(timelineOf(broker, message).message, { status: 'UNKNOWN', reason: 'UNREADABLE' })
})

test('a timeline that lacks a corrupt copy of its message says so', (t) => {
  const broker = popLeader(t)
  produce(broker, 'a')
  const message = produce(broker, 'a')
  assert.deepEqual(timelineOf(broker, message).message, { status: 'STORED' })
  const { reader, queues } = broker.store
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  queues.find('T', 0).unitAt(0, unit)
  const indexed = reader.indexed.bind(reader)
  reader.indexed = (physicalOffset) =>
    physicalOffset === unit.physicalOffset
      ? { physicalOffset, read: () => undefined }
      : indexed(physicalOffset)
  assert.deepEqual(timelineOf(broker, message).message, { status: 'STORED', reason: 'UNREADABLE' })
})

test('another message with the same unique key has its own timeline', (t) => {
  const broker = popLeader(t)
  const first = produce(broker, 'a')
  const other = produce(broker, 'b', { UNIQ_KEY: 'a' })
  const [popped] = pop(broker)
  ack(broker, popped)
  broker.advance(11_000)
  assert.equal(statusOf(broker, first, 'G'), 'ACKNOWLEDGED')
  assert.deepEqual(kindsOf(broker, other), ['SENT', 'STORED', 'POPPED', 'REQUEUED'])
})

test('a dead letter that was resent and then acknowledged shows both', (t) => {
  const broker = popLeader(t)
  const message = produce(broker, 'a')
  const [popped] = pop(broker)
  must(broker, 36, { offset: message.physicalOffset, group: 'G', delayLevel: -1 })
  ack(broker, popped)
  const batch = JSON.stringify({ ranges: [[0, 1]] })
  must(
    broker,
    RequestCode.RESEND_DEAD_LETTERS,
    { consumerGroup: 'G', group: 'G', queueId: 0 },
    batch,
  )
  broker.advance(250)
  assert.equal(statusOf(broker, message, 'G'), 'RETRY_PENDING')
  ack(broker, pop(broker)[0])
  assert.equal(statusOf(broker, message, 'G'), 'ACKNOWLEDGED')
  const ofGroup = ['POPPED', 'DEAD_LETTERED', 'REQUEUED', 'POPPED', 'ACKNOWLEDGED']
  assert.deepEqual(kindsOf(broker, message), ['SENT', 'STORED', ...ofGroup])
})

test('an abandoned transaction is not shown as rolled back', (t) => {
  const broker = popLeader(t)
  const half = produce(broker, 'a', { TRAN_MSG: 'true', PGROUP: 'P' }, { f: 4 })
  broker.request({ code: RequestCode.ABANDON_TRANSACTIONS, ext: { producerGroup: 'P' } })
  assert.equal(timelineOf(broker, half).message.status, 'ABANDONED')
  assert.deepEqual(kindsOf(broker, half), ['SENT', 'PREPARED', 'ABANDONED'])
})

test('a message that times out between any two duties of a search is never shown as acknowledged', (t) => {
  const broker = popLeader(t, { channelExpiredTimeout: 1e6 })
  for (let number = 0; number < 40; number++) subscribe(broker, `Other${number}`, '*')
  const statuses = new Set()
  for (let duties = 0; duties < 12; duties++) {
    const message = produce(broker, `m${duties}`)
    pop(broker)
    broker.advance(9_900)
    const opaque = broker.post({ code: QUERY_MESSAGE_TIMELINE, ext: timelineFields(message) })
    for (let duty = 0; duty < duties; duty++) broker.agent.duty()
    broker.advance(200)
    const { groups } = JSON.parse(String(broker.responseFor(opaque).body))
    const { status, reason } = groups.find(({ group }) => group === 'G')
    statuses.add(reason ?? status)
    for (const popped of pop(broker)) ack(broker, popped)
  }
  assert.deepEqual([...statuses].sort(), ['IN_FLIGHT', 'RETRY_PENDING'])
})

test('the search for a pop is bounded and sliced, and then the consumer offset decides', (t) => {
  const broker = popLeader(t)
  pop(broker)
  const message = produce(broker, 'a')
  const { context } = broker.agent
  const slot = context.topics.slotOf(reviveTopicOf(context), 0)
  for (let number = 0; number < WINDOW_RECORDS + 200; number++) {
    broker.port.append(slot, encodeDone(context, []), () => {})
    if (number % 500 === 0) broker.run()
  }
  ack(broker, pop(broker)[0])
  broker.advance(250)
  const opaque = broker.post({ code: QUERY_MESSAGE_TIMELINE, ext: timelineFields(message) })
  let duties = 0
  while (broker.agent.duty()) duties += 1
  assert.ok(duties >= WINDOW_RECORDS / 250, `${duties} duties`)
  const { groups, events } = JSON.parse(String(broker.responseFor(opaque).body))
  assert.deepEqual([groups[0].status, events.length], ['CONSUMED', 2])
})

test('a follower builds no timeline, and a malformed id is rejected', (t) => {
  const broker = popLeader(t)
  const ext = timelineFields(produce(broker, 'a'))
  const malformed = broker.request({
    code: QUERY_MESSAGE_TIMELINE,
    ext: { ...ext, offsetMsgId: 'x' },
  })
  assert.equal(malformed.code, ResponseCode.SYSTEM_ERROR)
  assert.deepEqual(
    broker.logLines.filter((line) => line.includes('request failed')),
    [],
  )
  broker.follow(2)
  const { code } = broker.request({ code: QUERY_MESSAGE_TIMELINE, ext })
  assert.equal(code, ResponseCode.SERVICE_NOT_AVAILABLE)
})

test('timer, delayed and half messages are found by key, only in their own topic', (t) => {
  const broker = popLeader(t)
  const key = { KEYS: 'other key' }
  produce(broker, 'timer', { ...key, TIMER_DELAY_SEC: '600' })
  produce(broker, 'delayed', { ...key, DELAY: '9' })
  produce(broker, 'half', { ...key, TRAN_MSG: 'true' }, { f: 4 })
  produce(broker, 'plain', key)
  produce(broker, 'elsewhere', { ...key, DELAY: '9' }, { b: 'U' })
  const ext = { topic: 'T', key: 'key', maxNum: 8, beginTimestamp: 0, endTimestamp: 2 ** 50 }
  const { body } = must(broker, QUERY_HELD_MESSAGES, ext)
  const found = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    found.push(String(decodeMessage(body, at).body))
  }
  assert.deepEqual(found, ['half', 'delayed', 'timer'])
})

test("a user sees neither other users' messages nor their consumer groups", (t) => {
  const world = new Tenants(true)
  t.after(() => world.close())
  const { broker } = world
  const storedAt = (offset) => decodeMessage(readStoredMessage(broker, Number(offset)), 0)
  const timeline = (message, more = {}) => {
    const ext = { ...timelineFields(message, 'Own'), otherGroups: 'VaultGroup', ...more }
    return JSON.parse(String(world.must('shop', QUERY_MESSAGE_TIMELINE, ext).body))
  }
  const own = storedAt(world.own.physicalOffset)
  for (const group of ['OwnGroup', 'VaultGroup']) {
    broker.agent.context.offsets.update('Own', group, 0, 0, 0)
  }
  broker.advance(250)
  const { groups, hasHiddenGroups } = timeline(own)
  assert.deepEqual([groups.map(({ group }) => group), hasHiddenGroups], [['OwnGroup'], true])
  assert.deepEqual(timeline(own, { consumerGroup: 'VaultGroup' }).groups, [])
  for (const { physicalOffset } of [world.plain, world.timer, world.half]) {
    const foreign = storedAt(physicalOffset)
    const { message, events } = timeline(foreign)
    assert.deepEqual([message, events], [undefined, []])
    const { code } = world.ask('shop', QUERY_MESSAGE_TIMELINE, timelineFields(foreign, 'Vault'))
    assert.equal(code, ResponseCode.NO_PERMISSION)
  }
})

test('a filter says nothing about the messages that were passed before this replica saw it', (t) => {
  const broker = popLeader(t)
  const messages = ['a', 'b'].map((name) => produce(broker, name, { TAGS: 'A' }))
  must(broker, 200, {}, JSON.stringify({ groupName: 'G' }))
  // As a follower that gets no heartbeats applies them.
  for (const offset of [0, 1]) commit(broker, 'G', offset)
  subscribe(broker, 'G', 'A')
  commit(broker, 'G', 2)
  assert.deepEqual(
    messages.map((message) => statusOf(broker, message, 'G')),
    ['NO_SUBSCRIPTION', 'CONSUMED'],
  )
})
