import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { commands } from './commands/index.ts'
import { mqadminDoc } from './mqadmin-doc.ts'

test('docs/reference/mqadmin.md is what the help says (npm run docs)', () => {
  const path = new URL('../../../docs/reference/mqadmin.md', import.meta.url)
  assert.equal(readFileSync(path, 'utf8'), mqadminDoc())
})

test('every command has a row with its example', () => {
  const rows = mqadminDoc().replaceAll('\\|', '|').split('\n')
  const rowOf = (name) => rows.find((row) => row.startsWith(`| \`${name}\` |`))
  for (const { name, example } of commands) {
    assert.ok(rowOf(name)?.includes(example.slice(name.length + 1)), name)
  }
  assert.match(rowOf('store backup'), /--to \/backup\/monday/)
})
