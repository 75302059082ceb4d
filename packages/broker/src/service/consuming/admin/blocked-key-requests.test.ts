import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { bodiesOf, failOver, keyLeader, popKeys, setLevel } from '../pop/order/key-client-fake.ts'
import { ack, changeTimeRequest, pop, poppedIn, popRequest } from '../pop/pop-client-fake.ts'

function list(broker, ext = {}) {
  return JSON.parse(broker.request({ code: RequestCode.GET_BLOCKED_KEYS, ext }).body)
}

function deadLetter(broker, offset) {
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0', offset: String(offset) }
  return broker.request({ code: RequestCode.DEAD_LETTER_BLOCKING_MESSAGE, ext }).code
}

test('a key is listed from its first timeout on, also by the next leader', (t) => {
  const broker = keyLeader(t, 'a0 b0 a1 a2')
  const sinceMs = broker.clock.wallMs()
  ack(broker, popKeys(broker)[1])
  assert.equal(list(broker).blockedCount, 0)
  broker.advance(10_000)
  popKeys(broker)
  const place = { group: 'G', topic: 'T', queueId: 0, offset: 0, level: 'key' }
  const delivery = { sinceMs, attempts: 2, state: 'inflight', dueMs: sinceMs + 20_000 }
  const blocked = { ...place, ...delivery, key: 'a', messageId: 'a0', waitingCount: 2 }
  assert.deepEqual(list(broker).keys, [blocked])
  for (const other of [{ key: 'b' }, { topic: 'U' }, { consumerGroup: 'H' }]) {
    assert.equal(list(broker, other).blockedCount, 0)
  }
  failOver(broker)
  assert.equal(list(broker, { key: 'a' }).keys[0].sinceMs, sinceMs)
  popKeys(broker)
  assert.deepEqual(list(broker).keys, [blocked])
})

for (const level of ['key', 'queue']) {
  test(`in ${level} order, a dead letter releases the next message, and a repeat takes no other`, (t) => {
    const broker = keyLeader(t, 'a0 a1')
    setLevel(broker, level)
    popKeys(broker)
    broker.advance(10_000)
    assert.equal(list(broker).keys[0].level, level)
    assert.equal(deadLetter(broker, 1), ResponseCode.NO_MESSAGE)
    assert.equal(deadLetter(broker, 0), ResponseCode.SUCCESS)
    failOver(broker)
    assert.equal(bodiesOf(popKeys(broker)), 'a1')
    assert.equal(deadLetter(broker, 0), ResponseCode.NO_MESSAGE)
    assert.equal(bodiesOf(pop(broker, { topic: '%DLQ%G', consumerGroup: 'H' })), 'a0')
  })
}

test('a message that fails while its dead letter is written is not delivered again', (t) => {
  const broker = keyLeader(t, 'a0 a1')
  const [first] = popKeys(broker)
  const poll = broker.post(popRequest({ order: 'true', pollTime: '5000' }))
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0', offset: '0' }
  const move = broker.post({ code: RequestCode.DEAD_LETTER_BLOCKING_MESSAGE, ext })
  broker.post(changeTimeRequest(first, 0))
  broker.run()
  assert.equal(broker.responseFor(move).code, ResponseCode.SUCCESS)
  assert.equal(bodiesOf(poppedIn(broker.responseFor(poll))), 'a1')
})

test('the key that has filled a window is named', (t) => {
  const broker = keyLeader(t, `b0 ${'a '.repeat(55)}c0`, { maxKeyOrderMessages: 100 })
  popKeys(broker)
  const [{ key, limit, size, keyCount, unreadCount }] = list(broker).fullWindows
  assert.deepEqual([key, limit, size, keyCount, unreadCount], ['a', 'budget', 50, 49, 7])
  broker.advance(10_000)
  const values = []
  broker.agent.services.pop.measure({
    add: (name, value) => name.includes('key') && values.push(`${name} ${value}`),
  })
  assert.deepEqual(values, [
    'ringledger_blocked_keys 2',
    'ringledger_blocked_key_age_seconds 10',
    'ringledger_key_windows_full 1',
    'ringledger_key_window_messages 50',
  ])
})

test('changes that would break order are rejected with the reason', (t) => {
  const broker = keyLeader(t, 'a0')
  assert.match(setLevel(broker, 'key', { consumeMessageOrderly: false }).remark, /Add -o true/)
  const attributes = { '+lite.bind.topic': 'T' }
  assert.match(setLevel(broker, 'key', { attributes }).remark, /ordered by lite topic/)
  popKeys(broker)
  assert.match(setLevel(broker, 'queue').remark, /while its consumers run/)
  failOver(broker)
  assert.match(setLevel(broker, 'queue').remark, /this leader is new/)
  assert.equal(setLevel(broker, 'key', { retryMaxTimes: 3 }).code, ResponseCode.SUCCESS)
  broker.advance(10_000)
  assert.equal(setLevel(broker, 'queue').code, ResponseCode.SUCCESS)
})
