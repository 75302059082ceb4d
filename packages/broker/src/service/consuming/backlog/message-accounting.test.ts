import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import type { TestBroker } from '../../broker-agent-fake.ts'
import * as lite from '../lite/lite-client-fake.ts'
import { ack, pop, popLeader } from '../pop/pop-client-fake.ts'
import { commit, must, produce, subscribe } from '../timeline/timeline-client-fake.ts'

const HOUR_MS = 3_600_000
const NOTHING = { waiting: 0, stranded: [], expired: 0, skipped: 0 }
let sent = 0

function send(broker: TestBroker, count: number, queueId = 0) {
  return Array.from({ length: count }, () => produce(broker, `m${sent++}`, {}, { e: queueId }))
}

function accountOf(broker: TestBroker, topic = 'T', consumerGroup = 'G') {
  const { body } = must(broker, Code.GET_MESSAGE_ACCOUNTING, { consumerGroup })
  return JSON.parse(String(body)).topics.find((one) => one.topic === topic)
}

function assertCounts(broker: TestBroker, expected: object, topic = 'T', group = 'G'): void {
  const { waiting, stranded, expired, skipped } = accountOf(broker, topic, group)
  assert.deepEqual({ waiting, stranded, expired, skipped }, { ...NOTHING, ...expected })
}

function apply(broker: TestBroker, record): void {
  assert.equal(broker.agent.context.changes.propose(record, assert.ifError), undefined)
  broker.run()
}

function setTopic(broker: TestBroker, fields: object, name = 'T'): void {
  const known = broker.store.state.topics.get(name) ?? defaultTopicConfig(name, 1)
  apply(broker, { kind: 'topic', config: { ...known, ...fields } })
}

function setGroup(broker: TestBroker, fields: object, name = 'G'): void {
  apply(broker, { kind: 'group', config: { ...defaultConsumerGroupConfig(name), ...fields } })
}

/** The consumer group G has offset 0 in queue 0 of T, which has two queues. */
function leader(t, settings = {}): TestBroker {
  const broker = popLeader(t, settings)
  setGroup(broker, {})
  commit(broker, 'G', 0)
  return broker
}

function deleteLog(broker: TestBroker): void {
  broker.store.logFirstPosition = broker.store.dispatchedPosition
  broker.run()
}

function scrape(broker: TestBroker): string[] {
  broker.metricPieces.length = 0
  broker.agent.metrics.request(100)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  return (text.match(/(?<=^ringledger_consumer_).*/gm) ?? []).sort()
}

function failOver(broker: TestBroker): void {
  const term = broker.agent.context.role.term + 1
  broker.follow(term)
  broker.lead(term + 1)
}

function reset(broker: TestBroker, fields: object = {}, group = 'G'): string | undefined {
  const ext = { topic: 'T', group, timestamp: -1, ...fields }
  return must(broker, Code.INVOKE_BROKER_TO_RESET_OFFSET, ext).ext.skipped
}

test('messages beyond the read queues are stranded until those are readable', (t) => {
  const broker = leader(t)
  setTopic(broker, { writeQueueNums: 6 })
  send(broker, 2)
  send(broker, 3, 4)
  const stranded = [{ reason: 'QUEUE_NOT_READABLE', messages: 3, readQueueNums: 5 }]
  assertCounts(broker, { waiting: 2, stranded })
  setTopic(broker, { writeQueueNums: 2 })
  assertCounts(broker, { waiting: 2, stranded })
  setTopic(broker, { readQueueNums: 5 })
  assertCounts(broker, { waiting: 5 })
})

test('a stranded message has one reason, the first that applies', (t) => {
  const broker = leader(t)
  send(broker, 3, 1)
  const assertReason = (reason: string) =>
    assertCounts(broker, { stranded: [{ reason, messages: 3 }] })
  setTopic(broker, { readQueueNums: 1, perm: 2 })
  assertReason('TOPIC_NOT_READABLE')
  setGroup(broker, { consumeEnable: false })
  assertReason('CONSUMPTION_DISABLED')
  const writeOnly = leader(t, { brokerPermission: 2 })
  setGroup(writeOnly, { consumeEnable: false })
  send(writeOnly, 1)
  assertCounts(writeOnly, { stranded: [{ reason: 'BROKER_NOT_READABLE', messages: 1 }] })
})

