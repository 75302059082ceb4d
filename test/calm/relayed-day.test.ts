/** The planned operations and a crash, for remoting clients behind a relay. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rehearse, SEED, shuffled, skip } from './rehearsal.ts'

const RELAYED_DAYS = {
  relay: ['electMaster', 'retention', 'restart', 'replacement', 'kill'],
  'local relay': ['electMaster', 'restart', 'relayRestart', 'replacement', 'kill'],
}

for (const [front, day] of Object.entries(RELAYED_DAYS)) {
  test(`through a ${front}, a crash stalls no remoting client either (SEED=${SEED})`, {
    skip,
  }, async (t) => {
    const operations = shuffled(day)
    const violations = await rehearse(t, front, ['java5', 'java4', 'go', 'cpp'], operations)
    // docs/operate/relay.md: "A repeated send may be stored twice". Without a leader, it fails.
    const isOfCrash = (one: string) => /^(a duplicate|a failed send) of \S+ after kill/.test(one)
    assert.deepEqual(
      violations.filter((one) => !isOfCrash(one)),
      [],
    )
  })
}
