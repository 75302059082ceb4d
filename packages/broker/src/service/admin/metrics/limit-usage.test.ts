/** What uses up the capacity limits, and what continues to work when they are reached. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LIMITS } from '@ringledger/base'
import { pop, popLeader, popRequest, texts } from '../../consuming/pop/pop-client-fake.ts'
import {
  commit,
  createGroup,
  createTopic,
  deleteGroup,
  deleteTopic,
  heartbeat,
  pull,
  reset,
  scrapedLines,
  sendBack,
  sendTo,
  succeed,
  usedLimits,
} from './limits-fake.ts'

const LIGHT = { enableLmq: true, enableMultiDispatch: true, maxLmqConsumeQueueNum: 1 }

test('a broker reports each of its limits to doctor and in the metrics', (t) => {
  const broker = popLeader(t)
  const used = usedLimits(broker)
  const names = Object.keys(LIMITS).filter((name) => !name.startsWith('nameServer'))
  assert.deepEqual(Object.keys(used).sort(), names.sort())
  const lines = scrapedLines(broker)
  assert.ok(lines.includes(`ringledger_limit_used{limit="topics"} ${used.topics}`))
  assert.ok(lines.includes('ringledger_limit_capacity{limit="topics"} 50000'))
})

for (const enableRetryTopicV2 of [false, true]) {
  test(`retries and dead letters work at the limit on topics (V2: ${enableRetryTopicV2})`, (t) => {
    const broker = popLeader(t, { enableRetryTopicV2 })
    const { state, queues } = broker.store
    state.limits.topics = state.topics.size
    const sent = succeed(broker, sendTo('T'))
    assert.deepEqual(texts(pop(broker)), ['x'])
    broker.advance(15_000)
    assert.deepEqual(texts(pop(broker)), ['x'])
    succeed(broker, sendBack('G', sent, '1'))
    succeed(broker, sendBack('G', sent, '-1'))
    broker.advance(2_000)
    assert.deepEqual([queues.maxOffset('%RETRY%G', 0), queues.maxOffset('%DLQ%G', 0)], [1, 1])
    for (const topic of ['New', '%DLQ%nobody', '%RETRY%G_nothing']) {
      assert.match(broker.request(createTopic(topic)).remark, /the limit of \d+ topics/)
    }
  })
}

test('at the limit on consumer groups, a new one is told so until another is deleted', (t) => {
  const broker = popLeader(t)
  succeed(broker, sendTo('T'))
  succeed(broker, createGroup('old'))
  broker.store.state.limits.groups = broker.store.state.groups.size
  for (const request of [heartbeat('G', 'CLUSTERING'), pull('T', 'G'), popRequest()]) {
    assert.match(broker.request(request).remark, /the limit of \d+ consumer groups/)
  }
  succeed(broker, deleteGroup('old'))
  assert.deepEqual(texts(pop(broker)), ['x'])
  succeed(broker, pull('T', 'TOOLS_CONSUMER'))
})

test('the limit on offsets keeps out a new consumer group, and holds up no other', (t) => {
  const broker = popLeader(t)
  const { state } = broker.store
  succeed(broker, sendTo('T'))
  for (const group of ['old', 'G']) succeed(broker, createGroup(group))
  broker.request(commit('T', 'old', '0'))
  broker.advance(1_000)
  state.limits.offsets = state.offsetCount
  for (const request of [commit('T', 'G'), popRequest(), reset('T', 'G')]) {
    assert.match(broker.request(request).remark, /the limit of \d+ consumer offsets/)
  }
  broker.request(commit('T', 'old'))
  broker.request(commit('%RETRY%old', 'old', '0'))
  broker.advance(1_000)
  assert.deepEqual([state.offset('T', 'old', 0), state.offset('%RETRY%old', 'old', 0)], [1, 0])
  succeed(broker, reset('T', 'old'))
  succeed(broker, deleteGroup('old'))
  assert.deepEqual(texts(pop(broker)), ['x'])
})

test('reading an empty light queue uses up nothing, and works at the limit', (t) => {
  const broker = popLeader(t, LIGHT)
  const [first] = ['a', 'b', 'c'].map((name) => broker.post(pull(`%LMQ%${name}`, '%LMQ%g')))
  broker.run()
  broker.advance(5_000)
  assert.equal(usedLimits(broker).lightQueues, 0)
  succeed(broker, sendTo('T', { INNER_MULTI_DISPATCH: '%LMQ%a' }))
  assert.equal(broker.responseFor(first)?.code, 0)
  assert.equal(broker.request(pull('%LMQ%d', '%LMQ%g')), undefined, 'it waits')
  broker.advance(20_000)
  broker.advance(1_000)
  const left = ['a', 'b', 'c', 'd'].filter((name) => broker.store.queues.hasTopic(`%LMQ%${name}`))
  assert.deepEqual(left, ['a'])
})

test('a rejected send creates no light queue', (t) => {
  const broker = popLeader(t, { ...LIGHT, maxMessageSize: 1_024 })
  const publish = (names, body) =>
    broker.request(sendTo('T', { INNER_MULTI_DISPATCH: names }, body)).code
  assert.notEqual(publish('%LMQ%a,%LMQ%b', 'x'), 0)
  assert.notEqual(publish('%LMQ%c', 'x'.repeat(2_000)), 0)
  broker.port.failWith = () => 'DISK_FULL'
  assert.notEqual(publish('%LMQ%d', 'x'), 0)
  broker.port.failWith = () => undefined
  assert.equal(publish('%LMQ%e', 'x'), 0)
})

test('a topic that is deleted right after a send has no series', (t) => {
  const broker = popLeader(t)
  for (const request of [createTopic('job'), sendTo('job'), deleteTopic('job')])
    succeed(broker, request)
  assert.deepEqual(
    scrapedLines(broker).filter((line) => line.includes('"job"')),
    [],
  )
})
