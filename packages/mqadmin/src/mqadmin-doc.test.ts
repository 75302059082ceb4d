import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ON_BROKERS } from './client/command.ts'
import { commands } from './commands/index.ts'
import { mqadminDoc } from './mqadmin-doc.ts'

test('docs/reference/mqadmin.md is what the help says (npm run docs)', () => {
  const path = new URL('../../../docs/reference/mqadmin.md', import.meta.url)
  assert.equal(readFileSync(path, 'utf8'), mqadminDoc())
})

test('every command has a section with its options and its example', () => {
  const sections = mqadminDoc().split('\n### ')
  for (const { name, options, example } of commands) {
    const section = sections.find((text) => text.startsWith(`${name}\n`)) ?? ''
    assert.ok(section.includes(`mqadmin ${example}`), name)
    for (const option of options) {
      const isLinked = ON_BROKERS.includes(option) && section.includes('`-b`, `-c`')
      assert.ok(isLinked || section.includes(option.flags), `${name} ${option.flags}`)
    }
  }
  assert.ok(sections.some((text) => text.startsWith('store backup\n')))
})
