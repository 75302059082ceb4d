/** What a service needs: streams, a state on disk, forwarding, digests and a responsive thread. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { getEventListeners } from 'node:events'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { Database } from '../../../../examples/sqlite-store.ts'
import {
  add,
  flipLastBit,
  growUntilTrimmed,
  idOf,
  leaderFirst,
  scene,
  streams,
  until,
} from '../../../../test/support/machine-scene.ts'
import { openLedger } from '../importer/open-ledger.ts'
import { openStateMachine } from './open-state-machine.ts'

const IDS = ['n0', 'n1', 'n2']

/** A counter whose `disk` outlives it. */
function onDisk(disk) {
  return {
    total: disk.total ?? 0,
    apply(amount, index) {
      disk.applied.push(index)
      this.total += amount
      return this.total
    },
    saveCheckpoint(checkpoint) {
      Object.assign(disk, { checkpoint, total: this.total })
    },
    loadCheckpoint: () => disk.checkpoint,
  }
}

test('a stream is saved in the background from its view, and a buffer restores it', async (t) => {
  const { open, fileOf } = await scene(t)
  const options = { segmentBytes: 1 << 20 }
  let [entered, gate] = []
  const inSnapshot = () => {
    entered?.resolve()
    return gate?.promise
  }
  const machine = await open(options, streams({ inSnapshot }))
  await machine.saveSnapshot()
  await add(machine, 123)
  const index = machine.appliedIndex
  ;[entered, gate] = [Promise.withResolvers(), Promise.withResolvers()]
  const saved = machine.saveSnapshot()
  await entered.promise
  assert.equal(await machine.propose(1), 124)
  gate.resolve()
  assert.deepEqual(await saved, { index, sizeBytes: 35 })
  assert.match(readFileSync(fileOf('n0'), 'latin1'), /^RLS1.{28}123$/s)
  await machine.close()
  await assert.rejects(machine.saveSnapshot(), { code: 'CLOSED' })
  assert.equal(await (await open(options)).total(), 124)
  await assert.rejects(open({}, { snapshotStream() {} }), /restoreStream must be a function/)
})

test('a state on disk resumes at its checkpoint, and is replaced if that does not fit', async (t) => {
  const { open, fileOf, lines } = await scene(t)
  const disk = { applied: [] }
  const first = await open({}, onDisk(disk))
  await add(first, 2)
  assert.deepEqual(disk.applied, [first.appliedIndex, first.appliedIndex])
  assert.equal(JSON.parse(disk.checkpoint).index, first.appliedIndex)
  const tooOld = { ...disk, applied: [] }
  await growUntilTrimmed(first)
  await first.saveSnapshot()
  await first.propose(1)
  const older = { ...disk, applied: [] }
  const total = await first.propose(1)
  await first.close()
  const foreign = disk.checkpoint.replace(/"term":\d+/, '"term":99')
  for (const [stored, restores, applies] of [
    [{ ...disk, applied: [] }, 0, 0],
    [older, 0, 1],
    [tooOld, 1, 2],
    [{ checkpoint: foreign, total: -1, applied: [] }, 1, 2],
  ]) {
    const beforeRestore = t.mock.fn()
    const again = await open({}, { ...onDisk(stored), ...streams({ beforeRestore }) })
    assert.deepEqual(
      [await again.total(), stored.total, beforeRestore.mock.callCount(), stored.applied.length],
      [total, total, restores, applies],
    )
    await again.close()
  }
  assert.match(lines.join(), /the checkpoint is ignored/)
  rmSync(dirname(fileOf('n0')), { recursive: true })
  await assert.rejects(open({}, onDisk(disk)), /the state on disk is not that of the log/)
})

test('the state of another log is replaced, although its index and term fit', async (t) => {
  const [east, west] = [{ applied: [] }, { applied: [] }]
  const other = await (await scene(t)).open({}, onDisk(east))
  await other.propose(1)
  await other.close()
  const { open, lines } = await scene(t)
  const own = await open({}, onDisk(west))
  await own.saveSnapshot()
  for (const amount of [2, 3]) await own.propose(amount)
  await own.close()
  assert.equal(await (await open({}, onDisk(east))).total(), 5)
  assert.match(lines.join(), /the checkpoint is ignored.*written beside another log/)
})

test('close waits for a chunk of a snapshot only until its signal fires', async (t) => {
  const { open, fileOf } = await scene(t)
  const [entered, gate, released] = [1, 2, 3].map(() => Promise.withResolvers())
  async function* snapshotStream() {
    try {
      entered.resolve()
      await gate.promise
      yield Buffer.from('7')
    } finally {
      released.resolve()
    }
  }
  const machine = await open({}, { ...streams(), snapshotStream })
  await entered.promise
  const late = new AbortController()
  const closing = [machine.close(), machine.close({ signal: late.signal })]
  late.abort()
  await Promise.all(closing)
  gate.resolve()
  await released.promise
  assert.deepEqual(
    ['', '.tmp'].filter((suffix) => existsSync(fileOf('n0') + suffix)),
    [],
  )
})

