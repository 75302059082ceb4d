import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hunt } from './hunt.ts'

const BUG = { breaks: 'a message is lost', from: 10, seeds: 3 }

async function huntIn(failures, storedSeed, bug = {}, runs = {}) {
  const tried = []
  const withBug = async (seed) => {
    tried.push(seed)
    return failures[seed] ?? ''
  }
  const { outcome, seed } = await hunt({ ...BUG, ...bug }, storedSeed, { withBug, ...runs })
  return [outcome, seed, tried]
}

test('a search runs only if the stored seed misses, and only over suitable seeds', async () => {
  assert.deepEqual(await huntIn({ 7: 'lost', 10: 'lost' }, 7), ['found', 7, [7]])
  assert.deepEqual(await huntIn({ 12: 'lost' }, 11), ['found', 12, [11, 10, 12]])
  const even = { nextSuitable: async (seed) => seed + (seed % 2) }
  assert.deepEqual(await huntIn({}, undefined, {}, even), ['MISSED', undefined, [10, 12, 14]])
})

test('an error in the planted code is not a find, nor is another check than the expected', async () => {
  for (const failure of [
    'ReferenceError: queue is not defined',
    'TypeError: Assignment to constant variable.',
    "a pop fails with\nCannot read properties of undefined (reading 'size')",
    'a pop fails with store.find is not a function',
  ]) {
    assert.equal((await huntIn({ 7: failure }, 7))[0], 'MISSED', failure)
  }
  const failures = { 7: 'late', 10: 'lost' }
  assert.deepEqual(await huntIn(failures, 7, { failure: /lost/ }), ['found', 10, [7, 10]])
})

test('a seed that also fails without the bug fails the run', async () => {
  const runs = { withoutBug: async () => 'lost' }
  assert.deepEqual(await huntIn({ 7: 'lost', 10: 'lost' }, 7, {}, runs), ['FAILED', 7, [7]])
})
