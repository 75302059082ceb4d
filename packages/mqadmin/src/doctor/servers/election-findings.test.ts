import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reporting } from '../facts/facts-fake.ts'
import { findRepeatedElections } from './election-findings.ts'

const WON = { raftElectionAgesMs: '1000' }
const FIVE_CHANGES = { raftLeaderChangeAgesMs: '5000,4000,3000,2000,1000' }
const crashed = (term, minutes = 1) => ({
  raftTermAfterCrash: String(term),
  runtime: `[ 0 days, 0 hours, ${minutes} minutes, 0 seconds ]`,
})

function problems(...statuses) {
  const nodes = statuses.map((own, id) => ({
    ...{ broker: 'b', id, selfId: `n${id}`, address: `h${id}:10911` },
    ...reporting({ raftTerm: '9000', raftElectionAgesMs: '', ...own }),
  }))
  return findRepeatedElections({ nodes })
    .map(({ problem }) => problem)
    .join()
}

test('replicas that come back from crashes in different terms are reported', () => {
  assert.match(
    problems(crashed(9), { ...crashed(7), ...WON }, crashed(8)),
    /from a crash: n1 \(h1\) in term 7, n2 \(h2\) in term 8, n0 \(h0\) in term 9$/,
  )
  assert.match(problems(crashed(9), { ...crashed(8), ...WON }, FIVE_CHANGES), /from a crash/)
})

for (const [name, ...statuses] of [
  ['a high term', WON, {}, {}],
  ['transfers and one crash', { ...WON, ...FIVE_CHANGES }, crashed(9), FIVE_CHANGES],
  ['two failovers', { ...crashed(8), ...WON }, crashed(9), {}],
  ['a power failure', { ...crashed(9), ...WON }, crashed(9), crashed(9)],
  ['a transfer before each kill', crashed(7), crashed(8), crashed(9)],
  ['crashes long ago', { ...crashed(7, 11), ...WON }, crashed(8, 10), crashed(9)],
]) {
  test(`no alarm after ${name}`, () => assert.equal(problems(...statuses), ''))
}
