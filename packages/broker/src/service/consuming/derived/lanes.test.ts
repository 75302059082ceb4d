import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MessageView, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  decodeStateRecord,
  defaultTopicConfig,
  encodeStateMessage,
  MAX_SPANS,
  ReplicatedState,
} from '@ringledger/store/state'
import { DEVELOPMENT, steer } from '../../admin/steering/steering-fake.ts'
import { MAX_LANES } from '../../common/configs/derived-configs.ts'
import { injectDefect } from '../../common/messages/defect-fake.ts'
import { topicLag } from '../backlog/consumer-lag.ts'
import { pop, popLeader, texts } from '../pop/pop-client-fake.ts'
import { statusOf } from '../timeline/timeline-client-fake.ts'
import { deleteGroup, Puller, pass, sendMarked, updateGroup } from './derived-client-fake.ts'

const GRACE_MS = 5_000
const LANE = 'G--gray'
const WITH_LANES = { attributes: { '+lane.property': 'lane' } }

function setUp(t, settings = {}, group = {}) {
  const broker = popLeader(t, { laneGraceMs: GRACE_MS, ...settings }, 1)
  assert.equal(updateGroup(broker, 'G', { ...WITH_LANES, ...group }).code, 0)
  return broker
}

function canary(broker, connectionId = 3, options = {}, group = LANE) {
  const puller = new Puller(broker, group, connectionId, options)
  pass(broker, 500)
  return puller
}

function close(broker, puller) {
  puller.crash()
  pass(broker, GRACE_MS + 1_000)
}

const spansOf = (broker) => broker.store.state.derived.spansOf(LANE, 'T')
const lagOf = (broker, group) => topicLag(broker.agent.context, 'T', group).messages

test('a lane gets its messages while it has a consumer, and the baseline all others', (t) => {
  const broker = setUp(t, { autoCreateSubscriptionGroup: false })
  const baseline = new Puller(broker, 'G', 2)
  sendMarked(broker, 'gray:0 1')
  const gray = canary(broker)
  const blue = canary(broker, 4, {}, 'G--blue')
  sendMarked(broker, 'gray:2 3 blue:4 red:5')
  assert.equal(gray.texts(), 'gray:2')
  assert.equal(blue.texts(), 'blue:4')
  close(broker, gray)
  sendMarked(broker, 'gray:6 blue:7')
  assert.equal(baseline.texts(), 'gray:0 1 3 red:5 gray:6')
  assert.equal(baseline.retries(), '')
  assert.equal(blue.texts(), 'blue:7')
})

test('both sides keep their own tags, and pops are divided like pulls', (t) => {
  const broker = setUp(t)
  assert.deepEqual(pop(broker, { exp: 'A' }), [])
  assert.deepEqual(pop(broker, { consumerGroup: LANE, exp: "TAGS = 'B'", expType: 'SQL92' }), [])
  pass(broker, 500)
  sendMarked(broker, 'gray:0 1')
  sendMarked(broker, 'gray:2 3', 'B')
  assert.deepEqual(texts(pop(broker, { exp: 'A' })), ['1'])
  const popped = pop(broker, { consumerGroup: LANE, exp: "TAGS = 'B'", expType: 'SQL92' })
  assert.deepEqual(texts(popped), ['gray:2'])
})

test('the baseline takes over the messages behind a stuck one, and that one later', (t) => {
  const broker = setUp(t)
  const baseline = new Puller(broker, 'G', 2)
  const gray = canary(broker)
  const heal = injectDefect((body) => body === 'gray:1')
  t.after(heal)
  sendMarked(broker, 'gray:0 gray:1 gray:2')
  close(broker, gray)
  const takeOver = () => {
    baseline.texts()
    pass(broker, 10_000)
    return baseline.retries().match(/gray:\d/g)
  }
  assert.deepEqual(takeOver(), ['gray:0', 'gray:2'])
  assert.equal(broker.agent.context.stuck.list()[0].group, LANE)
  heal()
  pass(broker, 20_000)
  assert.deepEqual(takeOver(), ['gray:1'])
  assert.equal(lagOf(broker, LANE), 0)
})

