import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { TimerHeap } from './timer-heap.ts'
import { TimerWindow } from './timer-window.ts'

/** How long before its time `TimerDelivery` takes a message. */
const AHEAD_MS = 1_000

/** A timer topic in memory: its messages are due at these times. */
class FakeTimers {
  readonly dues: number[] = []
  readonly done = new Set<number>()
  floor = 0

  get maxOffset(): number {
    return this.dues.length
  }

  read(
    from: number,
    maxUnits: number,
    visit: (queueOffset: number, dueMs: number) => void,
  ): number {
    const end = Math.min(from + maxUnits, this.dues.length)
    for (let at = from; at < end; at++) if (!this.done.has(at)) visit(at, this.dues[at] ?? 0)
    return end
  }

  finish(queueOffset: number): void {
    assert.ok(!this.done.has(queueOffset), `${queueOffset} is taken once`)
    this.done.add(queueOffset)
    while (this.done.has(this.floor)) this.floor += 1
  }
}

test('a heap gives the times in order, and keeps the earlier half when it is full', () => {
  const random = seededRandom(3)
  const heap = new TimerHeap(1_000)
  const all: (readonly [number, number])[] = []
  for (let offset = 0; offset < 3_000; offset++) {
    const dueMs = randomBetween(random, 0, 300)
    all.push([dueMs, offset])
    heap.add(dueMs, offset)
  }
  all.sort(([dueMs, offset], [otherMs, other]) => dueMs - otherMs || offset - other)
  const first = heap.dropLaterHalf()
  assert.deepEqual([first.dueMs, first.rank], all[1_500])
  assert.equal(heap.size, 1_500)
  for (const [dueMs, offset] of all.slice(0, 1_500)) {
    assert.equal(heap.nextMs, dueMs)
    assert.equal(heap.take(), offset)
  }
})

test('however many messages wait, each is found at its time, and few are in memory', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed)
    const timers = new FakeTimers()
    const capacity = randomBetween(random, 2, 60)
    /** Some times are those of many messages. */
    const newDue = (nowMs: number): number =>
      random() < 0.3
        ? Math.ceil((nowMs + 1) / 600_000) * 600_000
        : nowMs + randomBetween(random, 0, 2_000_000)
    let nowMs = 1_000_000
    for (let count = 0; count < 500; count++) timers.dues.push(newDue(nowMs))
    let window = new TimerWindow(timers, capacity)
    while (timers.floor < timers.maxOffset) {
      if (nowMs < 4_000_000 && random() < 0.5) timers.dues.push(newDue(nowMs))
      if (random() < 0.02) window = new TimerWindow(timers, capacity)
      for (;;) {
        const hasMore = window.advance(nowMs)
        assert.ok(window.size <= capacity)
        const queueOffset = window.takeDue(nowMs + AHEAD_MS)
        if (queueOffset >= 0) {
          assert.ok((timers.dues[queueOffset] ?? 0) <= nowMs + AHEAD_MS, 'none is early')
          timers.finish(queueOffset)
        } else if (!hasMore && window.searchMs > nowMs) break
      }
      const late = timers.dues.findIndex((dueMs, at) => dueMs <= nowMs && !timers.done.has(at))
      assert.equal(late, -1, `seed ${seed}: a message is late`)
      nowMs += randomBetween(random, 1, 20_000)
    }
  }
})

test('a burst that is overdue leaves in the order of the log, second by second', () => {
  const timers = new FakeTimers()
  for (let at = 0; at < 2_000; at++)
    timers.dues.push((at % 2 ? 5_000 : 6_000) + ((at * 387) % 1_000))
  const window = new TimerWindow(timers, 64)
  const taken: number[] = []
  while (timers.floor < timers.maxOffset) {
    while (window.advance(7_000));
    taken.push(window.takeDue(7_000))
    timers.finish(taken.at(-1))
  }
  const offsets = [...timers.dues.keys()]
  assert.deepEqual(taken, [
    ...offsets.filter((at) => at % 2),
    ...offsets.filter((at) => at % 2 === 0),
  ])
})
