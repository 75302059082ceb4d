import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { Lag } from './lag.ts'
import { OwnHealth } from './own-health.ts'

function replica(electionTimeoutMs = 400) {
  const arena = { appended: 0, durable: 0, committed: 0, dispatched: 0 }
  const syncs = { requested: 0, completed: 0 }
  const thread = { name: 'broker', lagMs: 0 }
  const storage = {
    syncs,
    fullLevel: DiskLevel.EXHAUSTED,
    probe: () => syncs.requested++,
    flush: () => {},
  }
  const owner = { slowestThread: () => thread }
  const health = new OwnHealth({ selfId: 'n1', electionTimeoutMs, arena, storage, owner })
  /** Returns the cause afterwards. The disk completes its work every `syncMs`. */
  const run = (durationMs, syncMs = 25) => {
    for (let ms = 25; ms <= durationMs; ms += 25) {
      health.advance(25)
      if (ms % syncMs === 0) [arena.durable, syncs.completed] = [arena.appended, syncs.requested]
      health.update()
    }
    return health.view.cause
  }
  return { arena, syncs, storage, thread, health, run }
}

const HUNG = Number.POSITIVE_INFINITY

test('a write or a vote that is pending for 3 s degrades the replica', () => {
  for (const begin of [({ arena }) => arena.appended++, ({ syncs }) => syncs.requested++]) {
    const one = replica()
    begin(one)
    assert.equal(one.run(3_000, HUNG), undefined)
    assert.deepEqual([one.health.stallMs, one.health.peakMs], [0, 2_900])
    assert.equal(one.run(25, HUNG), 'slow_disk')
    assert.deepEqual([one.health.stallMs, one.health.view.pendingWriteMs], [3_000, 3_000])
  }
})

test('a long election timeout raises the limit', () => {
  const { arena, run } = replica(2_000)
  arena.appended++
  assert.deepEqual([run(10_000, HUNG), run(25, HUNG)], [undefined, 'slow_disk'])
})

test('an idle replica recovers only when its probes are timely, and then stops probing', () => {
  const { arena, syncs, health, run } = replica()
  arena.appended++
  run(4_000, HUNG)
  assert.equal(run(60_000, 4_000), 'slow_disk')
  assert.equal(run(8_000), 'slow_disk')
  assert.equal(health.stallMs, 0, 'as a leader it would not transfer any more')
  assert.equal(run(3_000), undefined)
  const { requested } = syncs
  run(60_000)
  assert.deepEqual([syncs.requested, health.peakMs], [requested, 0])
})

test('a replica stays outpaced until it has recovered', () => {
  const { arena, health, run } = replica()
  arena.appended++
  run(4_000, HUNG)
  assert.equal(health.view.isOutpaced, false)
  health.markOutpaced()
  assert.deepEqual([run(5_000), health.view.isOutpaced], ['slow_disk', true])
  assert.deepEqual([run(6_000), health.view.isOutpaced], [undefined, false])
})

test('a stuck thread is named, unless it may be waiting for the disk', () => {
  const { thread, health, run } = replica()
  thread.lagMs = 3_000
  assert.equal(run(25), 'stuck_thread')
  assert.equal(health.view.description, 'n1 is degraded: its broker thread is stuck')
  assert.equal(run(3_000, HUNG), 'slow_disk')
})

test('dispatch may lag three times as long, and does not count as stuck', () => {
  const { arena, health, run } = replica()
  arena.committed++
  assert.deepEqual([run(9_000), run(25), health.view.stuckMs], [undefined, 'slow_dispatch', 0])
})

test('a disk that was full is healthy as soon as it has space', () => {
  const { arena, health, run } = replica()
  health.isDiskFull = true
  arena.appended++
  assert.equal(run(60_000, HUNG), 'disk_full')
  health.isDiskFull = false
  assert.deepEqual([run(100, 100), health.peakMs], [undefined, 0])
})

test('a full disk that still has its reserve is watched for lag', () => {
  const { arena, storage, health, run } = replica()
  health.isDiskFull = true
  storage.fullLevel = DiskLevel.FULL
  arena.appended++
  assert.deepEqual([run(3_000, HUNG), run(25, HUNG)], ['disk_full', 'slow_disk'])
  assert.deepEqual(health.forRaft, { cause: 'slow_disk', lagMs: 3_000, diskLevel: DiskLevel.FULL })
  assert.equal(run(30_000), 'disk_full')
})

test('registrations must fail for 10 s', () => {
  const { health, run } = replica()
  health.isUnregistered = true
  assert.deepEqual([run(9_975), run(25)], [undefined, 'no_name_server'])
  health.isUnregistered = false
  assert.equal(run(25), undefined)
})

test('lag is the age of the oldest position that is not reached, also after a truncation', () => {
  const lag = new Lag()
  const steps = [lag.update(10, 0, 0), lag.update(20, 0, 5), lag.update(30, 10, 8)]
  assert.deepEqual([...steps, lag.update(10, 10, 9), lag.update(15, 10, 20)], [0, 5, 3, 0, 0])
})

test('a lag that outlasts its marks is hardly overstated, and never understated', () => {
  const lag = new Lag()
  for (let nowMs = 1; nowMs < 100_000; nowMs++) lag.update(nowMs, 0, nowMs)
  const lagMs = lag.update(100_000, 60_000, 100_001)
  assert.ok(lagMs >= 40_000 && lagMs < 41_000, `${lagMs}`)
})