test('an open pop of a removed queue still waits, because it returns as a retry', (t) => {
  const broker = leader(t)
  send(broker, 3, 1)
  assert.equal(pop(broker, { maxMsgNums: '2' }).length, 2)
  setTopic(broker, { readQueueNums: 1 })
  const stranded = [{ reason: 'QUEUE_NOT_READABLE', messages: 1, readQueueNums: 2 }]
  assertCounts(broker, { waiting: 2, stranded })
  broker.advance(11_000)
  assertCounts(broker, { waiting: 2, stranded })
  // Pops ignore the permission of their retry topic.
  setTopic(broker, { perm: 2 }, '%RETRY%G_T')
  assertCounts(broker, { waiting: 2, stranded })
  for (const popped of pop(broker)) assert.equal(ack(broker, popped), 0)
  assertCounts(broker, { stranded })
})

test('POP retries are stranded with their topic, but not by a change to orderly consumption', (t) => {
  const broker = leader(t)
  send(broker, 2)
  pop(broker)
  broker.advance(11_000)
  setGroup(broker, { consumeMessageOrderly: true })
  assertCounts(broker, { waiting: 2 })
  setTopic(broker, { perm: 2 })
  assertCounts(broker, { stranded: [{ reason: 'TOPIC_NOT_READABLE', messages: 2 }] })
  setTopic(broker, { perm: 6 })
  for (const popped of pop(broker, { order: 'true' })) assert.equal(ack(broker, popped), 0)
  assertCounts(broker, {})
})

test('a retry that was sent back is stranded in a closed retry topic, also before it is due', (t) => {
  const broker = leader(t)
  const [{ physicalOffset: offset }] = send(broker, 1)
  must(broker, Code.CONSUMER_SEND_MSG_BACK, { offset, group: 'G', delayLevel: 0 })
  assertCounts(broker, { waiting: 1 }, '%RETRY%G')
  setTopic(broker, { perm: 2 }, '%RETRY%G')
  const stranded = [{ reason: 'TOPIC_NOT_READABLE', messages: 1 }]
  assertCounts(broker, { stranded }, '%RETRY%G')
  broker.advance(11_000)
  assertCounts(broker, { stranded }, '%RETRY%G')
  deleteLog(broker)
  assertCounts(broker, { expired: 1 }, '%RETRY%G')
})

test('expired messages are counted once, whatever the consumer commits afterwards', (t) => {
  const broker = leader(t)
  send(broker, 10)
  send(broker, 4, 1)
  commit(broker, 'G', 3)
  deleteLog(broker)
  send(broker, 2)
  for (const offset of [3, 1, 5, 10, 2, 10]) {
    commit(broker, 'G', offset)
    assertCounts(broker, { waiting: 2, expired: 7 + 4 })
  }
  commit(broker, 'G', 12)
  deleteLog(broker)
  commit(broker, 'G', 0)
  assertCounts(broker, { expired: 11 })
})

test('the counts survive a failover and a restart, and end with the topic or the offsets', (t) => {
  for (const deletion of [
    { kind: 'deleteTopic', topic: 'T' },
    { kind: 'deleteGroup', group: 'G', cleanOffset: true },
  ]) {
    const broker = leader(t)
    setTopic(broker, { attributes: { 'retention.time': '1h' } })
    send(broker, 4)
    broker.advance(2 * HOUR_MS)
    send(broker, 3)
    assert.equal(reset(broker), '3')
    const counts = { expired: 4, skipped: 3 }
    assertCounts(broker, counts)
    failOver(broker)
    assertCounts(broker, counts)
    for (const isClean of [false, true]) {
      broker.restart(isClean)
      broker.lead(isClean ? 9 : 8)
      assertCounts(broker, counts)
    }
    const offsets = String(must(broker, Code.GET_ALL_CONSUMER_OFFSET, {}).body)
    assert.doesNotMatch(offsets, /\b[1-5]000000\b/)
    apply(broker, deletion)
    setTopic(broker, {})
    setGroup(broker, {})
    commit(broker, 'G', broker.store.queues.maxOffset('T', 0))
    assertCounts(broker, {})
  }
})

