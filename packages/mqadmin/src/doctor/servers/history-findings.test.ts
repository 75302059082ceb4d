import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reporting, silent } from '../facts/facts-fake.ts'
import { findHistoryProblems } from './history-findings.ts'

const WELL = {
  historyLagBytes: String(3 * 1024 ** 3),
  historyAwaitedMs: '9000',
  historyProblem: '',
  historyReadProblem: '',
}

function findingsOf(runtime) {
  const node = {
    broker: 'a',
    selfId: 'n1',
    address: 'h:1',
    ...(runtime ? reporting(runtime) : silent()),
  }
  return findHistoryProblems({ nodes: [node] }).map(
    ({ kind, problem, advice }) => `${kind}: ${problem}; ${advice}`,
  )
}

test('a large lag and a short wait of retention are normal', () => {
  for (const runtime of [undefined, {}, WELL]) assert.deepEqual(findingsOf(runtime), [])
})

test('failing and late uploads and failing reads name their cause and a remedy', () => {
  const [failing] = findingsOf({ ...WELL, historyProblem: 'PUT failed' })
  assert.match(failing, /^history: a: .* 3\.0 GiB .* PUT failed; .*tier skip -b a$/)
  const [late] = findingsOf({ ...WELL, historyAwaitedMs: '600000' })
  assert.match(late, /^history: a: retention has waited 10 min .*bandwidth/)
  const [read] = findingsOf({ historyReadProblem: 'GET failed' })
  assert.match(read, /^historyReads: a n1 .*GET failed; /)
})
