import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { commands } from './main.ts'
import { mqadminDoc } from './mqadmin-doc.ts'

test('docs/reference/mqadmin.md is what the help says (npm run docs)', () => {
  const path = new URL('../../../docs/reference/mqadmin.md', import.meta.url)
  assert.equal(readFileSync(path, 'utf8'), mqadminDoc())
})

test('every command has a row', () => {
  const page = mqadminDoc()
  for (const name of [...commands.map(({ name }) => name), 'store backup']) {
    assert.ok(page.includes(`\n| \`${name}\` |`), name)
  }
})