test('a failover that loses the offset behind a gap loses its count too', (t) => {
  const broker = leader(t)
  send(broker, 5)
  deleteLog(broker)
  const { offsets, clock } = broker.agent.context
  offsets.update('T', 'G', 0, 5, clock.monotonicMs())
  assertCounts(broker, { expired: 5 })
  failOver(broker)
  assert.equal(offsets.query('T', 'G', 0), 0)
  assertCounts(broker, { expired: 5 })
})

test('messages that a longer retention period reveals wait again', (t) => {
  const broker = leader(t)
  setTopic(broker, { attributes: { 'retention.time': '1h' } })
  send(broker, 4)
  broker.advance(2 * HOUR_MS)
  assertCounts(broker, { expired: 4 })
  setTopic(broker, { attributes: {} })
  assertCounts(broker, { waiting: 4 })
})

test('a new consumer group has not missed what was gone before its first offset', (t) => {
  const broker = leader(t)
  send(broker, 5)
  send(broker, 5, 1)
  deleteLog(broker)
  send(broker, 2, 1)
  for (const group of ['New', 'Reset', 'Clone'])
    setGroup(broker, { consumeBroadcastEnable: false }, group)
  commit(broker, 'New', 0)
  assertCounts(broker, { waiting: 2 }, 'T', 'New')
  assert.equal(reset(broker, {}, 'Reset'), '0')
  const clone = must(broker, Code.CLONE_GROUP_OFFSET, { srcGroup: 'Reset', destGroup: 'Clone' })
  assert.deepEqual([clone.ext.skipped, clone.ext.copied], ['0', '2'])
  deleteLog(broker)
  assertCounts(broker, { expired: 2 }, 'T', 'New')
  for (const group of ['Reset', 'Clone']) assertCounts(broker, {}, 'T', group)
})

test('popped messages that are deleted before their acknowledgement expire, once', (t) => {
  for (const failsOver of [false, true]) {
    const broker = leader(t)
    send(broker, 3)
    assert.equal(ack(broker, pop(broker)[0]), 0)
    broker.advance(1_000)
    deleteLog(broker)
    assertCounts(broker, { expired: 2 })
    if (failsOver) failOver(broker)
    broker.advance(11_000)
    assert.deepEqual(pop(broker), [])
    assertCounts(broker, { expired: 2 })
  }
})

test('a purge skips the backlog, but neither open pops nor what had expired', (t) => {
  const broker = leader(t)
  send(broker, 2)
  deleteLog(broker)
  send(broker, 4)
  send(broker, 1, 1)
  assert.equal(pop(broker, { queueId: '1' }).length, 1)
  must(broker, Code.PURGE_TOPIC, { topic: 'T' })
  assertCounts(broker, { waiting: 1, expired: 2, skipped: 4 })
  broker.advance(11_000)
  for (const popped of pop(broker)) assert.equal(ack(broker, popped), 0)
  assertCounts(broker, { expired: 2, skipped: 4 })
})

test('resets and clones count what they pass, and a rewind does not undo that', (t) => {
  const broker = leader(t)
  send(broker, 10)
  setGroup(broker, {}, 'Ahead')
  commit(broker, 'Ahead', 4)
  const clone = must(broker, Code.CLONE_GROUP_OFFSET, { srcGroup: 'Ahead', destGroup: 'G' })
  assert.equal(clone.ext.skipped, '4')
  assert.equal(reset(broker, { queueId: 0, offset: 7 }), '3')
  assertCounts(broker, { waiting: 3, skipped: 7 })
  assert.equal(reset(broker, { timestamp: 0 }), '0')
  assertCounts(broker, { waiting: 10, skipped: 7 })
  // No consumer has got that reset yet.
  must(broker, Code.CLONE_GROUP_OFFSET, { srcGroup: 'Ahead', destGroup: 'G' })
  assertCounts(broker, { waiting: 6, skipped: 11 })
})

