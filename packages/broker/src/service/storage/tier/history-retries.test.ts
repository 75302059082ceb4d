import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig } from '@ringledger/store/state'
import { isForeignRetryTopic } from '../../consuming/groups/retry-owners.ts'
import {
  ack,
  pop,
  popLeader,
  poppedIn,
  popRequest,
  texts,
} from '../../consuming/pop/pop-client-fake.ts'
import { BUCKET, FakeHistory, numbersIn, pullRequest, sendNumbers } from './history-fake.ts'

const POP_RETRIES = '%RETRY%G_T'
const RETRIES = '%RETRY%G'
const DAY_MS = 86_400_000

function kept(t, count = 2, settings = {}) {
  const broker = popLeader(t, { ...BUCKET, ...settings })
  const history = new FakeHistory(broker).keep('T')
  sendNumbers(broker, 0, count)
  return { broker, history }
}

function update(broker, topic, attributes) {
  const ext = { topic, readQueueNums: '2', writeQueueNums: '2', perm: '6', attributes }
  return broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
}

function daysOf(broker, topic) {
  const row = broker.store.state.history.topics.get(topic)
  return row && row.retentionMs / DAY_MS
}

function sendBackRequest(broker, topic, delayLevel = 1) {
  const { physicalOffset } = decodeMessage(broker.request(pullRequest(0, { topic })).body, 0)
  const ext = { offset: `${physicalOffset}`, group: 'G', delayLevel: `${delayLevel}` }
  return { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
}

function send(broker, topic, body, i = '') {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i }
  assert.equal(broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body })?.code, 0)
}

/** The fake uploader records no start by itself. */
function archive(history, retryTopic) {
  history.expire(retryTopic, []).archive()
}

for (const enableRetryTopicV2 of [false, true]) {
  test(`POP retries outlive the local log, and can time out again: V2 ${enableRetryTopicV2}`, (t) => {
    const { broker, history } = kept(t, 2, { enableRetryTopicV2 })
    assert.equal(pop(broker).length, 2)
    broker.advance(10_000)
    archive(history, enableRetryTopicV2 ? '%RETRY%G+T' : POP_RETRIES)
    const again = poppedIn(history.request(popRequest()))
    assert.deepEqual(texts(again), ['0', '1'])
    assert.equal(ack(broker, again[0]), 0)
    broker.advance(10_000)
    history.respond()
    const [last, ...others] = pop(broker)
    assert.deepEqual([last.text, last.message.reconsumeTimes, others], ['1', 2, []])
  })
}

const RETRIED = {
  'is sent back': (broker) => assert.equal(broker.request(sendBackRequest(broker, 'T')).code, 0),
  'its consumer sends': (broker) => send(broker, RETRIES, '0', 'RETRY_TOPIC\u0001T\u0002'),
  'is a resent dead letter': (broker) => {
    assert.equal(broker.request(sendBackRequest(broker, 'T', -1)).code, 0)
    const ext = { group: 'G', queueId: '0', consumeMode: 'PULL' }
    const body = JSON.stringify({ ranges: [[0, 1]] })
    assert.equal(broker.request({ code: RequestCode.RESEND_DEAD_LETTERS, ext, body }).code, 0)
  },
}

for (const [how, retry] of Object.entries(RETRIED)) {
  test(`a retry that ${how} outlives the local log`, (t) => {
    const { broker, history } = kept(t)
    retry(broker)
    broker.advance(2_000)
    archive(history, RETRIES)
    assert.deepEqual(numbersIn(history.request(pullRequest(0, { topic: RETRIES }))), [0])
  })
}

test('a retry moves out of the history when its consumer group begins to pop, and keeps one', (t) => {
  const { broker, history } = kept(t, 1)
  assert.equal(ack(broker, pop(broker)[0]), 0)
  broker.request(sendBackRequest(broker, 'T'))
  broker.advance(2_000)
  archive(history, RETRIES)
  for (let second = 0; second < 30 && !broker.store.queues.maxOffset(POP_RETRIES, 0); second++) {
    assert.deepEqual(pop(broker), [])
    broker.advance(1_000)
    history.respond()
  }
  archive(history, POP_RETRIES)
  assert.deepEqual(texts(poppedIn(history.request(popRequest()))), ['0'])
})

