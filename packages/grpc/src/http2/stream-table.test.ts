import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { StreamTable } from './stream-table.ts'

test('the table agrees with a Map for short calls, long calls and skipped ids', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed)
    const table = new StreamTable()
    const model = new Map()
    let lastId = -1
    for (let step = 0; step < 1_000; step++) {
      if (model.size < 3 * seed && random() < 0.6) {
        lastId += 2 * (random() < 0.9 ? 1 : randomBetween(random, 1, 70))
        const stream = { id: lastId }
        table.add(stream)
        model.set(lastId, stream)
      } else {
        const ids = [...model.keys(), lastId + 2, lastId - 1]
        const id = ids[randomBetween(random, 0, ids.length)]
        assert.equal(table.get(id), model.get(id))
        table.delete(id)
        model.delete(id)
        assert.equal(table.get(id), undefined)
      }
      assert.equal(table.size, model.size)
    }
    assert.deepEqual(table.all(), [...model.values()])
  }
})
