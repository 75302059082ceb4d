import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { OffsetMap } from './offset-map.ts'

test('an offset map behaves like a Map, also with keys that differ only beyond 32 bits', () => {
  const random = seededRandom(1)
  const map = new OffsetMap<number>()
  const reference = new Map<number, number>()
  const someKey = (step: number) =>
    randomBetween(random, step >> 4, (step >> 4) + 300) + randomBetween(random, 0, 2) * 2 ** 32 - 1
  for (let step = 0; step < 20_000; step++) {
    const key = someKey(step)
    const isSet = random() < 0.5
    for (const one of [map, reference]) isSet ? one.set(key, step) : one.delete(key)
    const other = someKey(step)
    assert.deepEqual([map.get(other), map.size], [reference.get(other), reference.size])
  }
  assert.deepEqual(map.values().sort(), [...reference.values()].sort())
  map.clear()
  assert.deepEqual([map.size, map.values()], [0, []])
})
