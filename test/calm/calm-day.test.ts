/** The planned operations on one broker group with a group address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PROGRAMS } from './programs.ts'
import { rehearse, SEED, shuffled, skip } from './rehearsal.ts'

test(`planned operations fail no send, and repeat, reorder or stall no message (SEED=${SEED})`, {
  skip,
}, async (t) => {
  // The change of keys has three rolling restarts.
  const day = ['electMaster', 'retention', 'backup', 'certificates', 'keys', 'replacement']
  assert.deepEqual(await rehearse(t, 'shared port', Object.keys(PROGRAMS), shuffled(day)), [])
})
