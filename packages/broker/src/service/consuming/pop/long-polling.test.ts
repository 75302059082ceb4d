import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tagSubscription } from '../groups/subscription.ts'
import { PopLongPolls } from './long-polling.ts'

const WAKES = {
  'a new message': (held, queue) => held.onMessage(queue, 0),
  'a message that is left': (held) => held.wakeOne('T', 'G', 0),
}

for (const [what, wake] of Object.entries(WAKES)) {
  test(`${what} wakes one pop and all notification requests, and no other pop`, () => {
    const queue = { topic: 'T', queueId: 0, waiters: 0 }
    const topics = new Map([['T', { readQueueNums: 1 }]])
    const held = new PopLongPolls(2_000, { store: { queues: { obtain: () => queue } }, topics })
    const cursor = held.cursors.obtain('T', 'G')
    const woken = []
    const lookedAt = new Set()
    for (let id = 0; id <= 1_000; id++) {
      const awaited = { queueId: -1, subscription: tagSubscription('T', '*', 0), deadlineMs: 1_000 }
      held.hold(cursor, awaited, { connectionId: id }, () => woken.push(id), id === 1_000)
    }
    for (const poll of cursor.polls.items()) {
      const { isNotice, ticket } = poll
      const get = () => lookedAt.add(ticket.connectionId) && isNotice
      Object.defineProperty(poll, 'isNotice', { get })
    }
    wake(held, queue)
    held.duty(0)
    assert.deepEqual(woken, [0, 1_000])
    lookedAt.clear()
    wake(held, queue)
    held.duty(0)
    assert.deepEqual(woken, [0, 1_000, 1])
    assert.deepEqual([...lookedAt], [1])
  })
}
