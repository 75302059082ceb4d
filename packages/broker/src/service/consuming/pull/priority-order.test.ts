import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestBroker } from '../../broker-agent-fake.ts'

const TOPIC = 'P'
const SUSPEND_MS = 15_000

function leader(t): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const queues = { readQueueNums: '3', writeQueueNums: '3', perm: '6' }
  const ext = { topic: TOPIC, ...queues, topicFilterType: 'SINGLE_TAG' }
  const attributes = '+message.type=PRIORITY'
  assert.equal(broker.request({ code: 17, ext: { ...ext, attributes } })?.code, 0)
  return broker
}

function send(broker: TestBroker, priority: number): void {
  const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const i = `_SYS_MSG_PRIORITY_\u0001${priority}\u0002`
  assert.equal(broker.request({ code: 310, ext: { ...ext, i }, body: 'x' })?.code, 0)
}

/** As push consumers ask: the response may take `SUSPEND_MS`. */
function pull(broker: TestBroker, queueId: number, queueOffset = 0): number {
  const opaque = broker.post({
    code: 11,
    ext: {
      consumerGroup: 'G',
      topic: TOPIC,
      queueId: String(queueId),
      queueOffset: String(queueOffset),
      maxMsgNums: '32',
      sysFlag: '6',
      commitOffset: '0',
      suspendTimeoutMillis: String(SUSPEND_MS),
      subscription: '*',
      subVersion: '0',
      expressionType: 'TAG',
    },
  })
  broker.run()
  return opaque
}

test('a pull waits until its group has read what has a higher priority', (t) => {
  const broker = leader(t)
  for (const priority of [0, 2]) send(broker, priority)
  const high = pull(broker, 2)
  const low = pull(broker, 0)
  assert.equal(broker.responseFor(high)?.code, 0)
  broker.advance(1_000)
  assert.equal(broker.responseFor(low), undefined)
  // Only now the group wants nothing more of it.
  pull(broker, 2, 1)
  broker.advance(20)
  assert.equal(broker.responseFor(low)?.code, 0)
})

test('a queue that the group does not read keeps no other one waiting', (t) => {
  const broker = leader(t)
  for (const priority of [0, 2]) send(broker, priority)
  const first = pull(broker, 0)
  assert.equal(broker.responseFor(first), undefined, 'the group may ask for the other one next')
  broker.advance(1_000)
  assert.equal(broker.responseFor(first)?.code, 0)
  // Its reader is gone, or has enough to do.
  pull(broker, 2)
  const low = pull(broker, 0)
  broker.advance(9_000)
  assert.equal(broker.responseFor(low), undefined)
  broker.advance(1_100)
  assert.equal(broker.responseFor(low)?.code, 0)
})

test('a low priority gets its messages at the latest when the pull is over', (t) => {
  const broker = leader(t)
  for (const priority of [0, 2, 2, 2]) send(broker, priority)
  pull(broker, 2)
  const low = pull(broker, 0)
  for (let waited = 0; waited < SUSPEND_MS; waited += 5_000) {
    pull(broker, 2, 1)
    assert.equal(broker.responseFor(low), undefined)
    broker.advance(5_000)
  }
  assert.equal(broker.responseFor(low)?.code, 0)
})

test('a pull without waiting gets the available messages', (t) => {
  const broker = leader(t)
  for (const priority of [0, 2]) send(broker, priority)
  pull(broker, 2)
  const ext = { consumerGroup: 'G', topic: TOPIC, queueId: '0', queueOffset: '0', sysFlag: '4' }
  const more = { maxMsgNums: '32', commitOffset: '0', suspendTimeoutMillis: '0' }
  const subscription = { subscription: '*', subVersion: '0', expressionType: 'TAG' }
  const response = broker.request({ code: 11, ext: { ...ext, ...more, ...subscription } })
  assert.equal(response?.code, 0)
})
