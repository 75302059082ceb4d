/** SEEDS=n runs more seeds, and FROM=n begins at another. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Switchover } from './switchover.ts'
import { SwitchoverWorld } from './switchover-world-fake.ts'

const FROM = Number(process.env.FROM ?? 1)
const SEEDS = Number(process.env.SEEDS ?? 200)

test('under any faults a live migration completes or reverts, and only one side accepts writes', async (context) => {
  const counts = new Map<string, number>()
  for (let seed = FROM; seed < FROM + SEEDS; seed++) {
    const world = new SwitchoverWorld(seed)
    await world.run().catch((error) => assert.fail(`seed ${seed}: ${error.message}`))
    for (const [name, count] of Object.entries(world.counts)) {
      counts.set(name, (counts.get(name) ?? 0) + count)
    }
  }
  context.diagnostic(JSON.stringify(Object.fromEntries(counts)))
  if (SEEDS < 100) return
  for (const name of ['kill', 'pause', 'partition', 'reverted', 'ends sealed', 'ends restored']) {
    assert.ok((counts.get(name) ?? 0) >= 10, `too few of: ${name}`)
  }
})

test('a replica confirms no end while it lifts the fence, nor to an outdated leader', () => {
  const never = () => new Promise(() => {})
  const switchover = new Switchover({ old: { restoreMaster: never, restoreOthers: never } })
  switchover.onRole(true, 2)
  switchover.onJournal(2, { number: 1, phase: 'reverting' })
  assert.throws(() => switchover.promise(1), { code: 'BUSY' })
  switchover.promise(2)
  void switchover.work()
  assert.throws(() => switchover.promise(3), { code: 'BUSY' })
})

test('an attempt includes a former master that the name servers do not list', async () => {
  const master = { address: 'second:1', mode: 'DLedger mode', settings: { brokerId: '0' } }
  const written = Promise.withResolvers()
  const switchover = new Switchover({
    firstMaster: 'first:1',
    old: { findMaster: async () => master, rangeOf: async () => ({}), savedOf: () => ({}) },
    routes: { members: async () => [{ 0: master.address, 3: 'third:1' }] },
    replicas: { addresses: ['relay:1'] },
    journal: { write: (_term, entry) => new Promise(() => written.resolve(entry)) },
  })
  switchover.onJournal(1, undefined)
  switchover.onRole(true, 1)
  await switchover.begin({ waitMs: 1, holdLimitMs: 1 })
  void switchover.work()
  const { others, absent } = await written.promise
  assert.deepEqual([others, absent], [['third:1'], ['first:1']])
})
