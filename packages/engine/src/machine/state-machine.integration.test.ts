import assert from 'node:assert/strict'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { replaceSnapshot, writeSnapshot } from '@ringledger/io'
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
import { backupLedger, restoreLedger } from '../importer/disaster-recovery.ts'
import { openLedger } from '../importer/open-ledger.ts'

test('overlapping calls apply each entry once, also of a log that openLedger wrote', async (t) => {
  const { open, options } = await scene(t)
  const ledger = await openLedger({ ...options, valueEncoding: 'json' })
  await ledger.appendBatch(Array(100).fill(1))
  await ledger.close()
  const machine = await open()
  assert.deepEqual(await Promise.all(Array.from({ length: 8 }, machine.total)), Array(8).fill(100))
  const [results] = await Promise.all([add(machine, 300), machine.close()])
  assert.deepEqual(
    results,
    Array.from({ length: 300 }, (_, at) => 101 + at),
  )
  await assert.rejects(machine.propose(1), { code: 'CLOSED', mayCommit: false })
})

test('a proposal fails alone, and says whether it may still be applied', async (t) => {
  const { open } = await scene(t)
  const machine = await open({ directory: ':memory:', segmentBytes: 1 << 20, maxEntryBytes: 999 })
  const late = new AbortController()
  const calls = [1, 'x'.repeat(999), 1, undefined].map((command) => machine.propose(command))
  for (const signal of [AbortSignal.abort(), late.signal])
    calls.push(machine.propose(1, { signal }))
  late.abort()
  assert.deepEqual(
    await Promise.all(calls.map((call) => call.catch((e) => `${e.code} ${e.mayCommit}`))),
    [1, 'TOO_LARGE false', 2, 'BAD_REQUEST false', 'ABORTED false', 'ABORTED true'],
  )
  assert.equal(await machine.propose(1), 4)
  const flood = add(machine, 16_384)
  await assert.rejects(machine.propose(1), { code: 'BUSY', mayCommit: false })
  assert.equal((await flood).at(-1), 16_388)
  await assert.rejects(machine.read(assert.fail), assert.AssertionError)
  assert.equal(await machine.total(), 16_388)
  await assert.rejects(open({}, { apply: async () => {} }), /apply must be synchronous/)
  await assert.rejects(open({}, { restore: undefined }), { code: 'BAD_CONFIG' })
})

test('an exception of apply halts the replica until its code is corrected', async (t) => {
  const { open, lines } = await scene(t)
  const cause = new Error('unlucky')
  const apply = (amount) => (amount === 13 ? assert.fail(cause) : 'done')
  const halted = Promise.withResolvers()
  const machine = await open({}, { apply, onHalted: halted.resolve })
  const [before, ...failed] = [1, 13, 1].map((amount) => machine.propose(amount))
  const expected = { code: 'HALTED', mayCommit: true, cause }
  await Promise.all(failed.map((call) => assert.rejects(call, expected)))
  assert.equal(await before, 'done')
  assert.equal((await halted.promise).cause, cause)
  assert.match(lines.join(), /halted: entry \d+ could not be applied \(unlucky\)/)
  await assert.rejects(machine.total(), { code: 'HALTED' })
  await until(() => machine.ledger.status().closed)
  await machine.close()
  await assert.rejects(open({}, { apply }), { code: 'HALTED', cause })
  assert.equal(await (await open()).total(), 15)
})

test('nothing is trimmed while snapshots fail', async (t) => {
  const { open, lines } = await scene(t)
  let state = 'no bytes'
  const machine = await open({}, { snapshot: () => state })
  for (let round = 0; round < 10; round++) await add(machine, 1_000)
  assert.match(lines.join(), /not trimmed: snapshot must return a Buffer/)
  assert.equal(machine.ledger.status().first.index, 0)
  state = Buffer.alloc(1)
  await growUntilTrimmed(machine)
})

test('a corrupt or too recent snapshot is never used, and a backup has its own', async (t) => {
  const { open, options, fileOf } = await scene(t)
  const to = join(options.directory, 'backup')
  const recent = join(options.directory, 'recent')
  const machine = await open({ durability: 'memory' })
  const total = await growUntilTrimmed(machine)
  await machine.close()
  await backupLedger(options, { to })
  const again = await open()
  assert.equal(await again.total(), total)
  await growUntilTrimmed(again, again.appliedIndex + 10)
  await again.close()
  cpSync(fileOf('n0'), recent)
  flipLastBit(fileOf('n0'))
  await assert.rejects(open(), /no ringledger-snapshot that reaches it; restore a backup/)
  await assert.rejects(backupLedger(options, { to: `${to}2` }), { code: 'CORRUPT' })
  await restoreLedger(options, { from: to, as: 'new-group', replace: true })
  const restored = await open()
  assert.equal(await restored.total(), total)
  await restored.close()
  cpSync(recent, fileOf('n0'))
  await assert.rejects(open(), /restore a backup/)
})

