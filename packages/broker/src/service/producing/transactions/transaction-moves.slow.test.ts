/** Open and abandoned transactions outlive their segments under the default settings. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { offsetMessageIdOfHost, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { timelineOf } from '../../consuming/timeline/timeline-client-fake.ts'
import { AGING, expire, grow, settle } from '../../storage/retention/aging-log-fake.ts'
import { failOver, interruptMove, outlive, untilMove } from '../../storage/retention/moves-fake.ts'
import {
  COMMIT,
  connectProducer,
  delivered,
  end,
  HALF_TOPIC,
  messagesOf,
  questions,
  ROLLBACK,
  sendHalf,
  transactionLeader,
} from './transactions-fake.ts'

const read = (broker, code, ext = {}) => parseJsonBody(broker.request({ code, ext }).body)
const abandon = (broker) => read(broker, RequestCode.ABANDON_TRANSACTIONS, { producerGroup: 'P' })
const abandoned = (broker) => read(broker, RequestCode.GET_ABANDONED_TRANSACTIONS).transactions
const withoutPlace = ({ offsetMessageId: _, ...rest }) => rest
const openCount = (broker) => broker.agent.services.transactions.openCount

test('a producer ends its transaction by the first position, after any number of moves', (t) => {
  const broker = transactionLeader(t, AGING)
  const [late, undone, asked] = ['late', 'undone', 'asked'].map((body) => sendHalf(broker, body))
  const properties = new Map(Object.entries({ PGROUP: 'P', REAL_TOPIC: 'T', REAL_QID: '1' }))
  broker.commitMessage({ topic: HALF_TOPIC, body: 'keyless', properties })
  const [sent, , , { physicalOffset }] = messagesOf(broker, HALF_TOPIC)
  outlive(broker)
  failOver(broker)
  outlive(broker)
  assert.equal(openCount(broker), 4)
  assert.equal(end(broker, { ...late, key: 'undone' }, COMMIT), 1)
  for (const outcome of [COMMIT, COMMIT, ROLLBACK]) assert.equal(end(broker, late, outcome), 0)
  for (const outcome of [ROLLBACK, COMMIT]) assert.equal(end(broker, undone, outcome), 0)
  const [message] = messagesOf(broker, 'T', 1)
  assert.equal(message.bornTimestampMs, sent.bornTimestampMs)
  const added = [...message.properties.keys()].filter((name) => !sent.properties.has(name))
  assert.deepEqual(added, ['TRANSACTION_CHECK_TIMES'])
  const key = offsetMessageIdOfHost(broker.storeHost, physicalOffset)
  assert.equal(end(broker, { offset: 3, physicalOffset, key }, COMMIT), 0)
  connectProducer(broker, 2)
  broker.advance(30_000)
  const [question, ...others] = questions(broker)
  assert.deepEqual([question.key, others], ['asked', []])
  for (const half of [question, asked]) assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['late', 'keyless', 'asked'])
  assert.equal(openCount(broker), 0)
})

for (const entries of [0, 1, 2, 3]) {
  for (const next of ['commit', 'check-back', 'move']) {
    test(`a move that a failover cuts after ${entries} entries, and then a ${next}: one delivery`, (t) => {
      const broker = transactionLeader(t, AGING)
      const halves = ['a', 'b'].map((body) => sendHalf(broker, body))
      interruptMove(broker, entries)
      if (next === 'move') outlive(broker)
      if (next === 'commit') for (const half of halves) assert.equal(end(broker, half, COMMIT), 0)
      connectProducer(broker, 2)
      for (let round = 0; round < 2; round++) broker.advance(30_000)
      const asked = questions(broker)
      assert.equal(new Set(asked.map(({ key }) => key)).size, next === 'commit' ? 0 : 2)
      for (const half of [...asked, ...halves]) assert.equal(end(broker, half, COMMIT), 0)
      assert.deepEqual(delivered(broker).sort(), ['a', 'b'])
      assert.equal(openCount(broker), 0)
    })
  }

  test(`a move of abandoned transactions that is cut after ${entries} entries lists each once`, (t) => {
    const broker = transactionLeader(t, AGING)
    for (const body of ['a', 'b', 'c']) sendHalf(broker, body)
    abandon(broker)
    const listed = () => abandoned(broker).map(withoutPlace)
    const before = new Set(listed())
    interruptMove(broker, entries)
    assert.deepEqual(new Set(listed()), before)
    outlive(broker)
    assert.deepEqual(new Set(listed()), before)
  })
}

test('an outcome that arrives during the move waits for the copy', (t) => {
  const broker = transactionLeader(t, AGING)
  const half = sendHalf(broker, 'racing')
  const { port } = broker
  untilMove(broker, () => {
    port.autoCommit = false
  })
  assert.equal(end(broker, half, COMMIT), undefined)
  port.autoCommit = true
  port.commit()
  broker.run()
  assert.deepEqual([delivered(broker), openCount(broker)], [['racing'], 0])
})

test('a move restarts neither the immunity time nor the count of check-backs', (t) => {
  const broker = transactionLeader(t, { ...AGING, transactionCheckMax: 2 })
  sendHalf(broker, 'patient', { CHECK_IMMUNITY_TIME_IN_SECONDS: '240' })
  sendHalf(broker, 'silent')
  connectProducer(broker, 2)
  broker.advance(30_000)
  assert.equal(questions(broker).length, 1)
  broker.disconnect(2)
  outlive(broker)
  connectProducer(broker, 3)
  broker.advance(30_000)
  const checks = ({ key, message }) => `${key} ${message.properties.get('TRANSACTION_CHECK_TIMES')}`
  assert.deepEqual(questions(broker).map(checks), ['patient 1', 'silent 2'])
})

test('abandoned transactions stay until they are committed, resumed or discarded', (t) => {
  const broker = transactionLeader(t, AGING)
  const [early, late] = ['early', 'late', 'resumed', 'discarded'].map((body) =>
    sendHalf(broker, body),
  )
  abandon(broker)
  assert.equal(end(broker, early, COMMIT), 0)
  const before = abandoned(broker).map(withoutPlace)
  outlive(broker)
  failOver(broker)
  outlive(broker)
  assert.deepEqual(abandoned(broker).map(withoutPlace), before)
  assert.equal(end(broker, early, COMMIT), 1)
  for (let time = 0; time < 2; time++) assert.equal(end(broker, late, COMMIT), 0)
  assert.equal(broker.store.queues.maxOffset('T', 1), 2)
  const msgId = abandoned(broker)[0].offsetMessageId
  assert.equal(broker.request({ code: 323, ext: { msgId } }).code, 0)
  outlive(broker)
  assert.deepEqual(abandoned(broker).map(withoutPlace), before.slice(2))
  broker.request({ code: RequestCode.DISCARD_ABANDONED_TRANSACTIONS, ext: { endOffset: '99' } })
  outlive(broker)
  assert.deepEqual([abandoned(broker), openCount(broker)], [[], 1])
})

test('transactions move out of a disk whose reserve is used up', (t) => {
  const broker = transactionLeader(t, AGING)
  sendHalf(broker, 'abandoned')
  abandon(broker)
  sendHalf(broker, 'open')
  const { endPosition } = broker.port
  grow(broker, 4)
  settle(broker)
  broker.usedRatios = { log: 0.99, rest: 0.1 }
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  assert.ok(expire(broker) >= endPosition)
  assert.deepEqual([abandoned(broker).length, openCount(broker)], [1, 1])
})

test('the transactions of a deleted topic do not move into a new one', (t) => {
  const broker = transactionLeader(t, { ...AGING, transactionCheckInterval: 1e9 })
  sendHalf(broker, 'abandoned')
  abandon(broker)
  const half = sendHalf(broker, 'open')
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  outlive(broker)
  assert.deepEqual([abandoned(broker), openCount(broker), end(broker, half, COMMIT)], [[], 0, 1])
})

test('a transaction without a producer moves before a new leader would replay much', (t) => {
  const broker = transactionLeader(t, {}, 2 ** 26)
  const half = sendHalf(broker, 'open')
  const { topics } = broker.agent.context
  const [{ totalSize }] = messagesOf(broker, HALF_TOPIC)
  const bytes = Buffer.alloc(totalSize)
  broker.store.reader.read(half.physicalOffset, totalSize, bytes, 0)
  const slot = topics.slotOf(HALF_TOPIC, 0)
  const { table } = broker.agent.services.transactions.state.outcomes
  for (let offset = 1; offset <= 100_100; offset++) {
    broker.port.write(slot, bytes)
    table.end(offset)
  }
  broker.port.commit()
  for (let round = 0; round < 2; round++) broker.advance(480_000)
  assert.deepEqual([table.floor, openCount(broker)], [100_101, 1])
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['open'])
})

test('the timeline shows a moved transaction as it was stored', (t) => {
  const broker = transactionLeader(t, AGING)
  sendHalf(broker, 'open')
  const [half] = messagesOf(broker, HALF_TOPIC)
  interruptMove(broker, 2)
  const { message, events } = timelineOf(broker, half)
  assert.equal(message.status, 'TRANSACTION_OPEN')
  assert.deepEqual(
    events.map(({ kind }) => kind),
    ['SENT', 'PREPARED'],
  )
  assert.equal(events[1].timeMs, half.storeTimestampMs)
})
