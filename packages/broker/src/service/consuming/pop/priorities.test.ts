import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { pop, popLeader, texts } from './pop-client-fake.ts'

const QUEUES = 4

function topicWith(t, attributes: string, settings = {}): TestBroker {
  const broker = popLeader(t, settings, QUEUES)
  const ext = {
    topic: 'T',
    defaultTopic: 'TBW102',
    readQueueNums: String(QUEUES),
    writeQueueNums: String(QUEUES),
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: '0',
    order: 'false',
    attributes,
  }
  assert.equal(broker.request({ code: 17, ext })?.code, 0)
  return broker
}

/** Returns the queue that the response names. */
function send(broker: TestBroker, body: string, properties: Record<string, string>): number {
  const i = Object.entries({ UNIQ_KEY: body, ...properties })
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i }
  const response = broker.request({ code: 310, ext, body })
  assert.equal(response?.code, 0, response?.remark)
  return Number(response.ext.queueId)
}

function withPriority(priority: number | string): Record<string, string> {
  return { _SYS_MSG_PRIORITY_: String(priority) }
}

test('messages of a higher priority are popped first', (t) => {
  const broker = topicWith(t, '+message.type=PRIORITY')
  for (const priority of [1, 3, 0, 2, 3]) send(broker, `p${priority}`, withPriority(priority))
  const order: string[] = []
  for (let count = 0; count < 5; count++) order.push(...texts(pop(broker, { maxMsgNums: '1' })))
  assert.deepEqual(order, ['p3', 'p3', 'p2', 'p1', 'p0'])
})

test('priorityOrderAsc=false reverses the order', (t) => {
  const broker = topicWith(t, '+message.type=PRIORITY', { priorityOrderAsc: false })
  for (const priority of [1, 3, 0]) send(broker, `p${priority}`, withPriority(priority))
  assert.equal(texts(pop(broker, { maxMsgNums: '3' })).join(), 'p0,p1,p3')
})

test('a group with priority.factor=0 takes the queues as they come', (t) => {
  const broker = topicWith(t, '+message.type=PRIORITY')
  const group = { groupName: 'G', attributes: { '+priority.factor': '0' } }
  assert.equal(broker.request({ code: 200, body: JSON.stringify(group) })?.code, 0)
  for (const priority of [0, 3]) send(broker, `p${priority}`, withPriority(priority))
  // The random numbers of tests are 0, so it begins at the first queue.
  assert.equal(texts(pop(broker, { maxMsgNums: '2' })).join(), 'p0,p3')
})

test('a priority above the last queue is that of the last queue', (t) => {
  const broker = topicWith(t, '+message.type=PRIORITY')
  assert.equal(send(broker, 'x', withPriority(900)), QUEUES - 1)
})

test('an invalid priority leaves the queue to the producer', (t) => {
  const broker = topicWith(t, '+message.type=PRIORITY')
  for (const text of ['-1', 'high', '']) assert.equal(send(broker, 'x', withPriority(text)), 0)
})

for (const other of [{ __SHARDINGKEY: 'k' }, { DELAY: '1' }, { TIMER_DELAY_MS: '9000' }]) {
  test(`a message with ${Object.keys(other)} has no priority`, (t) => {
    const broker = topicWith(t, '+message.type=PRIORITY')
    assert.equal(send(broker, 'x', { ...withPriority(3), ...other }), 0)
  })
}
