import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { SUITES, suiteOf } from '../runner/suites.ts'
import { ROOT } from './sources.ts'

const DOCUMENT = readFileSync(`${ROOT}/test/guarantees.md`, 'utf8')

interface Claim {
  readonly file: string
  readonly title: string
}

function claimsIn(text: string): Claim[] {
  const found = text.matchAll(/`([\w./-]+\.test\.ts)`\s+"([^"]+)"/g)
  return [...found].map(([, file, title]) => ({ file: file!, title: title!.replace(/\s+/g, ' ') }))
}

/** Claims whose test is not there any more. */
function unproved(claims: readonly Claim[]): Claim[] {
  return claims.filter(({ file, title }) => {
    const path = `${ROOT}/${file}`
    return !existsSync(path) || !readFileSync(path, 'utf8').includes(title)
  })
}

test('every guarantee names a test that is there', () => {
  const claims = claimsIn(DOCUMENT)
  assert.ok(claims.length > 0)
  assert.deepEqual(unproved(claims), [], 'name the test that shows it now, or take the line out')
})

/** For each seed that a row cites: the suite that runs it, or undefined. */
function suitesOfSeeds(row: string): (string | undefined)[] {
  return [...row.matchAll(/`sim(?::(broker|model))?` seeds (\d+) to (\d+)/g)].flatMap(
    ([, folder, first, last]) => {
      const program = folder ? `test/sim/${folder}/run.ts` : 'test/sim/run.ts'
      return Array.from({ length: last - first + 1 }, (_, at) => {
        const runs = (line: string): boolean => {
          const [, from, count] = /--from (\d+) --seeds (\d+)/.exec(line) ?? []
          const index = Number(first) + at - from
          return line.includes(program) && index >= 0 && index < count
        }
        return SUITES.find(({ programs }) => programs.some(runs))?.name
      })
    },
  )
}

test('every line of a table of guarantees has its proof, and names the suites that run it', () => {
  const rows = DOCUMENT.split('\n').filter((line) => /^\| (?!failure |---)/.test(line))
  for (const row of rows) {
    const suites = new Set([
      ...claimsIn(row).map(({ file }) => suiteOf(file).name),
      ...suitesOfSeeds(row),
    ])
    assert.ok(suites.size > 0 && !suites.has(undefined), `no test shows: ${row}`)
    assert.deepEqual(new Set(row.split('|').at(-2).trim().split(', ')), suites, row)
  }
})

test('a proof that is gone is noticed', () => {
  const [claim] = claimsIn(DOCUMENT)
  assert.ok(claim)
  const gone = [
    { ...claim, title: 'no such title' },
    { ...claim, file: 'test/no-such.test.ts' },
  ]
  assert.deepEqual(unproved([claim, ...gone]), gone)
})
