import assert from 'node:assert/strict'
import { utimesSync } from 'node:fs'
import { test } from 'node:test'
import { got, leader, popRequest, send, subscribe, texts } from './lite-client-fake.ts'

const MINUTE_MS = 60_000

test('a lite topic is not deleted while a message is on its way to it', (t) => {
  const broker = leader(t, { topic: ',+lite.topic.expiration=15' })
  subscribe(broker, 'c1', ['x'])
  send(broker, 'x', 'old')
  broker.advance(14 * MINUTE_MS)
  broker.port.autoCommit = false
  assert.equal(send(broker, 'x', 'new'), undefined)
  broker.advance(3 * MINUTE_MS)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  subscribe(broker, 'c1', ['x'])
  assert.ok(texts(got(broker.request(popRequest('c1')))).includes('new'))
  for (let minutes = 0; minutes < 20; minutes++) broker.advance(MINUTE_MS)
  assert.equal(broker.store.queues.find('%LMQ%$P$x', 0), undefined, 'deleted later')
})

const HOUR_MS = 60 * MINUTE_MS

function exists(broker, name: string): boolean {
  return broker.store.queues.find(`%LMQ%$P$${name}`, 0) !== undefined
}

/** The file system does not follow the fake clock. */
function setFileTime(broker, name: string, timeMs: number): void {
  broker.store.queues.flush()
  const path = broker.pathOf(`consumequeue/%LMQ%$P$${name}/0/${'0'.repeat(20)}`)
  utimesSync(path, timeMs / 1000, timeMs / 1000)
}

/** As retention does, deletes all but a new message. */
function trimLog(broker): void {
  const { endPosition } = broker.port
  assert.equal(send(broker, 'busy', 'new')?.code, 0)
  broker.store.logFirstPosition = endPosition
}

test('a consumer group without an offset gets all that retention has kept of a lite topic', (t) => {
  const broker = leader(t)
  send(broker, 'x', 'deleted')
  trimLog(broker)
  for (const body of ['x1', 'x2']) send(broker, 'x', body)
  subscribe(broker, 'c1', ['x'])
  assert.deepEqual(texts(got(broker.request(popRequest('c1')))), ['x1', 'x2'])
})

test('a lite topic expires on time although retention has deleted its messages', (t) => {
  const broker = leader(t, { topic: ',+lite.topic.expiration=600' })
  send(broker, 'x', 'old')
  setFileTime(broker, 'x', broker.clock.wallMs())
  for (let hours = 1; hours <= 10; hours++) {
    if (hours === 5) {
      broker.restart(true)
      broker.lead(2)
    }
    trimLog(broker)
    assert.ok(exists(broker, 'x'))
    broker.advance(HOUR_MS)
  }
  assert.deepEqual([exists(broker, 'x'), exists(broker, 'busy')], [false, true])
})

test('if its file is newer, as after a rebuild, the oldest message of the log counts', (t) => {
  const broker = leader(t, { topic: ',+lite.topic.expiration=600' })
  send(broker, 'x', 'old')
  trimLog(broker)
  broker.advance(9 * HOUR_MS)
  setFileTime(broker, 'x', broker.clock.wallMs())
  broker.advance(HOUR_MS / 2)
  assert.ok(exists(broker, 'x'))
  broker.advance(HOUR_MS / 2)
  assert.ok(!exists(broker, 'x'))
})

test('expired lite topics are deleted a few at a time, and free their quota', (t) => {
  const settings = { maxLmqConsumeQueueNum: 30 }
  const broker = leader(t, { topic: ',+lite.topic.expiration=15', settings })
  for (let at = 0; at < 30; at++) assert.equal(send(broker, `old${at}`, 'm')?.code, 0)
  assert.notEqual(send(broker, 'new0', 'm')?.code, 0)
  broker.port.autoCommit = false
  broker.advance(HOUR_MS)
  assert.equal(broker.agent.context.changes.size, 4)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  for (let at = 0; at < 30; at++) assert.equal(send(broker, `new${at}`, 'm')?.code, 0)
  assert.notEqual(send(broker, 'new30', 'm')?.code, 0)
})

test('a message that follows the deletion in the log keeps its offset to itself', (t) => {
  const broker = leader(t, { topic: ',+lite.topic.expiration=15' })
  send(broker, 'x', 'old')
  broker.port.autoCommit = false
  broker.advance(HOUR_MS)
  send(broker, 'x', 'a')
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  send(broker, 'x', 'b')
  const { minOffset, maxOffset } = broker.store.queues.find('%LMQ%$P$x', 0)
  assert.deepEqual([minOffset, maxOffset], [1, 3])
})
