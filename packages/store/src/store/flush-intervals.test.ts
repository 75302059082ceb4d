/** A flush costs a write for each active queue, so many queues with little log flush rarely. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { drain, openStore, World } from './store-world-fake.ts'

const intervals = { flushMs: 1000, flushBytes: 4000, flushQueues: 4, syncMs: 30_000 }

for (const [queues, bodyBytes, dueSeconds] of [
  [3, 10, 1],
  [4, 10, 30],
  [4, 1000, 1],
]) {
  test(`${queues} queues with ${bodyBytes} bytes each are flushed after ${dueSeconds} s`, () => {
    const disk = new FakeDisk(seededRandom(1))
    const world = new World()
    const { store } = openStore('/store', world, { disk, clock: new FakeClock(), intervals })
    let isFlushed = false
    disk.trace = (operation, path) => {
      isFlushed ||= operation === 'write' && path.includes('/consumequeue/')
    }
    for (let queue = 0; queue < queues; queue++) world.send(`T${queue}`, 0, bodyBytes)
    drain(store)
    const isFlushedAt = (elapsedMs) => {
      while (store.tick(elapsedMs, false));
      return isFlushed
    }
    assert.deepEqual([1000 * dueSeconds - 1, 1000 * dueSeconds].map(isFlushedAt), [false, true])
  })
}
