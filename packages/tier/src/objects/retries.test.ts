import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ObjectStoreError } from './object-store.ts'
import { FakeObjectStore } from './object-store-fake.ts'
import { removeAll } from './retries.ts'

function slowStore(count) {
  const keys = Array.from({ length: count }, (_, index) => `k${index}`)
  const store = new FakeObjectStore({ objects: new Map(keys.map((key) => [key, Buffer.alloc(1)])) })
  const inFlight = { now: 0, most: 0 }
  store.delete = async (key) => {
    if (key === store.denied) throw new ObjectStoreError('denied', 'delete', 'denied')
    inFlight.most = Math.max(inFlight.most, ++inFlight.now)
    await new Promise(setImmediate)
    inFlight.now--
    return store.objects.delete(key)
  }
  return { store, keys, inFlight }
}

test('deletions run in parallel, up to a limit', async () => {
  const { store, keys, inFlight } = slowStore(30)
  await removeAll({ store, onFailure() {}, hasEnded: () => false }, keys)
  assert.deepEqual([store.objects.size, inFlight.most], [0, 8])
})

test('deletions stop at a failure and at the end of the term, with none in flight', async () => {
  const { store, keys, inFlight } = slowStore(30)
  await removeAll({ store, onFailure() {}, hasEnded: () => store.objects.size < 30 }, keys)
  assert.equal(store.objects.size, 22)
  store.denied = 'k8'
  const remover = { store, onFailure() {}, hasEnded: () => false }
  await assert.rejects(removeAll(remover, keys.slice(8)), { code: 'denied' })
  assert.deepEqual([store.objects.size, inFlight.now], [15, 0])
})
