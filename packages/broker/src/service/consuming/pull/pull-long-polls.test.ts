import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { DeadlineHeap } from '../../../shared/collections/deadline-heap.ts'
import { tagSubscription } from '../groups/members/subscription.ts'
import { LongPolls } from '../scan/long-polls.ts'
import { PullLongPolls, type WatchedQueue } from './pull-long-polls.ts'

const ALL = tagSubscription('T', '*', 0)
const TAG_A = tagSubscription('T', 'A', 0)

interface Held {
  connectionId: number
  queueOffset: number
  deadlineMs: number
  tagged?: boolean
}

function suspendOn(
  polls: PullLongPolls,
  queue: WatchedQueue,
  given: Held,
  resumed: number[],
  id: number,
): boolean {
  const subscription = given.tagged ? TAG_A : ALL
  assert.ok(subscription)
  const ticket = { connectionId: given.connectionId, opaque: id, oneWay: false, code: 11 }
  const awaited = { pull: given, subscription }
  return polls.suspend(queue, awaited, ticket, given.deadlineMs, () => resumed.push(id))
}

test('a deadline heap gives items in order, whatever is removed in between', () => {
  for (let seed = 1; seed < 30; seed++) {
    const random = seededRandom(seed)
    const heap = new DeadlineHeap<{ deadlineMs: number; heapIndex: number }>()
    const items = Array.from({ length: 200 }, () => ({
      deadlineMs: randomBetween(random, 0, 100),
      heapIndex: -1,
    }))
    for (const item of items) heap.add(item)
    const kept = items.filter((item) => {
      if (random() < 0.5) return true
      heap.remove(item)
      heap.remove(item)
      return false
    })
    assert.equal(heap.size, kept.length)
    const taken: number[] = []
    for (let nowMs = 0; nowMs <= 100; nowMs += 7) {
      for (let due = heap.takeDue(nowMs); due !== undefined; due = heap.takeDue(nowMs)) {
        assert.ok(due.deadlineMs <= nowMs)
        taken.push(due.deadlineMs)
      }
    }
    for (let due = heap.takeDue(1_000); due !== undefined; due = heap.takeDue(1_000)) {
      taken.push(due.deadlineMs)
    }
    assert.deepEqual(
      taken,
      kept.map(({ deadlineMs }) => deadlineMs).sort((a, b) => a - b),
    )
  }
})

test('a pull wakes once: by its message or at its deadline', () => {
  const polls = new PullLongPolls(new LongPolls(10))
  const queue: WatchedQueue = { topic: 'T', waiters: 0 }
  const resumed: number[] = []
  suspendOn(polls, queue, { connectionId: 1, queueOffset: 5, deadlineMs: 100 }, resumed, 1)
  suspendOn(
    polls,
    queue,
    { connectionId: 2, queueOffset: 6, deadlineMs: 50, tagged: true },
    resumed,
    2,
  )
  assert.equal(queue.waiters, 2)
  polls.onMessage(queue, 4, 65)
  polls.onMessage(queue, 5, 66)
  assert.equal(polls.nextMs, 0)
  assert.equal(polls.duty(10), true)
  polls.onMessage(queue, 6, 66)
  assert.equal(polls.duty(10), false)
  assert.deepEqual(resumed, [1])
  polls.onMessage(queue, 7, 65)
  assert.equal(polls.duty(60), true)
  assert.deepEqual(resumed, [1, 2])
  assert.deepEqual([polls.size, queue.waiters, polls.duty(1_000)], [0, 0, false])
})

test('the number of long polls is bounded, and a closed connection frees its own', () => {
  const table = new LongPolls(2)
  const polls = new PullLongPolls(table)
  const queue: WatchedQueue = { topic: 'T', waiters: 0 }
  const resumed: number[] = []
  const one = { connectionId: 1, queueOffset: 0, deadlineMs: 100 }
  assert.ok(suspendOn(polls, queue, one, resumed, 1))
  assert.ok(suspendOn(polls, queue, { ...one, connectionId: 2 }, resumed, 2))
  assert.equal(suspendOn(polls, queue, one, resumed, 3), false)
  polls.onMessage(queue, 0, 0)
  table.takeOf(1)
  assert.equal(polls.duty(0), true)
  assert.deepEqual(resumed, [2])
})

test('a topic that changes wakes only its own pulls', () => {
  const polls = new PullLongPolls(new LongPolls(10))
  const mine: WatchedQueue = { topic: 'T', waiters: 0 }
  const other: WatchedQueue = { topic: 'U', waiters: 0 }
  const resumed: number[] = []
  const one = { connectionId: 1, queueOffset: 0, deadlineMs: 100 }
  suspendOn(polls, mine, one, resumed, 1)
  suspendOn(polls, other, one, resumed, 2)
  polls.onRecord({ kind: 'deleteTopic', topic: 'T' })
  polls.duty(0)
  assert.deepEqual(resumed, [1])
  assert.deepEqual([mine.waiters, other.waiters], [0, 1])
})

test('a delayed pull counts against the limit, and ends with its time, connection or a drain', () => {
  const table = new LongPolls(3)
  const polls = new PullLongPolls(table)
  const resumed: number[] = []
  const suspend = (connectionId: number, deadlineMs: number): boolean =>
    polls.suspendUntil({ connectionId }, deadlineMs, () => resumed.push(connectionId))
  const accepted = [suspend(1, 10), suspend(2, 100), suspend(3, 100), suspend(4, 100)]
  assert.deepEqual(accepted, [true, true, true, false])
  assert.equal(polls.duty(9), false)
  polls.duty(10)
  assert.deepEqual(table.takeOf(2), [{ connectionId: 2 }])
  polls.wakeAll()
  polls.duty(10)
  assert.deepEqual([resumed, polls.size, polls.duty(100)], [[1, 3], 0, false])
})
