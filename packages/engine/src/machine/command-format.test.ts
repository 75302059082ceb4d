import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatOf } from './command-format.ts'

const entryOf = (format, commands) => Buffer.from(format.join(commands.map(format.encode)))

test('entries have their documented bytes, and give their commands back', () => {
  for (const [encoding, commands, text] of [
    ['json', [[1, 2], 'a,é', null], '[1,2],"a,é",null'],
    ['utf8', ['ab', ''], '\0\0\0\x02ab\0\0\0\0'],
    ['msgpack', [1, 2], '\0\0\0\x01\x01\0\0\0\x01\x02'],
  ]) {
    assert.equal(entryOf(formatOf(encoding), commands).toString(), text)
    assert.deepEqual(formatOf(encoding).split(Buffer.from(text)), commands)
  }
})

test('a command owns its memory, and a truncated entry is rejected', () => {
  const format = formatOf({ encode: (bytes) => bytes, decode: (bytes) => bytes })
  const entry = entryOf(format, [Buffer.from('abc')])
  assert.equal(format.split(entry)[0].buffer.byteLength, 3)
  for (let end = 1; end < entry.length; end++) {
    assert.throws(() => format.split(entry.subarray(0, end)), /valueEncoding/)
  }
  assert.throws(() => format.encode('text'), /must be a Buffer/)
})
