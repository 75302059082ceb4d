/** A topic or consumer group that is deleted and created again has nothing of the former one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, msgTotalSize, RequestCode, ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import { requestModeOf } from '../../consuming/groups/members/request-mode.ts'
import { OFFSETS_FLUSH_MS } from '../../consuming/groups/offsets/offsets.ts'
import { pop, texts } from '../../consuming/pop/pop-client-fake.ts'
import { send, stored } from '../../producing/timers/timer-world-fake.ts'

const QUEUE = { topic: 'T', consumerGroup: 'G', queueId: '0' }
const RESET = {
  code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
  ext: { topic: 'T', group: 'G', queueId: '0', offset: '2', timestamp: '-1', isForce: 'true' },
}
const DELETIONS = {
  topic: { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } },
  'consumer group': {
    code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
    ext: { groupName: 'G', cleanOffset: 'true', force: 'true' },
  },
}

function succeeds(broker, request) {
  const response = broker.request(request)
  assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
}

function createAndSend(broker) {
  const ext = { topic: 'T', readQueueNums: '1', writeQueueNums: '1', perm: '6' }
  succeeds(broker, { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
  const body = JSON.stringify({ groupName: 'G' })
  succeeds(broker, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  const send = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '' }
  for (const text of 'abc')
    succeeds(broker, { code: RequestCode.SEND_MESSAGE_V2, ext: send, body: text })
}

function leader(t) {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  createAndSend(broker)
  return broker
}

function assertStartsAtZero(broker) {
  createAndSend(broker)
  broker.advance(OFFSETS_FLUSH_MS)
  assert.equal(broker.store.state.offset('T', 'G', 0), -1)
  const ext = { ...QUEUE, queueOffset: '0', maxMsgNums: '1', sysFlag: '4', subscription: '*' }
  const rest = { commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' }
  const pulled = broker.request({ code: RequestCode.PULL_MESSAGE, ext: { ...ext, ...rest } })
  assert.deepEqual([pulled.code, pulled.ext.nextBeginOffset], [ResponseCode.SUCCESS, '1'])
}

for (const [what, deletion] of Object.entries(DELETIONS)) {
  test(`a reset that no consumer has received is deleted with its ${what}`, (t) => {
    const broker = leader(t)
    succeeds(broker, RESET)
    succeeds(broker, deletion)
    assertStartsAtZero(broker)
  })

  test(`offsets that are written while the ${what} is being deleted do not outlive it`, (t) => {
    const broker = leader(t)
    const { changes, offsets, clock } = broker.agent.context
    const record =
      what === 'topic'
        ? { kind: 'deleteTopic', topic: 'T' }
        : { kind: 'deleteGroup', group: 'G', cleanOffset: true }
    const nowMs = clock.monotonicMs()
    offsets.update('T', 'G', 0, 2, nowMs)
    offsets.update('Other', 'H', 0, 7, nowMs)
    changes.propose(record, () => {})
    offsets.duty(nowMs + OFFSETS_FLUSH_MS)
    assert.match(offsets.reset('T', 'G', [[0, 2]], () => {})?.message, /is being deleted/)
    broker.run()
    assertStartsAtZero(broker)
    assert.equal(broker.store.state.offset('Other', 'H', 0), 7)
  })
}

function failover(broker) {
  const term = broker.store.state.term + 1
  broker.follow(term)
  broker.lead(term)
}

function restart(broker) {
  broker.restart(true)
  broker.lead(broker.store.state.term + 1)
}

function lockedBy(broker, clientId) {
  const mqSet = [{ topic: 'T', brokerName: 'broker-a', queueId: 0 }]
  const body = JSON.stringify({ consumerGroup: 'G', clientId, mqSet })
  return JSON.parse(broker.request({ code: RequestCode.LOCK_BATCH_MQ, body }).body).lockOKMQSet
}

for (const [what, deletion] of Object.entries(DELETIONS)) {
  for (const change of [function nothing() {}, failover]) {
    test(`queue locks end with their ${what}, and ${change.name} follows`, (t) => {
      const broker = leader(t)
      assert.equal(lockedBy(broker, 'old').length, 1)
      succeeds(broker, deletion)
      createAndSend(broker)
      change(broker)
      assert.equal(lockedBy(broker, 'new').length, 1)
    })

    test(`open pops and POP retries end with their ${what}, and ${change.name} follows`, (t) => {
      const broker = leader(t)
      pop(broker, { maxMsgNums: '1' })
      broker.advance(11_000)
      assert.equal(broker.store.queues.maxOffset('%RETRY%G_T', 0), 1)
      pop(broker)
      succeeds(broker, deletion)
      createAndSend(broker)
      change(broker)
      assert.equal(broker.agent.context.openWork().pop.openPops, 0)
      broker.advance(11_000)
      assert.equal(broker.store.state.topics.has('%RETRY%G_T'), false)
    })
  }

  test(`statistics, filters and request modes end with their ${what}`, (t) => {
    const broker = leader(t)
    const { consumers, stats, subscriptionGroups } = broker.agent.context
    const mode = JSON.stringify({ topic: 'T', consumerGroup: 'G', mode: 'POP' })
    succeeds(broker, { code: RequestCode.SET_MESSAGE_REQUEST_MODE, body: mode })
    pop(broker)
    pop(broker, { consumerGroup: 'GG' })
    const consumer = { groupName: 'G', subscriptionDataSet: [{ topic: 'T', subString: 'A' }] }
    const body = JSON.stringify({ clientID: 'c', consumerDataSet: [consumer] })
    broker.connect(2)
    succeeds(broker, { code: RequestCode.HEART_BEAT, body, connectionId: 2 })
    broker.disconnect(2)
    const traces = () => [
      stats.total('GROUP_GET_NUMS', 'T@G'),
      consumers.history.since('G', 'T', 0).length,
      requestModeOf(subscriptionGroups.get('G'), 'T').mode,
    ]
    assert.deepEqual(traces(), [3, 1, 'POP'])
    succeeds(broker, deletion)
    createAndSend(broker)
    assert.deepEqual(traces(), [0, 0, 'PULL'])
    assert.equal(stats.total('GROUP_GET_NUMS', 'T@GG'), what === 'topic' ? 0 : 3)
  })
}

test('a consumer group that is deleted without its offsets keeps its open pops', (t) => {
  const broker = leader(t)
  pop(broker)
  succeeds(broker, {
    code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
    ext: { groupName: 'G', force: 'true' },
  })
  broker.advance(11_000)
  assert.deepEqual(texts(pop(broker)), ['a', 'b', 'c'])
})

for (const change of [failover, restart]) {
  test(`delayed messages do not reach a new topic of the same name after a ${change.name}`, (t) => {
    const broker = leader(t)
    const sendBoth = (body) => {
      for (const delay of [{ DELAY: 2 }, { TIMER_DELAY_SEC: 5 }]) {
        assert.equal(send(broker, body, delay, 'T', 0).code, ResponseCode.SUCCESS)
      }
    }
    sendBoth('old')
    succeeds(broker, DELETIONS.topic)
    for (let at = 0; at < 1_050; at++) broker.writeRecord({ kind: 'deleteTopic', topic: `X${at}` })
    createAndSend(broker)
    sendBoth('new')
    change(broker)
    broker.advance(7_000)
    const bodies = stored(broker, 'T', 0).map(({ body }) => body.toString())
    assert.deepEqual(bodies, ['a', 'b', 'c', 'new', 'new'])
  })
}

test('delayed messages that become due during a deletion do not reach a new topic', (t) => {
  const broker = leader(t)
  for (const delay of [{ DELAY: 2 }, { TIMER_DELAY_SEC: 5 }]) send(broker, 'old', delay, 'T', 0)
  broker.port.autoCommit = false
  broker.request(DELETIONS.topic)
  broker.advance(6_000)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  createAndSend(broker)
  broker.advance(6_000)
  const bodies = stored(broker, 'T', 0).map(({ body }) => body.toString())
  assert.deepEqual(bodies, ['a', 'b', 'c'])
})

test('a delayed retry neither counts for nor reaches a new retry topic of the same name', (t) => {
  const broker = leader(t)
  const { topics, openWork } = broker.agent.context
  const { delayedRetries } = openWork()
  const create = () => topics.create(defaultTopicConfig('%RETRY%G', 1), () => {})
  const waiting = () => {
    while (!delayedRetries.refresh()) broker.run()
    return delayedRetries.countOf('%RETRY%G', 0)
  }
  create()
  broker.run()
  send(broker, 'again', { DELAY: 2 }, '%RETRY%G', 0)
  assert.equal(waiting(), 1)
  succeeds(broker, { ...DELETIONS.topic, ext: { topic: '%RETRY%G' } })
  create()
  broker.run()
  assert.equal(waiting(), 0)
  broker.advance(7_000)
  assert.deepEqual(stored(broker, '%RETRY%G', 0), [])
})

test('a delayed retry of a deleted topic is delivered, unless a new topic has the name', (t) => {
  const broker = leader(t)
  broker.agent.context.topics.create(defaultTopicConfig('%RETRY%G', 1), () => {})
  broker.run()
  send(broker, 'soon', { DELAY: 1, RETRY_TOPIC: 'T' }, '%RETRY%G', 0)
  send(broker, 'old', { DELAY: 2, RETRY_TOPIC: 'T' }, '%RETRY%G', 0)
  succeeds(broker, DELETIONS.topic)
  broker.advance(2_000)
  createAndSend(broker)
  send(broker, 'new', { DELAY: 2, RETRY_TOPIC: 'T' }, '%RETRY%G', 0)
  broker.advance(7_000)
  const bodies = stored(broker, '%RETRY%G', 0).map(({ body }) => body.toString())
  assert.deepEqual(bodies, ['soon', 'new'])
})

for (const change of [function nothing() {}, failover, restart]) {
  test(`a new topic gets no pull retry of a deleted one, and ${change.name} follows`, (t) => {
    const broker = leader(t)
    broker.agent.context.topics.create(defaultTopicConfig('%RETRY%G', 1), () => {})
    broker.run()
    const retry = (text, topic = 'T') => send(broker, text, { RETRY_TOPIC: topic }, '%RETRY%G', 0)
    const [{ physicalOffset }] = stored(broker, 'T', 0)
    retry('before')
    succeeds(broker, DELETIONS.topic)
    retry('between')
    retry('other', 'U')
    assert.deepEqual(pulledRetries(broker), ['before', 'between', 'other'])
    createAndSend(broker)
    change(broker)
    const ext = { group: 'G', offset: `${physicalOffset}`, delayLevel: '1' }
    succeeds(broker, { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
    broker.advance(2_000)
    retry('new')
    assert.deepEqual(pulledRetries(broker), ['other', 'new'])
  })
}

function pulledRetries(broker) {
  const ext = { ...QUEUE, topic: '%RETRY%G', queueOffset: '0', maxMsgNums: '32', sysFlag: '4' }
  const rest = { subscription: '*', commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' }
  const { body } = broker.request({ code: RequestCode.PULL_MESSAGE, ext: { ...ext, ...rest } })
  const bodies = []
  for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
    bodies.push(`${decodeMessage(body, at).body}`)
  }
  return bodies
}

test("a deleted topic's keys are not found, and make no message of a new one a duplicate", (t) => {
  const broker = leader(t)
  const config = { ...defaultTopicConfig('T', 1), attributes: { 'store.once': 'true' } }
  const found = []
  for (let round = 0; round < 2; round++) {
    succeeds(broker, DELETIONS.topic)
    broker.agent.context.topics.create(config, () => {})
    broker.run()
    found.push(broker.store.findByKey('T', 'U-same', 9).length)
    for (let copy = 0; copy < 2; copy++) send(broker, 'same', {}, 'T', 0)
    found.push(stored(broker, 'T', 0).length)
  }
  assert.deepEqual(found, [0, 1, 0, 1])
})
