/** No admin request does more than a slice of work in one duty, however large the tables are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { jsonBody, objectKeyMap, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { StateFiles } from '../../../../../store/src/state/state-files.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { produce } from '../../consuming/timeline/timeline-client-fake.ts'
import { ADMIN_HANDLERS } from '../../registry.ts'
import { jsonResponse, Lazy } from './sliced-json.ts'
import { sorted } from './sliced-requests.ts'

const COUNT = 10_000
/** Fewer operations than there are topics or consumer groups. */
const MAX_WORK_PER_DUTY = 9_000
const CHARACTERS_PER_OPERATION = 200

function finished(steps) {
  for (;;) {
    const { done, value } = steps.next()
    if (done) return value
  }
}

test('a body built in steps equals the one built at once', () => {
  const rows = Array.from({ length: 5_000 }, (_, at) => ({ name: `é"${at}`, big: 2n ** 60n }))
  const queue = { brokerName: 'b', queueId: 1, topic: 'T' }
  let seen = 0
  const steps = jsonResponse({
    absent: undefined,
    rows: Lazy.array(rows, (row) => (seen++ % 2 === 0 ? row : undefined)),
    nested: Lazy.object(['a', 'b'], (key) => [key, Lazy.array([])]),
    table: Lazy.object([queue], (key) => [key, new Map([[1, 2]])]),
    seen: () => seen,
  })
  const expected = {
    rows: rows.filter((_, at) => at % 2 === 0),
    nested: { a: [], b: [] },
    table: objectKeyMap([[queue, new Map([[1, 2]])]]),
    seen: rows.length,
  }
  assert.equal(String(finished(steps).body), String(jsonBody(expected)))
})

test('sorting in steps is stable, and equals the built-in sort', () => {
  const random = seededRandom(3)
  for (const length of [0, 1, 16, 17, 33, 1_000]) {
    const items = Array.from({ length }, (_, at) => [Math.floor(random() * 50), at])
    const compare = (left, right) => left[0] - right[0]
    assert.deepEqual(finished(sorted(items, compare)), items.toSorted(compare))
  }
})

/** Each consumer group has offsets on a topic of its own, and on the topic `T0`. */
function largeBroker(t) {
  const broker = new TestBroker()
  t.after(() => broker.close())
  for (let at = 0; at < COUNT; at++) {
    const config = { ...defaultConsumerGroupConfig(`G${at}`), retryQueueNums: 0 }
    broker.writeRecord({ kind: 'group', config })
    broker.writeRecord({ kind: 'topic', config: defaultTopicConfig(`T${at}`, 1) })
    const entries = [`T${at}`, 'T0'].map((topic) => [topic, `G${at}`, 0, 0])
    broker.writeRecord({ kind: 'offsets', entries })
  }
  broker.port.commit()
  while (broker.agent.duty());
  // A leader would assign initial offsets in all topics that are new.
  broker.clock.advance(3_600_000)
  broker.writeRecord({ kind: 'topic', config: defaultTopicConfig('Newest', 1) })
  return broker.lead()
}

/** Counts table lookups, encoded values and sorted elements in each duty until the response. */
function mostWorkPerDuty(broker, request) {
  let work = 0
  const counted = [
    [Map.prototype, 'get'],
    [Map.prototype, 'has'],
    [Set.prototype, 'add'],
    [JSON, 'stringify'],
    [JSON, 'parse'],
    [Array.prototype, 'sort'],
  ].map(([owner, name]) => [owner, name, owner[name]])
  const opaque = request && broker.post(request)
  for (const [owner, name, original] of counted) {
    owner[name] = function (...args) {
      const result = original.apply(this, args)
      const text = owner === JSON ? (name === 'parse' ? args[0] : result) : ''
      work += name === 'sort' ? this.length : 1 + (text?.length ?? 0) / CHARACTERS_PER_OPERATION
      return result
    }
  }
  let most = 0
  try {
    for (let isBusy = true; isBusy; work = 0) {
      isBusy = broker.agent.duty() || broker.port.pending || broker.agent.hasUnwritten
      most = Math.max(most, work)
    }
  } finally {
    for (const [owner, name, original] of counted) owner[name] = original
  }
  return { most, response: broker.responseFor(opaque) }
}

