import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, parseJsonBody, ResponseCode } from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { STALE_COMMITS_MS } from '../groups/offsets/announced-resets.ts'
import { ack, pop, popLeader } from '../pop/pop-client-fake.ts'
import { commit, must, produce, subscribe } from '../timeline/timeline-client-fake.ts'

const AGE = 'rocketmq_consumer_lag_latency_milliseconds'
const QUEUE = { consumerGroup: 'G', topic: 'T', queueId: '0' }
const FILTERS = [
  { subscription: 'rare' },
  { subscription: "TAGS = 'rare'", expressionType: 'SQL92' },
]

/** The consumer group G has offset 0 in queue 0 of T. */
function leader(t, heartbeat = {}): TestBroker {
  const broker = popLeader(t, { enablePropertyFilter: true })
  subscribe(broker, 'G', '*', heartbeat)
  commit(broker, 'G', 0)
  return broker
}

function send(broker: TestBroker, count: number, TAGS = 'usual') {
  return Array.from({ length: count }, (_, at) => produce(broker, `m${at}`, { TAGS }, { e: 0 }))
}

function pull(broker: TestBroker, offset: number, fields = {}) {
  const ext = { ...QUEUE, queueOffset: `${offset}`, maxMsgNums: '32', sysFlag: '4' }
  const rest = { commitOffset: '0', suspendTimeoutMillis: '0', subscription: '*', subVersion: '0' }
  return broker.request({ code: Code.LITE_PULL_MESSAGE, ext: { ...ext, ...rest, ...fields } })
}

function ask(broker: TestBroker, code: number, ext = {}) {
  return parseJsonBody(must(broker, code, { consumerGroup: 'G', ...ext }).body)
}

function queuesOf(broker: TestBroker) {
  return Object.values(ask(broker, Code.GET_CONSUME_STATS, { withLag: 'true' }).offsetTable)
}

function metric(broker: TestBroker, name: string): number {
  broker.metricPieces.length = 0
  broker.agent.metrics.request(100)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  return Number(
    new RegExp(`^${name}{consumer_group="G",topic="T".* (.*)`, 'm').exec(text)?.[1] ?? 0,
  )
}

function summary(broker: TestBroker, ext = {}) {
  const code = Code.GET_CONSUMER_GROUP_SUMMARIES
  const { columns, rows } = ask(broker, code, { withAccounting: 'true', ...ext })
  return Object.fromEntries(columns.map((name, at) => [name, rows[0][at]]))
}

/** Every report must agree. */
function assertLag(broker: TestBroker, expected: number): void {
  const lags = [
    queuesOf(broker).reduce((sum, { lag }) => sum + lag.messages, 0),
    metric(broker, 'rocketmq_consumer_lag_messages'),
    summary(broker).lag,
    summary(broker).waiting,
    summary(broker, { topic: 'T' }).waiting,
  ]
  assert.deepEqual(lags, Array(lags.length).fill(expected))
  broker.agent.checkInvariants()
}

function deleteLog(broker: TestBroker): void {
  broker.store.logFirstPosition = broker.store.dispatchedPosition
  broker.run()
}

function failOver(broker: TestBroker): void {
  broker.follow(2)
  broker.lead(3)
}

function reset(broker: TestBroker, offset: number): void {
  const ext = { ...QUEUE, group: 'G', timestamp: -1, offset }
  must(broker, Code.INVOKE_BROKER_TO_RESET_OFFSET, ext)
}

function offsetAfterCommit(broker: TestBroker, offset: number): number {
  commit(broker, 'G', offset)
  return Number(must(broker, Code.QUERY_CONSUMER_OFFSET, QUEUE).ext.offset)
}

test('a broadcasting consumer group has no lag, also while its consumer restarts', (t) => {
  const broker = leader(t)
  send(broker, 3)
  subscribe(broker, 'G', '*', { messageModel: 'BROADCASTING' })
  assertLag(broker, 0)
  assert.deepEqual({ ...ask(broker, Code.GET_CONSUME_STATS).offsetTable }, {})
  assert.equal(ask(broker, Code.GET_BROKER_CONSUME_STATS).totalDiff, 0)
  const readers = (ext) => ask(broker, Code.QUERY_TOPIC_CONSUME_BY_WHO, { topic: 'T', ...ext })
  assert.deepEqual(readers({}).groupList, ['G'])
  assert.deepEqual(readers({ withBroadcasting: 'false' }).groupList, [])
  must(broker, Code.UNREGISTER_CLIENT, { clientID: 'client', consumerGroup: 'G' })
  assertLag(broker, 0)
  subscribe(broker, 'G', '*')
  assertLag(broker, 3)
})

