import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readName } from './names.ts'

test('names are decoded as UTF-8, whichever names came before', () => {
  const many = Array.from({ length: 3_000 }, (_, at) => `topic-${at}é`.slice(0, 10))
  for (const name of ['', '订单', 'x'.repeat(300), ...many]) {
    for (const encoding of ['utf8', 'latin1', 'utf8']) {
      const bytes = Buffer.from(`<${name}>`, encoding)
      const end = bytes.length - 1
      assert.equal(readName(bytes, 1, end), bytes.toString('utf8', 1, end))
    }
  }
})
