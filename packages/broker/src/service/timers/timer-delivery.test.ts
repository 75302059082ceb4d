import assert from 'node:assert/strict'
import { test } from 'node:test'
import { delivered, leader, send } from './timer-world-fake.ts'

test('a burst pauses after a full slice, and resumes in order', (t) => {
  const broker = leader(t)
  const bodies = Array.from({ length: 40 }, (_, at) => `m${at}`)
  for (const body of bodies) send(broker, body, { TIMER_DELAY_SEC: 5 })
  const { recalls } = broker.agent.context
  const hold = recalls.hold.bind(recalls)
  // 16 deliveries fill a slice.
  t.mock.method(recalls, 'hold', (queueOffset) => {
    broker.clock.advance(1 / 32)
    hold(queueOffset)
  })
  broker.advance(10_000)
  for (const count of [16, 32]) {
    assert.equal(delivered(broker).length, count)
    assert.ok(broker.agent.waitMs() <= 1)
    broker.advance(1)
  }
  assert.deepEqual(delivered(broker), bodies)
})
