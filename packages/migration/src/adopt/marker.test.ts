import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { rejectHalfAdopted } from './marker.ts'

test('no broker starts on a store whose old commit log is being replaced', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'adopt-marker-'))
  t.after(() => rmSync(root, { recursive: true }))
  rejectHalfAdopted(root)
  writeFileSync(join(root, 'upgrade-adopt.json'), '{}')
  assert.throws(() => rejectHalfAdopted(root), { code: 'BAD_CONFIG', message: /Run it again/ })
})
