import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HandleReader, handleText } from './receipts.ts'

const HANDLE = '100 1700000000000 60000 0 1 broker-a 3 107 999999999999999'
const FORMAT = /^(\d{1,15} ){3}\d{1,9} [012] [^ ]+ \d{1,9} \d{1,15} \d{1,15}$/

test('a changed handle is accepted only if it has the format, also after a valid one', () => {
  for (let at = 0; at <= HANDLE.length; at++) {
    const [head, tail] = [HANDLE.slice(0, at), HANDLE.slice(at + 1)]
    for (const text of [head, ...['', ' ', 'x', '2', '77', '-'].map((one) => head + one + tail)]) {
      const reader = new HandleReader(Buffer.from(`${HANDLE}${text} 1 2`), 'T', 'G')
      const read = () => reader.read(HANDLE.length, HANDLE.length + text.length)
      const alone = read()
      assert.equal(alone !== undefined, FORMAT.test(text), text)
      const valid = reader.read(0, HANDLE.length)
      assert.equal(handleText(valid, valid.receipt), HANDLE)
      assert.deepEqual(read(), alone, text)
    }
  }
})
