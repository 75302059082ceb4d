import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STEADY_LEADER } from '../harness/cluster.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { missingTools } from '../support/external-tools.ts'
import { hangFollower } from './hanging-disk.ts'

/** Longer than any election timeout. */
const HANG_MS = 2 * Number(STEADY_LEADER.electionTimeoutMs)
const skip = process.platform === 'linux' ? missingTools('gcc') : 'needs Linux'

test('a follower whose disk hangs causes no election, and acknowledges nothing', {
  skip,
}, async () => {
  const { whole, oneDown } = await hangFollower(HANG_MS, { settings: STEADY_LEADER })
  assert.ok(whole.acknowledgedMeanwhile > 1, 'the two others go on')
  assert.ok(oneDown.acknowledgedMeanwhile <= 1, 'at most the one that was written before')
  for (const { elections, audit } of [whole, oneDown]) {
    assert.equal(elections, 0)
    assert.deepEqual(audit, NOTHING_WRONG)
  }
})