test('with 10,000 topics and consumer groups, admin requests work in slices', (t) => {
  const broker = largeBroker(t)
  const names = { group: 'G1', consumerGroup: 'G1', compareGroup: 'G1', groupName: 'G2' }
  const more = { srcGroup: 'G1', destGroup: 'G3', statsName: 'TOPIC_PUT_NUMS', statsKey: 'T0' }
  const padding = ' '.repeat(700)
  const configs = (key) =>
    Array.from({ length: 3_000 }, (_, at) => ({ [key]: `New${at}`, padding }))
  const bodies = new Map([
    [RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, { topicConfigList: configs('topicName') }],
    [
      RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
      { groupConfigList: configs('groupName') },
    ],
  ])
  const codes = [...ADMIN_HANDLERS.keys(), RequestCode.GET_BROKER_LITE_INFO]
  const tooLong = new Set()
  for (const code of codes.filter((one) => one !== RequestCode.DELETE_TOPIC_IN_BROKER)) {
    for (const topic of bodies.has(code) ? [{}] : [{}, { topic: 'T0' }]) {
      const body = JSON.stringify(bodies.get(code) ?? {})
      const { most } = mostWorkPerDuty(broker, { code, ext: { ...names, ...more, ...topic }, body })
      if (most > MAX_WORK_PER_DUTY) tooLong.add(code)
    }
  }
  const deletion = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T1' } }
  const { most, response } = mostWorkPerDuty(broker, deletion)
  assert.equal(response.code, 0)
  assert.ok(most < MAX_WORK_PER_DUTY)
  assert.deepEqual([...tooLong], [])
  assert.ok(broker.store.state.topics.has('New2999') && broker.store.state.groups.has('New2999'))

  // So do the save of the tables and the sampling of the statistics.
  for (let at = 0; at < COUNT; at++) broker.agent.context.stats.pulled(`T${at}`, `G${at}`, 1, 1)
  broker.clock.advance(60_000)
  assert.ok(mostWorkPerDuty(broker).most < MAX_WORK_PER_DUTY)
  const saved = new StateFiles(broker.pathOf('config')).load()
  assert.equal(saved.appliedPosition, broker.store.state.appliedPosition)

  // Requests share one slice, and a short one overtakes a long one.
  const long = broker.post({ code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG })
  const short = broker.post({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  broker.agent.duty()
  assert.equal(broker.responseFor(short)?.code, 0)
  assert.equal(broker.responseFor(long), undefined)
  broker.run()
  const { subscriptionGroupTable } = parseJsonBody(broker.responseFor(long).body)
  const all = [...broker.agent.context.subscriptionGroups.all()].map(({ groupName }) => groupName)
  assert.deepEqual(Object.keys(subscriptionGroupTable), all.sort())
})

test('new topics and added queues get their initial offsets in slices', (t) => {
  const broker = largeBroker(t)
  for (let at = 0; at < 3_000; at++) {
    broker.writeRecord({ kind: 'topic', config: defaultTopicConfig(`New${at}`, 1) })
  }
  broker.writeRecord({ kind: 'topic', config: defaultTopicConfig('T0', 3) })
  broker.port.commit()
  while (broker.store.duty());
  const { offsets } = broker.agent.context
  const update = t.mock.method(offsets, 'update', () => true)
  for (let before = 0; broker.agent.duty(); before = update.mock.callCount()) {
    assert.ok(update.mock.callCount() - before <= 500)
  }
  assert.equal(update.mock.callCount(), 2 * COUNT)
})

test('the deletion of a topic, and later messages, wait for no write of the store', (t) => {
  const hasWriter = true
  const broker = new TestBroker({}, undefined, hasWriter)
  t.after(() => broker.close())
  broker.lead()
  for (let at = 0; at < 30; at++) produce(broker, `m${at}`, {}, { b: `T${at}` })
  const deletion = broker.post({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T0' } })
  broker.run()
  assert.equal(broker.responseFor(deletion).code, 0)
  produce(broker, 'later', {}, { b: 'T1' })
  assert.equal(broker.store.queues.maxOffset('T1', 0), 2)
  broker.restart(false)
  assert.deepEqual(
    [broker.store.queues.hasTopic('T0'), broker.store.queues.maxOffset('T29', 0)],
    [false, 1],
  )
})