test('a leader without a state hands over, and proposals without a majority are in doubt', async (t) => {
  const { open, fileOf } = await scene(t, 3)
  const [leader, follower, other] = await leaderFirst(
    await Promise.all(['n0', 'n1', 'n2'].map((selfId) => open({ selfId }))),
  )
  const selfId = idOf(follower)
  await assert.rejects(follower.propose(1), { code: 'NOT_LEADER', leaderId: idOf(leader) })
  await follower.close()
  flipLastBit(fileOf(selfId))
  const total = await growUntilTrimmed(leader, 20)
  await other.total()
  const gate = Promise.withResolvers()
  const back = await open({ selfId }, streams({ beforeRestore: () => gate.promise }))
  const read = back.total()
  await until(() => back.ledger.status().committed.index >= leader.appliedIndex)
  assert.equal(back.ledger.status().degraded, 'restoring')
  const outcomes = []
  const note = ({ code, mayCommit }) => outcomes.push(`${code} ${mayCommit}`)
  const unsubscribe = back.ledger.subscribe({
    onRole: ({ role }) => role === 'leader' && back.propose(1).catch(note),
  })
  const handOver = () =>
    Promise.allSettled([leader, other].map(({ ledger }) => ledger.transferLeadership(selfId)))
  await until(() => outcomes.includes('NOT_SERVING false') || handOver().then(() => false))
  unsubscribe()
  await until(() => [leader, other].some(({ ledger }) => ledger.status().serving))
  gate.resolve()
  assert.equal(await read, total)
  await until(async () => {
    await handOver()
    const { serving, degraded } = back.ledger.status()
    return serving && degraded === undefined
  })
  await leader.close()
  assert.equal(await back.propose(1), total + 1)
  const closing = other.close()
  for (;;) {
    const error = await back.propose(1).then(
      () => {},
      (error) => error,
    )
    if (error === undefined) continue
    assert.deepEqual([error.code, error.mayCommit], ['LEADERSHIP_LOST', true])
    break
  }
  await closing
  const waiting = assert.rejects(back.total(), { code: 'CLOSED' })
  await Promise.all([back.close(), waiting])
})

test('beside a witness, the leader keeps the entries that the other replica lacks', async (t) => {
  const { open, options, opened } = await scene(t, 3, 'n2')
  await assert.rejects(open({ selfId: 'n2' }), /a witness has no state/)
  opened.push(await openLedger({ ...options, selfId: 'n2' }))
  const [leader, follower] = await leaderFirst([await open(), await open({ selfId: 'n1' })])
  await until(() => opened[0].status().committed.index >= 0 && !opened[0].status().healing)
  await follower.close()
  for (let round = 0; round < 10; round++) await add(leader, 1_000)
  assert.equal(leader.ledger.status().first.index, 0)
  assert.equal(await (await open({ selfId: idOf(follower) })).total(), 10_000)
  await growUntilTrimmed(leader)
})

test('a snapshot of entries that the others have lost halts its replica, or is ignored', async (t) => {
  const { open, options, fileOf, lines } = await scene(t, 3)
  const openAll = (ids) => Promise.all(ids.map((selfId) => open({ selfId, segmentBytes: 1 << 20 })))
  const closeAll = (all) =>
    Promise.all(all.map((one) => one.close({ signal: AbortSignal.abort() })))
  const first = await leaderFirst(await openAll(['n0', 'n1', 'n2']))
  const [id, ...others] = first.map(idOf)
  // Only the leader gets this entry, as if the others had lost it with their power.
  await closeAll(first.slice(1))
  const { ledger } = first[0]
  const { end: before, term } = ledger.status()
  first[0].propose(7).catch(() => {})
  await until(() => ledger.status().durablePosition > before.position)
  const { index, position: endPosition } = ledger.status().end
  await closeAll(first)
  await replaceSnapshot(dirname(fileOf(id)), (draft) =>
    writeSnapshot(draft, { index, term, endPosition, sessions: '' }, [Buffer.from('7')]),
  )
  const bytes = readFileSync(fileOf(id))
  const [leader] = await leaderFirst(await openAll(others))
  await add(leader, 100)
  const [halted] = await openAll([id])
  await assert.rejects(halted.total(), /contradicts what is committed/)
  await closeAll([halted])
  rmSync(join(options.directory, `dledger-${id}`), { recursive: true })
  const [emptied] = await openAll([id])
  assert.equal(await emptied.total(), 100)
  await closeAll([emptied])
  writeFileSync(fileOf(id), bytes)
  assert.equal(await (await openAll([id]))[0].total(), 100)
  assert.match(lines.join(), /the saved snapshot is ignored/)
})
