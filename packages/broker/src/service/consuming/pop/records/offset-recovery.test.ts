import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { ack, pop, popLeader, poppedIn, popRequest, send, texts } from '../pop-client-fake.ts'

const DELETE_TOPIC = 215
const DELETE_GROUP = 207

/** Another message stays popped, so that a new leader reads all records. */
function leaderWithRecords(t: Parameters<typeof popLeader>[0]): TestBroker {
  const broker = popLeader(t, {}, 1)
  createTopic(broker, 'Other')
  const ext = { a: 'P', b: 'Other', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
  assert.equal(broker.request({ code: 310, ext, body: 'other' })?.code, 0)
  const other = { topic: 'Other', consumerGroup: 'Others', invisibleTime: '3600000' }
  assert.equal(broker.request(popRequest(other))?.code, 0)
  return broker
}

function createTopic(broker: TestBroker, name: string): void {
  broker.agent.context.topics.create(defaultTopicConfig(name, 1), () => {})
  broker.run()
}

const CHANGES: readonly [name: string, change: (broker: TestBroker) => void][] = [
  [
    'that started again',
    (broker) => {
      broker.restart(true)
      broker.lead(2)
      broker.connect(1)
    },
  ],
  [
    'that followed',
    (broker) => {
      broker.follow(2)
      broker.lead(3)
      broker.connect(1)
    },
  ],
]

for (const order of ['false', 'true']) {
  const consumers = order === 'true' ? 'consumers in order' : 'consumers'
  for (const [name, changeLeader] of CHANGES) {
    test(`a topic was recreated: ${consumers} get all of it from a leader ${name}`, (t) => {
      const broker = leaderWithRecords(t)
      for (const body of ['a', 'b', 'c']) send(broker, body)
      for (const message of pop(broker, { order })) assert.equal(ack(broker, message), 0)
      assert.equal(broker.request({ code: DELETE_TOPIC, ext: { topic: 'T' } })?.code, 0)
      createTopic(broker, 'T')
      for (const body of ['d', 'e', 'f', 'g']) send(broker, body)
      changeLeader(broker)
      assert.deepEqual(texts(pop(broker, { order })), ['d', 'e', 'f', 'g'])
    })

    test(`a group was moved back: ${consumers} get it again from a leader ${name}`, (t) => {
      const broker = leaderWithRecords(t)
      for (const body of ['a', 'b', 'c']) send(broker, body)
      for (const message of pop(broker, { order })) assert.equal(ack(broker, message), 0)
      broker.advance(1_000)
      broker.agent.context.offsets.reset('T', 'G', [[0, 1]], () => {})
      broker.run()
      changeLeader(broker)
      assert.deepEqual(texts(pop(broker, { order })), ['b', 'c'])
    })

    test(`a group was deleted with its offsets: ${consumers} restart at a leader ${name}`, (t) => {
      const broker = leaderWithRecords(t)
      for (const body of ['a', 'b']) send(broker, body)
      for (const message of pop(broker, { order })) assert.equal(ack(broker, message), 0)
      broker.advance(1_000)
      const ext = { groupName: 'G', cleanOffset: 'true', force: 'true' }
      assert.equal(broker.request({ code: DELETE_GROUP, ext })?.code, 0)
      changeLeader(broker)
      assert.deepEqual(texts(pop(broker, { order })), ['a', 'b'])
    })
  }
}

test('a topic is deleted while a pop is in progress: its offset does not come back', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const body of ['a', 'b']) send(broker, body)
  broker.port.autoCommit = false
  broker.post(popRequest())
  broker.run()
  broker.post({ code: DELETE_TOPIC, ext: { topic: 'T' } })
  broker.run()
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  createTopic(broker, 'T')
  for (const body of ['c', 'd', 'e']) send(broker, body)
  assert.deepEqual(texts(pop(broker)), ['c', 'd', 'e'])
})

/** Two pops are in progress, and the log takes only the second one. */
function popWithGap(broker: TestBroker): number {
  // Otherwise both would share a record.
  broker.agent.context.openWork().pop.prepareStop(() => {})
  assert.deepEqual(pop(broker), [], 'creates the group')
  for (let number = 10; number < 40; number++) send(broker, `m${number}`)
  const { port } = broker
  port.autoCommit = false
  let appends = 0
  port.failWith = () => (appends++ === 0 ? 'BUSY' : undefined)
  const [, second] = [1, 2].map(() => broker.post(popRequest({ maxMsgNums: '10' })))
  broker.agent.duty()
  assert.equal(appends, 2)
  port.failWith = () => undefined
  broker.agent.duty()
  return Number(second)
}

test('pops of one queue that fail while others are in progress lose nothing', (t) => {
  const broker = popLeader(t, {}, 1)
  const second = popWithGap(broker)
  const { port } = broker
  port.failWith = () => 'BUSY'
  broker.post(popRequest({ maxMsgNums: '10' }))
  // The second pop is confirmed as written before the third one fails.
  port.commit()
  broker.agent.duty()
  port.failWith = () => undefined
  port.autoCommit = true
  broker.run()
  const got = new Set(poppedIn(broker.responseFor(second)!).map(({ text }) => text))
  for (const { text } of [...pop(broker), ...pop(broker)]) got.add(text)
  assert.equal(got.size, 30)
})

test('the next leader delivers what an earlier one could not', (t) => {
  const broker = popLeader(t, {}, 1)
  const second = popWithGap(broker)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.agent.duty()
  const got = new Set(poppedIn(broker.responseFor(second)!).map(({ text }) => text))
  assert.equal(got.size, 10)
  broker.restart(false)
  broker.lead(2)
  broker.connect(1)
  for (const { text } of [...pop(broker), ...pop(broker)]) got.add(text)
  assert.equal(got.size, 30)
})
