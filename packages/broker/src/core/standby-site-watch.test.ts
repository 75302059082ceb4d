import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StandbySiteWatch } from './standby-site-watch.ts'

function pair(siteName = 'west') {
  const world = { nowMs: 10_000, storedMs: 0, inFlight: [] }
  const clock = { wallMs: () => world.nowMs, monotonicMs: () => world.nowMs }
  const memberList = { members: [{ id: 'n0' }, { id: 'n3' }] }
  const raft = {
    leaderId: 'n0',
    isVoter: false,
    commitPosition: 100,
    matchedPosition: 100,
    memberList,
  }
  const common = { clock, raft, knowsCommit: () => true, lastStoredMs: () => world.storedMs }
  const leader = new StandbySiteWatch({
    ...common,
    selfId: 'n0',
    siteName: 'east',
    send: (reply) => world.inFlight.push(reply),
  })
  const watch = new StandbySiteWatch({
    ...common,
    selfId: 'n3',
    siteName,
    send: (query) => leader.onMessage('n3', query),
  })
  /** Delivers the oldest reply after the delay. */
  const after = (delayMs: number) => {
    world.nowMs += delayMs
    for (const reply of world.inFlight.splice(0, 1)) watch.onMessage('n0', reply)
    watch.update()
    return watch.progress
  }
  watch.update()
  return { world, raft, watch, after }
}

test('a log is complete up to the time of the query, however late the reply is', () => {
  const { after, watch } = pair()
  assert.equal(watch.isConfirmed, false)
  assert.deepEqual(after(60_000), { completeUntilMs: 10_000, hearsLeader: true })
  assert.equal(after(250).completeUntilMs, 70_000)
  assert.equal(watch.isConfirmed, true)
})

test('a replica that lacks commits goes by its last entry, and one with a hole by nothing', () => {
  const { world, raft, after } = pair()
  raft.matchedPosition = 99
  world.storedMs = 4_000
  assert.equal(after(250).completeUntilMs, 4_000)
  raft.leaderId = null
  assert.deepEqual(after(2_000), { completeUntilMs: 4_000, hearsLeader: false })
  raft.isHealing = true
  assert.equal(after(250).completeUntilMs, 0)
})

test("neither a voter nor a learner without a site or at its leader's site is a standby", () => {
  const voter = pair()
  voter.after(250)
  voter.raft.isVoter = true
  for (const { after, watch } of [voter, pair(''), pair('east')]) {
    assert.deepEqual([after(250), watch.isConfirmed], [undefined, false])
  }
})
