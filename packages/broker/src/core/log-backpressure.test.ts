import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { LogBackpressure, MAX_STALL_DELAY_MS } from './log-backpressure.ts'

/** `waitMs` is for how long sends wait from now on. */
function setUp(positions) {
  const clock = new FakeClock()
  const arena = { sizeBytes: 8000, ...positions }
  const backpressure = new LogBackpressure(arena, clock)
  const waitMs = () => {
    let ms = 0
    for (; backpressure.update(); ms++) clock.advance(1)
    return ms
  }
  return { arena, backpressure, waitMs }
}

test('sends wait before the log rejects them, whether its own disk or the majority stalls', () => {
  assert.equal(setUp({ appended: 4000, durable: 0, committed: 1000 }).waitMs(), 0)
  assert.equal(setUp({ appended: 4001, durable: 0, committed: 4001 }).waitMs(), MAX_STALL_DELAY_MS)
  assert.equal(setUp({ appended: 3001, durable: 3001, committed: 0 }).waitMs(), MAX_STALL_DELAY_MS)
})

test('one stall delays sends once, and its end releases them', () => {
  const { arena, backpressure, waitMs } = setUp({ appended: 5000, durable: 0, committed: 5000 })
  assert.deepEqual([waitMs(), waitMs()], [MAX_STALL_DELAY_MS, 0])
  arena.durable = 5000
  assert.equal(backpressure.update(), false)
  arena.appended = arena.committed = 10_000
  assert.equal(backpressure.update(), true)
  arena.durable = 10_000
  assert.equal(backpressure.update(), false)
})
