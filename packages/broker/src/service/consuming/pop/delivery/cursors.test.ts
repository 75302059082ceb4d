import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LongPolls } from '../../scan/long-polls.ts'
import { checkMarks, mayHaveMessages, updateMarks } from './cursors.ts'
import { PopLongPolls } from './long-polling.ts'

const QUEUES = 64

function setUp() {
  const queues = Array.from({ length: QUEUES }, (_, queueId) => {
    return { topic: 'T', queueId, waiters: 0, maxOffset: 5 }
  })
  const visited = new Set()
  const all = queues.map(({ queueId }) => {
    const position = { isDropped: false, offset: 5, peek: () => position.offset }
    return Object.assign(position, { next: () => visited.add(queueId) && position.offset })
  })
  const positions = { rewindCount: 0, obtain: ({ queueId }) => all[queueId] }
  const store = { queues: { obtain: (_, queueId) => queues[queueId] } }
  const polls = new PopLongPolls(new LongPolls(1), {
    store,
    topics: new Map([['T', { readQueueNums: QUEUES }]]),
  })
  const cursor = polls.cursors.obtain('T', 'G')
  const unread = () => {
    visited.clear()
    const hasMessages = updateMarks(cursor, positions)
    checkMarks(cursor, positions)
    const found = [...queues.keys()].filter((queueId) => mayHaveMessages(cursor, queueId))
    assert.equal(hasMessages, found.length > 0)
    return found
  }
  assert.deepEqual([unread(), visited.size], [[], QUEUES])
  return { queues, all, positions, polls, visited, unread }
}

test('a pop visits only the queues that share the mark of a new message', () => {
  const { queues, all, polls, visited, unread } = setUp()
  assert.deepEqual([unread(), visited.size], [[], 0])
  queues[33].maxOffset = 6
  polls.onMessage(queues[33], 0)
  assert.deepEqual([unread(), [...visited]], [[33], [3, 33, 63]])
  assert.deepEqual(unread(), [33])
  all[33].offset = 6
  unread()
  assert.deepEqual([unread(), visited.size], [[], 0])
})

test('a position that has moved back is found', () => {
  const { all, positions, unread } = setUp()
  all[7].offset = 2
  positions.rewindCount += 1
  assert.deepEqual(unread(), [7])
})