test('the numbers are exact only for a known subscription without a filter', (t) => {
  const broker = leader(t)
  send(broker, 1)
  assert.equal(accountOf(broker).isUpperBound, true)
  subscribe(broker, 'G', '*')
  assert.equal(accountOf(broker).isUpperBound, false)
  subscribe(broker, 'G', 'A', { subVersion: 2 })
  assert.equal(accountOf(broker).isUpperBound, true)
  assert.equal(accountOf(broker, '%RETRY%G').isUpperBound, false)
})

test('by default an unconsumed message expires only by the retention time of its topic', (t) => {
  const broker = leader(t, { fileReservedTime: 10 })
  send(broker, 1)
  assert.equal(accountOf(broker).expiry, undefined)
  setTopic(broker, { attributes: { 'retention.time': '20h' } })
  assert.deepEqual(accountOf(broker).expiry, {
    leftMs: 20 * HOUR_MS,
    retentionMs: 20 * HOUR_MS,
    isOfTopic: true,
  })
  setTopic(broker, { attributes: { 'retention.time': '10h' } })
  assert.equal(accountOf(broker).expiry.isOfTopic, true)
})

test('the age of a backlog is known although it never expires', (t) => {
  const broker = leader(t)
  assert.equal(accountOf(broker).oldestMs, undefined)
  send(broker, 1)
  broker.advance(HOUR_MS)
  send(broker, 1)
  assert.equal(accountOf(broker).oldestMs, HOUR_MS)
})

test('the time left is that of the oldest unconsumed message, stranded or not', (t) => {
  const broker = leader(t, { fileReservedTime: 10, deleteUnconsumedEnable: true })
  assert.equal(accountOf(broker).expiry, undefined)
  send(broker, 1, 1)
  broker.advance(3 * HOUR_MS)
  send(broker, 1)
  setTopic(broker, { readQueueNums: 1 })
  assert.deepEqual(accountOf(broker).expiry, { leftMs: 7 * HOUR_MS, retentionMs: 10 * HOUR_MS })
  setTopic(broker, { attributes: { 'retention.time': '4h' } })
  assert.deepEqual(accountOf(broker).expiry, {
    leftMs: HOUR_MS,
    retentionMs: 4 * HOUR_MS,
    isOfTopic: true,
  })
})

test('a queue that becomes readable delivers its stranded messages, however old they are', (t) => {
  const broker = popLeader(t)
  setTopic(broker, { writeQueueNums: 3 })
  send(broker, 1, 2)
  deleteLog(broker)
  setGroup(broker, {})
  commit(broker, 'G', 0)
  send(broker, 1, 2)
  deleteLog(broker)
  send(broker, 3, 2)
  // No consumer could end a finding about them.
  assert.equal(accountOf(broker).newlyExpired, 0)
  setTopic(broker, { readQueueNums: 3 })
  assertCounts(broker, { waiting: 3, expired: 1 })
  assert.equal(accountOf(broker).newlyExpired, 1)
  assert.equal(pop(broker, { initMode: '1' }).length, 3)
  assertCounts(broker, { waiting: 3, expired: 1 })
  assert.equal(accountOf(broker).newlyExpired, 0)
})

test('a deleted POP retry topic leaves its counts and its retries to its topic', (t) => {
  const broker = leader(t)
  for (const count of [1, 3]) {
    deleteLog(broker)
    send(broker, count)
    pop(broker)
    broker.advance(11_000)
  }
  pop(broker, { maxMsgNums: '1' })
  assertCounts(broker, { waiting: 3, expired: 1 })
  must(broker, Code.DELETE_TOPIC_IN_BROKER, { topic: '%RETRY%G_T' })
  assertCounts(broker, { expired: 1, skipped: 3 })
})

