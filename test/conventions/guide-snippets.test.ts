/** Code in the client guides is an excerpt of the programs that test/examples runs. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { test } from 'node:test'
import { ROOT } from './sources.ts'

/** Of the pages that do not have exactly the example of their own name. */
const EXAMPLES = { nodejs: ['nodejs', 'nodejs-shop'], 'nodejs-grpc': ['nodejs'] }

function unindented(text) {
  return `\n${text.replace(/^[ \t]+/gm, '')}`
}

/** Code blocks, other than shell commands, that are not consecutive lines of one source. */
function straySnippets(guide, sources) {
  const texts = sources.map(unindented)
  return [...guide.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)]
    .filter(([, language]) => language !== 'sh')
    .map(([, , code]) => code)
    .filter((code) => !texts.some((text) => text.includes(unindented(code))))
}

for (const page of readdirSync(`${ROOT}/docs/develop`)) {
  test(`the snippets of ${page} are in its example`, () => {
    const own = basename(page, '.md')
    const sources = (EXAMPLES[own] ?? [own]).flatMap((example) => {
      const directory = `${ROOT}/examples/clients/${example}`
      return readdirSync(directory)
        .filter((name) => /\.(java|js|ts|go|py|php|xml|properties)$/.test(name))
        .map((name) => readFileSync(`${directory}/${name}`, 'utf8'))
    })
    const guide = readFileSync(`${ROOT}/docs/develop/${page}`, 'utf8')
    assert.deepEqual(straySnippets(guide, sources), [])
  })
}

test('a snippet may be unindented, but not changed or shortened inside', () => {
  const stray = (code) =>
    straySnippets(`\`\`\`java\n${code}\`\`\`\n`, ['  a(1);\n  b();\n  c();\n'])
  assert.deepEqual(stray('a(1);\nb();\n'), [])
  for (const code of ['a(2);\n', 'a(1);\nc();\n', '(1);\n']) assert.deepEqual(stray(code), [code])
})
