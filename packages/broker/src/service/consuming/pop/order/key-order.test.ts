import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { queueLag } from '../../backlog/consumer-lag.ts'
import { subscribe } from '../../timeline/timeline-client-fake.ts'
import { ack, ackRequest, changeTimeRequest, poppedIn, popRequest } from '../pop-client-fake.ts'
import { bodiesOf, failOver, keyLeader, popKeys, sendKeyed, setLevel } from './key-client-fake.ts'

const offsetOf = (broker) => broker.agent.context.offsets.query('T', 'G', 0)
const lagOf = (broker) => queueLag(broker.agent.context, 'T', 'G', 0)
const recordCount = ({ agent: { context } }) =>
  context.store.queues.maxOffset(`rmq_sys_REVIVE_LOG_${context.settings.brokerClusterName}`, 0)

function missedBy({ agent: { context } }) {
  return context.offsets.missed.of(context.store.queues.find('T', 0), 'G')
}

function longPoll(broker) {
  const opaque = broker.post(popRequest({ order: 'true', pollTime: '60000' }))
  broker.run()
  return () => {
    const response = broker.responseFor(opaque)
    return response && bodiesOf(poppedIn(response))
  }
}

/** Acknowledges all messages that it gets, except those of key `a`. */
function consumeOthers(broker, more = {}) {
  const held = []
  for (let some = popKeys(broker, more); some.length > 0; some = popKeys(broker, more)) {
    for (const one of some) {
      if (one.text.startsWith('a')) held.push(one)
      else assert.equal(ack(broker, one), 0)
    }
  }
  return held
}

function reset(broker, offset) {
  broker.agent.context.offsets.reset('T', 'G', [[0, offset]], () => {}, true)
  broker.run()
}

test('a pop gets the first message of each key, and the next follows a committed acknowledgement', (t) => {
  const broker = keyLeader(t, 'a0 a1 b0 c0 b1')
  const first = popKeys(broker)
  assert.equal(bodiesOf(first), 'a0 b0 c0')
  const polled = longPoll(broker)
  broker.port.autoCommit = false
  broker.post(ackRequest(first[1]))
  broker.run()
  assert.deepEqual(popKeys(broker), [])
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.equal(polled(), 'b1')
  assert.equal(offsetOf(broker), 0)
  assert.equal(ack(broker, first[1]), 0, 'a repeated acknowledgement above the offset')
  assert.deepEqual(lagOf(broker), { messages: 4, ready: 1, inflight: 3, retrying: 0 })
})

test('the next leader knows what is finished, what is held, and how often', (t) => {
  const broker = keyLeader(t, 'a0 b0 a1 b1 b2')
  consumeOthers(broker)
  broker.advance(10_000)
  assert.deepEqual(lagOf(broker), { messages: 2, ready: 1, inflight: 0, retrying: 1 })
  assert.equal(bodiesOf(popKeys(broker)), 'a0')
  failOver(broker)
  assert.deepEqual(lagOf(broker), { messages: 2, ready: 1, inflight: 1, retrying: 0 })
  assert.deepEqual(popKeys(broker), [])
  broker.advance(10_000)
  const response = broker.request(popRequest({ order: 'true' }))
  assert.equal(response.ext.orderCountInfo, '0 qo0%0 2;0 0 2')
  failOver(broker)
  assert.equal(ack(broker, poppedIn(response)[0]), 0)
  assert.equal(ack(broker, popKeys(broker)[0]), 0)
  assert.equal(offsetOf(broker), 5)
})

test('a repeated attempt id gets the same keys, and changes of one pop share a record', (t) => {
  const broker = keyLeader(t, 'a0 b0 c0')
  assert.equal(bodiesOf(popKeys(broker, { attemptId: 'x', maxMsgNums: '2' })), 'a0 b0')
  const again = popKeys(broker, { attemptId: 'x' })
  assert.equal(bodiesOf(again), 'a0 b0')
  const before = recordCount(broker)
  for (const [at, one] of again.entries()) broker.post(changeTimeRequest(one, 1_000 * (at + 1)))
  broker.run()
  assert.equal(recordCount(broker), before + 1)
  broker.advance(1_000)
  assert.equal(bodiesOf(popKeys(broker)), 'a0 c0')
})

test('a reset to the blocked message repeats the finished ones once, whatever failovers follow', (t) => {
  const broker = keyLeader(t, 'a0 b0 b1')
  consumeOthers(broker)
  reset(broker, 0)
  failOver(broker)
  assert.equal(lagOf(broker).messages, 3)
  assert.equal(bodiesOf(popKeys(broker, { pollTime: '1000', maxMsgNums: '1' })), 'a0')
  assert.deepEqual(consumeOthers(broker), [])
  failOver(broker)
  assert.equal(longPoll(broker)(), undefined)
  reset(broker, 3)
  assert.deepEqual(missedBy(broker), { expired: 0, skipped: 1 })
})

test('a reset survives a leader that cannot write its POP records', (t) => {
  const broker = keyLeader(t, 'a0 b0')
  consumeOthers(broker)
  const { port } = broker
  const { append } = port
  port.append = (...values) => !values[1].includes('REVIVE_LOG') && append.apply(port, values)
  reset(broker, 0)
  broker.request(popRequest({ order: 'true' }))
  port.append = append
  failOver(broker)
  assert.equal(longPoll(broker)(), 'a0 b0')
})

