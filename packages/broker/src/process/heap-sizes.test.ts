import assert from 'node:assert/strict'
import { test } from 'node:test'
import { youngGenerationMibOf } from './heap-sizes.ts'

test('young generations follow the memory for clients, which network threads divide', () => {
  const sizes = (networkThreads: number) =>
    [0, 96, 128, 256, 512, 2_048].map((mib) => youngGenerationMibOf(mib * 2 ** 20, networkThreads))
  assert.deepEqual(sizes(0), [6, 6, 12, 24, 48, 48])
  assert.deepEqual(sizes(8), [6, 6, 6, 12, 24, 48])
})