test('retries of a topic without a history stay out of the bucket', (t) => {
  const { broker } = kept(t)
  update(broker, 'Local', '')
  send(broker, 'Local', 'local')
  pop(broker, { topic: 'Local' })
  assert.equal(broker.request(sendBackRequest(broker, 'Local')).code, 0)
  broker.advance(10_000)
  assert.deepEqual(texts(pop(broker, { topic: 'Local' })), ['local'])
  assert.deepEqual([...broker.store.state.history.topics.keys()], ['T'])
})

test('a retry topic has the longest period of its sources, for as long as they have one', (t) => {
  const { broker } = kept(t)
  update(broker, 'U', '+tiered.retention.time=200d')
  update(broker, 'Unrelated', '+tiered.retention.time=900d')
  send(broker, 'U', 'u')
  // The second joins the first one's record, which lacks its source.
  const requests = ['T', 'U'].map((topic) => sendBackRequest(broker, topic))
  const opaques = requests.map((request) => broker.post(request))
  broker.run()
  for (const opaque of opaques) assert.equal(broker.responseFor(opaque).code, 0)
  assert.equal(daysOf(broker, RETRIES), 200)
  update(broker, 'T', '+tiered.retention.time=300d')
  assert.equal(daysOf(broker, RETRIES), 300)
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  assert.equal(daysOf(broker, RETRIES), 200)
  update(broker, 'U', '-tiered.retention.time')
  assert.equal(daysOf(broker, RETRIES), undefined)
  assert.deepEqual(broker.store.state.topics.get(RETRIES).attributes, {})
})

test('a new leader follows a change that its predecessor has left', (t) => {
  const { broker, history } = kept(t)
  broker.request(sendBackRequest(broker, 'T'))
  broker.follow(2)
  const attributes = { 'tiered.retention.time': '365d' }
  history.record({ kind: 'topic', config: { ...broker.store.state.topics.get('T'), attributes } })
  assert.equal(daysOf(broker, RETRIES), 90)
  broker.lead(3)
  broker.run()
  assert.equal(daysOf(broker, RETRIES), 365)
})

test('more sources than an attribute can name are all covered', (t) => {
  const { broker } = kept(t)
  const names = Array.from({ length: 40 }, (_, at) => `${at}`.padEnd(120, 'x'))
  for (const topic of names) {
    update(broker, topic, '+tiered.retention.time=7d')
    send(broker, RETRIES, '0', `RETRY_TOPIC\u0001${topic}\u0002`)
  }
  update(broker, names.at(-1), '+tiered.retention.time=400d')
  assert.equal(daysOf(broker, RETRIES), 400)
})

test("a retry topic's history is hidden, survives updates, and yields to retention.time", (t) => {
  const { broker } = kept(t)
  broker.request(sendBackRequest(broker, 'T'))
  const { id } = broker.store.state.history.topics.get(RETRIES)
  const shown = broker.request({ code: RequestCode.GET_TOPIC_CONFIG, ext: { topic: RETRIES } })
  assert.deepEqual(parseJsonBody(shown.body).attributes, {})
  assert.equal(update(broker, RETRIES, '').code, 0)
  assert.match(update(broker, RETRIES, '+tiered.retention.time=1d').remark, /gets its history/)
  assert.equal(broker.store.state.history.topics.get(RETRIES).id, id)
  assert.equal(update(broker, RETRIES, '+retention.time=1h').code, 0)
  assert.equal(broker.request(sendBackRequest(broker, 'T')).code, 0)
  assert.equal(daysOf(broker, RETRIES), undefined)
})

test('consumer groups that share a retry topic get only their own retries from its history', (t) => {
  const { broker, history } = kept(t, 1)
  pop(broker)
  broker.advance(10_000)
  history.record({ kind: 'group', config: defaultConsumerGroupConfig('G_T') })
  send(broker, POP_RETRIES, '7', 'RETRY_TOPIC\u0001T\u0002')
  archive(history, POP_RETRIES)
  assert.equal(isForeignRetryTopic(broker.agent.context, POP_RETRIES, 'G'), false)
  assert.deepEqual(broker.lookups, [], 'lag reads the bucket')
  const deletion = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: POP_RETRIES } }
  assert.match(broker.request(deletion).remark, /may hold POP retries/)
  const pull = pullRequest(0, { topic: POP_RETRIES, consumerGroup: 'G_T' })
  assert.deepEqual(numbersIn(history.request(pull)), [7])
  assert.deepEqual(texts(poppedIn(history.request(popRequest()))), ['0'])
})
