import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { decodeCommand, encodeCommand, isSignedWith, signed } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { isHeaderSigned } from './header-signature.ts'
import { PADDING_BYTES, SigningKey } from './signing-key.ts'

test('digests are those of node:crypto, for every length of text and key', () => {
  for (let sizeBytes = 0; sizeBytes < 300; sizeBytes++) {
    const secretKey = `ü${'k'.repeat(sizeBytes % 70)}`
    const bytes = Uint8Array.from({ length: sizeBytes + PADDING_BYTES }, (_, at) => 251 * at + 7)
    const expected = createHmac('sha1', secretKey).update(bytes.subarray(0, sizeBytes)).digest()
    const words = new SigningKey(secretKey).digest(new DataView(bytes.buffer), sizeBytes)
    assert.deepEqual(Buffer.from(words.slice().buffer).swap32(), expected, `${sizeBytes} bytes`)
  }
})

test('a header passes only if the general check accepts it, and every plain one does', async () => {
  const credentials = { accessKey: 'shop', secretKey: 'secret' }
  const key = new SigningKey(credentials.secretKey)
  const unit = fc.constantFrom('a', 'b', 'A', '1', ' ', '!', '{', '}', ',', ':')
  const plain = fc.string({ unit, maxLength: 3 })
  const odd = fc.constantFrom('ü', '"', '\\', '_UNIQUE_KEY_QUERY', 'x'.repeat(2_000))
  const passes = (frame: Buffer): boolean => isHeaderSigned(frame, 0, frame.length, 'shop', key)
  const frameOf = (ext: Record<string, string>): Buffer =>
    encodeCommand({
      ...signed({ code: 11, ext, version: 493 }, credentials),
      opaque: 1,
      version: 1,
    })
  await fc.assert(
    fc.property(fc.dictionary(plain, plain, { maxKeys: 30 }), (ext) => passes(frameOf(ext))),
    { seed: 1, numRuns: 500 },
  )
  const text = fc.oneof({ weight: 20, arbitrary: plain }, odd)
  const change = fc.option(fc.tuple(fc.nat(), fc.nat(255)), { freq: 3 })
  await fc.assert(
    fc.property(fc.dictionary(text, text, { maxKeys: 5 }), change, (ext, changed) => {
      const frame = frameOf(ext)
      const [start, end] = [frame.indexOf('"extFields":{') + 13, frame.lastIndexOf('},"flag"')]
      // The scanners reject control characters.
      if (changed) frame[start + (changed[0] % (end - start))] = Math.max(0x20, changed[1])
      if (!passes(frame)) return
      const command = decodeCommand(frame)
      assert.equal(command.ext.AccessKey, 'shop')
      assert.ok(isSignedWith(credentials.secretKey, command))
    }),
    { seed: 2, numRuns: 3_000 },
  )
})

test('no letter of a signature can be replaced', () => {
  const request = signed({ code: 11, ext: { topic: 'T' } }, { accessKey: 'u', secretKey: 's' })
  const frame = encodeCommand({ ...request, opaque: 1 })
  const [key, start] = [new SigningKey('s'), frame.indexOf(request.ext.Signature)]
  for (let at = start; at < start + 28; at++) {
    for (let byte = 0; byte < 256; byte++) {
      const changed = Buffer.from(frame).fill(byte, at, at + 1)
      assert.equal(isHeaderSigned(changed, 0, frame.length, 'u', key), byte === frame[at])
    }
  }
})