test('the baseline takes over the backlog and the retries of a crashed canary', (t) => {
  const broker = setUp(t)
  const baseline = new Puller(broker, 'G', 2, { tags: 'A' })
  const gray = canary(broker)
  sendMarked(broker, 'gray:done gray:failed')
  gray.sendBack(gray.read()[1])
  sendMarked(broker, 'gray:left 1')
  sendMarked(broker, 'gray:unwanted', 'B')
  assert.equal(baseline.texts(), '1')
  close(broker, gray)
  assert.equal(baseline.retries(), 'gray:left')
  pass(broker, 6_000)
  const [retry, ...others] = baseline.read('%RETRY%G')
  assert.deepEqual([`${retry.body}`, retry.reconsumeTimes, others], ['gray:failed', 0, []])
  assert.equal(retry.properties.get('RETRY_TOPIC'), 'T')
  sendMarked(broker, 'gray:later')
  pass(broker, 1_500)
  assert.deepEqual([lagOf(broker, LANE), spansOf(broker)], [0, []])
  assert.equal(baseline.texts(), 'gray:later')
})

test('unacknowledged pops of a lane reach a baseline that pops', (t) => {
  const broker = setUp(t)
  pop(broker)
  pop(broker, { consumerGroup: LANE })
  pass(broker, 500)
  sendMarked(broker, 'gray:popped')
  assert.deepEqual(texts(pop(broker, { consumerGroup: LANE })), ['gray:popped'])
  sendMarked(broker, 'gray:left')
  pass(broker, 12_000)
  assert.deepEqual(texts(pop(broker)), ['gray:left', 'gray:popped'])
})

test('a backlog waits in its lane for a baseline that reads retries', (t) => {
  const broker = setUp(t)
  const lite = new Puller(broker, 'G', 2, { readsRetries: false })
  const gray = canary(broker)
  sendMarked(broker, 'gray:0')
  assert.equal(lite.texts(), '')
  close(broker, gray)
  assert.equal(lagOf(broker, LANE), 1)
  assert.match(deleteGroup(broker, LANE).remark, /handing its messages back/)
  lite.crash()
  const baseline = new Puller(broker, 'G', 4)
  pass(broker, 2_000)
  assert.equal(baseline.retries(), 'gray:0')
  assert.equal(deleteGroup(broker, LANE).code, 0)
})

test('a span outlasts its hand-back until the baseline has passed it', (t) => {
  const broker = setUp(t)
  const baseline = new Puller(broker, 'G', 2)
  baseline.texts()
  const gray = canary(broker)
  sendMarked(broker, 'gray:0 1')
  gray.texts()
  close(broker, gray)
  assert.equal(spansOf(broker).length, 1)
  assert.equal(baseline.texts(), '1')
  pass(broker, 500)
  assert.deepEqual(spansOf(broker), [])
})

test('a stopped lane closes at once, and the commits of its consumers repeat no copy', (t) => {
  const broker = setUp(t, {}, { retryMaxTimes: 3 })
  const baseline = new Puller(broker, 'G', 2)
  baseline.texts()
  const gray = canary(broker)
  sendMarked(broker, 'gray:0')
  assert.equal(updateGroup(broker, LANE, { consumeEnable: false }).code, 0)
  assert.equal(broker.store.state.groups.get(LANE).retryMaxTimes, 3)
  pass(broker, 500)
  gray.ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset: 0 })
  pass(broker, 500)
  assert.equal(baseline.retries(), 'gray:0')
})

test('a lane starts at the end of an old queue, whatever its client would choose', (t) => {
  const broker = setUp(t)
  sendMarked(broker, 'gray:0 gray:1')
  const gray = new Puller(broker, LANE, 3)
  const ext = { setZeroIfNotFound: 'false' }
  assert.equal(gray.ask(RequestCode.QUERY_CONSUMER_OFFSET, ext).ext.offset, '2')
})

test('spans survive a restart, and a new leader waits for the consumers of an open lane', (t) => {
  const broker = setUp(t)
  canary(broker)
  sendMarked(broker, 'gray:0 1')
  broker.restart(false)
  broker.lead(2)
  pass(broker, GRACE_MS - 1_000)
  sendMarked(broker, 'gray:2')
  assert.equal(new Puller(broker, 'G', 2).texts(), '1')
  assert.equal(new Puller(broker, LANE, 4).texts(), 'gray:0 gray:2')
})

