/**
 * Live migrations from Apache's real master under the real Java client, which refreshes its routes
 * every second. SEED=n repeats the run with a kill. `live/run.ts` measures default clients.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { missingTools } from '../support/external-tools.ts'
import { assertOutlivesLegacyLog, assertRollsBack } from './live/aftermath.ts'
import { PHASES, Scene, VICTIMS } from './live/scene.ts'

const MEBIBYTE = 1024 * 1024
const OPTIONS = {
  ...({ source: 'master-slave', version: '5.5.0', slaves: 0 } as const),
  ...{ logBytes: 3 * MEBIBYTE, fileBytes: MEBIBYTE, refreshMs: 1_000, isPatient: true },
}
const KINDS =
  'async batch checked committed dead delayed keyed oneway popped retried retried-pop rollback sync timer'
const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))
const skip = missingTools('java', 'mvn')

test('no send fails, and no message of any type is lost or reordered', { skip }, async () => {
  await Scene.play(OPTIONS, async (scene) => {
    await scene.migrateFully()
    const results = await scene.finish()
    assert.equal(results.map(({ kind }) => kind).join(' '), KINDS)
    for (const { kind, acknowledged, failed, lost, reordered, error } of results) {
      assert.ok(acknowledged > 0, kind)
      assert.deepEqual(
        { failed, lost, reordered },
        { failed: 0, lost: 0, reordered: 0 },
        `${kind} ${error}`,
      )
    }
    assert.equal(scene.tally.delivered('rollback'), 0)
    await assertRollsBack(scene)
  })
})

test(`a kill loses nothing among users, a second broker group, retention and failover (SEED=${SEED})`, {
  skip,
}, async () => {
  const random = seededRandom(SEED)
  const pick = <Item>(items: readonly Item[]): Item =>
    items[randomBetween(random, 0, items.length)] as Item
  const features = { hasUsers: true, hasNeighbor: true, hasExpired: true }
  await Scene.play({ ...OPTIONS, ...features }, async (scene) => {
    await scene.migrateFully({ victim: pick(VICTIMS), phase: pick(PHASES) })
    await scene.failOver()
    for (const { kind, acknowledged, lost, reordered } of await scene.finish()) {
      assert.ok(acknowledged > 0, kind)
      // Nobody acknowledges a one-way message.
      if (kind !== 'oneway') assert.deepEqual({ lost, reordered }, { lost: 0, reordered: 0 }, kind)
    }
    assert.equal(scene.tally.delivered('rollback'), 0)
    await assertOutlivesLegacyLog(scene)
  })
})