test('a reset has one POP record, and pops wait until the log says that it was taken', (t) => {
  const broker = keyLeader(t, 'a0 b0')
  consumeOthers(broker)
  const before = recordCount(broker)
  reset(broker, 0)
  assert.equal(recordCount(broker), before + 1)
  const { port } = broker
  const { append } = port
  // State records have no slot.
  port.append = (...values) => values[0] >= 0 && append.apply(port, values)
  const polled = longPoll(broker)
  broker.advance(1_000)
  assert.equal(polled(), undefined)
  port.append = append
  broker.advance(1_000)
  assert.equal(polled(), 'a0 b0')
  failOver(broker)
  assert.equal(longPoll(broker)(), undefined)
})

test('a second reset to the same offset ends the wait for the first', (t) => {
  const broker = keyLeader(t, 'a0 b0')
  reset(broker, 0)
  broker.port.autoCommit = false
  const polled = longPoll(broker)
  reset(broker, 0)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.advance(1_000)
  assert.equal(polled(), 'a0 b0')
  failOver(broker)
  assert.equal(longPoll(broker)(), undefined)
})

test('a reset that was taken in queue order is not repeated in key order', (t) => {
  const broker = keyLeader(t, 'a0 b0')
  setLevel(broker, 'queue')
  reset(broker, 0)
  assert.equal(bodiesOf(popKeys(broker)), 'a0 b0')
  setLevel(broker, 'key')
  broker.advance(10_000)
  assert.equal(ack(broker, popKeys(broker, { pollTime: '1000' })[1]), 0)
  failOver(broker)
  assert.equal(longPoll(broker)(), undefined)
})

test('a purge counts only unfinished messages, and a key waits for the one that is held', (t) => {
  const broker = keyLeader(t, 'a0 b0 a1 b1')
  const [held] = consumeOthers(broker)
  const purge = { code: RequestCode.PURGE_TOPIC, ext: { topic: 'T' } }
  assert.equal(broker.request(purge).code, 0)
  for (const body of ['a2', 'b2']) sendKeyed(broker, body)
  assert.equal(bodiesOf(popKeys(broker)), 'b2')
  const polled = longPoll(broker)
  assert.equal(ack(broker, held), 0)
  assert.equal(polled(), 'a2')
  assert.deepEqual(missedBy(broker), { expired: 0, skipped: 1 })
})

test('filtered messages take no entry, and a new filter applies to those that wait', (t) => {
  const broker = keyLeader(t, 'a0 a1')
  for (const body of ['b0', 'b1']) sendKeyed(broker, body, 'b', 'B')
  sendKeyed(broker, 'a2', 'a', 'C')
  const [first] = popKeys(broker, { exp: 'A || C' })
  failOver(broker)
  assert.equal(broker.agent.context.openWork().pop.keyOrderMessages, 3)
  ack(broker, first)
  // Until then, the consumer with the former filter may return.
  broker.advance(60_000)
  assert.equal(bodiesOf(popKeys(broker, { exp: 'C', pollTime: '1000' })), 'a2')
})

test('a full window continues when it gets space, and an idle one returns its memory', (t) => {
  const broker = keyLeader(t, `${'a '.repeat(50)}b0`, { maxKeyOrderMessages: 100 })
  const used = () => broker.agent.context.openWork().pop.keyOrderMessages
  const [first] = popKeys(broker, { invisibleTime: '900000' })
  assert.equal(used(), 50)
  broker.advance(301_000)
  assert.equal(used(), 1)
  const polled = longPoll(broker)
  assert.equal(polled(), undefined)
  ack(broker, first)
  assert.equal(polled(), 'a b0')
})

test('a change of level neither overtakes nor repeats a message', (t) => {
  const broker = keyLeader(t, 'a0 a1 b0 c0 b1')
  setLevel(broker, 'queue')
  assert.equal(bodiesOf(popKeys(broker, { maxMsgNums: '2' })), 'a0 a1')
  assert.equal(setLevel(broker, 'key').code, 0)
  assert.deepEqual(popKeys(broker), [])
  broker.advance(10_000)
  ack(broker, popKeys(broker)[2])
  broker.advance(61_000)
  assert.equal(setLevel(broker, 'queue').code, 0)
  for (const body of ['d0', 'd1']) sendKeyed(broker, body)
  for (const expected of ['a0', 'a1', 'b0', 'b1', 'd0 d1']) {
    const some = popKeys(broker)
    assert.equal(bodiesOf(some), expected)
    failOver(broker)
    assert.deepEqual(popKeys(broker), [])
    for (const one of some) ack(broker, one)
  }
})

test('a consumer group in key order is deleted only without its consumers', (t) => {
  const broker = keyLeader(t, 'a0')
  const deletions = [
    { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext: { groupName: 'G' } },
    { code: RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST, body: '{"groupNameList":["H","G"]}' },
  ]
  const existing = () => ['G', 'H'].filter((name) => broker.store.state.groups.has(name))
  for (const group of ['G', 'H']) subscribe(broker, group, '*')
  popKeys(broker)
  for (const one of deletions) assert.match(broker.request(one).remark, /while its consumers run/)
  assert.deepEqual(existing(), ['G', 'H'])
  broker.disconnect(1)
  broker.connect(1)
  failOver(broker)
  for (const one of deletions) assert.match(broker.request(one).remark, /this leader is new/)
  broker.advance(60_000)
  // A follower pops for its consumers, which send no heartbeats to the leader.
  popKeys(broker)
  for (const one of deletions) assert.match(broker.request(one).remark, /while its consumers run/)
  assert.deepEqual(existing(), ['G', 'H'])
  broker.disconnect(1)
  broker.connect(1)
  for (const one of deletions) assert.equal(broker.request(one).code, 0)
  assert.deepEqual(existing(), [])
})
