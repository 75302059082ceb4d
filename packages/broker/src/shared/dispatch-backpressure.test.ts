import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { DispatchBackpressure, MAX_DELAY_MS } from './dispatch-backpressure.ts'

function setUp() {
  const clock = new FakeClock()
  const arena = { committed: 0, dispatched: 0, sizeBytes: 4000 }
  return { clock, arena, backpressure: new DispatchBackpressure(arena, clock) }
}

/** Producers offer 100 bytes per ms. Returns the longest wait of a send. */
function run({ clock, arena, backpressure }, durationMs, dispatchedBytesPerMs) {
  let [waitedMs, longestMs] = [0, 0]
  for (let ms = 0; ms < durationMs; ms++) {
    waitedMs = backpressure.update() ? waitedMs + 1 : 0
    longestMs = Math.max(longestMs, waitedMs)
    if (waitedMs === 0) arena.committed += 100
    arena.dispatched = Math.min(arena.committed, arena.dispatched + dispatchedBytesPerMs)
    clock.advance(1)
  }
  return longestMs
}

test('sends do not wait while dispatch keeps up', () => {
  assert.equal(run(setUp(), 1000, 100), 0)
})

test('sends slow down to the rate of a slow dispatch, which stays within the arena', () => {
  const world = setUp()
  assert.equal(run(world, 10_000, 25), 3)
  assert.equal(world.arena.dispatched, 250_000)
  assert.ok(world.arena.committed <= 251_100)
})

test('a stalled dispatch delays sends once, and then catches up while they continue', () => {
  const world = setUp()
  const { arena } = world
  assert.equal(run(world, 1000, 0), MAX_DELAY_MS)
  assert.equal(run(world, 2000, 0), 0)
  assert.equal(arena.committed, 250_000)
  assert.ok(run(world, 10_100, 50) <= 4)
  assert.ok(arena.committed - arena.dispatched <= 1100)
})
