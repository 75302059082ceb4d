import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstNotBefore } from '@ringledger/base'
import { findOffsetByTime } from './queue-search.ts'

test('a search ends with the right offset where the sum of two offsets is inexact', () => {
  for (const first of [2 ** 52, 8_640_000_000_000_001, Number.MAX_SAFE_INTEGER - 5]) {
    let probes = 0
    const unitAt = (offset, unit) => {
      assert.ok(++probes < 1_000)
      return Boolean(Object.assign(unit, { physicalOffset: offset - first }))
    }
    const queue = { localMinOffset: first, maxOffset: first + 5, unitAt }
    for (let atMs = 0; atMs <= 5; atMs++) {
      const found = findOffsetByTime(queue, atMs, 'lower', (position) => position)
      const other = firstNotBefore(
        first,
        first + 5,
        (offset) => unitAt(offset, {}) && offset < first + atMs,
      )
      assert.deepEqual([found, other], [first + atMs, first + atMs])
    }
  }
})
