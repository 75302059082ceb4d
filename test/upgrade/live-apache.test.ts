/**
 * One live migration from Apache's real master under the real Java client, which refreshes its
 * routes every second. `live/run.ts` measures longer runs with default clients.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingTools } from '../support/external-tools.ts'
import { Scene } from './live/scene.ts'

const MEBIBYTE = 1024 * 1024
const OPTIONS = {
  ...({ source: 'master-slave', version: '5.5.0', slaves: 0 } as const),
  ...{ logBytes: 3 * MEBIBYTE, fileBytes: MEBIBYTE, refreshMs: 1_000, isPatient: true },
}
const KINDS =
  'async batch checked committed delayed keyed oneway popped retried retried-pop rollback sync timer'

test('no send fails, and no message of any type is lost or reordered', {
  skip: missingTools('java', 'mvn'),
}, async () => {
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
  })
})
