import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEEN_KEYS_LIMIT } from './layout.ts'
import { allocateWorkMemory } from './memory.ts'
import { openWorkModule } from './module.ts'
import { SharedSeenKeys } from './seen-keys.ts'

function twoThreads() {
  const memory = allocateWorkMemory(1024)
  assert.ok(memory)
  return [0, 1].map(() => new SharedSeenKeys(openWorkModule(memory)))
}

test('a key that one thread has met is known to the other', () => {
  const [core, broker] = twoThreads()
  const hashes = [0, 1, 0x7fffffff, 12345]
  assert.deepEqual(
    hashes.map((hash) => core!.meet(hash)),
    [false, false, false, false],
  )
  assert.deepEqual(
    hashes.map((hash) => broker!.meet(hash)),
    [true, true, true, true],
  )
  assert.equal(broker!.meet(7), false)
})

test('keys that are read at a start displace no newer key, and end with the window', () => {
  const [keys] = twoThreads()
  keys.meet(3)
  keys.forget()
  assert.equal(keys.meet(3), false)
  for (let hash = 0; hash < SEEN_KEYS_LIMIT; hash++) keys.addEarlier(2 * SEEN_KEYS_LIMIT + hash)
  for (let hash = 4; hash < SEEN_KEYS_LIMIT; hash++) keys.meet(hash)
  assert.equal(keys.meet(2 * SEEN_KEYS_LIMIT), true)
  assert.equal(keys.addEarlier(0), true)
  for (const hash of [1, 2]) keys.meet(hash)
  assert.equal(keys.addEarlier(0), false)
  assert.equal(keys.meet(3), true)
})

test('a key is known until a million others came, and forgotten after two million', () => {
  const [keys] = twoThreads()
  let next = 1000
  const meetOthers = (count: number) => {
    for (let number = 0; number < count; number++) keys!.meet(next++)
  }
  keys!.meet(1)
  meetOthers(SEEN_KEYS_LIMIT)
  assert.equal(keys!.meet(1), true)
  meetOthers(2 * SEEN_KEYS_LIMIT)
  assert.equal(keys!.meet(1), false)
})
