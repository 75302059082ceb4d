import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Codec } from './codec.ts'

const codec = new Codec({
  Name: { text: [2, 'string'] },
  All: {
    id: [1, 'int'],
    name: [2, 'Name'],
    others: [3, 'Name', 'repeated'],
    waitMs: [4, 'time', 'optional'],
    isOn: [5, 'bool'],
    factor: [6, 'float'],
    body: [7, 'bytes'],
  },
})

test('a message is read as it was written', () => {
  const message = {
    id: -1,
    name: { text: 'größe' },
    others: [{ text: 'a' }, { text: 'b' }],
    waitMs: 1_500,
    isOn: true,
    factor: 1.5,
    body: Buffer.of(1, 2),
  }
  assert.deepEqual(codec.decode('All', codec.encode('All', message)), message)
  assert.equal(
    codec.encode('All', { id: 150, name: { text: 'a' } }).toString('hex'),
    '0896011203120161',
  )
})

test('absent fields are empty unless they are optional, and unknown ones are skipped', () => {
  assert.deepEqual(codec.decode('All', Buffer.of(0x78, 1)), {
    id: 0,
    name: { text: '' },
    others: [],
    waitMs: undefined,
    isOn: false,
    factor: 0,
    body: Buffer.alloc(0),
  })
})

test('truncated messages and those with too many fields are rejected', () => {
  const many = Buffer.alloc(400_000, Buffer.of(0x1a, 0))
  for (const bytes of [Buffer.of(0x12, 5, 1), many]) {
    assert.throws(() => codec.decode('All', bytes), { code: 'BAD_REQUEST' })
  }
})
