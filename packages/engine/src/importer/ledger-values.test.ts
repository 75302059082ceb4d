import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openLedger } from '../index.ts'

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

test('strings and codecs of the program are encodings, too; others are refused', async () => {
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
  await assert.rejects(rejected, { code: 'BAD_CONFIG', message: /'utf8', 'json' or/ })
})

test('metrics read the present figures', async () => {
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
