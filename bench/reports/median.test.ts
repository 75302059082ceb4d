import assert from 'node:assert/strict'
import { test } from 'node:test'
import { geometricMean, median } from './median.ts'

test('the median is the middle value, or the mean of the two in the middle', () => {
  assert.equal(median([3, 1, 2]), 2)
  assert.equal(median([4, 1, 3, 2]), 2.5)
  assert.ok(Number.isNaN(median([])))
})

test('a ratio and its inverse have the geometric mean 1', () => {
  assert.equal(geometricMean([4, 0.25]), 1)
})