test('calls that share a signal give it one listener, and are all aborted', async (t) => {
  const { open } = await scene(t)
  const machine = await open({ segmentBytes: 1 << 20 })
  const shared = new AbortController()
  const { signal } = shared
  const calls = () =>
    Array.from({ length: 100 }, (_, at) =>
      at % 2 ? machine.propose(1, { signal }) : machine.read(() => 0, { signal }),
    )
  const first = calls()
  assert.equal(getEventListeners(signal, 'abort').length, 1)
  await Promise.all(first)
  assert.equal(getEventListeners(signal, 'abort').length, 0)
  const second = calls()
  shared.abort()
  await Promise.all(second.map((call) => assert.rejects(call, { code: 'ABORTED' })))
})

test('a leader whose event loop is blocked transfers the leadership', async (t) => {
  const { open, options, opened, lines } = await scene(t, 2)
  const more = { preferredLeaderId: 'n0', electionTimeoutMs: 1_000 }
  // It shares this event loop, which a plain ledger does not need.
  const other = await openLedger({ ...options, ...more, selfId: 'n1' })
  opened.push(other)
  const { ledger } = await open(more)
  await until(() => ledger.status().serving && !ledger.status().degraded && !other.status().healing)
  const endMs = performance.now() + 120_000
  const hasMoved = () => ledger.status().degraded === 'stuck_thread' && other.status().serving
  const never = new Doorbell(Doorbell.allocate())
  while (!hasMoved() && performance.now() < endMs) never.wait(20, hasMoved)
  assert.ok(hasMoved())
  await until(() => /n0 is degraded: its application thread is stuck/.test(lines.join()))
})

test('a replay gives the event loop its turns', async (t) => {
  const { open } = await scene(t)
  const options = { segmentBytes: 1 << 20 }
  const first = await open(options)
  await first.saveSnapshot()
  await add(first, 5_120)
  await first.close()
  // Each command takes 1 ms.
  let [applied, appliedAtTurn, longestRun] = [0, 0, 0]
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + applied)
  const apply = () => {
    if (applied === appliedAtTurn) setImmediate(() => (appliedAtTurn = applied))
    longestRun = Math.max(longestRun, ++applied - appliedAtTurn)
  }
  await open(options, { apply })
  assert.deepEqual([applied, longestRun], [5_120, 256])
})

test('a disk that is filling up is trimmed long before a snapshot is due', async (t) => {
  const { open } = await scene(t)
  const snapshot = () => Buffer.alloc(1 << 20)
  // Only the state machine sees this disk, so writes are not rejected.
  const promises = process.getBuiltinModule('node:fs/promises')
  const { syncBuiltinESMExports } = process.getBuiltinModule('node:module')
  const { mock } = t.mock.method(promises, 'statfs', async () => ({ bavail: 1, bsize: 1 << 20 }))
  syncBuiltinESMExports()
  t.after(() => [mock.restore(), syncBuiltinESMExports()])
  const machine = await open({ segmentBytes: 1 << 16 }, { snapshot, apply() {} })
  for (let count = 0; count < 40; count++) await machine.propose('x'.repeat(10_000))
  await until(() => machine.ledger.status().first.index > 0)
})

test('a full disk gets every segment back that a new snapshot covers', async (t) => {
  const { open } = await scene(t)
  const methods = { snapshot: () => Buffer.alloc(1 << 20), apply() {} }
  const first = await open({}, methods)
  await first.saveSnapshot()
  for (let count = 0; count < 10; count++) await first.propose('x'.repeat(3_000))
  await first.close()
  assert.equal(first.ledger.status().first.index, 0)
  const { ledger } = await open({ minimumFreeBytes: 2 ** 52 }, methods)
  await until(() => ledger.status().first.index >= first.appliedIndex)
})

