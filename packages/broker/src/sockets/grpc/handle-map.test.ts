import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { HandleMap } from './handle-map.ts'

test('it behaves like a Map, also for handles of the same message', () => {
  const [map, model, random] = [new HandleMap(), new Map(), seededRandom(1)]
  const byHandle = (one, other) => one.handle.localeCompare(other.handle)
  for (let step = 0; step < 2_000; step++) {
    const handle = `${randomBetween(random, 0, 4)} a 0 7 100000000${randomBetween(random, 0, 3)}`
    const known = model.get(handle)
    assert.equal(map.get(handle), known)
    if (random() < 0.5) {
      model.set(handle, { handle, hash: -1, sameHash: undefined })
      assert.equal(map.add(model.get(handle)), known)
    } else model.delete(handle)
    if (known !== undefined) map.delete(known)
    assert.equal(map.size, model.size)
    assert.deepEqual(map.values().sort(byHandle), [...model.values()].sort(byHandle))
  }
})
