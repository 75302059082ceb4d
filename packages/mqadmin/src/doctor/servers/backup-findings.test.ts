import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reporting } from '../facts/facts-fake.ts'
import { findBackupProblems } from './backup-findings.ts'

function problemOf(runtime) {
  const node = { broker: 'a', ...reporting(runtime, { backupIntervalMs: '4000' }) }
  return findBackupProblems({ nodes: [node] })[0]?.problem
}

test('only a current backup without a gap or an error is no finding', () => {
  const current = { backupState: 'continuous', backupAgeMs: '3000', backupProblem: '' }
  assert.equal(problemOf({}), undefined)
  assert.equal(problemOf(current), undefined)
  assert.match(problemOf({ ...current, backupAgeMs: '600000' }), /would lack up to 10 min/)
  assert.match(problemOf({ ...current, backupState: 'gap' }), /has a gap/)
  assert.match(problemOf({ ...current, backupProblem: 'PUT failed' }), /PUT failed$/)
  assert.match(problemOf({ backupState: 'incomplete' }), /cannot be restored yet/)
  assert.match(problemOf({ backupState: 'unknown' }), /is unknown/)
})
