import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decompressLz4 } from './lz4.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const MAX_BYTES = 100_000

/** Frames of RocketMQ's Java client and of the `lz4` command, with what they hold. */
const SAMPLES: Readonly<Record<string, readonly [Buffer, string]>> = {
  'the Java client': [
    hex(`04224d186070731e0000001f710100${'ff'.repeat(19)}8250717171717100000000`),
    'q'.repeat(5_000),
  ],
  'checksums and content size': [
    hex(
      '04224d187c405c00000000000000a254000000f4016f6e65206d6573736167652c2074776f0d0075732c2074' +
        '6872651d00f025733a20303132333435363738396162636465666768696a6b6c6d6e6f707172737475767778' +
        '797a2c206f6e65206d6573736167659e3de8dd000000002c29732a',
    ),
    'one message, two messages, three messages: 0123456789abcdefghijklmnopqrstuvwxyz, one message',
  ],
  'an uncompressed block': [hex('04224d186040820300008061626300000000'), 'abc'],
  'a block that refers to the one before': [
    hex(
      `04224d184040c014010000af303132333435363738390a00${'ff'.repeat(256)}de503132333435` +
        '0b0000000ffaffffb950353637383900000000',
    ),
    '0123456789'.repeat(6_600),
  ],
}

for (const [name, [frame, text]] of Object.entries(SAMPLES)) {
  test(`${name}: the frame is read, up to the limit`, () => {
    assert.equal(decompressLz4(frame, text.length).toString(), text)
    assert.throws(() => decompressLz4(frame, text.length - 1), /holds more than/)
    const twice = Buffer.concat([frame, frame])
    assert.equal(decompressLz4(twice, 2 * text.length).toString(), text + text)
  })

  test(`${name}: a truncated frame is rejected, and a corrupt one stays within bounds`, () => {
    for (let at = 0; at < frame.length; at++) {
      assert.throws(() => decompressLz4(frame.subarray(0, at), MAX_BYTES), /is truncated/)
      const corrupt = Buffer.from(frame)
      corrupt[at] ^= 0xff
      let isBounded = false
      try {
        isBounded = decompressLz4(corrupt, MAX_BYTES).length <= MAX_BYTES
      } catch (error) {
        isBounded = error.code === 'CORRUPT'
      }
      assert.ok(isBounded, `byte ${at}`)
    }
  })
}

test('a match cannot reveal memory that the frame has not written', () => {
  for (const distance of ['0000', '0200']) {
    const frame = hex(`04224d18604082060000001061${distance}106100000000`)
    assert.throws(() => decompressLz4(frame, MAX_BYTES), /refers to missing bytes/)
  }
})