test('a lite topic counts under its parent, also after it has expired', (t) => {
  const broker = lite.leader(t, { topic: ',+lite.topic.expiration=15' })
  lite.subscribe(broker, 'c1', ['x'])
  lite.send(broker, 'x', 'first')
  assert.equal(lite.ack(broker, lite.pop(broker)[0]), 0)
  for (const body of ['a', 'b']) lite.send(broker, 'x', body)
  assertCounts(broker, { waiting: 2 }, 'P')
  for (let minutes = 0; minutes < 20; minutes++) broker.advance(60_000)
  assertCounts(broker, { expired: 2 }, 'P')
})

test('a consumer group without retry queues skips what it sends back', (t) => {
  const broker = leader(t)
  setGroup(broker, { retryQueueNums: 0 })
  const [{ physicalOffset: offset }] = send(broker, 1)
  must(broker, Code.CONSUMER_SEND_MSG_BACK, { offset, group: 'G', delayLevel: 0 })
  commit(broker, 'G', 1)
  assertCounts(broker, { skipped: 1 })
})

test('the summaries and the metrics of the leader have the same numbers', (t) => {
  const broker = leader(t, { fileReservedTime: 10, deleteUnconsumedEnable: true })
  send(broker, 2)
  deleteLog(broker)
  send(broker, 3)
  reset(broker)
  send(broker, 4, 1)
  send(broker, 1)
  setTopic(broker, { readQueueNums: 1 })
  broker.advance(8 * HOUR_MS)
  for (const more of [{}, { topic: 'T' }]) {
    const ext = { withAccounting: 'true', ...more }
    const { body } = must(broker, Code.GET_CONSUMER_GROUP_SUMMARIES, ext)
    const { columns, rows } = JSON.parse(String(body))
    const row = Object.fromEntries(columns.map((name, at) => [name, rows[0][at]]).slice(5))
    const counts = { waiting: 1, stranded: 4, expired: 2, newlyExpired: 0, skipped: 3, backlog: 5 }
    assert.deepEqual(row, { ...counts, expiringTopics: 1, upperBoundTopics: 1, unsubscribed: 0 })
  }
  const labels = 'consumer_group="G",topic="T"'
  assert.deepEqual(scrape(broker), [
    `expired_messages{${labels}} 2`,
    `retention_left_seconds{${labels}} 7200`,
    `retention_seconds{${labels}} 36000`,
    `skipped_messages{${labels}} 3`,
    `stranded_messages{${labels},reason="QUEUE_NOT_READABLE"} 4`,
  ])
  broker.follow(2)
  assert.deepEqual(scrape(broker), [])
})

test('messages are stranded for a missing consumer group that is in use here or elsewhere', (t) => {
  const broker = leader(t, { autoCreateSubscriptionGroup: false })
  const stranded = [{ reason: 'CONSUMER_GROUP_MISSING', messages: 2 }]
  send(broker, 2)
  must(broker, Code.DELETE_SUBSCRIPTIONGROUP, { groupName: 'G' })
  assert.equal(accountOf(broker), undefined)
  const ext = { consumerGroup: 'Elsewhere', topicList: 'T;Absent' }
  const { topics } = JSON.parse(String(must(broker, Code.GET_MESSAGE_ACCOUNTING, ext).body))
  assert.deepEqual(
    topics.map((one) => one.stranded),
    [stranded],
  )
  assert.equal(broker.agent.context.subscriptionGroups.findOrCreate('G'), undefined)
  assertCounts(broker, { stranded })
  assert.ok(scrape(broker).some((line) => /^stranded.*"G".*CONSUMER_GROUP_MISSING.* 2$/.test(line)))
  setGroup(broker, {})
  assertCounts(broker, { waiting: 2 })
})
