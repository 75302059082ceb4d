import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { DEVELOPMENT, steer } from '../admin/steering/steering-fake.ts'
import { topicLag } from '../consuming/backlog/consumer-lag.ts'
import { deleteGroup, Puller, pass, updateGroup } from '../consuming/derived/derived-client-fake.ts'
import { popLeader, popRequest, send } from '../consuming/pop/pop-client-fake.ts'
import { responseTo } from './grpc-client-fake.ts'
import { Client, messagesIn, NAMES, textsOf } from './reader-client-fake.ts'

const BROADCASTING = { attributes: { '+message.model': 'broadcasting' } }
const EXPIRY_MS = 600_000

function setUp(t, more = {}) {
  const broker = popLeader(t, {}, 2)
  assert.equal(updateGroup(broker, 'G', { ...BROADCASTING, ...more }).code, 0)
  return broker
}

function started(broker, ...ids) {
  const clients = ids.map((id) => new Client(broker, id))
  for (const client of clients) assert.equal(client.consume(), '')
  return clients
}

const lagOf = (broker) => topicLag(broker.agent.context, 'T', 'G').messages
const pairCount = (broker) => broker.store.state.derived.readerPairs.size

test('each client gets every message after its start, in queue order', (t) => {
  const broker = setUp(t)
  send(broker, 'old')
  const [a, b] = started(broker, 'a', 'b')
  for (const text of ['1', '2']) send(broker, text)
  assert.equal(a.consume(), '1 2')
  const [first] = b.receive()
  send(broker, '3')
  assert.equal(b.ack(first), GrpcCode.OK)
  assert.deepEqual([a.consume(), b.consume()], ['3', ''])
  pass(broker, 10_000)
  assert.deepEqual([a.consume(), b.consume()], ['', '2 3'])
})

test('a client that has sent its settings misses nothing before its first receive', (t) => {
  const broker = setUp(t)
  const client = new Client(broker, 'a')
  const subscription = { group: NAMES.group, subscriptions: [{ topic: NAMES.topic }] }
  client.call('Telemetry', { settings: { clientType: 3, subscription } }, 'TelemetryCommand')
  send(broker, '1')
  assert.equal(client.consume(), '1')
})

test('a failover skips nothing, and repeats nothing that was acknowledged', (t) => {
  const broker = setUp(t)
  const [a, b, c] = started(broker, 'a', 'b', 'c')
  send(broker, '1')
  assert.deepEqual([a.consume(), textsOf(b.receive())], ['1', '1'])
  broker.restart(false)
  broker.lead(2)
  send(broker, '2')
  pass(broker, 10_000)
  assert.deepEqual([a.consume(), b.consume(), c.consume()], ['2', '1 2', '1 2'])
})

test('the first response waits for the offsets of the reader', (t) => {
  const broker = setUp(t)
  const client = new Client(broker, 'a')
  const opaque = client.post('ReceiveMessage', client.request(0))
  while (pairCount(broker) === 0) {
    assert.equal(responseTo(broker, opaque), undefined)
    broker.agent.duty()
  }
})

test('a queue that is added later is read from its first message', (t) => {
  const broker = setUp(t)
  const [client] = started(broker, 'a')
  broker.agent.context.changes.propose(
    { kind: 'topic', config: defaultTopicConfig('T', 3) },
    () => {},
  )
  broker.run()
  for (const text of ['1', '2']) send(broker, text, 'A', 2)
  assert.equal(client.consume(), '1 2')
})

test('a message that exhausts its retries is counted, and gets no dead letter', (t) => {
  const broker = setUp(t, { retryMaxTimes: 1 })
  const [client] = started(broker, 'a')
  send(broker, 'poison')
  for (const expected of ['poison', 'poison', '']) {
    assert.equal(textsOf(client.receive()), expected)
    pass(broker, 10_000)
  }
  send(broker, 'next')
  assert.equal(client.consume(), 'next')
  assert.equal(broker.agent.context.offsets.count('T', 'G', 'otherSkipped', 0), 1)
  assert.ok(![...broker.store.state.topics.keys()].some((name) => name.startsWith('%DLQ%')))
})

