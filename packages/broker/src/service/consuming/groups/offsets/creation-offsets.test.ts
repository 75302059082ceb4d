import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { topicLag } from '../../backlog/consumer-lag.ts'
import { pop, popLeader, send, texts } from '../../pop/pop-client-fake.ts'

/** No message is recent, so a consumer group without an offset begins at the end. */
const NOTHING_RECENT = { accessMessageInMemoryMaxRatio: 0, nameServers: [] }
const FROM_LAST = { initMode: '1' }
const QUEUE = { topic: 'T', queueId: '0' }

function update(broker: TestBroker, fields = {}): void {
  const body = JSON.stringify({ groupName: 'G', ...fields })
  assert.equal(broker.request({ code: 200, body })?.code, 0)
}

/** Two messages precede the creation of G, and three follow it. */
function created(t, settings = NOTHING_RECENT): TestBroker {
  const broker = popLeader(t, settings)
  for (const text of ['old-1', 'old-2']) send(broker, text)
  update(broker)
  for (const text of ['new-1', 'new-2', 'new-3']) send(broker, text)
  return broker
}

function join(broker: TestBroker, consumeType: string, from: string): void {
  const subscriptionDataSet = [{ topic: 'T', subString: '*' }]
  const consumeFromWhere = `CONSUME_FROM_${from}`
  const consumerDataSet = [{ groupName: 'G', consumeType, consumeFromWhere, subscriptionDataSet }]
  const body = JSON.stringify({ clientID: 'c', consumerDataSet })
  assert.equal(broker.request({ code: 34, body })?.code, 0)
}

const query = (broker: TestBroker, consumerGroup = 'G') =>
  broker.request({ code: 14, ext: { consumerGroup, ...QUEUE } })?.ext.offset
const end = (broker: TestBroker, connectionId = 1) =>
  broker.request({ code: 30, ext: QUEUE, connectionId })?.ext.offset

for (const order of ['false', 'true']) {
  test(`a pop with order=${order} starts at the creation of its consumer group`, (t) => {
    assert.deepEqual(texts(pop(created(t), { ...FROM_LAST, order })), ['new-1', 'new-2', 'new-3'])
  })
}

test('a pop gets no earlier message if none has followed the creation', (t) => {
  const broker = popLeader(t, NOTHING_RECENT)
  send(broker, 'old')
  update(broker)
  assert.deepEqual(pop(broker, FROM_LAST), [])
})

test('a push consumer starts at the creation, and that offset is stored', (t) => {
  const broker = created(t)
  join(broker, 'CONSUME_PASSIVELY', 'LAST_OFFSET')
  assert.equal(query(broker), '2')
  assert.equal(broker.agent.context.offsets.query('T', 'G', 0), 2)
  assert.equal(end(broker), '5')
})

test('a lite pull consumer gets the creation when it asks for the end, and only once', (t) => {
  const broker = created(t)
  broker.connect(2)
  join(broker, 'CONSUME_ACTIVELY', 'LAST_OFFSET')
  assert.equal(query(broker), undefined)
  assert.deepEqual([end(broker, 2), end(broker), end(broker)], ['5', '2', '5'])
})

test('so does a consumer whose query precedes its heartbeat', (t) => {
  const broker = created(t)
  assert.deepEqual([query(broker), end(broker)], [undefined, '2'])
  const other = [query(broker), query(broker, 'Other'), end(broker)]
  assert.deepEqual(other, [undefined, undefined, '5'], 'not another one on its connection')
})

test('a consumer that asks for the first offset or a time gets what it asks for', (t) => {
  const broker = created(t)
  for (const from of ['FIRST_OFFSET', 'TIMESTAMP']) {
    join(broker, 'CONSUME_PASSIVELY', from)
    assert.equal(query(broker), undefined)
  }
  const pull = { consumerGroup: 'G', queueOffset: '0', maxMsgNums: '1', sysFlag: '0' }
  const rest = { commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' }
  assert.equal(broker.request({ code: 11, ext: { ...QUEUE, ...pull, ...rest } })?.code, 0)
  assert.equal(end(broker), '5')
  assert.equal(pop(broker, { initMode: '0' }).length, 5)
})

test('a queue of recent messages is still read from its first one', (t) => {
  const broker = created(t, { nameServers: [] })
  assert.equal(topicLag(broker.agent.context, 'T', 'G').messages, 5)
  assert.equal(pop(broker, FROM_LAST).length, 5)
})

test('the lag counts from the creation, also for tools that subtract offsets', (t) => {
  const broker = created(t)
  assert.equal(topicLag(broker.agent.context, 'T', 'G').messages, 3)
  const progress = broker.request({ code: 208, ext: { consumerGroup: 'G', topic: 'T' } })
  assert.match(`${progress?.body}`, /"brokerOffset":5,"consumerOffset":2,/)
})

for (const isClean of [false, true]) {
  test(`neither a change nor a ${isClean ? 'restart' : 'crash'} moves the start`, (t) => {
    const broker = created(t)
    update(broker, { retryMaxTimes: 3, creation: { position: 0, atMs: 0 } })
    broker.store.syncSoon()
    broker.run()
    broker.follow(2)
    broker.restart(isClean)
    broker.lead(3)
    assert.deepEqual(texts(pop(broker, FROM_LAST)), ['new-1', 'new-2', 'new-3'])
  })
}

test('a change gives no start to a consumer group that a consumer has created', (t) => {
  const broker = popLeader(t, NOTHING_RECENT)
  broker.agent.context.subscriptionGroups.findOrCreate('G')
  broker.run()
  update(broker)
  for (const text of ['first', 'last']) send(broker, text)
  assert.deepEqual(texts(pop(broker, FROM_LAST)), ['last'])
})

test('a consumer group that is deleted and created again starts at the second creation', (t) => {
  const broker = created(t)
  assert.equal(broker.request({ code: 207, ext: { groupName: 'G' } })?.code, 0)
  update(broker)
  for (const text of ['newest-1', 'newest-2']) send(broker, text)
  assert.deepEqual(texts(pop(broker, FROM_LAST)), ['newest-1', 'newest-2'])
})

test('tools do not see the position, which holds only for this broker group', (t) => {
  const broker = created(t)
  for (const request of [{ code: 352, ext: { group: 'G' } }, { code: 201 }]) {
    const text = `${broker.request(request)?.body}`
    assert.deepEqual([text.includes('"G"'), text.includes('creation')], [true, false])
  }
})
