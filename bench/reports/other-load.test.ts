import assert from 'node:assert/strict'
import { test } from 'node:test'
import { otherTicks } from './other-load.ts'

test('other load is that of all processes but the benchmark, its descendants and the kernel', () => {
  const all = [
    { pid: 1, parent: 0, isKernel: false, ticks: 1 },
    { pid: 2, parent: 0, isKernel: true, ticks: 10 },
    { pid: 30, parent: 1, isKernel: false, ticks: 100 },
    { pid: 31, parent: 30, isKernel: false, ticks: 1_000 },
    { pid: 5, parent: 31, isKernel: false, ticks: 10_000 },
    { pid: 40, parent: 1, isKernel: false, ticks: 100_000 },
  ]
  assert.equal(otherTicks(all, 30), 100_001)
})
