import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode, STEER_BROKER } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { proto } from '../../../../../grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../../grpc/src/rocketmq/status.ts'
import { consumerGroupLag } from '../../consuming/backlog/consumer-lag-fake.ts'
import {
  bodiesOf,
  failOver,
  keyLeader,
  popKeys,
  sendKeyed,
} from '../../consuming/pop/order/key-client-fake.ts'
import {
  ack,
  changeTime,
  pop,
  popLeader,
  send,
  texts,
} from '../../consuming/pop/pop-client-fake.ts'
import { commit, must, produce, subscribe } from '../../consuming/timeline/timeline-client-fake.ts'
import { acknowledging, at, call, resource } from '../../grpc/grpc-client-fake.ts'
import { questions, sendHalf } from '../../producing/transactions/transactions-fake.ts'
import { DEVELOPMENT, steer } from './steering-fake.ts'

const YEAR = { ms: 365 * 24 * 3_600_000 }
const WAIT = { group: 'G', timeoutMs: 100, retries: 'wait' }

const listed = (broker) => JSON.parse(steer(broker, 'messages', { topic: 'T' }).body)
const wait = (broker, more, meanwhile) =>
  steer(broker, 'wait-until-consumed', { ...WAIT, ...more }, meanwhile)

test('a production broker has no handler for the calls', (t) => {
  assert.equal(steer(popLeader(t), 'reset').code, ResponseCode.REQUEST_CODE_NOT_SUPPORTED)
})

test('a request without a call is told which field it lacks', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  assert.match(broker.request({ code: STEER_BROKER })?.remark, /header field 'call' is missing/)
  assert.match(steer(broker, 'rewind').remark, /unknown call rewind/)
})

test("a gRPC client's route creates its topic only on a development broker that allows it", (t) => {
  const statusWith = (settings) => {
    const broker = popLeader(t, { ...settings, nameServers: [] })
    return at(call(broker, 'QueryRoute', (writer) => resource(writer, 1, 'New'))[0], 1, 1)
  }
  assert.equal(statusWith(DEVELOPMENT), GrpcCode.OK)
  const off = [
    {},
    { development: { createsOnDemand: false } },
    { ...DEVELOPMENT, autoCreateTopicEnable: false },
  ]
  for (const settings of off) assert.equal(statusWith(settings), GrpcCode.TOPIC_NOT_FOUND)
})

test('a year expires no client, lock, transaction or message that is being processed', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  const lock = (clientId) => {
    const mqSet = [{ topic: 'T', brokerName: 'broker-a', queueId: 0 }]
    const body = JSON.stringify({ consumerGroup: 'G', clientId, mqSet })
    return JSON.parse(must(broker, RequestCode.LOCK_BATCH_MQ, {}, body).body).lockOKMQSet.length
  }
  subscribe(broker, 'G', '*')
  send(broker, 'held')
  sendHalf(broker, 'open')
  assert.deepEqual([texts(pop(broker)), lock('client')], [['held'], 1])
  steer(broker, 'advance-time', YEAR)
  assert.deepEqual([pop(broker), lock('other')], [[], 0])
  assert.equal(broker.agent.context.consumers.registered('G').members.size, 1)
  assert.deepEqual(
    listed(broker).map(({ state }) => state),
    ['stored', 'half'],
  )
})

test('an acknowledgement and a recall fail once their time was skipped', (t) => {
  const broker = popLeader(t, { ...DEVELOPMENT, recallMessageEnable: true })
  send(broker, 'late')
  const [{ receipt, message }] = pop(broker)
  const { recallHandle } = produce(broker, 'timer', { TIMER_DELAY_SEC: '600' }).response.ext
  steer(broker, 'advance-time', YEAR)
  const [response] = call(
    broker,
    'AckMessage',
    acknowledging([`${receipt} ${message.physicalOffset}`]),
  )
  assert.match(at(response, 2, 3, 2), /expired/)
  const ext = { producerGroup: 'P', topic: 'T', recallHandle }
  assert.match(
    broker.request({ code: RequestCode.RECALL_MESSAGE, ext }).remark,
    /timestamp invalid/,
  )
})

test('a check-back reaches a producer that has not sent a heartbeat yet', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  broker.connect(2)
  sendHalf(broker, 'open')
  steer(broker, 'advance-time', { ms: 30_000 })
  assert.deepEqual(
    questions(broker).map((one) => [one.key, one.connectionId]),
    [['open', 1]],
  )
})

test('retries are advanced in key order, and a reset frees a blocked key', (t) => {
  const broker = keyLeader(t, 'a1 a2 b1', DEVELOPMENT)
  subscribe(broker, 'G', '*')
  const seen = []
  const consume = () => {
    for (const one of popKeys(broker, { maxMsgNums: '1' })) {
      if (seen.push(one) < 4 && one.text === 'a1') changeTime(broker, one, 3_600_000)
      else ack(broker, one)
    }
  }
  assert.match(
    wait(broker, {}, consume).remark,
    /1 of T waiting for a retry; 1 of T in order behind a retry; .* 3600 s/,
  )
  assert.equal(wait(broker, { retries: 'advance' }, consume).code, 0)
  assert.equal(bodiesOf(seen), 'a1 b1 a1 a1 a2')
  for (const body of ['a3', 'a4']) sendKeyed(broker, body)
  assert.equal(bodiesOf(popKeys(broker)), 'a3')
  steer(broker, 'reset')
  assert.equal(wait(broker).code, 0)
  sendKeyed(broker, 'a5')
  assert.equal(bodiesOf(popKeys(broker)), 'a5')
})

