/** Tries every operation that a history needs, on an object that nothing else uses. */
import { type ObjectStore, ObjectStoreError } from './object-store.ts'
import { remove, retried, upload } from './retries.ts'

const CONTENT = Buffer.from(
  'RingLedger has tested its access with this object. It may be deleted.\n',
)

/** Resolves with the first failure, or with ''. Broker groups that share a prefix differ in name. */
export async function probeBucket(store: ObjectStore, brokerName: string): Promise<string> {
  const key = `probe-${encodeURIComponent(brokerName)}`
  try {
    // An object from an earlier probe would confirm a write that has had no effect.
    await remove(store, key)
    await upload(store, key, CONTENT)
    await retried(async () => {
      if (CONTENT.equals(await store.get(key, { offset: 0, sizeBytes: CONTENT.length }))) return
      const cause = 'the object differs from its upload'
      throw new ObjectStoreError('corrupt', `GET ${store.location}/${key}`, cause)
    })
    await remove(store, key)
    return ''
  } catch (error) {
    if (!(error instanceof ObjectStoreError)) throw error
    return error.message
  }
}
