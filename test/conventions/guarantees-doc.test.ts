/** citations.test.ts checks that the files which these rows name exist. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from './sources.ts'

const PROOF = /`[\w./-]+\.test\.ts`|`sim(?::\w+)?` seeds \d/

test('every guarantee names a test file or seeds', () => {
  const page = readFileSync(`${ROOT}/test/guarantees.md`, 'utf8')
  const rows = page.split('\n').filter((line) => /^\| (?!failure )/.test(line))
  assert.ok(rows.length > 0)
  assert.deepEqual(
    rows.filter((row) => !PROOF.test(row)),
    [],
  )
})
