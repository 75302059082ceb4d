import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { defaultTopicConfig } from '@ringledger/store/state'
import { delivered, leader, send, stored, TIMER_TOPIC } from './timer-world-fake.ts'

const DAY_MS = 86_400_000

test('a timer message waits as RocketMQ stores it, and arrives at its time, not before', (t) => {
  const broker = leader(t)
  const nowMs = broker.clock.wallMs()
  const dueMs = nowMs + 3_456
  const response = send(broker, 'later', { TIMER_DELIVER_MS: dueMs })
  assert.equal(response?.code, 0)
  assert.equal(response?.ext.queueId, '1')
  const outMs = Math.floor(dueMs / 1000) * 1000
  const [waiting] = stored(broker, TIMER_TOPIC, 0)
  assert.equal(waiting?.properties.get('REAL_TOPIC'), 'T')
  assert.equal(waiting?.properties.get('REAL_QID'), '1')
  assert.equal(waiting?.properties.get('TIMER_OUT_MS'), String(outMs))
  const handle = Buffer.from(response?.ext.recallHandle ?? '', 'base64url').toString()
  assert.equal(handle, `v1 T broker-a ${outMs + 1} U-later`)
  broker.advance(3_455)
  assert.deepEqual(delivered(broker), [])
  assert.ok(broker.agent.waitMs() <= 1)
  broker.advance(1)
  const [message] = stored(broker)
  assert.equal(message?.body.toString(), 'later')
  assert.equal(message?.properties.get('REAL_TOPIC'), undefined)
  assert.equal(message?.properties.get('REAL_QID'), undefined)
  assert.equal(message?.properties.get('TIMER_DEQUEUE_MS'), String(dueMs))
  assert.equal(message?.properties.get('TIMER_ENQUEUE_MS'), String(nowMs))
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find('T', 1)?.unitAt(0, unit)
  assert.equal(unit.tagsCode, 65, 'consumers choose by its tag')
})

test('a delay may be given in seconds or ms, and a time that has passed means now', (t) => {
  const broker = leader(t)
  assert.equal(send(broker, 'sec', { TIMER_DELAY_SEC: 2 })?.code, 0)
  assert.equal(send(broker, 'ms', { TIMER_DELAY_MS: 1_500 })?.code, 0)
  assert.equal(send(broker, 'past', { TIMER_DELIVER_MS: 1000 })?.code, 0)
  assert.equal(send(broker, 'minus', { TIMER_DELAY_SEC: -5 })?.code, 0)
  assert.deepEqual(delivered(broker), ['past', 'minus'])
  broker.advance(1_499)
  assert.equal(delivered(broker).length, 2)
  broker.advance(1)
  assert.deepEqual(delivered(broker).slice(2), ['ms'])
  broker.advance(500)
  assert.deepEqual(delivered(broker).slice(3), ['sec'])
})

test('a time too far away or no number is rejected with the code of RocketMQ', (t) => {
  const broker = leader(t)
  const tooFar = send(broker, 'far', { TIMER_DELAY_SEC: 400 * 86_400 + 1 })
  assert.equal(tooFar?.code, 13)
  assert.match(tooFar?.remark ?? '', /should not be bigger than the max delay 34560000000ms/)
  assert.equal(send(broker, 'word', { TIMER_DELIVER_MS: 'soon' })?.code, 13)
  assert.equal(send(broker, 'last', { TIMER_DELAY_SEC: 400 * 86_400 })?.code, 0)
  const without = leader(t, { timerWheelEnable: false })
  const rejected = send(without, 'off', { TIMER_DELAY_SEC: 1 })
  assert.deepEqual(
    [rejected?.code, rejected?.remark],
    [1, 'accurate timer message is not enabled, timerWheelEnable is false'],
  )
})

test('a delivered message that is forwarded is an ordinary one', (t) => {
  const broker = leader(t)
  send(broker, 'first', { TIMER_DELAY_SEC: 1 })
  broker.advance(1_000)
  const properties = Object.fromEntries(stored(broker)[0]?.properties ?? [])
  assert.equal(send(broker, 'again', properties)?.code, 0)
  assert.deepEqual(delivered(broker), ['first', 'again'])
})

test('a message whose topic was deleted is dropped, and the next ones arrive', (t) => {
  const broker = leader(t)
  broker.agent.context.topics.create(defaultTopicConfig('Gone', 2), () => {})
  broker.run()
  send(broker, 'lost', { TIMER_DELAY_SEC: 1 }, 'Gone')
  send(broker, 'kept', { TIMER_DELAY_SEC: 1 })
  broker.agent.context.changes.propose({ kind: 'deleteTopic', topic: 'Gone' }, () => {})
  broker.run()
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), ['kept'])
  assert.match(broker.logLines.join('\n'), /dropped timer message 0/)
  broker.run()
  const { timers } = broker.store
  assert.equal(timers.floor, timers.maxOffset, 'nothing waits')
})

test('foreign messages in the timer topic are not delivered', (t) => {
  const broker = leader(t)
  const properties = { REAL_TOPIC: 'T', REAL_QID: 1, TIMER_OUT_MS: 1000 }
  assert.equal(send(broker, 'strange', properties, TIMER_TOPIC, 0)?.code, 0)
  send(broker, 'ours', { TIMER_DELAY_SEC: 1 })
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), ['ours'])
})

