import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { Histogram } from 'sharedarraybuffer-ringbuffer'
import { SendTimes } from './send-times.ts'

class World {
  readonly clock = new FakeClock(0)
  readonly pending = { size: 0 }
  readonly histogram = new Histogram(Histogram.allocate([1, 5, 10]))
  readonly times = new SendTimes(this.pending, this.histogram, this.clock)

  /** A turn that takes `sends`, besides messages of the broker thread. */
  take(sends: number, ofBroker: number, endPosition: number): void {
    this.times.beginTurn()
    this.pending.size += sends + ofBroker
    this.times.skip(ofBroker)
    this.times.taken(endPosition)
  }

  respond(count: number, position: number): void {
    this.pending.size -= count
    this.times.responded(position)
  }
}

test('the sends of a turn count when the last of them gets a response', () => {
  const world = new World()
  const { clock, histogram } = world
  world.take(3, 2, 500)
  clock.advance(4)
  world.take(10, 0, 900)
  world.respond(4, 499)
  assert.deepEqual(histogram.counts(), [0, 0, 0, 0])
  world.respond(1, 500)
  assert.deepEqual(histogram.counts(), [0, 3, 0, 0])
  clock.advance(6)
  world.take(1, 0, 950)
  world.respond(11, 950)
  assert.deepEqual(histogram.counts(), [1, 3, 10, 0])
  assert.equal(histogram.sum, 3 * 4 + 10 * 6)
})

test('sends that were lost with the leadership do not count as responses', () => {
  const world = new World()
  world.take(3, 0, 500)
  world.pending.size = 0
  world.times.forget()
  world.take(2, 0, 800)
  world.respond(2, 800)
  assert.deepEqual(world.histogram.counts(), [2, 0, 0, 0])
})