test('a follower divides the messages alike, unless its tables lack records', (t) => {
  const broker = setUp(t)
  const [baseline, gray] = [new Puller(broker, 'G', 2), canary(broker)]
  sendMarked(broker, 'gray:0 1')
  baseline.ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset: 0 })
  broker.follow(2)
  assert.deepEqual([baseline.texts('T', false), gray.texts('T', false)], ['1', 'gray:0'])
  Object.defineProperty(broker.store, 'lacksState', { value: true })
  for (const puller of [baseline, gray]) {
    const { code, ext } = puller.pullAt('T', 0)
    assert.deepEqual([code, ext.nextBeginOffset], [ResponseCode.PULL_RETRY_IMMEDIATELY, '0'])
  }
})

test('at the limit of spans a lane stays closed, and the baseline gets its messages', (t) => {
  const broker = setUp(t)
  const baseline = new Puller(broker, 'G', 2)
  baseline.texts()
  const gray = canary(broker)
  for (let count = 0; count < MAX_SPANS; count++) {
    sendMarked(broker, `gray:${count}`)
    assert.equal(gray.texts(), `gray:${count}`)
    for (const consumeEnable of [false, true]) {
      updateGroup(broker, LANE, { consumeEnable })
      pass(broker, 250)
    }
  }
  sendMarked(broker, 'gray:last')
  assert.deepEqual([gray.texts(), baseline.texts()], ['', 'gray:last'])
})

test('a retry of a topic that the baseline never reads becomes a dead letter of the lane', (t) => {
  const broker = setUp(t)
  broker.agent.context.topics.create(defaultTopicConfig('U', 1), () => {})
  const baseline = new Puller(broker, 'G', 2)
  const gray = canary(broker, 3, { topics: ['T', 'U'] })
  sendMarked(broker, 'gray:u', 'A', 'U')
  sendMarked(broker, 'gray:t')
  for (const topic of ['U', 'T']) gray.sendBack(gray.read(topic)[0])
  close(broker, gray)
  pass(broker, 6_000)
  assert.equal(baseline.retries(), 'gray:t')
  assert.deepEqual(texts(pop(broker, { topic: `%DLQ%${LANE}`, consumerGroup: 'H' })), ['gray:u'])
})

test('a lane follows the configuration of its baseline, and shares its quota', (t) => {
  const broker = setUp(t)
  canary(broker)
  const attributes = { '+quota.receive.messages': '100' }
  assert.equal(updateGroup(broker, 'G', { retryMaxTimes: 5, attributes }).code, 0)
  const { retryMaxTimes, attributes: own } = broker.store.state.groups.get(LANE)
  assert.deepEqual([retryMaxTimes, own], [5, { 'quota.receive.messages': '100' }])
  const { meters } = broker.agent.context.quotas
  assert.equal(meters.ofGroup(LANE), meters.ofGroup('G'))
  assert.match(updateGroup(broker, LANE, { retryMaxTimes: 7 }).remark, /change them in G$/)
  assert.match(updateGroup(broker, LANE, WITH_LANES).remark, /change them in G$/)
})

test('a lane that an operator has created is not written again and again', (t) => {
  const broker = setUp(t)
  assert.equal(updateGroup(broker, LANE, {}).code, 0)
  canary(broker)
  const { groupsVersion } = broker.store.state.content()
  pass(broker, 2 * GRACE_MS)
  assert.deepEqual(broker.store.state.content().groupsVersion, groupsVersion)
})

test('unsupported combinations are rejected with their reason', (t) => {
  const broker = popLeader(t, {}, 1)
  const remarkOf = (group, more = {}, attributes = {}) =>
    updateGroup(broker, group, { ...more, attributes: { ...WITH_LANES.attributes, ...attributes } })
      .remark
  assert.match(remarkOf('G', { consumeMessageOrderly: true }), /no order between a lane/)
  assert.match(remarkOf('G', {}, { '+lite.bind.topic': 'T' }), /by lite topic/)
  assert.match(remarkOf('G', {}, { '+message.model': 'broadcasting' }), /every consumer gets/)
  new Puller(broker, 'Local', 2, { messageModel: 'BROADCASTING' })
  assert.match(remarkOf('Local'), /are broadcasting/)
  assert.equal(remarkOf('G'), undefined)
  for (let count = 0; count < MAX_LANES; count++) updateGroup(broker, `G--${count}`, {})
  assert.match(updateGroup(broker, LANE, {}).remark, /64 lanes/)
  const removal = { attributes: { '-lane.property': '' } }
  assert.match(updateGroup(broker, 'G', removal).remark, /delete all lanes first/)
})