test('the log is kept from the oldest waiting message on', (t) => {
  const broker = leader(t)
  send(broker, 'soon', { TIMER_DELAY_SEC: 1 })
  const keptFrom = broker.port.endPosition
  send(broker, 'late', { TIMER_DELAY_SEC: 100 })
  send(broker, 'soon', { TIMER_DELAY_SEC: 2 })
  const { timers } = broker.store
  assert.ok(timers.oldestPosition < keptFrom)
  broker.advance(2_000)
  broker.run()
  assert.equal(timers.oldestPosition, keptFrom + 48)
  assert.ok(broker.store.deletableTo <= keptFrom + 48)
  broker.advance(98_000)
  broker.run()
  assert.equal(timers.oldestPosition, Number.POSITIVE_INFINITY)
})

test('a clock that jumps makes nothing lost or early', (t) => {
  const broker = leader(t)
  send(broker, 'hour', { TIMER_DELIVER_MS: broker.clock.wallMs() + 3_600_000 })
  broker.clock.jump(-DAY_MS)
  broker.run()
  send(broker, 'minute', { TIMER_DELAY_SEC: 60 })
  broker.advance(60_000)
  assert.deepEqual(delivered(broker), ['minute'])
  broker.clock.jump(2 * DAY_MS)
  broker.run()
  assert.deepEqual(delivered(broker), ['minute', 'hour'])
})

test('random delays, failures, restarts and leaders: each arrives exactly once, none early', (t) => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t)
    let term = 1
    const dueMs = new Map<string, number>()
    for (let step = 0; step < 60; step++) {
      const body = `s${seed}-${step}`
      const delayMs = randomBetween(random, 1, random() < 0.5 ? 3_000 : 900_000)
      const sentMs = broker.clock.wallMs()
      if (send(broker, body, { TIMER_DELAY_MS: delayMs })?.code === 0) {
        dueMs.set(body, sentMs + delayMs)
      }
      broker.port.failWith = () => (random() < 0.1 ? 'BUSY' : undefined)
      broker.port.autoCommit = random() < 0.7
      broker.advance(randomBetween(random, 0, random() < 0.8 ? 1_500 : 60_000))
      broker.port.failWith = () => undefined
      if (random() < 0.15) {
        broker.port.abort('LEADERSHIP_LOST')
        if (random() < 0.5) broker.restart(random() < 0.5)
        broker.follow(++term)
        broker.lead(++term)
      }
      broker.port.autoCommit = true
      broker.port.commit()
      broker.run()
    }
    for (let step = 0; step < 40; step++) broker.advance(30_000)
    assert.deepEqual(delivered(broker).sort(), [...dueMs.keys()].sort(), `seed ${seed}`)
    for (const { body, storeTimestampMs } of stored(broker)) {
      assert.ok(storeTimestampMs >= dueMs.get(body.toString())!, `${body} came early`)
    }
    broker.restart(seed % 2 === 0)
    broker.lead(++term)
    broker.advance(DAY_MS)
    assert.equal(delivered(broker).length, dueMs.size, `seed ${seed}: none comes again`)
  }
})

test('a node that an older release ran before delivers what waits', (t) => {
  const broker = leader(t)
  // RocketMQ's broker delivered these before this store was migrated.
  const old = { REAL_TOPIC: 'T', REAL_QID: 1, TIMER_OUT_MS: 1000 }
  for (let n = 0; n < 50; n++) send(broker, 'old', old, TIMER_TOPIC, 0)
  send(broker, 'old', {}, 'T', 0)
  send(broker, 'a', { TIMER_DELAY_SEC: 10 })
  send(broker, 'b', { TIMER_DELAY_SEC: 20 })
  broker.advance(10_000)
  assert.deepEqual(delivered(broker), ['a'])
  // That release notes the hash of the tag, and does not know which messages are done.
  const queue = broker.store.queues.find(TIMER_TOPIC, 0)
  for (const offset of [50, 51]) {
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    assert.ok(queue?.unitAt(offset, unit))
    queue.rewriteUnit(offset, unit.physicalOffset, unit.sizeBytes, 65)
  }
  broker.store.close()
  broker.removeFile('config/ringledger-timers.json')
  broker.removeFile('config/ringledger-timers.json.bak')
  broker.restart(false)
  assert.equal(broker.store.timers.floor, 51)
  broker.lead(2)
  assert.deepEqual(delivered(broker), ['a'])
  broker.advance(9_999)
  assert.deepEqual(delivered(broker), ['a'])
  broker.advance(1)
  assert.deepEqual(delivered(broker), ['a', 'b'])
})

test('five thousand messages that are due at once arrive together', (t) => {
  const broker = leader(t)
  const dueMs = broker.clock.wallMs() + 10_000
  for (let count = 0; count < 5_000; count++) {
    send(broker, `m${count}`, { TIMER_DELIVER_MS: dueMs })
  }
  broker.advance(9_999)
  assert.deepEqual(delivered(broker), [])
  // None waits for the commit of another. A duty writes 256, so that live messages get a turn.
  broker.port.autoCommit = false
  broker.clock.advance(1)
  for (let duty = 0; duty < 20; duty++) broker.agent.duty()
  broker.port.commit()
  broker.follow(2)
  assert.equal(new Set(delivered(broker)).size, 5_000)
})
