/** A rolling upgrade and a downgrade, within the guarantee for planned operations. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lacksRelease } from '../harness/released.ts'
import { PROGRAMS } from './programs.ts'
import { rehearse, skip } from './rehearsal.ts'

for (const [kind, isOpen] of Object.entries({ 'with users': false, 'without users': true })) {
  test(`${kind}, a rolling upgrade from the last release and a downgrade are planned operations`, {
    skip: skip || lacksRelease(),
  }, async (t) => {
    const [clients, operations] = [Object.keys(PROGRAMS), ['upgrade', 'downgrade']]
    assert.deepEqual(await rehearse(t, 'shared port', clients, operations, isOpen), [])
  })
}
