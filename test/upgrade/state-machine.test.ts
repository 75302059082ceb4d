/** A Raft group of state machines moves from the last release to this one, one replica at a time. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { openSqliteStore } from '../../examples/sqlite-store.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { growUntilTrimmed, leaderFirst, scene, streams, until } from '../support/machine-scene.ts'

const IDS = ['n0', 'n1', 'n2']

test('state machines of both releases replicate, and exchange snapshots', {
  skip: lacksRelease(),
}, async (t) => {
  const old = await import(join(releasedCheckout(), 'packages/engine/src/index.ts'))
  const { open, fileOf, lines } = await scene(t, 3)
  const all = await Promise.all(IDS.map((selfId) => open({ selfId }, {}, old.openStateMachine)))
  const restart = async (at: number, { isOld = false, isWiped = false, ...more }) => {
    await all[at].close()
    if (isWiped) rmSync(dirname(fileOf(IDS[at])), { recursive: true })
    const options = { selfId: IDS[at], ...more }
    all[at] = await (isOld
      ? open(options, {}, old.openStateMachine)
      : open(options, { ...streams(), digest: () => 'equal' }))
    await leaderFirst(all)
  }
  const growOn = async (at: number) => {
    await until(async () => {
      for (const { ledger } of all) await ledger.transferLeadership(IDS[at]).catch(() => {})
      const { serving, degraded } = all[at].ledger.status()
      return serving && degraded === undefined
    })
    const total = await growUntilTrimmed(all[at], all[at].appliedIndex)
    assert.deepEqual(await Promise.all(all.map((one) => one.total())), [total, total, total])
    return total
  }

  await growOn(0)
  await restart(1, { digestIntervalEntries: 1 })
  await growOn(0)
  await restart(1, { isWiped: true, digestIntervalEntries: 1 })
  assert.match(lines.splice(0).join(), /restored the snapshot of n0/)
  await growOn(1)
  await restart(0, { isOld: true, isWiped: true })
  assert.match(lines.join(), /restored the snapshot of n1/)
  await growOn(1)
  await restart(1, { isOld: true })
  const total = await growOn(2)
  for (const at of [0, 1, 2])
    await restart(at, { forwardProposals: true, proposalTimeoutMs: 600_000 })
  assert.deepEqual([await all[1].propose(1), await all[2].propose(1)], [total + 1, total + 2])
  assert.doesNotMatch(lines.join('\n'), /halted|malformed|ignored/)
})

test('SQLite stores of the last release are upgraded one at a time, and apply each proposal once', {
  skip: lacksRelease(),
}, async (t) => {
  const old = await import(join(releasedCheckout(), 'examples/sqlite-store.ts'))
  const { options, opened, fileOf, lines } = await scene(t, 3)
  const start = async (selfId: string, open) => {
    const store = await open({ ...options, selfId, proposalTimeoutMs: 600_000 })
    opened.push(store)
    const total = () => store.machine.read(() => store.database.get('count').version)
    return { ...store, total, ledger: store.machine.ledger }
  }
  const all = await Promise.all(IDS.map((id) => start(id, old.openSqliteStore)))
  const versions: number[] = []
  const write = async ({ machine }) => {
    for (let count = 0; count < 10; count++) {
      // Further keys make the snapshot longer than two parts of a transfer.
      const puts = [{ key: 'count', value: '' }]
      if (versions.length < 300) puts.push({ key: `${versions.length}`, value: 'x'.repeat(3_000) })
      versions.push((await machine.propose(puts))[0].version)
    }
  }
  const restart = async (at: number, open, isWiped = false) => {
    const writing = all.filter((_, other) => other !== at).map(write)
    await all[at].close()
    const paths = [dirname(fileOf(IDS[at])), join(options.directory, `${IDS[at]}.sqlite`)]
    for (const path of isWiped ? paths : []) rmSync(path, { recursive: true })
    all[at] = await start(IDS[at], open)
    await Promise.all(writing)
    await leaderFirst(all)
  }
  const writeUnder = async (at: number) => {
    await until(async () => {
      for (const { ledger } of all) await ledger.transferLeadership(IDS[at]).catch(() => {})
      return all[at].ledger.status().serving
    })
    await Promise.all(all.flatMap((one) => [write(one), write(one), write(one)]))
    for (const { total, machine } of all) {
      assert.equal(await total(), versions.length)
      await machine.saveSnapshot()
    }
  }

  await leaderFirst(all)
  await writeUnder(0)
  await restart(0, openSqliteStore)
  await writeUnder(1)
  await writeUnder(0)
  await restart(1, openSqliteStore)
  assert.doesNotMatch(lines.splice(0).join('\n'), /halted|malformed|ignored/)
  await writeUnder(2)
  await restart(1, openSqliteStore, true)
  assert.match(lines.splice(0).join(), /restored the snapshot of n2/)
  await writeUnder(0)
  await restart(2, old.openSqliteStore, true)
  assert.match(lines.splice(0).join(), /restored the snapshot of n0/)
  await restart(0, old.openSqliteStore)
  for (const at of [0, 2]) await restart(at, openSqliteStore)
  await writeUnder(2)
  assert.deepEqual(
    versions.toSorted((left, right) => left - right),
    [...versions.keys()],
  )
  assert.doesNotMatch(lines.join('\n'), /halted|malformed|ignored|differ/)
})