test('a consumer group with -- in its name keeps getting everything', (t) => {
  const broker = popLeader(t, {}, 1)
  const old = canary(broker)
  assert.match(updateGroup(broker, 'G', WITH_LANES).remark, /G--gray exists and gets all messages/)
  sendMarked(broker, 'gray:0 1')
  assert.equal(old.texts(), 'gray:0 1')
})

test('a baseline is deleted with its lanes, once they are closed', (t) => {
  const broker = setUp(t)
  const gray = canary(broker)
  sendMarked(broker, 'gray:0')
  assert.match(deleteGroup(broker, 'G').remark, /G--gray has consumers/)
  gray.crash()
  assert.match(deleteGroup(broker, LANE).remark, /is open for T/)
  pass(broker, GRACE_MS + 1_000)
  assert.equal(deleteGroup(broker, 'G').code, 0)
  const { state } = broker.store
  assert.deepEqual([state.groups.has(LANE), state.topics.has(`%RETRY%${LANE}`)], [false, false])
  assert.ok(![...state.offsetPairs()].some(({ group }) => group === LANE))
})

test('spans are in snapshots, and their record is stored as one of offsets', (t) => {
  const broker = setUp(t)
  canary(broker)
  const copy = new ReplicatedState(broker.store.state.content())
  assert.equal(spansOf(broker).length, 1)
  assert.deepEqual(copy.derived.spansOf(LANE, 'T'), spansOf(broker))
  const record = { kind: 'lane', group: LANE, topic: 'T', span: 3, step: 'close' }
  const bytes = encodeStateMessage(record, broker.storeHost, 0)
  const text = /\{.*\}/.exec(bytes.toString('latin1', 84, new MessageView(bytes).tailAt))[0]
  assert.deepEqual([JSON.parse(text).kind, JSON.parse(text).entries], ['offsets', []])
  assert.deepEqual(decodeStateRecord(text), record)
  assert.throws(() => decodeStateRecord(text.replace('3', `${MAX_SPANS}`)), /change of a lane/)
})

test('a timeline says consumed only of the side that certainly owned the message', (t) => {
  const broker = setUp(t)
  const baseline = new Puller(broker, 'G', 2)
  const gray = canary(broker)
  sendMarked(broker, 'gray:0 1 gray:2')
  const [consumed, plain, left] = new Puller(broker, 'Other', 5).read()
  const statuses = (message) => ['G', LANE].map((group) => statusOf(broker, message, group)).join()
  gray.ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset: 1 })
  baseline.read()
  assert.equal(statuses(consumed), 'FILTERED,CONSUMED')
  assert.equal(statuses(plain), 'CONSUMED,FILTERED')
  assert.equal(statuses(left), 'FILTERED,WAITING')
  close(broker, gray)
  assert.deepEqual(spansOf(broker), [])
  assert.equal(statuses(left), 'RETRY_PENDING,CANARY_LANE')
  assert.equal(baseline.retries(), 'gray:2')
  assert.equal(statuses(left), 'CONSUMED,CANARY_LANE')
  assert.equal(statuses(consumed), 'CANARY_LANE,CANARY_LANE')
})

test('the backlog of a closed lane is stranded until its baseline can take it', (t) => {
  const broker = setUp(t)
  const gray = canary(broker)
  sendMarked(broker, 'gray:0 gray:1')
  const account = () => {
    const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup: LANE } }
    const { waiting, stranded } = JSON.parse(`${broker.request(request).body}`).topics.find(
      ({ topic }) => topic === 'T',
    )
    return [waiting, stranded]
  }
  assert.deepEqual(account(), [2, []])
  close(broker, gray)
  assert.deepEqual(account(), [0, [{ reason: 'LANE_NOT_HANDED_BACK', messages: 2 }]])
  new Puller(broker, 'G', 2).read()
  pass(broker, 1_000)
  assert.deepEqual(account(), [0, []])
})

test('the test broker waits until a lane is open, and then for its messages only', (t) => {
  const broker = setUp(t, DEVELOPMENT)
  const wait = (timeoutMs) =>
    steer(broker, 'wait-until-consumed', { group: LANE, timeoutMs, retries: 'wait' })
  pass(broker, 10)
  const gray = new Puller(broker, LANE, 3)
  assert.equal(wait(1_000).code, 0)
  sendMarked(broker, 'gray:0 1')
  assert.match(wait(100).remark, /not received yet/)
  assert.equal(gray.texts(), 'gray:0')
  assert.equal(wait(100).code, 0)
})