test('any replica proposes exactly once, through a failover and a corrupt snapshot', async (t) => {
  const { open, fileOf, lines } = await scene(t, 3)
  const options = { forwardProposals: true, proposalTimeoutMs: 600_000 }
  const all = await leaderFirst(
    await Promise.all(IDS.map((selfId) => open({ ...options, selfId }))),
  )
  const [leader, ...followers] = all
  const results = []
  const lane = async (machine) => {
    for (let count = 0; count < 10; count++) results.push(await machine.propose(1))
  }
  const lanes = followers.flatMap((machine) => [lane(machine), lane(machine)])
  await lane(leader)
  lanes.push(...followers.map(lane))
  await leader.close({ signal: AbortSignal.abort() })
  await Promise.all(lanes)
  assert.deepEqual(
    results.sort((left, right) => left - right),
    Array.from({ length: 70 }, (_, at) => at + 1),
  )
  await assert.rejects(followers[0].propose('x'.repeat(1 << 20)), { code: 'TOO_LARGE' })
  for (const machine of followers) await growUntilTrimmed(machine, 100)
  const total = await followers[0].total()
  for (const machine of followers) {
    await machine.total()
    await machine.saveSnapshot()
    flipLastBit(fileOf(idOf(machine)))
  }
  rmSync(dirname(fileOf(idOf(leader))), { recursive: true })
  const wiped = await open({ ...options, selfId: idOf(leader) })
  assert.equal(await wiped.propose(1), total + 1)
  assert.match(lines.join(), /the saved snapshot is replaced: .* does not match its checksum/)
})

test('a membership change waits for the state of the new replica', async (t) => {
  const { open, options } = await scene(t, 2)
  const [n0, n1] = options.members
  const first = await open({ members: [n0] })
  const total = await growUntilTrimmed(first)
  const gate = Promise.withResolvers()
  const methods = streams({ beforeRestore: () => gate.promise })
  const own = { selfId: 'n1', members: [n1], joins: true }
  const second = await open(own, methods)
  let waits = 0
  const onProgress = ({ connected, behindBytes }) => {
    if (connected && behindBytes === 0 && ++waits === 3) gate.resolve()
  }
  await first.ledger.replaceMember('n0', n1, { onProgress })
  assert.ok(waits >= 3)
  assert.equal(second.counter.total, total)
})

test('replicas with different code report their digests', async (t) => {
  const { open, lines } = await scene(t, 2)
  const reports = []
  const methods = {
    digest() {
      return `${this.total}`
    },
    onDiverged: (report) => reports.push(report),
  }
  function apply(amount) {
    this.total += amount === 13 ? 0 : amount
  }
  const options = { digestIntervalEntries: 1 }
  const [leader] = await leaderFirst([
    await open(options, methods),
    await open({ ...options, selfId: 'n1' }, { ...methods, apply }),
  ])
  for (const amount of [1, 13, 1]) await leader.propose(amount)
  const index = leader.appliedIndex - 1
  await until(() => reports.length === 2)
  assert.deepEqual(
    reports.find(({ peerId }) => peerId === 'n1'),
    { index, digest: '14', peerId: 'n1', peerDigest: '1' },
  )
  assert.match(lines.join(), /the states differ at index \d+: n0 has the digest 14, and n1 has 1/)
})

test('catchUp can skip the entries that open terms', async (t) => {
  const { options } = await scene(t)
  const first = await openLedger(options)
  assert.equal((await first.catchUp({ skipNoOps: true })).index, -1)
  await first.append(Buffer.from('an entry'))
  const end = await first.catchUp()
  await first.close()
  await using again = await openLedger(options)
  assert.equal((await again.catchUp()).index, end.index + 1)
  assert.deepEqual(await again.catchUp({ skipNoOps: true }), end)
})

test('the snapshot and the log of 0.5.0 open', async (t) => {
  const { open, options } = await scene(t)
  const sample = join(import.meta.dirname, '../../testdata/machine-1a04dee4.tar.gz')
  execFileSync('tar', ['xzf', sample, '-C', options.directory])
  const machine = await open({ members: undefined, forwardProposals: true }, streams())
  assert.ok(machine.ledger.status().first.index > 0)
  assert.equal(await machine.propose(1), 10_001)
})

// The second has a `ringledger-state-id`.
for (const release of ['50d6081c', '049c6466']) {
  test(`the log, the snapshot and the database of ${release} open`, async (t) => {
    const { directory, log } = (await scene(t)).options
    const sample = join(import.meta.dirname, `../../testdata/sqlite-${release}.tar.gz`)
    execFileSync('tar', ['xzf', sample, '-C', directory])
    const path = join(directory, 'n0.sqlite')
    const options = { directory, log, segmentBytes: 4096, minimumFreeBytes: 1 }
    const run = async (work) => {
      const database = new Database(path)
      const { mock } = t.mock.method(database, 'restoreStream')
      const machine = await openStateMachine({ ...options, forwardProposals: true }, database)
      await work?.(machine)
      const { version } = await machine.read(() => database.get('count'))
      await machine.close()
      database.close()
      return { version, restores: mock.callCount() }
    }
    assert.deepEqual(await run(), { version: 100, restores: 0 })
    const put = (machine) => machine.propose([{ key: 'count', value: '' }])
    assert.deepEqual(await run(put), { version: 101, restores: 0 })
    rmSync(path)
    assert.deepEqual(await run(), { version: 101, restores: 1 })
  })
}
