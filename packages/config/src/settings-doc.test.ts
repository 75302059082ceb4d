import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { nameServerSettingsDoc, settingsDoc } from './settings-doc.ts'

test('docs/reference/settings.md is what the schema says (npm run docs)', () => {
  const path = new URL('../../../docs/reference/settings.md', import.meta.url)
  assert.equal(readFileSync(path, 'utf8'), settingsDoc())
})

test('docs/reference/name-server-settings.md is what the schema says (npm run docs)', () => {
  const path = new URL('../../../docs/reference/name-server-settings.md', import.meta.url)
  assert.equal(readFileSync(path, 'utf8'), nameServerSettingsDoc())
})
