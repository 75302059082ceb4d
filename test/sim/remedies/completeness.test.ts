/** No finding of `doctor` lacks a case that follows its advice, or its row in the manual. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { FINDING_KINDS } from '../../../packages/mqadmin/src/doctor/facts/kinds.ts'
import { loadCases } from './loader.ts'

/** The kinds that the simulation cannot provoke, each with the test that has its case instead. */
const NOT_SIMULATED = {
  // TLS is not simulated.
  certificateEnds: 'test/sim/remedies/certificate.test.ts',
  // Its remedy works on the files of a store.
  fenced: 'test/chaos/fencing.test.ts',
  // The simulated clusters of these cases have no relay.
  relayCutOff: 'packages/mqadmin/src/group-address.integration.test.ts',
  // Its remedy works on the files of a store.
  splitBrain: 'test/chaos/fencing.test.ts',
}

function textOf(path: string): string {
  return readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')
}

test('every kind of finding has a case', async () => {
  const simulated = new Set((await loadCases()).map(({ kind }) => kind))
  const others = FINDING_KINDS.filter((kind) => !simulated.has(kind))
  assert.deepEqual(others, Object.keys(NOT_SIMULATED), 'add a case in test/sim/remedies/cases')
  for (const [kind, path] of Object.entries(NOT_SIMULATED)) assert.ok(textOf(path).includes(kind))
})

test('every kind of finding is in the manual, and has a heading in the console', () => {
  const [manual, page] = ['docs/operate/doctor.md', 'packages/console/page/views/findings.ts'].map(
    textOf,
  )
  const isKnown = (kind: string) => manual.includes(`\`${kind}\``) && page.includes(` ${kind}: '`)
  assert.deepEqual(
    FINDING_KINDS.filter((kind) => !isKnown(kind)),
    [],
  )
})
