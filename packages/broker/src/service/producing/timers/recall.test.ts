import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { delivered, leader, send, stored, TIMER_TOPIC } from './timer-world-fake.ts'

function sentWithHandle(broker: TestBroker, body: string, delaySec: number): string {
  const response = send(broker, body, { TIMER_DELAY_SEC: delaySec })
  assert.equal(response?.code, 0)
  return response.ext.recallHandle ?? ''
}

function recallRequest(recallHandle: string, topic = 'T'): Parameters<TestBroker['request']>[0] {
  return { code: RequestCode.RECALL_MESSAGE, ext: { producerGroup: 'P', topic, recallHandle } }
}

function recall(broker: TestBroker, handle: string, topic?: string): RemotingCommand | undefined {
  return broker.request(recallRequest(handle, topic))
}

test('a recalled message is never delivered, others are, also by the next leader', (t) => {
  const broker = leader(t)
  const handles = ['a', 'b', 'c', 'd'].map((body) => sentWithHandle(broker, body, 100))
  const response = recall(broker, handles[1] ?? '')
  assert.deepEqual([response?.code, response?.ext.msgId], [0, 'U-b'])
  const last = stored(broker, TIMER_TOPIC, 0).at(-1)
  assert.equal(last?.properties.get('TIMER_DEL_UNIQKEY'), 'T+U-b')
  broker.restart(false)
  broker.lead(2)
  assert.equal(recall(broker, handles[2] ?? '')?.code, 0)
  broker.advance(100_000)
  assert.deepEqual(delivered(broker), ['a', 'd'])
  broker.run()
  const { timers } = broker.store
  assert.equal(timers.floor, timers.maxOffset, 'nothing waits')
})

test('a recall that cannot be done is rejected as by RocketMQ', (t) => {
  const off = leader(t, { recallMessageEnable: false })
  assert.equal(recall(off, sentWithHandle(off, 'a', 100))?.code, 16)
  const broker = leader(t)
  const handle = sentWithHandle(broker, 'a', 100)
  const changed = (find: string, put: string): string =>
    Buffer.from(Buffer.from(handle, 'base64url').toString().replace(find, put)).toString(
      'base64url',
    )
  assert.equal(recall(broker, handle, 'Unknown')?.code, 17)
  for (const bad of ['', 'abc', 'ä', changed('v1', 'v2'), changed(' U-a', '')]) {
    assert.equal(recall(broker, bad)?.code, 604, bad)
  }
  assert.match(recall(broker, handle, 'TBW102')?.remark ?? '', /topic not match/)
  assert.equal(recall(broker, changed('broker-a', 'broker-b'))?.code, 604)
  broker.advance(100_000)
  const late = recall(broker, handle)
  assert.deepEqual([late?.code, late?.remark], [604, 'recall failed, timestamp invalid'])
  assert.equal(late?.ext.MSG_REGION, 'DefaultRegion')
  assert.deepEqual(delivered(broker), ['a'])
  broker.follow(2)
  assert.equal(recall(broker, handle)?.code, 11)
})

test('a message with an unknown unique key is recalled with success, as by RocketMQ', (t) => {
  const broker = leader(t)
  const handle = sentWithHandle(broker, 'a', 100)
  const other = Buffer.from(handle, 'base64url').toString().replace('U-a', 'U-z')
  assert.equal(recall(broker, Buffer.from(other).toString('base64url'))?.code, 0)
  broker.advance(100_000)
  assert.deepEqual(delivered(broker), ['a'])
})

test('a recall fails if a clock that was ahead has delivered its message early', (t) => {
  const broker = leader(t)
  const early = sentWithHandle(broker, 'early', 100)
  const recalled = sentWithHandle(broker, 'recalled', 100)
  assert.equal(recall(broker, recalled)?.code, 0)
  broker.clock.jump(120_000)
  broker.advance(2_000)
  assert.deepEqual(delivered(broker), ['early'])
  broker.clock.jump(-120_000)
  assert.equal(recall(broker, early)?.code, 604)
  broker.restart(false)
  broker.lead(2)
  assert.equal(recall(broker, early)?.code, 604)
  assert.equal(recall(broker, recalled)?.code, 0, 'a repeated recall')
})

