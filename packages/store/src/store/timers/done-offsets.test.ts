import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { DoneOffsets } from './done-offsets.ts'

const LIMIT = 50_000

test('the set has what was added, also after it was saved', () => {
  const random = seededRandom(5)
  let set = new DoneOffsets()
  const model = new Set<number>()
  for (let round = 0; round < 20; round++) {
    const from = randomBetween(random, 0, LIMIT)
    const count = randomBetween(random, 1, 12_000)
    for (let at = from; at < Math.min(LIMIT, from + count); at++) {
      set.add(at)
      model.add(at)
    }
    const floor = set.firstMissing(0, LIMIT)
    let expected = 0
    while (model.has(expected)) expected += 1
    assert.equal(floor, expected)
    set.raiseFloor(floor)
    set = DoneOffsets.from(JSON.parse(JSON.stringify(set.saved())))
    assert.equal(set.countMissing(LIMIT), LIMIT - model.size)
    for (let at = 0; at < LIMIT; at += 7) assert.equal(set.has(at), model.has(at), String(at))
  }
})

test('an invalid saved set is rejected', () => {
  for (const bad of [
    undefined,
    {},
    { floor: -1, blocks: [] },
    { floor: 1, blocks: [[0, 'AA==']] },
  ]) {
    assert.throws(() => DoneOffsets.from(bad), { code: 'CORRUPT' })
  }
})
