/** Reads one entry from a broker group's backup, for a repair. Invariant: a failure is no absence. */
import { checkEntry } from '@ringledger/protocol'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { listAll, retried } from '../objects/retries.ts'
import { LOG_DIRECTORY, type LogObject, logKey, logObjectsOf } from './keys.ts'

export interface EntrySearch {
  readonly groupId: string
  readonly position: number
  readonly endPosition: number
}

export interface FoundEntry {
  readonly bytes?: Uint8Array
  /** Without `bytes`: why the bucket may have the entry anyway; empty if it does not have it. */
  readonly problem: string
}

export async function findEntry(store: ObjectStore, search: EntrySearch): Promise<FoundEntry> {
  let problem = ''
  const onFailure = (error: unknown): undefined => {
    if (!(error instanceof ObjectStoreError)) throw error
    problem = error.message
  }
  const names = await listAll(store, `${search.groupId}/${LOG_DIRECTORY}`).catch(onFailure)
  for (const object of logObjectsOf(names ?? [])) {
    if (object.from > search.position || object.to < search.endPosition) continue
    const bytes = await retried(() => readEntry(store, object, search)).catch(onFailure)
    if (bytes !== undefined) return { bytes, problem: '' }
  }
  return { problem }
}

async function readEntry(
  store: ObjectStore,
  object: LogObject,
  { groupId, position, endPosition }: EntrySearch,
): Promise<Buffer> {
  const key = `${groupId}/${logKey(object)}`
  const sizeBytes = endPosition - position
  const bytes = await store.get(key, { offset: position - object.from, sizeBytes })
  const view = new DataView(bytes.buffer, bytes.byteOffset, sizeBytes)
  const found = checkEntry(bytes, view, 0, sizeBytes, { position })
  if (found === 'ok' || found === 'legacy') return bytes
  throw new ObjectStoreError(
    'corrupt',
    `GET ${store.location}/${key}`,
    `the entry is corrupt there too (${found})`,
  )
}
