import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { shownAttributes } from '../../common/configs/shown-attributes.ts'
import { topicLag } from '../backlog/consumer-lag.ts'
import { failOver } from '../pop/order/key-client-fake.ts'
import { ack, changeTime, pop, popLeader, send, texts } from '../pop/pop-client-fake.ts'
import { commit, must, produce, subscribe } from '../timeline/timeline-client-fake.ts'

const RESET = RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
const DROP = { dropRetries: true }
const RETRY = '%RETRY%G'

function reset(broker, more = {}) {
  const ext = Object.entries({ topic: 'T', group: 'G', timestamp: -1, ...more })
  const opaque = broker.post({
    code: RESET,
    ext: Object.fromEntries(ext.map(([k, v]) => [k, `${v}`])),
  })
  for (let step = 0; step < 1_000; step++) {
    broker.advance(1)
    const response = broker.responseFor(opaque)
    if (response === undefined) continue
    const { skipped, dropped = '-', popRetries, pullRetries } = response.ext
    return response.code === 0
      ? `${skipped} ${dropped} ${popRetries} ${pullRetries}`
      : response.code
  }
  assert.fail('no response')
}

function skippedOf(broker) {
  const { body } = must(broker, RequestCode.GET_MESSAGE_ACCOUNTING, { consumerGroup: 'G' })
  return JSON.parse(String(body)).topics.reduce((sum, one) => sum + one.skipped, 0)
}

/** One message each is in the retry topic, popped from there, failed, in flight and waiting. */
function failingPops(t) {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) send(broker, body)
  pop(broker, { invisibleTime: '1000' })
  broker.advance(2_000)
  assert.equal(pop(broker, { maxMsgNums: '1' }).length, 1)
  const retry =
    broker.store.queues.find('%RETRY%G_T', 0) ?? broker.store.queues.find('%RETRY%G+T', 0)
  assert.equal(retry?.maxOffset, 2)
  for (const body of ['c', 'd']) send(broker, body)
  const [failed, inFlight] = pop(broker, { queueId: '0' }).filter(({ text }) => text >= 'c')
  changeTime(broker, failed, 1_000)
  broker.advance(2_000)
  send(broker, 'e')
  return { broker, inFlight }
}

test('a skip says how many pops and retries stay, and they return', (t) => {
  const { broker } = failingPops(t)
  assert.equal(reset(broker), '1 - 4 0')
  broker.advance(600_000)
  assert.deepEqual(texts(pop(broker)), ['a', 'b', 'c', 'd'])
})

test('dropped pops and retries count as skipped, and outlive no failover', (t) => {
  const { broker, inFlight } = failingPops(t)
  assert.equal(pop(broker, { consumerGroup: 'other', initMode: '0' }).length, 5)
  assert.equal(reset(broker, DROP), '1 4 0 0')
  assert.equal(ack(broker, inFlight), 0)
  assert.equal(reset(broker, DROP), '0 0 0 0')
  failOver(broker)
  broker.advance(600_000)
  send(broker, 'new')
  assert.deepEqual([texts(pop(broker)), skippedOf(broker)], [['new'], 5])
  assert.equal(pop(broker, { consumerGroup: 'other' }).length, 6)
})

test('a replay that drops the retries delivers each message once', (t) => {
  const { broker } = failingPops(t)
  assert.equal(reset(broker, { ...DROP, queueId: 0 }), ResponseCode.INVALID_PARAMETER)
  assert.equal(reset(broker, { ...DROP, timestamp: 0 }), '0 4 0 0')
  broker.advance(600_000)
  assert.deepEqual(texts(pop(broker)), ['a', 'b', 'c', 'd', 'e'])
})

function sendBack(broker, name, delayLevel) {
  const { physicalOffset: offset, queueOffset } = produce(broker, name)
  must(broker, RequestCode.CONSUMER_SEND_MSG_BACK, { offset, group: 'G', delayLevel })
  commit(broker, 'G', queueOffset + 1)
}

/** One retry is due, and one waits for 5 minutes. */
function failingPulls(t) {
  const broker = popLeader(t)
  subscribe(broker, 'G', '*')
  sendBack(broker, 'due', 1)
  sendBack(broker, 'delayed', 9)
  broker.advance(2_000)
  return broker
}

test('pull retries are dropped before they are due, and later ones are delivered', (t) => {
  const broker = failingPulls(t)
  assert.equal(reset(broker), '0 - 0 2')
  assert.equal(reset(broker, DROP), '0 2 0 0')
  must(broker, RequestCode.PURGE_TOPIC, { topic: RETRY })
  assert.deepEqual(shownAttributes(broker.store.state.topics.get(RETRY).attributes), {})
  sendBack(broker, 'later', 9)
  failOver(broker)
  broker.advance(600_000)
  assert.equal(broker.store.queues.maxOffset(RETRY, 0), 2)
  assert.deepEqual([topicLag(broker.agent.context, RETRY, 'G').messages, skippedOf(broker)], [1, 2])
})

test('pull retries that may be of another topic are dropped only by their own name', (t) => {
  const broker = failingPulls(t)
  broker.agent.context.topics.create(defaultTopicConfig('U', 1), () => {})
  broker.run()
  commit(broker, 'G', 0, { topic: 'U' })
  assert.equal(reset(broker, DROP), '0 0 0 2')
  assert.equal(reset(broker, { topic: RETRY }), '1 - 0 1')
  assert.equal(reset(broker, { ...DROP, topic: RETRY }), '0 1 0 0')
})
