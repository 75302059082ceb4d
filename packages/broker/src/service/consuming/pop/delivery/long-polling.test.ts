import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tagSubscription } from '../../groups/members/subscription.ts'
import { LongPolls } from '../../scan/long-polls.ts'
import { PopLongPolls } from './long-polling.ts'

const WAKES = {
  'a new message': (polls, queue) => polls.onMessage(queue, 0),
  'a message that is left': (polls) => polls.wakeOne('T', 'G', 0),
}

for (const [what, wake] of Object.entries(WAKES)) {
  test(`${what} wakes one pop and all notification requests, and no other pop`, () => {
    const queue = { topic: 'T', queueId: 0, waiters: 0 }
    const topics = new Map([['T', { readQueueNums: 1 }]])
    const polls = new PopLongPolls(new LongPolls(2_000), {
      store: { queues: { obtain: () => queue } },
      topics,
    })
    const cursor = polls.cursors.obtain('T', 'G')
    const woken = []
    const lookedAt = new Set()
    for (let id = 0; id <= 1_000; id++) {
      const awaited = {
        queueId: -1,
        subscription: tagSubscription('T', '*', 0),
        isNotice: id === 1_000,
      }
      polls.suspend(cursor, awaited, { connectionId: id }, 1_000, () => woken.push(id))
    }
    for (const { awaited, ticket } of cursor.polls.items()) {
      const { isNotice } = awaited
      const get = () => lookedAt.add(ticket.connectionId) && isNotice
      Object.defineProperty(awaited, 'isNotice', { get })
    }
    wake(polls, queue)
    polls.duty(0)
    assert.deepEqual(woken, [0, 1_000])
    lookedAt.clear()
    wake(polls, queue)
    polls.duty(0)
    assert.deepEqual(woken, [0, 1_000, 1])
    assert.deepEqual([...lookedAt], [1])
  })
}

const DROPS = {
  'is cancelled': (table, ticket) => assert.ok(table.cancel(ticket)),
  'loses its connection': (table, ticket) => assert.deepEqual(table.takeOf(0), [ticket]),
}

for (const [what, drop] of Object.entries(DROPS)) {
  test(`a woken pop that ${what} does not resume, and wakes the next one`, () => {
    const table = new LongPolls(3)
    const polls = new PopLongPolls(table, { store: {}, topics: new Map() })
    const cursor = polls.cursors.obtain('T', 'G')
    const resumed = []
    const tickets = [0, 1, 2].map((connectionId) => ({ connectionId }))
    for (const one of tickets)
      polls.suspend(cursor, { queueId: -1 }, one, 1, () => resumed.push(one))
    polls.wakeOne('T', 'G', 0)
    drop(table, tickets[0])
    polls.checkInvariants()
    polls.duty(0)
    assert.deepEqual(resumed, [tickets[1]])
    assert.deepEqual(
      tickets.map((one) => table.cancel(one)),
      [false, false, true],
    )
  })
}