test('a message that was sent twice is recalled twice', (t) => {
  const broker = leader(t)
  sentWithHandle(broker, 'a', 100)
  assert.equal(recall(broker, sentWithHandle(broker, 'a', 100))?.code, 0)
  broker.advance(200_000)
  assert.deepEqual(delivered(broker), [])
})

test('a message with TIMER_DEL_UNIQKEY recalls another one', (t) => {
  const broker = leader(t)
  const dueMs = broker.clock.wallMs() + 50_000
  send(broker, 'a', { TIMER_DELIVER_MS: dueMs })
  send(broker, 'b', { TIMER_DELIVER_MS: dueMs })
  const taken = { TIMER_DELIVER_MS: dueMs, TIMER_DEL_UNIQKEY: 'T+U-a' }
  assert.equal(send(broker, 'delete', taken)?.code, 0)
  assert.equal(send(broker, 'late', { ...taken, TIMER_DELIVER_MS: 1000 })?.code, 13)
  broker.advance(60_000)
  assert.deepEqual(delivered(broker), ['b'])
})

test('a message is not delivered while its recall is being written, but after that failed', (t) => {
  const broker = leader(t)
  const first = sentWithHandle(broker, 'first', 10)
  const second = sentWithHandle(broker, 'second', 10)
  broker.port.autoCommit = false
  const opaque = broker.post(recallRequest(first))
  broker.run()
  broker.advance(20_000)
  broker.port.commit()
  broker.run()
  assert.equal(broker.responseFor(opaque)?.code, 0)
  broker.port.commit()
  broker.run()
  assert.deepEqual(delivered(broker), ['second'])
  assert.notEqual(second, first)
  broker.port.autoCommit = true
  const third = sentWithHandle(broker, 'third', 10)
  broker.port.failWith = () => 'BUSY'
  assert.equal(recall(broker, third)?.code, 2)
  broker.port.failWith = () => undefined
  broker.advance(20_000)
  assert.deepEqual(delivered(broker), ['second', 'third'])
})

test('a recall that is rejected leaves the message as it was', (t) => {
  const broker = leader(t)
  const handle = sentWithHandle(broker, 'a', 5)
  const request = recallRequest(handle)
  const ext = { ...request.ext, producerGroup: 'g'.repeat(40_000) }
  assert.equal(broker.request({ ...request, ext })?.code, 13)
  broker.advance(5_000)
  assert.deepEqual(delivered(broker), ['a'])
})

const FAR_MS = 100_000

/** A message that takes back `a`, whatever the time. */
function cancelTimer(broker: TestBroker): number | undefined {
  const atMs = broker.clock.wallMs() + FAR_MS
  return send(broker, 'x', { TIMER_DEL_UNIQKEY: 'T+U-a', TIMER_DELIVER_MS: atMs })?.code
}

test('a message whose delivery is in flight cannot be recalled', (t) => {
  const broker = leader(t)
  send(broker, 'a', { TIMER_DELAY_SEC: 1 })
  broker.port.autoCommit = false
  broker.advance(1_000)
  assert.equal(cancelTimer(broker), undefined)
  broker.port.commit()
  broker.run()
  assert.deepEqual(delivered(broker), ['a'])
  assert.deepEqual(
    broker.frames().map(({ command }) => command.code),
    [1],
  )
})

test('an undelivered message can be recalled, and the thread stays idle', (t) => {
  const broker = leader(t)
  send(broker, 'a', { TIMER_DELAY_SEC: 1 })
  broker.port.failWith = () => 'BUSY'
  broker.advance(1_000)
  broker.port.failWith = () => undefined
  assert.equal(cancelTimer(broker), 0)
  broker.advance(FAR_MS)
  assert.deepEqual(delivered(broker), [])
})

/** The followers commit what is appended, and this replica shows it only after the returned call. */
function slowDownDisk({ port }: TestBroker): () => void {
  const { commit, arena } = port
  const shownPosition = arena.committed
  port.commit = () => {
    commit.call(port)
    arena.committed = shownPosition
  }
  return () => {
    port.commit = commit
    port.commit()
  }
}

