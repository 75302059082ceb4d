import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followerBrokerId } from '@ringledger/settings'
import { UnrecordedLosses } from './unrecorded-losses.ts'

const SELF = followerBrokerId('n0')

/** A follower that has given up offset 4 of a queue. */
function follower({ waiting = [['G', 4]], rows = [] } = {}) {
  const world = { nowMs: 0, transfers: [], counts: [] }
  const role = { role: 'follower', leaderId: 'n1', serving: false, degraded: [] }
  const store = {
    state: { history: { topics: new Map(rows.map((row) => [row.name, row])) } },
    reads: { blocking: (_name, read) => read() },
    queues: { minOffset: () => 0 },
  }
  const losses = new UnrecordedLosses({
    role,
    store,
    settings: { dLegerSelfId: 'n0' },
    clock: { monotonicMs: () => world.nowMs },
    log: () => {},
    port: { transfer: (brokerId) => world.transfers.push(brokerId) },
    consuming: { countExpired: (...count) => world.counts.push(count) },
  })
  const queues = [{ topic: 'T', queueId: 1, fromOffset: 4, toOffset: 5, waiting }]
  losses.add({ position: 4096, isDispatched: true, queues })
  return Object.assign(world, { role, store, losses, record: () => [...losses.record()] })
}

test('a follower asks for leadership until it has recorded a loss', () => {
  const world = follower()
  assert.equal(world.losses.nextMs, 0)
  world.record()
  world.nowMs = world.losses.nextMs - 1
  world.record()
  assert.deepEqual([world.transfers, world.counts], [[SELF], []])
  world.nowMs += 1
  world.record()
  assert.deepEqual(world.transfers, [SELF, SELF])

  Object.assign(world.role, { role: 'leader', leaderId: 'n0', serving: true })
  assert.ok(world.losses.nextMs <= world.nowMs)
  world.record()
  assert.deepEqual(world.counts, [['T', 'G', 1]])
  Object.assign(world.role, { role: 'follower', leaderId: 'n1', serving: false })
  assert.equal(world.losses.nextMs, Infinity)
})

test('a consumed message is worth a transfer only if its history lacks the gap', () => {
  for (const [rows, transfers] of [
    [[], []],
    [[{ name: 'Other', hasGap: false }], []],
    [[{ name: 'T', hasGap: true }], []],
    [[{ name: 'T', hasGap: false }], [SELF]],
  ]) {
    const world = follower({ waiting: [], rows })
    world.record()
    assert.deepEqual(world.transfers, transfers)
  }
})

test('a replica that should not lead does not ask for leadership', () => {
  for (const { role, store } of [
    { role: { degraded: [{ id: 'n0' }] } },
    { role: { isDraining: true } },
    { role: { leaderId: '' } },
    { role: { role: 'leader', leaderId: 'n0' } },
    { store: { lacksState: true } },
  ]) {
    const world = follower()
    Object.assign(world.role, role)
    Object.assign(world.store, store)
    world.record()
    assert.deepEqual([world.losses.nextMs, world.transfers], [Infinity, []])
  }
})
