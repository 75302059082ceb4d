/** What a deletion or a clone of offsets does with retries and open pops. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, decodeMessage } from '@ringledger/protocol'
import { decodeStateRecord, encodeStateMessage } from '@ringledger/store/state'
import { failOver, keyLeader, popKeys, setLevel } from '../pop/order/key-client-fake.ts'
import { ack, pop, popLeader, send, texts } from '../pop/pop-client-fake.ts'

const deletion = (more = {}) => ({
  code: Code.DELETE_CONSUMER_OFFSETS,
  ext: { group: 'G', topic: 'T', ...more },
})

function stopConsumers(broker) {
  broker.disconnect(1)
  broker.connect(1)
}

function topicsOf({ store }, group) {
  const topics = []
  store.state.forEachTopicOfGroup(group, (topic) => topics.push(topic))
  return topics
}

/** G has one message in each state. */
function withUnfinished(t) {
  const broker = popLeader(t)
  for (const body of ['done', 'popped retry', 'retry']) send(broker, body)
  ack(broker, pop(broker)[0])
  send(broker, 'popped')
  pop(broker, { invisibleTime: '100000' })
  broker.advance(11_000)
  assert.equal(pop(broker, { invisibleTime: '100000', maxMsgNums: '1' }).length, 1)
  send(broker, 'new')
  return broker
}

function cloneOf(broker) {
  const ext = { srcGroup: 'G', destGroup: 'H', topic: 'T' }
  broker.post({ code: Code.CLONE_GROUP_OFFSET, ext })
  broker.run()
  broker.advance(1_000)
  return broker.frames().at(-1).command.ext
}

test('a clone counts the retries and open pops that stay behind', (t) => {
  const broker = withUnfinished(t)
  const { popRetries, pullRetries, isCounted } = cloneOf(broker)
  assert.deepEqual([popRetries, pullRetries, isCounted], ['3', '0', 'true'])
  const popped = pop(broker, { consumerGroup: 'H' })
  assert.deepEqual(texts(popped), ['new'])
  const ext = { group: 'G', offset: `${popped[0].message.physicalOffset}`, delayLevel: '10' }
  broker.request({ code: Code.CONSUMER_SEND_MSG_BACK, ext })
  assert.equal(cloneOf(broker).pullRetries, '1')
})

test('the unacknowledged messages of an ordered consumer group come along with a clone', (t) => {
  const broker = keyLeader(t, 'a1 b1')
  popKeys(broker)
  assert.equal(cloneOf(broker).popRetries, '0')
  assert.deepEqual(texts(pop(broker, { consumerGroup: 'H' })), ['a1', 'b1'])
})

test('the offsets of lite topics are cloned and deleted with their parent, and no others', (t) => {
  const broker = popLeader(t, { enableLmq: true, enableMultiDispatch: true })
  const config = { ...broker.store.state.topics.get('T'), attributes: { 'message.type': 'LITE' } }
  const names = Array.from({ length: 120 }, (_, at) => `%LMQ%$T$${at}`)
  const { changes } = broker.agent.context
  changes.propose({ kind: 'topic', config }, () => {})
  const entries = [...names, 'U'].map((name) => [name, 'G', 0, 0])
  changes.propose({ kind: 'offsets', entries }, () => {})
  broker.run()
  cloneOf(broker)
  assert.equal(broker.request(deletion()).code, 0)
  assert.deepEqual([topicsOf(broker, 'G'), topicsOf(broker, 'H')], [['U'], names])
})

for (const failsOver of [false, true]) {
  test(`a deletion ends offsets, retries and open pops; failover: ${failsOver}`, (t) => {
    const broker = withUnfinished(t)
    pop(broker, { consumerGroup: 'H', invisibleTime: '900000' })
    broker.advance(1_000)
    stopConsumers(broker)
    assert.equal(broker.request(deletion({ dryRun: 'true' })).ext.skipped, '4')
    assert.equal(broker.request(deletion()).ext.skipped, '4')
    if (failsOver) failOver(broker)
    broker.advance(200_000)
    assert.deepEqual([topicsOf(broker, 'G'), topicsOf(broker, 'H')], [[], ['T']])
    assert.equal(broker.store.state.topics.has('%RETRY%G_T'), false)
    assert.equal(broker.request(deletion()).ext.hadOffsets, 'false')
    assert.deepEqual(texts(pop(broker)), ['done', 'new', 'popped', 'popped retry', 'retry'])
  })

  for (const level of ['queue', 'key']) {
    test(`a deletion ends the deliveries in ${level} order; failover: ${failsOver}`, (t) => {
      const broker = keyLeader(t, 'a1 b1 c1')
      setLevel(broker, level)
      const [first, late] = popKeys(broker)
      ack(broker, first)
      stopConsumers(broker)
      assert.equal(broker.request(deletion()).ext.skipped, '2')
      if (failsOver) failOver(broker)
      ack(broker, late)
      broker.advance(1_000)
      assert.deepEqual(topicsOf(broker, 'G'), [])
      assert.deepEqual(texts(popKeys(broker)), ['a1', 'b1', 'c1'])
    })
  }
}

test('a rejected deletion names its cause, and changes nothing', (t) => {
  const broker = withUnfinished(t)
  const rejects = (cause, more) => {
    for (const dryRun of ['true', 'false']) {
      assert.match(broker.request(deletion({ ...more, dryRun })).remark, cause)
    }
  }
  rejects(/has polled T in the last 60 s/)
  broker.advance(61_000)
  rejects(/is a retry topic/, { topic: '%RETRY%G_T' })
  rejects(/system topic/, { topic: 'RMQ_SYS_TRANS_HALF_TOPIC' })
  for (const dryRun of ['true', 'false']) {
    assert.equal(broker.request(deletion({ group: 'H', dryRun })).ext.hadOffsets, 'false')
  }
  const subscribe = (topic) => {
    const consumer = { groupName: 'G', subscriptionDataSet: [{ topic, subString: '*' }] }
    const body = JSON.stringify({ clientID: 'one', consumerDataSet: [consumer] })
    assert.equal(broker.request({ code: Code.HEART_BEAT, body }).code, 0)
  }
  subscribe('T')
  rejects(/a running consumer of G subscribes to T/)
  subscribe('U')
  failOver(broker)
  broker.advance(45_000)
  rejects(/this leader is new.* in 15 s/)
  broker.advance(15_000)
  assert.equal(broker.request(deletion()).ext.skipped, '4')
})

test('a commit during the deletion is dropped, unless it is for another topic', (t) => {
  const broker = popLeader(t)
  const { changes } = broker.agent.context
  changes.propose({ kind: 'deleteOffsets', group: 'G', topics: ['T'] }, () => {})
  changes.propose({ kind: 'offsets', entries: ['T', 'U'].map((one) => [one, 'G', 0, 1]) }, () => {})
  broker.run()
  assert.deepEqual(topicsOf(broker, 'G'), ['U'])
})

test('the stored record is an empty commit to a release that does not know it', () => {
  const record = { kind: 'deleteOffsets', group: 'G', topics: ['T', '%LMQ%a@b'] }
  const text = `${decodeMessage(encodeStateMessage(record, Buffer.alloc(8), 0), 0).body}`
  assert.deepEqual(decodeStateRecord(text), record)
  assert.match(text, /^\{"kind":"offsets","entries":\[\],/)
  assert.throws(() => decodeStateRecord(text.replace('"T"', '1')), /valid topic/)
})
