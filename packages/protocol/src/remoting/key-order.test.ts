import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatAbsentBrokers, parseAbsentBrokers } from './key-order.ts'

test('any name of an absent broker group fits into a route', () => {
  const text = formatAbsentBrokers(
    new Map([
      ['a:b;c', 8],
      ['half\ud800', undefined],
    ]),
  )
  assert.deepEqual(
    [...parseAbsentBrokers(text)],
    [
      ['a:b;c', 8],
      ['half\ufffd', undefined],
    ],
  )
})
