import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { exportedNames, nameProblems } from './public-api.ts'
import { ROOT } from './sources.ts'

test('the published packages export exactly the listed names', () => {
  const list = readFileSync(`${ROOT}/test/conventions/public-names.txt`, 'utf8')
  assert.deepEqual(nameProblems(list), [], 'list a new name in public-names.txt if users need it')
})

test('all forms of exports are found, and missing and unlisted names are reported', () => {
  const files: Record<string, string> = {
    'a/index.ts':
      "export * from './b.ts'\nexport { type C, d as e } from './c.ts'\nexport * as f from './f.ts'",
    'a/b.ts':
      'export const g = 1\nexport async function h() {}\nexport abstract class I {}\nconst j = 2',
  }
  const names = exportedNames('a/index.ts', (path) => files[path]!)
  assert.deepEqual([...names].sort(), ['C', 'I', 'e', 'f', 'g', 'h'])
  const problems = nameProblems('ring: SpscRing\n  NoSuchName\n').join('\n')
  assert.match(problems, /NoSuchName is no longer exported/)
  assert.match(problems, /Doorbell is not listed/)
  assert.doesNotMatch(problems, /SpscRing /)
})