for (const filter of FILTERS) {
  test(`what ${filter.subscription} rejects after the last commit neither lags nor expires`, (t) => {
    const broker = leader(t, { consumeType: 'CONSUME_ACTIVELY' })
    send(broker, 1, 'rare')
    send(broker, 5)
    assert.equal(pull(broker, 0, filter)?.ext.nextBeginOffset, '6')
    pull(broker, 6, filter)
    assertLag(broker, 6)
    commit(broker, 'G', 1)
    pull(broker, 6, filter)
    assertLag(broker, 0)
    send(broker, 4)
    pull(broker, 6, filter)
    // The next leader has not seen that pull.
    failOver(broker)
    pull(broker, 10, filter)
    broker.advance(1_000)
    assertLag(broker, 0)
    assert.equal(metric(broker, AGE), 0)
    assert.equal(offsetAfterCommit(broker, 1), 1)
    broker.restart(true)
    broker.lead(4)
    deleteLog(broker)
    assert.equal(summary(broker).expired, 0)
    send(broker, 2, 'rare')
    deleteLog(broker)
    assert.equal(summary(broker).newlyExpired, 2)
    pull(broker, 12, filter)
    assert.deepEqual([summary(broker).expired, summary(broker).newlyExpired], [2, 0])
    commit(broker, 'G', 12)
    assert.equal(summary(broker).expired, 2)
  })
}

test('filtered messages wait again after a rewind, or under another filter', (t) => {
  for (const [change, lag] of [
    [(broker) => reset(broker, 0), 6],
    [(broker) => pull(broker, 1), 5],
  ]) {
    const broker = leader(t)
    send(broker, 1, 'rare')
    send(broker, 5)
    commit(broker, 'G', 1)
    pull(broker, 1, FILTERS[0])
    assertLag(broker, 0)
    change(broker)
    assertLag(broker, lag)
  }
})

test('the age of the lag is that of the oldest message in flight', (t) => {
  const broker = leader(t)
  send(broker, 1)
  broker.advance(1_000)
  const [second] = send(broker, 1)
  const popped = pop(broker)
  broker.advance(2_000)
  assert.equal(metric(broker, AGE), 3_000)
  ack(broker, popped[0])
  assert.equal(metric(broker, AGE), 2_000)
  assert.equal(queuesOf(broker)[0].oldestTimestamp, second.storeTimestampMs)
  assert.equal(metric(broker, 'rocketmq_consumer_queueing_latency_milliseconds'), 0)
  ack(broker, popped[1])
  assert.equal(metric(broker, AGE), 0)
})

test('a topic stays visible while the consumer group reads only other ones', (t) => {
  const broker = leader(t)
  send(broker, 2)
  deleteLog(broker)
  send(broker, 3)
  const subscriptionDataSet = [{ topic: 'Other', subString: '*' }]
  const heartbeat = {
    clientID: 'client',
    consumerDataSet: [{ groupName: 'G', subscriptionDataSet }],
  }
  must(broker, Code.HEART_BEAT, {}, JSON.stringify(heartbeat))
  assert.deepEqual([summary(broker).lag, summary(broker).unsubscribed], [0, 5])
  assert.equal(metric(broker, 'ringledger_consumer_unsubscribed_messages'), 5)
  subscribe(broker, 'G', '*')
  assert.deepEqual([summary(broker).lag, summary(broker).unsubscribed], [3, 0])
})

test('stale commits do not undo a replay that the consumer was told of', (t) => {
  const broker = leader(t)
  send(broker, 10)
  commit(broker, 'G', 10)
  reset(broker, 0)
  assert.equal(pull(broker, 10)?.code, ResponseCode.PULL_OFFSET_MOVED)
  assert.equal(offsetAfterCommit(broker, 10), 0)
  pull(broker, 0, { maxMsgNums: '4', sysFlag: '5', commitOffset: '10' })
  assert.equal(offsetAfterCommit(broker, 10), 0)
  assert.equal(offsetAfterCommit(broker, 4), 4)
})

test('nor a skip, unless the consumer seeks back itself', (t) => {
  const broker = leader(t)
  send(broker, 10)
  reset(broker, 10)
  pull(broker, 2)
  pull(broker, 10)
  broker.advance(STALE_COMMITS_MS)
  assert.equal(offsetAfterCommit(broker, 2), 10)
  pull(broker, 3)
  assert.equal(offsetAfterCommit(broker, 5), 5)
})

test('a consumer that pulls from a follower after a reset can commit again', (t) => {
  const broker = leader(t)
  send(broker, 10)
  reset(broker, 0)
  pull(broker, 10)
  broker.advance(STALE_COMMITS_MS)
  assert.equal(offsetAfterCommit(broker, 7), 7)
})

test('a query for a consumer offset returns no count', (t) => {
  const broker = leader(t)
  send(broker, 3)
  reset(broker, 3)
  assert.equal(broker.store.state.offset('T', 'G', 2_000_000), 3)
  const request = { code: Code.QUERY_CONSUMER_OFFSET, ext: { ...QUEUE, queueId: '2000000' } }
  assert.equal(broker.request(request)?.code, ResponseCode.QUERY_NOT_FOUND)
})
