import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LruCache } from './lru-cache.ts'

test('the least recently used results are dropped to stay within the limit', () => {
  const dropped = []
  const cache = new LruCache(4_000, (value) => dropped.push(value))
  for (const key of ['a', 'b', 'c']) cache.set(key, key, 1_000)
  cache.get('a')
  cache.set('d', 'd', 1_000)
  assert.deepEqual([dropped, [...cache.values()]], [['b'], ['c', 'a', 'd']])
  assert.ok(cache.usedBytes <= 4_000)
  cache.set('large', 'large', 5_000)
  assert.deepEqual([...cache.values()], ['large'])
  cache.clear()
  assert.equal(cache.usedBytes, 0)
})
