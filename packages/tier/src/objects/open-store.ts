/** Chooses the implementation of `ObjectStore`. Invariant: only an S3 bucket loads the AWS SDK. */
import { DirectoryStore } from './directory-store.ts'
import type { ObjectStore, ObjectStoreSettings } from './object-store.ts'
import { S3Store } from './s3-store.ts'

export async function openObjectStore(settings: ObjectStoreSettings): Promise<ObjectStore> {
  if (settings.endpoint.startsWith('file:')) return new DirectoryStore(settings)
  return new S3Store(await import('@aws-sdk/client-s3'), settings)
}
