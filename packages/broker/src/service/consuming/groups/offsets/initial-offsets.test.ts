import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { TestBroker } from '../../../broker-agent-fake.ts'
import { pop, texts } from '../../pop/pop-client-fake.ts'

/** No message is recent, so a new group without an offset begins at the end. */
const NOTHING_RECENT = { accessMessageInMemoryMaxRatio: 0 }

function leader(t, settings = {}): TestBroker {
  const broker = new TestBroker({ ...NOTHING_RECENT, nameServers: [], ...settings }).lead()
  t.after(() => broker.close())
  setQueues(broker, 1)
  return broker
}

function setQueues(broker: TestBroker, count: number): void {
  const queueNums = { readQueueNums: String(count), writeQueueNums: String(count) }
  const ext = { topic: 'T', defaultTopic: 'TBW102', perm: '6', topicFilterType: 'SINGLE_TAG' }
  assert.equal(broker.request({ code: 17, ext: { ...ext, ...queueNums } })?.code, 0)
}

function send(broker: TestBroker, queueId: number, body = 'a message'): void {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: String(queueId), f: '0', g: '1', h: '0' }
  assert.equal(broker.request({ code: 310, ext: { ...ext, i: '' }, body })?.code, 0)
}

function subscribe(broker: TestBroker, groupName = 'G', messageModel = 'CLUSTERING'): void {
  const subscriptionDataSet = [{ topic: 'T', subString: '*' }]
  const consumerDataSet = [{ groupName, messageModel, subscriptionDataSet }]
  const body = JSON.stringify({ clientID: 'c', consumerDataSet })
  assert.equal(broker.request({ code: 34, body })?.code, 0)
}

/** Where the broker tells the group to begin; undefined: where it wants. */
function beginning(broker: TestBroker, queueId: number, consumerGroup = 'G'): string | undefined {
  const ext = { consumerGroup, topic: 'T', queueId: String(queueId) }
  return broker.request({ code: 14, ext })?.ext.offset
}

function commit(broker: TestBroker, queueId: number, commitOffset: number): void {
  const ext = { consumerGroup: 'G', topic: 'T', queueId: String(queueId) }
  broker.request({ code: 15, ext: { ...ext, commitOffset: String(commitOffset) }, oneWay: true })
  broker.advance(200)
}

test('an empty replica does not claim that a consumer group has no offset', (t) => {
  const broker = new TestBroker()
  t.after(() => broker.close())
  broker.connect(1)
  const query = { code: 14, ext: { consumerGroup: 'G', topic: 'T', queueId: '0' } }
  assert.equal(broker.request(query)?.code, 14)
  assert.equal(broker.lead().request(query)?.code, 22)
})

test('a group gets all messages of queues that the topic got while it paused', (t) => {
  const broker = leader(t)
  send(broker, 0)
  subscribe(broker)
  commit(broker, 0, 1)
  broker.disconnect(1)
  broker.connect(1)
  setQueues(broker, 3)
  for (const queueId of [1, 2]) send(broker, queueId)
  assert.deepEqual(
    [1, 2].map((queueId) => beginning(broker, queueId)),
    ['0', '0'],
  )
  assert.equal(beginning(broker, 1, 'Newcomer'), undefined)
  send(broker, 1, 'another')
  const popped = pop(broker, { initMode: '1' })
  assert.deepEqual(texts(popped), ['a message', 'a message', 'another'])
})

test('a queue without messages begins at 0, also for consumers that return later', (t) => {
  const broker = leader(t)
  subscribe(broker)
  assert.equal(beginning(broker, 0), '0')
  assert.equal(beginning(broker, 0, 'Looks only'), '0')
  assert.deepEqual(pop(broker, { consumerGroup: 'Pops', initMode: '1' }), [])
  send(broker, 0, 'first')
  send(broker, 0, 'second')
  assert.equal(beginning(broker, 0), '0')
  assert.equal(beginning(broker, 0, 'Looks only'), undefined, 'looking changes nothing')
  const popped = pop(broker, { consumerGroup: 'Pops', initMode: '1' })
  assert.deepEqual(texts(popped), ['first', 'second'])
})

test('the next leader gives groups their initial offsets, if the last one could not', (t) => {
  const broker = leader(t)
  send(broker, 0)
  subscribe(broker)
  commit(broker, 0, 1)
  broker.follow(2)
  const config = { ...broker.store.state.topics.get('T')!, readQueueNums: 2, writeQueueNums: 2 }
  broker.writeRecord({ kind: 'topic', config })
  broker.lead(3)
  send(broker, 1)
  assert.equal(beginning(broker, 1), '0')
})

test('queues that had messages before their topic came get no initial offsets', (t) => {
  const broker = new TestBroker({ ...NOTHING_RECENT, nameServers: [] })
  t.after(() => broker.close())
  const { storeHost } = broker
  const parts = messageParts({ topic: 'T', body: 'migrated', bornHost: storeHost, storeHost })
  const message = Buffer.alloc(messageSize(parts))
  encodeMessage(message, 0, parts)
  broker.port.write(-1, message)
  broker.lead()
  subscribe(broker)
  setQueues(broker, 2)
  assert.deepEqual([beginning(broker, 0), beginning(broker, 1)], [undefined, '0'])
})

