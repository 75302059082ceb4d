import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { Encoding, proto } from '@ringledger/grpc'
import * as fc from 'fast-check'
import { readMessage } from '../../../broker/src/shared/grpc/sent-messages.ts'
import { isXmlText } from '../wire/query.ts'
import { bodyOf, contentOf, digestOf, md5, propertiesOf, uuidOf } from './messages.ts'
import { handleOf, readHandle } from './receipts.ts'

const transported = (message) => proto.decode('Message', proto.encode('Message', message))
const text = (StringValue, DataType = 'String') => ({ DataType, StringValue })

test('the brokers accept any valid attributes, which return as they were sent', async () => {
  const name = fc.constantFrom(
    'a',
    'TAGS',
    'KEYS',
    'DELAY',
    '__SQS',
    '__proto__',
    'ringledger.encoding',
  )
  const string = fc.string({
    unit: fc.constantFrom(...'a |\n\t\u007f"\\ü😀'),
    minLength: 1,
    maxLength: 4,
  })
  const value = fc.oneof(
    fc.tuple(string, fc.constantFrom('String', 'String.x')).map((parts) => text(...parts)),
    fc.constantFrom(text('1e3', 'Number'), { DataType: 'Binary', BinaryValue: 'AAE=' }),
  )
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(name, value)),
      fc.option(string, { nil: undefined }),
      (entries, traceHeader) => {
        const { userProperties, ...labels } = propertiesOf(new Map(entries), { traceHeader })
        const message = transported({
          userProperties,
          systemProperties: { ...labels, messageId: 'id' },
        })
        readMessage(message)
        const content = contentOf(message)
        assert.deepEqual([content.attributes, content.traceHeader], [new Map(entries), traceHeader])
      },
    ),
    { numRuns: 500 },
  )
})

test("whatever another producer stores can be returned, even in the gateway's own property", async () => {
  const odd = fc.oneof(
    fc.constantFrom('String', 'Binary', 'AA==', '\u0000', ''),
    fc.jsonValue({ maxDepth: 1 }),
  )
  const attribute = fc.tuple(
    odd,
    fc.record({ DataType: odd, StringValue: odd, BinaryValue: odd }, { requiredKeys: [] }),
  )
  const members = {
    attributes: fc.oneof(odd, fc.array(attribute, { maxLength: 1 })),
    traceHeader: odd,
    earlierReceives: odd,
  }
  await fc.assert(
    fc.property(fc.oneof(odd, fc.record(members, { requiredKeys: [] })), (extra) => {
      const userProperties = [
        { name: '__SQS', value: JSON.stringify(extra) },
        { name: '\u0003', value: '\u0004' },
      ]
      const {
        attributes,
        traceHeader = '',
        earlierReceives = 0,
      } = contentOf(transported({ userProperties }))
      const texts = [
        traceHeader,
        ...attributes.keys(),
        ...attributes.values().flatMap(Object.values),
      ]
      assert.ok(texts.every(isXmlText) && Number.isInteger(earlierReceives) && digestOf(attributes))
    }),
    { numRuns: 1_000 },
  )
})

test('a compressed body is inflated up to a limit, and a body that is not text is marked', () => {
  const read = (body, bodyEncoding) => {
    const attributes = new Map()
    const text = bodyOf(transported({ body, systemProperties: { bodyEncoding } }), attributes)
    return [text, attributes.get('ringledger.encoding')?.StringValue]
  }
  const large = gzipSync(Buffer.alloc(9 * 1024 * 1024))
  assert.deepEqual(read(gzipSync('ü'), Encoding.GZIP), ['ü', undefined])
  assert.deepEqual(read(large, Encoding.GZIP), [large.toString('base64'), 'compressed+base64'])
  assert.deepEqual(read(Buffer.of(1), Encoding.IDENTITY), ['AQ==', 'base64'])
})

test('digests and ids have the forms that SDKs check', () => {
  const parts = ['a', 'Number', '1'].map((one) => `\0\0\0${String.fromCharCode(one.length)}${one}`)
  const bytes = `${parts[0]}${parts[1]}\u0001${parts[2]}`
  assert.equal(digestOf(new Map([['a', text('1', 'Number')]])), md5(bytes))
  assert.equal(uuidOf('0123456789ABCDEF0123456789ABCDEF'), '01234567-89ab-cdef-0123-456789abcdef')
  assert.match(uuidOf('short'), /^[0-9a-f-]{36}$/)
})

test('a receipt handle is valid only for its queue', () => {
  const handle = handleOf({ name: 'jobs' }, '0 1799103122197 30000 0 0 broker-a 0 0 6347')
  assert.equal(readHandle(handle, { name: 'jobs' }).brokerName, 'broker-a')
  for (const [one, name] of [
    [handle, 'mobs'],
    [`${handle}!`, 'jobs'],
    [handle.slice(0, -8), 'jobs'],
    ['', 'jobs'],
  ]) {
    assert.throws(() => readHandle(one, { name }), { type: 'ReceiptHandleIsInvalid' })
  }
})
