import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testSettings } from '../settings/settings-fake.ts'
import { FileBudget } from './file-budget.ts'

function reserve(t, limit, networkThreads = 0) {
  const threads = networkThreads === 0 ? 'folded' : 'separate'
  const budget = FileBudget.reserve({ ...testSettings(), threads, networkThreads }, limit)
  t.after(() => budget.release())
  return budget
}

test('threads get their files, even beyond half of a low limit', (t) => {
  const folded = reserve(t, 400)
  assert.equal(folded.capacity, 200)
  folded.release()
  assert.ok(reserve(t, 400, 16).capacity < 400 - 100 - 16 * 8)
})

test('broker groups share the limit, and one that ends returns its connections too', (t) => {
  const first = reserve(t, 4_096)
  const alone = first.capacity
  const second = reserve(t, 4_096)
  assert.ok(first.capacity < alone - second.writerFiles)
  second.addConnections(second.capacity - 10)
  first.addConnections(4)
  assert.deepEqual([first.capacity, first.freeFiles, second.freeFiles], [10, 6, 6])
  second.release()
  assert.equal(first.capacity, alone)
})

test('the writers share a quarter of a low limit', (t) => {
  const all = [1, 2, 3, 4].map(() => reserve(t, 1_024))
  assert.equal(all[0].writerFiles, 64)
})
