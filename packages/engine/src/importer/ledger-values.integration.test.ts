import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openLedger } from '../index.ts'
import { codecOf } from './ledger-values.ts'

async function valuesOf(entries: AsyncIterable<{ value: unknown }>): Promise<unknown[]> {
  const found: unknown[] = []
  for await (const { value } of entries) found.push(value)
  return found
}

test('with an encoding, entries are what the program appended', async () => {
  const orders = [{ id: 1 }, { id: 2, items: ['ä'] }, null]
  await using ledger = await openLedger({ directory: ':memory:', valueEncoding: 'json' })
  const { index } = await ledger.append(orders[0])
  await ledger.appendBatch(orders.slice(1))
  const { count } = await ledger.appendAll(orders)
  assert.equal(count, 3)
  assert.deepEqual(await valuesOf(ledger.read({ index: 0 })), [...orders, ...orders])
  assert.deepEqual((await ledger.get(index))?.value, orders[0])
  await assert.rejects(ledger.append(undefined), { code: 'BAD_REQUEST', message: /no JSON/ })
})

test('msgpack keeps bytes, dates and 64-bit integers, also in concurrent appends', async () => {
  await using ledger = await openLedger({ directory: ':memory:', valueEncoding: 'msgpack' })
  const orders = Array.from({ length: 50 }, (_, id) => {
    return { id: 2n ** 60n + BigInt(id), at: new Date(id), photo: Buffer.alloc(id * 100, id) }
  })
  await Promise.all(orders.map((order) => ledger.append(order)))
  await ledger.appendBatch([...orders, null])
  assert.deepEqual(await valuesOf(ledger.read({ index: 0 })), [...orders, ...orders, null])
  for (const value of [{ run() {} }, [new Map()], new Float64Array(1), Symbol(), 2n ** 64n]) {
    await assert.rejects(ledger.append(value), { code: 'BAD_REQUEST' })
  }
})

test('msgpack entries are standard MessagePack, and other bytes are rejected', () => {
  const { encode, decode } = codecOf('msgpack')
  const body = Buffer.from(encode({ a: [1, undefined] }))
  assert.equal(body.toString('hex'), '81a1619201c0')
  assert.deepEqual(decode(body), { a: [1, null] })
  assert.equal('dataView' in body, false)
  assert.throws(() => decode(body.subarray(0, -1)))
  assert.throws(() => decode(Buffer.from('{"a":1}')))
})

test('strings and codecs of the program are encodings, too; others are rejected', async () => {
  const directory = ':memory:'
  await using texts = await openLedger({ directory, valueEncoding: 'utf8' })
  await texts.append('héllo')
  assert.deepEqual(await valuesOf(texts.read({ index: 0 })), ['héllo'])
  const wrong = { message: /must be a string, not a number/ }
  await assert.rejects(texts.append(5 as unknown as string), wrong)
  const codec = {
    encode: (value: number) => Buffer.alloc(value),
    decode: (body: Buffer) => body.length,
  }
  await using lengths = await openLedger({ directory, valueEncoding: codec })
  await lengths.append(7)
  assert.deepEqual(await valuesOf(lengths.read({ index: 0 })), [7])
  const rejected = openLedger({ directory, valueEncoding: 'xml' as 'utf8' })
  await assert.rejects(rejected, { code: 'BAD_CONFIG', message: /'json', 'msgpack' or/ })
})

test('metrics read the current values', async () => {
  await using ledger = await openLedger({ directory: ':memory:' })
  const read = (name: string) =>
    ledger
      .metrics()
      .find((one) => one.name === name)
      ?.read()
  const { index } = await ledger.append(Buffer.from('one'))
  assert.equal(read('ringledger_committed_index'), index)
  assert.deepEqual([read('ringledger_is_leader'), read('ringledger_disk_ok')], [1, 1])
})