test('a recall finds an acknowledged message that the leader has not synced yet', (t) => {
  const broker = leader(t)
  const sync = slowDownDisk(broker)
  const opaque = broker.post(recallRequest(sentWithHandle(broker, 'a', 100)))
  broker.run()
  sync()
  broker.run()
  assert.equal(broker.responseFor(opaque)?.code, 0)
  broker.advance(100_000)
  assert.deepEqual(delivered(broker), [])
})

test('a recall fails if its message is delivered while it waits for the key index', (t) => {
  const broker = leader(t)
  const handle = sentWithHandle(broker, 'a', 10)
  const sync = slowDownDisk(broker)
  sentWithHandle(broker, 'b', 100)
  const opaque = broker.post(recallRequest(handle))
  broker.run()
  broker.advance(10_000)
  sync()
  broker.run()
  assert.deepEqual(delivered(broker), ['a'])
  assert.equal(broker.responseFor(opaque)?.code, 604)
})

test('a drain waits for a recall that waits for the disk', (t) => {
  const broker = leader(t)
  const handle = sentWithHandle(broker, 'a', 100)
  broker.makeCold()
  broker.disk.isPaused = true
  broker.connect(7)
  const opaque = broker.post({ ...recallRequest(handle), connectionId: 7 })
  broker.port.deliver((events) => events.onEndLongPolls(7))
  broker.run()
  assert.deepEqual([broker.responseFor(opaque), broker.port.drained], [undefined, []])
  broker.disk.isPaused = false
  broker.run()
  assert.deepEqual([broker.responseFor(opaque)?.code, broker.port.drained], [0, [7]])
})

function cancel(broker: TestBroker, uniqKey: string, topic = 'T'): string | undefined {
  const response = broker.request({ code: RequestCode.RECALL_MESSAGE, ext: { topic, uniqKey } })
  return response?.ext.outcome ?? response?.remark
}

test('a recall by id says what has become of the newest message, however often it is asked', (t) => {
  const broker = leader(t)
  const twice = () => [cancel(broker, 'U-a'), cancel(broker, 'U-a')]
  assert.deepEqual(twice(), ['not-found', 'not-found'])
  for (let round = 1; round <= 40; round++) {
    send(broker, 'a', { TIMER_DELAY_SEC: 100 })
    assert.deepEqual(twice(), ['cancelled', 'cancelled'])
    send(broker, 'a', round % 2 ? { TIMER_DELAY_SEC: 100 } : { TIMER_DELIVER_MS: 1 })
    broker.advance(100_000)
    assert.deepEqual(twice(), ['delivered', 'delivered'])
    assert.equal(delivered(broker).length, round)
  }
  assert.match(cancel(broker, 'U-a\u0002DELAY\u00011') ?? '', /contains a separator/)
})

test('a recall by id of a message whose delivery is in flight says that it was delivered', (t) => {
  const broker = leader(t)
  send(broker, 'a', { TIMER_DELAY_SEC: 1 })
  broker.port.autoCommit = false
  broker.advance(1_000)
  const ext = { topic: 'T', uniqKey: 'U-a' }
  const opaque = broker.post({ code: RequestCode.RECALL_MESSAGE, ext })
  broker.run()
  broker.port.commit()
  broker.run()
  assert.equal(broker.responseFor(opaque)?.ext.outcome, 'delivered')
})

test('the same id in another topic hides no message, or else the recall is rejected', (t) => {
  const broker = leader(t)
  const crowd = (count: number) => {
    for (let n = 0; n < count; n++) send(broker, 'a', { TIMER_DELAY_SEC: 100 }, 'Other')
  }
  send(broker, 'a', { TIMER_DELAY_SEC: 100 })
  crowd(100)
  assert.equal(cancel(broker, 'U-a'), 'cancelled')
  send(broker, 'a', { TIMER_DELAY_SEC: 100 })
  crowd(1_024)
  assert.match(cancel(broker, 'U-a') ?? '', /1024 or more timer messages have this id/)
  broker.advance(100_000)
  assert.deepEqual([delivered(broker), stored(broker, 'Other').length], [['a'], 1_124])
})
