import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { OutcomeTable } from './outcome-table.ts'

test('random outcomes: the table behaves like a plain list', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed)
    const first = randomBetween(random, 0, 600)
    const count = 1_500
    const table = new OutcomeTable(first)
    const ended = new Set<number>()
    const checks = new Map<number, number>()
    for (let step = 0; step < 4_000; step++) {
      const offset = first + randomBetween(random, 0, count - 1)
      if (random() < 0.1) {
        table.countCheck(offset)
        if (!ended.has(offset)) checks.set(offset, (checks.get(offset) ?? 0) + 1)
      } else {
        table.end(offset)
        ended.add(offset)
      }
    }
    const open: number[] = []
    for (let offset = first; offset < first + count; offset++) {
      assert.equal(table.hasEnded(offset), ended.has(offset))
      if (ended.has(offset)) continue
      open.push(offset)
      assert.equal(table.checksOf(offset), checks.get(offset) ?? 0)
    }
    const found: number[] = []
    const end = first + count
    for (let at = table.nextOpen(0, end); at < end; at = table.nextOpen(at + 1, end)) found.push(at)
    assert.deepEqual(found, open, `seed ${seed}`)
    assert.equal(table.countOpen(end), open.length)
    assert.equal(table.floor, open[0] ?? end)
  }
})

test('a deleted transaction counts as ended', () => {
  const table = new OutcomeTable(10)
  table.end(700)
  table.end(12)
  table.beginAt(700)
  assert.equal(table.floor, 701)
  table.beginAt(300)
  assert.equal(table.floor, 701)
  assert.equal(table.hasEnded(699), true)
  assert.equal(table.hasEnded(701), false)
})
