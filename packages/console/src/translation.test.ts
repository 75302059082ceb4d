/** The compiler rejects a text of `t` without a translation. These tests find texts that bypass `t`. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { nodesOf, syntaxTree } from '../../../test/conventions/syntax.ts'

const PAGE = new URL('../page/', import.meta.url)
const { CHINESE } = await import(new URL('zh-cn.ts', PAGE).href)
const SOURCES = readdirSync(PAGE, { recursive: true })
  .filter((name) => name.endsWith('.ts') && name !== 'zh-cn.ts')
  .map((name) => ({ name, code: readFileSync(new URL(name, PAGE), 'utf8') }))
/** The same in every language, or values of the protocol that the page does not show. */
const NAMES = new Set(
  'RingLedger English Allow Default Super Pub Sub Get List Update All'.split(' '),
)

/** The string literals of `code`, and its templates with ¤ for each interpolation. */
function literalsOf(code) {
  return nodesOf(syntaxTree(code).program).flatMap(({ type, value, quasis, start }) => {
    const before = code.slice(0, start)
    if (type === 'StringLiteral') return [{ text: value, kind: 'string', before }]
    if (type !== 'TemplateLiteral') return []
    const text = quasis.map((quasi) => quasi.value.raw).join('¤')
    return [{ text, kind: before.endsWith('html') ? 'html' : 'template' }]
  })
}

/** The texts that a visitor would see in English on the Chinese page. */
function untranslated(code) {
  return literalsOf(code)
    .flatMap(({ text, kind, before }) => {
      if (kind === 'html') {
        const labels = [...text.matchAll(/(?:title|label|placeholder)="([^"]*)"/g)]
        const parts = [...text.split(/<[^>]*>|¤/), ...labels.map(([, label]) => label)]
        return parts.map((part) => part.trim()).filter((part) => /[a-z]{2}/i.test(part))
      }
      const isProse = /^[>~]?[A-Z][a-z]+(\s|$)|[a-z¤] [a-z]{2}|[a-z]{2} ¤/.test(text)
      if (kind === 'template') return isProse ? [text] : []
      if (/class(=\$\{[^}]*|Name = )$/.test(before.slice(-200))) return []
      const isKnown = Object.hasOwn(CHINESE, text.replace(/^[>~]/, ''))
      const isShownAsIs = /\b(title|label|action|text|placeholder): $/.test(before.slice(-20))
      return (isProse && !isKnown) || (isShownAsIs && isKnown) ? [text] : []
    })
    .filter((text) => !NAMES.has(text))
}

test('texts that bypass the translation are noticed', () => {
  const code = [
    'html`<p title="A hint">Plain ${t("Topics")}</p>`',
    "const dialog = { title: `Drop ${name}`, action: 'Delete', text: t('Not in the table') }",
  ].join('\n')
  const expected = ['Plain', 'A hint', 'Drop ¤', 'Delete', 'Not in the table']
  assert.deepEqual(untranslated(code), expected)
})

test('every text of the page has a Chinese translation', () => {
  assert.ok(SOURCES.length > 0)
  const found = SOURCES.flatMap(({ name, code }) => untranslated(code).map((text) => [name, text]))
  assert.deepEqual(found, [])
})

test('every translation is used, and has the placeholders of its English text', () => {
  const literals = SOURCES.flatMap(({ code }) => literalsOf(code))
  const used = new Set(literals.map(({ text }) => text.replace(/^[>~]/, '')))
  const placeholders = (text) => (text.match(/\{\w+\}/g) ?? []).sort()
  for (const [english, chinese] of Object.entries(CHINESE)) {
    assert.ok(used.has(english), `unused: ${english}`)
    assert.deepEqual(placeholders(chinese), placeholders(english), english)
  }
})

test('every kind of finding has a heading', () => {
  const doctor = new URL('../../mqadmin/src/doctor/', import.meta.url)
  const code = readdirSync(doctor, { recursive: true })
    .filter((name) => name.endsWith('-findings.ts'))
    .map((name) => readFileSync(new URL(name, doctor), 'utf8'))
  const { code: page } = SOURCES.find(({ name }) => name.endsWith('findings.ts'))
  const kinds = Array.from(code.join().matchAll(/kind: '(\w+)'/g), ([, kind]) => kind)
  assert.ok(kinds.length > 20)
  assert.deepEqual(
    kinds.filter((kind) => !page.includes(`  ${kind}: '`)),
    [],
  )
})