test('the lag is that of the slowest connected client, and no list has a reader', (t) => {
  const broker = setUp(t)
  const [a] = started(broker, 'a', 'b')
  for (const text of ['1', '2']) send(broker, text)
  a.consume()
  pass(broker, 1_500)
  assert.equal(lagOf(broker), 2)
  for (const code of [
    RequestCode.GET_ALL_CONSUMER_OFFSET,
    RequestCode.GET_CONSUMER_GROUP_SUMMARIES,
    RequestCode.QUERY_TOPIC_CONSUME_BY_WHO,
  ]) {
    assert.match(`${broker.request({ code, ext: { topic: 'T' } }).body}`, /^[^#]*"G"[^#]*$/)
  }
  pass(broker, 40_000)
  a.consume()
  pass(broker, 21_000)
  assert.equal(lagOf(broker), 0)
})

test('a reader ends with its client, or after a long silence, but not with its connection', (t) => {
  const broker = setUp(t)
  const [a, b, c] = started(broker, 'a', 'b', 'c')
  a.terminate()
  broker.disconnect(1)
  broker.connect(1)
  send(broker, '1')
  broker.advance(EXPIRY_MS - 5_000)
  assert.deepEqual([pairCount(broker), b.consume()], [2, '1'])
  pass(broker, 7_000)
  assert.deepEqual([pairCount(broker), c.consume()], [1, ''])
})

test('a long poll that outlives its reader gets no old message', (t) => {
  const broker = setUp(t)
  send(broker, 'old')
  const [client] = started(broker, 'a')
  const opaque = client.post('ReceiveMessage', client.request(2_000))
  client.terminate()
  pass(broker, 2_000)
  assert.deepEqual([messagesIn(responseTo(broker, opaque)), pairCount(broker)], [[], 0])
})

test('what would divide the messages, or move one position, is rejected', (t) => {
  const broker = setUp(t)
  started(broker, 'a')
  assert.match(broker.request(popRequest()).remark, /a pop does not tell its client/)
  const [{ group: reader }] = broker.store.state.derived.readerPairs
  assert.match(broker.request(popRequest({ consumerGroup: reader })).remark, /does not exist/)
  assert.match(
    new Puller(broker, 'G', 2).pullAt('T', 0).remark,
    /set this consumer's message model/,
  )
  const local = new Puller(broker, 'G', 3, { messageModel: 'BROADCASTING' })
  assert.equal(local.pullAt('T', 0).ext.nextBeginOffset, '0')
  const ext = { topic: 'T', group: 'G', timestamp: '0' }
  const reset = broker.request({ code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext })
  assert.match(reset.remark, /cannot be moved/)
  const removal = { attributes: { '-message.model': '' } }
  assert.match(updateGroup(broker, 'G', removal).remark, /Stop all of them/)
  assert.match(deleteGroup(broker, 'G').remark, /Stop all of them/)
})

test('the attribute is rejected with key order, lite topics and a backlog', (t) => {
  const broker = popLeader(t, {}, 1)
  const remarkOf = (attributes, more = {}) =>
    updateGroup(broker, 'G', { ...more, attributes: { ...BROADCASTING.attributes, ...attributes } })
      .remark
  assert.match(remarkOf({ '+lite.bind.topic': 'T' }), /by lite topic/)
  assert.match(remarkOf({ '+order.level': 'key' }, { consumeMessageOrderly: true }), /=queue/)
  const puller = new Puller(broker, 'G', 2)
  puller.texts()
  puller.crash()
  send(broker, '1')
  assert.match(remarkOf({}), /its 1 unconsumed messages/)
})

test('the deletion of the consumer group ends its readers', (t) => {
  const broker = setUp(t)
  started(broker, 'a')
  pass(broker, 61_000)
  assert.equal(deleteGroup(broker, 'G').code, 0)
  assert.equal(pairCount(broker), 0)
})

test('the test broker waits for the slowest client, and a reset leaves it nothing', (t) => {
  const broker = popLeader(t, DEVELOPMENT, 2)
  updateGroup(broker, 'G', BROADCASTING)
  const wait = () =>
    steer(broker, 'wait-until-consumed', { group: 'G', timeoutMs: 100, retries: 'wait' }).code
  const [a, b] = started(broker, 'a', 'b')
  send(broker, '1')
  assert.equal(a.consume(), '1')
  assert.notEqual(wait(), 0)
  assert.equal(b.consume(), '1')
  assert.equal(wait(), 0)
  send(broker, '2')
  b.receive()
  assert.equal(steer(broker, 'reset').code, 0)
  send(broker, '3')
  assert.deepEqual([a.consume(), b.consume()], ['3', '3'])
  assert.equal(wait(), 0)
})
