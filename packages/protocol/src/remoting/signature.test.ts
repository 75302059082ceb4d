import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { remotingSamples } from '../recorded-samples.ts'
import { decodeCommand, encodeCommand } from './command.ts'
import { isSignedWith, signatureOf, signed } from './signature.ts'

/** The secrets with which the recorded clients signed, by access key. */
const SECRETS: Readonly<Record<string, string>> = { myAccessKey: 'mySecretKey12', ak: 'sk' }

const recorded = remotingSamples()
  .flatMap(({ request }) => (request === undefined ? [] : [decodeCommand(request)]))
  .filter(({ ext }) => ext.AccessKey !== undefined)

test('signatures of real clients are accepted, and no others', () => {
  assert.ok(recorded.length >= 11)
  for (const request of recorded) {
    const secret = SECRETS[request.ext.AccessKey ?? ''] ?? ''
    assert.equal(isSignedWith(secret, request), true)
    assert.equal(isSignedWith(`${secret}x`, request), false)
    const body = Buffer.concat([request.body, Buffer.from('x')])
    assert.equal(isSignedWith(secret, { ...request, body }), false)
    const ext = { ...request.ext, more: '1' }
    assert.equal(isSignedWith(secret, { ...request, ext }), false)
    const { Signature: _, ...unsigned } = request.ext
    assert.equal(isSignedWith(secret, { ...request, ext: unsigned }), false)
  }
})

test('what we sign is right after it was sent, also with numbers and missing fields', () => {
  const ext = { topic: 'Thé', b: 7, B: true, none: undefined }
  const request = signed(
    { code: 10, ext, body: Buffer.from('body') },
    { accessKey: 'a', secretKey: 's' },
  )
  const received = decodeCommand(encodeCommand({ ...request, opaque: 1 }))
  assert.equal(received.ext.AccessKey, 'a')
  assert.equal(isSignedWith('s', received), true)
  assert.deepEqual(signed({ code: 10, ext }, undefined), { code: 10, ext })
})

test('up to 4.9.3 the mark of a query by unique key is not signed', () => {
  const body = Buffer.alloc(0)
  const plain = { ext: { key: 'k' }, body, version: 399 }
  const marked = { ext: { key: 'k', _UNIQUE_KEY_QUERY: 'true' }, body, version: 399 }
  assert.equal(signatureOf('s', marked), signatureOf('s', plain))
  assert.notEqual(signatureOf('s', { ...marked, version: 401 }), signatureOf('s', plain))
})

test('a signature is the HMAC-SHA1 for secrets and requests of every size', () => {
  const secrets = ['', 's', 'é'.repeat(32), `${'é'.repeat(32)}x`, 'x'.repeat(200), '\ud800']
  for (const secret of secrets) {
    for (const bodyBytes of [0, 1, 1_024, 32_698, 32_699, 32_700, 100_000]) {
      const body = Buffer.alloc(bodyBytes, 'body')
      const expected = createHmac('sha1', secret).update('Thé1').update(body).digest('base64')
      assert.equal(signatureOf(secret, { ext: { b: '1', a: 'Thé' }, body, version: 500 }), expected)
    }
  }
})
