import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { ENTRY_HEADER_BYTES, MAGIC_BLANK, MAGIC_NORMAL } from '@ringledger/protocol'
import { crcOfEntries } from './entries-crc.ts'

function entry(bodyBytes, magic = MAGIC_NORMAL, hasCrc = true) {
  const bytes = Buffer.alloc(ENTRY_HEADER_BYTES + bodyBytes, `an entry of ${bodyBytes} bytes`)
  bytes.writeUInt32BE(magic >>> 0, 0)
  bytes.writeUInt32BE(bytes.length, 4)
  const body = bytes.subarray(ENTRY_HEADER_BYTES)
  if (magic === MAGIC_NORMAL) bytes.writeUInt32BE(hasCrc ? crc32(body) : 0, ENTRY_HEADER_BYTES - 8)
  return bytes
}

test('the checksum that is derived from headers is that of all bytes', () => {
  const entries = [0, 255, 256, 1_200, 16_384, 16_385].map((bodyBytes) => entry(bodyBytes))
  entries.push(entry(1_000, MAGIC_BLANK), entry(1_000, MAGIC_NORMAL, false))
  for (const first of entries) {
    for (const second of entries) {
      const bytes = Buffer.concat([first, second, first])
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
      assert.equal(crcOfEntries(bytes, view), crc32(bytes))
    }
  }
})