test('a migrated topic is not new, and its consumer groups keep exactly their offsets', (t) => {
  const broker = leader(t, { nameServers: ['127.0.0.1:1'] })
  const config = { ...broker.store.state.topics.get('T')!, topicName: 'Old', readQueueNums: 2 }
  broker.follow(2)
  broker.writeRecord({ kind: 'takeOver', step: 'begin' })
  broker.writeRecord({ kind: 'topic', config })
  broker.writeRecord({ kind: 'offsets', entries: [['Old', 'G', 0, 0]] })
  broker.writeRecord({ kind: 'takeOver', step: 'end' })
  broker.lead(3)
  const { offsets } = broker.agent.context
  assert.equal(offsets.query('Old', 'G', 1), -1)
  assert.ok(broker.clusterQuestions.every(({ consumers }) => !consumers.includes('Old')))
  broker.follow(4)
  broker.writeRecord({ kind: 'topic', config: { ...config, readQueueNums: 3 } })
  broker.lead(5)
  assert.deepEqual([offsets.query('Old', 'G', 1), offsets.query('Old', 'G', 2)], [-1, 0])
})

test('a removed queue that returns begins at its first message, which was stranded', (t) => {
  const broker = leader(t)
  setQueues(broker, 2)
  for (const queueId of [0, 1]) send(broker, queueId)
  broker.advance(600_000)
  broker.connect(1)
  setQueues(broker, 1)
  subscribe(broker)
  commit(broker, 0, 1)
  setQueues(broker, 2)
  assert.equal(beginning(broker, 1), '0')
})

test('a broker that joined the cluster asks the others who consumes the topic', (t) => {
  const broker = leader(t, { nameServers: ['127.0.0.1:1'] })
  const asked = (): readonly string[] =>
    broker.clusterQuestions.splice(0).flatMap((ask) => ask.consumers)
  assert.deepEqual(asked(), ['T'])
  broker.advance(10_000)
  assert.deepEqual(asked(), ['T'], 'again, as there was no answer')
  subscribe(broker, 'Everybody', 'BROADCASTING')
  broker.agent.onClusterResponses({
    routes: new Map(),
    consumers: new Map([['T', ['G', 'Everybody']]]),
  })
  send(broker, 0)
  assert.equal(beginning(broker, 0), '0')
  assert.equal(beginning(broker, 0, 'Newcomer'), undefined)
  assert.equal(broker.agent.context.offsets.query('T', 'Everybody', 0), -1)
  broker.advance(60_000)
  assert.deepEqual(asked(), [])
})

test('a leader that is elected again repeats the query, as its offsets may be lost', (t) => {
  const broker = leader(t, { nameServers: ['127.0.0.1:1'] })
  const respond = (): number => {
    const topics = broker.clusterQuestions.splice(0).flatMap((ask) => ask.consumers)
    const consumers = new Map(topics.map((topic) => [topic, ['G']]))
    broker.agent.onClusterResponses({ routes: new Map(), consumers })
    broker.run()
    return topics.length
  }
  assert.equal(respond(), 1)
  send(broker, 0)
  broker.follow(2)
  broker.lead(3)
  assert.equal(beginning(broker, 0), undefined, 'the offset was not written yet')
  respond()
  assert.equal(beginning(broker, 0), '0')
  broker.advance(600_000)
  broker.follow(4)
  broker.lead(5)
  assert.equal(respond(), 0, 'the topic is no longer new')
})

for (const isClean of [false, true]) {
  const restart = (broker: TestBroker, term: number): void => {
    broker.store.syncSoon()
    broker.run()
    broker.follow(term - 1)
    broker.restart(isClean)
    broker.lead(term)
  }
  const how = isClean ? 'stop' : 'kill'

  test(`a queue that is added just before a ${how} begins at its first message`, (t) => {
    const broker = leader(t)
    send(broker, 0)
    subscribe(broker)
    commit(broker, 0, 1)
    setQueues(broker, 2)
    send(broker, 1)
    assert.equal(broker.store.state.offset('T', 'G', 1), -1)
    restart(broker, 3)
    assert.equal(beginning(broker, 1), '0')
    assert.equal(beginning(broker, 1, 'Newcomer'), undefined)
  })

  test(`after a ${how}, the others are queried only for a topic of the last 10 min`, (t) => {
    const broker = leader(t, { nameServers: ['127.0.0.1:1'] })
    const askedAfterRestart = (term: number): string[] => {
      broker.clusterQuestions.length = 0
      restart(broker, term)
      return broker.clusterQuestions.flatMap((ask) => ask.consumers)
    }
    send(broker, 0)
    assert.deepEqual(askedAfterRestart(3), ['T'])
    broker.agent.onClusterResponses({ routes: new Map(), consumers: new Map([['T', ['G']]]) })
    broker.run()
    assert.equal(beginning(broker, 0), '0')
    broker.advance(600_000)
    assert.deepEqual(askedAfterRestart(5), [])
  })
}

test('a lite consumer group gets no offset and no lag in the queues of its parent topic', (t) => {
  const broker = leader(t, { enableLmq: true, enableMultiDispatch: true })
  const bind = (groupName: string): void => {
    const body = JSON.stringify({ groupName, attributes: { '+lite.bind.topic': 'T' } })
    assert.equal(broker.request({ code: 200, body })?.code, 0)
  }
  const progress = (ext: Record<string, string>): string => {
    return `${broker.request({ code: 208, ext })?.body}`
  }
  bind('Early')
  for (const group of ['Early', 'Late', 'G']) subscribe(broker, group)
  setQueues(broker, 2)
  send(broker, 1)
  assert.deepEqual(
    ['Early', 'Late', 'G'].map((group) => beginning(broker, 1, group)),
    [undefined, '0', '0'],
  )
  bind('Late')
  assert.match(progress({ consumerGroup: 'G' }), /"topic":"T"/)
  assert.doesNotMatch(progress({ consumerGroup: 'Late' }), /"topic":"T"/)
  assert.doesNotMatch(progress({ consumerGroup: 'Late', topic: 'T' }), /"topic":"T"/)
})
