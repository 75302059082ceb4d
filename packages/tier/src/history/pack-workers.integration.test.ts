import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeMessage, messageParts } from '@ringledger/protocol'
import { FakeObjectStore } from '../objects/object-store-fake.ts'
import { packKey } from './contract.ts'
import { inlineWorkers, poolWorkers } from './pack-workers.ts'
import { BucketPacks } from './packs.ts'

async function objectsOf(workers) {
  const store = new FakeObjectStore()
  const packs = new BucketPacks({ store, workers, limits: { packsPerIndex: 2 } })
  const writers = [{ firstPack: 0, groupId: 'ab', term: 1 }]
  const bytes = Buffer.alloc(1_000)
  for (let pack = 0, number = 0; pack < 4; pack++) {
    const open = packs.open()
    for (; open.messageCount < 500; number++) {
      const place = { queueId: number % 4, queueOffset: number >> 2, physicalOffset: number * 200 }
      const properties = `KEYS\u0001k${number}`
      encodeMessage(bytes, 0, messageParts({ topic: 'T', properties, ...place }))
      open.add(7, bytes, 0)
    }
    const earlier = { classId: 0, firstPack: 0, endPack: pack, writers }
    await store.put(packKey('ab', 0, pack, 1), await packs.seal(open, earlier, [7]))
  }
  return store.objects
}

test('the packing thread writes the same packs and indexes as the simulation', async () => {
  const expected = await objectsOf(await inlineWorkers())
  assert.deepEqual(await objectsOf(await poolWorkers()), expected)
})
