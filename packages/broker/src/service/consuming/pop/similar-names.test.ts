import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, formatProperties } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { encodeStored } from '../../common/messages/put-message.ts'
import { consumerGroupLag } from '../backlog/consumer-lag-fake.ts'
import { ackRequest, pop, popLeader, texts } from './pop-client-fake.ts'

const SHARED = '%RETRY%a_b_c'
const A = { consumerGroup: 'a', topic: 'b_c' }
const AB = { consumerGroup: 'a_b', topic: 'c' }

function create(broker, groups, topics = []) {
  const { changes } = broker.agent.context
  for (const name of groups) {
    changes.propose({ kind: 'group', config: defaultConsumerGroupConfig(name) }, () => {})
  }
  for (const name of topics) {
    changes.propose({ kind: 'topic', config: defaultTopicConfig(name, 1) }, () => {})
  }
  broker.run()
}

function send(broker, topic, body, more = {}) {
  const i = formatProperties(new Map(Object.entries({ UNIQ_KEY: body, ...more })))
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i }
  assert.equal(broker.request({ code: 310, ext, body })?.code, 0)
}

function expire(broker) {
  broker.advance(11_000)
  broker.run()
}

/** Leaves one retry of the pair. */
function fail(broker, pair, body, more) {
  send(broker, pair.topic, body, more)
  assert.deepEqual(texts(pop(broker, pair)), [body])
  expire(broker)
}

function pullRetries(broker) {
  const ext = {
    ...{ consumerGroup: 'a_b_c', topic: SHARED, queueId: '0', queueOffset: '0', maxMsgNums: '32' },
    ...{ sysFlag: '4', commitOffset: '0', suspendTimeoutMillis: '0', subscription: '*' },
    subVersion: '0',
  }
  const { body } = broker.request({ code: 11, ext })
  const found = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    found.push(decodeMessage(body, at).body.toString())
  }
  return found
}

const deleteTopic = (broker, topic) => broker.request({ code: 215, ext: { topic } })

for (const enableRetryTopicV2 of [false, true]) {
  for (const isLate of [false, true]) {
    const when = `${isLate ? 'after' : 'before'} the first retry, V2 ${enableRetryTopicV2}`
    const scene = (t) => {
      const broker = popLeader(t, { enableRetryTopicV2 })
      create(broker, ['a'], ['b_c'])
      if (!isLate) create(broker, ['a_b', 'a_b_c'], ['c'])
      fail(broker, A, 'of-a', { ORIGIN_GROUP: 'a_b' })
      if (isLate) create(broker, ['a_b', 'a_b_c'], ['c'])
      send(broker, SHARED, 'pulled', { RETRY_TOPIC: 'T' })
      fail(broker, AB, 'of-a_b')
      return broker
    }

    test(`each consumer group gets only its own retries: others created ${when}`, (t) => {
      const broker = scene(t)
      for (let round = 0; round < 2; round++) {
        assert.deepEqual(texts(pop(broker, A)), ['of-a'])
        assert.deepEqual(texts(pop(broker, AB)), ['of-a_b'])
        assert.deepEqual(pullRetries(broker), ['pulled'])
        expire(broker)
      }
    })

    test(`deleting a topic deletes only its own retries: others created ${when}`, (t) => {
      const broker = scene(t)
      assert.equal(deleteTopic(broker, 'b_c').code, 0)
      create(broker, [], ['b_c'])
      assert.deepEqual(texts(pop(broker, A)), [])
      assert.deepEqual(texts(pop(broker, AB)), ['of-a_b'])
      assert.deepEqual(pullRetries(broker), ['pulled'])
    })
  }
}

test('retries that name no consumer group, as 0.2.0 wrote them, follow their original', (t) => {
  const broker = popLeader(t)
  const { context } = broker.agent
  create(broker, ['a', 'a_b', 'a_b_c'], ['b_c', 'c', SHARED])
  for (const pair of [A, AB]) {
    send(broker, pair.topic, `of-${pair.consumerGroup}`)
    const [popped] = pop(broker, pair)
    broker.request(ackRequest(popped, pair.consumerGroup))
    const properties = new Map(popped.message.properties).set('1ST_POP_TIME', '1')
    const copy = { ...popped.message, topic: SHARED, properties, reconsumeTimes: 1 }
    const slot = context.topics.slotOf(SHARED, 0)
    context.port.appendAsOne(slot, encodeStored(context, copy), () => {})
    broker.run()
  }
  assert.deepEqual(texts(pop(broker, A)), ['of-a'])
  assert.deepEqual(texts(pop(broker, AB)), ['of-a_b'])
  assert.deepEqual(pullRetries(broker), [])
})

test('such a retry is not withheld while the header of its original is corrupt', (t) => {
  const broker = popLeader(t)
  const { context } = broker.agent
  create(broker, ['a', 'a_b'], ['b_c', 'c', SHARED])
  // The same message was sent to both topics, so either consumer group may own the retry.
  send(broker, 'c', 'both')
  send(broker, 'b_c', 'both')
  const [popped] = pop(broker, A)
  broker.request(ackRequest(popped, 'a'))
  const properties = new Map(popped.message.properties).set('1ST_POP_TIME', '1')
  const copy = { ...popped.message, topic: SHARED, properties, reconsumeTimes: 1 }
  context.port.appendAsOne(context.topics.slotOf(SHARED, 0), encodeStored(context, copy), () => {})
  broker.run()
  broker.port.arena.bytes[popped.message.physicalOffset + 4] ^= 0xff
  assert.deepEqual(texts(pop(broker, A)), ['both'])
})

test("deleting a consumer group's retry topic keeps the POP retries of another", (t) => {
  const broker = popLeader(t)
  create(broker, ['a'], ['b_c'])
  fail(broker, A, 'of-a')
  create(broker, ['a_b_c'])
  assert.equal(broker.request({ code: 207, ext: { groupName: 'a_b_c' } }).code, 0)
  assert.match(deleteTopic(broker, SHARED).remark, /holds POP retries of consumer group a for/)
  const [popped] = pop(broker, A)
  assert.equal(deleteTopic(broker, SHARED).code, 29)
  assert.equal(broker.request(ackRequest({ ...popped, topic: SHARED }, 'a')).code, 0)
  expire(broker)
  assert.equal(deleteTopic(broker, SHARED).code, 0)
})

test('a client that does not know V2 names acknowledges the right message', (t) => {
  const broker = popLeader(t)
  create(broker, ['a', 'a_b_c'], ['b_c'])
  fail(broker, A, 'retried')
  const [popped] = pop(broker, A)
  assert.equal(popped.receipt.split(' ')[4], '2')
  assert.equal(broker.request(ackRequest({ ...popped, topic: 'b_c' }, 'a')).code, 0)
  expire(broker)
  assert.deepEqual(pop(broker, A), [])
})

test('retries of another consumer group are no lag, before and after a pop', (t) => {
  const broker = popLeader(t)
  create(broker, ['a', 'a_b_c'], ['b_c'])
  const lag = () => consumerGroupLag(broker.agent.context, 'a').messages
  assert.deepEqual(pop(broker, A), [])
  for (const body of ['first', 'second']) {
    send(broker, SHARED, body, { RETRY_TOPIC: 'T' })
    expire(broker)
    assert.equal(lag(), 0)
    assert.deepEqual(pop(broker, A), [])
  }
  fail(broker, A, 'of-a')
  assert.equal(lag(), 1)
})
