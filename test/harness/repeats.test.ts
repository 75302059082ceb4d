import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PopHistory } from './pop-history.ts'
import { repeatsIn } from './repeats.ts'

const GROUP = 'g'
const PLACE = { topic: 't', group: GROUP, queueId: 0 }

/** A pop of the messages 5 and 6, with what followed in the log. */
function popped(...later) {
  const messages = { ...PLACE, offsets: [5, 6], popTimeMs: 1_000, invisibleMs: 60_000 }
  const records = [{ kind: 'checkpoint', record: { messages, doneMask: 0 } }, ...later]
  return new PopHistory(
    records.map((record, at) => ({ record, recordOffset: at, storedMs: 1_000 + at })),
  )
}

function done(mask) {
  return { kind: 'done', marks: [{ id: 0, mask }] }
}

/** The proxy releases a member's messages. */
function shortened(mask) {
  const messages = { ...PLACE, offsets: [6], popTimeMs: 2_000, invisibleMs: 1_000 }
  return { kind: 'checkpoint', record: { messages, doneMask: 0, replaces: { id: 0, mask } } }
}

function got(member, receipt) {
  return { topic: 't', key: 'k', member, receipt, atMs: 1_500 }
}

function reasons({ pops, copies, left = {}, killedMs }) {
  const deliveries = [
    got('one', '5 1000 60000 0 0 b 0 6 99'),
    got('two', '0 3500 60000 0 1 b 0 0 99'),
  ]
  const evidence = {
    group: GROUP,
    deliveries,
    pops,
    leftMs: new Map(Object.entries(left)),
    killedMs,
  }
  const stored = copies.map((leader, offset) => ({ queue: 0, offset, storedMs: 1, leader }))
  return repeatsIn({ ...evidence, copies: new Map([['k', stored]]) }).map(({ reason }) => reason)
}

test('a message may come twice if two leaders stored it, and not if one did', () => {
  const pops = popped(done(2))
  assert.deepEqual(reasons({ pops, copies: ['a', 'b'] }), ['sent twice'])
  assert.deepEqual(reasons({ pops, copies: ['a', 'a'] }), ['unknown'])
})

test('a message may come twice if a member left that had not acknowledged it', () => {
  const copies = ['a']
  const left = { one: 1_600 }
  assert.deepEqual(reasons({ pops: popped(shortened(2)), copies, left }), ['left behind'])
  assert.deepEqual(reasons({ pops: popped(shortened(2)), copies }), ['unknown'], 'nobody left')
  assert.deepEqual(reasons({ pops: popped(done(2)), copies, left }), ['unknown'], 'acknowledged')
  assert.deepEqual(reasons({ pops: popped(done(1)), copies, left }), ['left behind'], 'another one')
})

test('a message may come twice if its leader died, and its consumer came to it too late', () => {
  const messages = { ...PLACE, offsets: [5, 6], popTimeMs: 1_000, invisibleMs: 400 }
  const record = { kind: 'checkpoint', record: { messages, doneMask: 0 } }
  const pops = new PopHistory([{ record, recordOffset: 0, storedMs: 1_000 }])
  assert.deepEqual(reasons({ pops, copies: ['a'], killedMs: 1_200 }), ['too late'])
  assert.deepEqual(reasons({ pops, copies: ['a'], killedMs: 900 }), ['unknown'], 'of the next one')
  assert.deepEqual(reasons({ pops, copies: ['a'] }), ['unknown'], 'nobody died')
})
