import assert from 'node:assert/strict'
import { test } from 'node:test'
import { QueueMap } from './queue-map.ts'

test('a queue map counts each entry once, and keeps no empty pair', () => {
  const map = new QueueMap()
  map.set('T', 'G', 0, 'old')
  map.set('T', 'G', 0, 'a')
  map.set('T', 'H', 0, 'b')
  map.set('U', 'G', 1, 'c')
  assert.deepEqual([map.size, ...map.values()], [3, 'a', 'b', 'c'])
  map.delete('T', 'G', 1)
  map.delete('T', 'G', 0)
  assert.deepEqual([map.size, map.has('T', 'G', 0), map.ofPair('T', 'G')], [2, false, undefined])
  map.deleteTopic('T')
  assert.deepEqual([map.size, map.get('T', 'H', 0), map.get('U', 'G', 1)], [1, undefined, 'c'])
})