test('a wait says why it has failed', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  assert.match(wait(broker).remark, /G has not finished after 100 ms: none of its consumers/)
  for (const body of ['a', 'b', 'c']) send(broker, body)
  pop(broker, { maxMsgNums: '1' })
  assert.match(wait(broker).remark, /1 of T received, but not ack.*; 2 of T not received yet/)
  subscribe(broker, 'all', '*', { messageModel: 'BROADCASTING' })
  assert.match(wait(broker, { group: 'all' }).remark, /all is broadcasting/)
})

test('a wait whose caller has left advances nothing', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  subscribe(broker, 'G', '*')
  send(broker, 'a')
  broker.connect(2)
  const ext = { call: 'wait-until-consumed', group: 'G', timeoutMs: '9000', retries: 'advance' }
  broker.request({ code: STEER_BROKER, ext, connectionId: 2 })
  broker.disconnect(2)
  changeTime(broker, pop(broker)[0], 60_000)
  assert.match(wait(broker).remark, /due in 60 s/)
})

test('a reset outlives a crash, and a new consumer group starts right behind it', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  send(broker, 'popped')
  pop(broker)
  produce(broker, 'level', { DELAY: '3' })
  produce(broker, 'timer', { TIMER_DELAY_SEC: '10' })
  sendHalf(broker, 'half')
  steer(broker, 'reset')
  failOver(broker)
  broker.advance(60_000)
  assert.deepEqual([listed(broker), pop(broker)], [[], []])
  for (const body of ['a', 'b']) send(broker, body)
  assert.deepEqual(texts(pop(broker, { consumerGroup: 'new' })), ['a', 'b'])
})

function grpc(broker, method, name, message) {
  const ext = { method, clientId: 'client' }
  const body = Buffer.from(proto.encode(name, message))
  assert.equal(broker.request({ code: RequestCode.GRPC_CALL, ext, body })?.code, 0)
}

for (const [how, settings] of [
  ['its route', DEVELOPMENT],
  ['a poll', {}],
]) {
  test(`a topic that a gRPC consumer adds counts after ${how}`, (t) => {
    const broker = popLeader(t, { ...settings, nameServers: [] })
    const { context } = broker.agent
    context.topics.create(defaultTopicConfig('First', 1), () => {})
    const [group, topic] = [{ name: 'G' }, { name: 'T' }]
    const subscription = { group, subscriptions: [{ topic: { name: 'First' } }] }
    grpc(broker, 'Telemetry', 'TelemetryCommand', { settings: { clientType: 3, subscription } })
    grpc(broker, 'QueryRoute', 'QueryRouteRequest', { topic })
    if (settings !== DEVELOPMENT) {
      assert.equal(context.consumers.of('G').pops('T'), false)
      const poll = { batchSize: 1, invisibleDuration: 30_000, longPollingTimeout: 0 }
      const messageQueue = { topic, id: -1 }
      grpc(broker, 'ReceiveMessage', 'ReceiveMessageRequest', { group, messageQueue, ...poll })
    }
    send(broker, 'm')
    assert.equal(consumerGroupLag(context, 'G').messages, 1)
    assert.equal(context.consumers.of('G').members.length, 1)
    if (settings === DEVELOPMENT) assert.match(wait(broker).remark, /1 of T not received yet$/)
    grpc(broker, 'NotifyClientTermination', 'Response', {})
    assert.deepEqual(context.consumers.of('G').members, [])
  })
}

test('the next test can repeat a message id, and finds no message by an old key', (t) => {
  const broker = popLeader(t, { ...DEVELOPMENT, recallMessageEnable: true })
  const config = { ...defaultTopicConfig('T', 2), attributes: { 'store.once': 'true' } }
  broker.agent.context.changes.propose({ kind: 'topic', config }, assert.ifError)
  const times = { beginTimestamp: '0', endTimestamp: String(2 ** 50) }
  const query = { topic: 'T', key: 'plain', maxNum: '8', ...times }
  for (let round = 0; round < 2; round++) {
    for (let repetition = 0; repetition < 2; repetition++) {
      produce(broker, 'plain')
      produce(broker, 'level', { DELAY: '9' })
      produce(broker, 'timer', { TIMER_DELAY_SEC: '1000' })
    }
    assert.deepEqual(
      listed(broker).map(({ body }) => body),
      ['plain', 'level', 'timer'],
    )
    must(broker, RequestCode.QUERY_MESSAGE, query)
    steer(broker, 'reset')
    const { code } = broker.request({ code: RequestCode.QUERY_MESSAGE, ext: query })
    assert.equal(code, ResponseCode.QUERY_NOT_FOUND)
  }
})

test('a reset forgets the locks and the subscriptions of consumers that are gone', (t) => {
  const broker = popLeader(t, DEVELOPMENT)
  const lock = (clientId, queueId) => {
    const mqSet = [{ topic: 'T', brokerName: 'broker-a', queueId }]
    const body = JSON.stringify({ consumerGroup: 'G', clientId, mqSet })
    return JSON.parse(must(broker, RequestCode.LOCK_BATCH_MQ, {}, body).body).lockOKMQSet.length
  }
  subscribe(broker, 'G', '*')
  subscribe(broker, 'all', '*', { messageModel: 'BROADCASTING' })
  commit(broker, 'G', 0)
  broker.disconnect(1)
  broker.run()
  broker.agent.context.locks.lock(
    'G',
    'killed',
    [{ topic: 'T', queueId: 0 }],
    broker.clock.monotonicMs(),
    7,
  )
  broker.connect(1)
  lock('running', 1)
  assert.equal(wait(broker).code, 0)
  steer(broker, 'reset')
  assert.deepEqual([lock('next', 0), lock('next', 1)], [1, 0])
  for (const group of ['G', 'all']) assert.match(wait(broker, { group }).remark, /none of its/)
})
