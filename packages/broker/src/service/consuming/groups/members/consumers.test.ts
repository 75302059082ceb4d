import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { Consumers } from './consumers.ts'
import { FOR_KEY_ORDER, FOR_OFFSET_DELETION, FOR_REPORTS } from './presence.ts'
import { tagSubscription } from './subscription.ts'

function leader(term) {
  const clock = new FakeClock()
  const consumers = new Consumers({
    clock,
    role: { serving: true, term, changedMs: clock.monotonicMs() },
    connections: { has: () => true, addressOf: (id) => `host:${id}` },
    store: { state: { forEachOffset() {} } },
  })
  const group = consumers.of('G')
  const pop = (connectionId, clientId, topic, tag = '*') => {
    const nowMs = clock.monotonicMs()
    consumers.notePopClient({ connectionId, clientId }, 'G', tagSubscription(topic, tag, 0), nowMs)
    consumers.readModes.notePop(topic, 'G', nowMs)
  }
  const statesAfter = (timeMs) => {
    clock.advance(timeMs)
    const policies = [[FOR_REPORTS], [FOR_KEY_ORDER], [FOR_OFFSET_DELETION, 'T']]
    return policies.map((question) => group.presence(...question).state).join(' ')
  }
  return { clock, consumers, group, pop, statesAfter }
}

test('a new leader doubts for 10 s about key order, and for 60 s about offsets', () => {
  assert.equal(leader(1).statesAfter(0), 'stopped stopped stopped')
  const { statesAfter } = leader(2)
  assert.equal(statesAfter(9_999), 'stopped unknown unknown')
  assert.equal(statesAfter(1), 'stopped stopped unknown')
  assert.equal(statesAfter(49_999), 'stopped stopped unknown')
  assert.equal(statesAfter(1), 'stopped stopped stopped')
})

test('a pop through a proxy blocks changes for 60 s, and is reported for 180 s', () => {
  const { clock, consumers, group, pop, statesAfter } = leader(1)
  pop(1, '', 'T')
  assert.equal(group.presence(FOR_OFFSET_DELETION, 'Other').state, 'stopped')
  assert.equal(statesAfter(59_999), 'running running running')
  assert.equal(statesAfter(2), 'running stopped stopped')
  assert.equal(statesAfter(119_999), 'running stopped stopped')
  assert.equal(statesAfter(1), 'stopped stopped stopped')
  pop(1, 'later', 'T')
  consumers.expire(clock.monotonicMs(), 120_000)
  assert.equal(consumers.usage.proxied, 1)
  consumers.checkInvariants()
})

test('heartbeats and pops give one list, in which heartbeats take precedence', () => {
  const { consumers, group, pop } = leader(1)
  const shown = () => [
    group.mode?.consumeType,
    group.members.map(({ clientId }) => clientId).join(),
    Array.from(group.subscriptions, ([topic, { subString }]) => `${topic}:${subString}`).join(),
  ]
  pop(2, 'a', 'T', 'popped')
  pop(3, '', 'U')
  consumers.registration.register(
    { connectionId: 1, clientId: 'a', lastUpdateMs: 0 },
    { name: 'G', consumeType: 'CONSUME_ACTIVELY', subscriptions: [tagSubscription('T', 'x', 1)] },
  )
  assert.deepEqual(shown(), ['CONSUME_ACTIVELY', 'a,proxy@host:3', 'T:x,U:*'])
  assert.deepEqual(group.clientIds, ['a'])
  assert.deepEqual(consumers.dropConnection(1), ['G'])
  assert.deepEqual(shown(), ['CONSUME_POP', 'a,proxy@host:3', 'T:popped,U:*'])
  for (const connectionId of [2, 3]) assert.deepEqual(consumers.dropConnection(connectionId), [])
  assert.deepEqual(shown(), [undefined, '', ''])
  assert.equal(consumers.groups().size, 0)
})
