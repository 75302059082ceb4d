/**
 * Retries and verifies requests above `ObjectStore`, so that every store and the simulation share
 * the rules. Invariant: an upload or a deletion counts once it is confirmed, or was read back.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { type ObjectStore, ObjectStoreError } from './object-store.ts'

const PAUSES_MS: readonly number[] = [100, 400, 1_600]
/** Objects are uploaded in parallel, so deleting them one by one could fall behind. */
const PARALLEL_DELETES = 8

export type OnFailure = (error: ObjectStoreError) => void

export interface Remover {
  readonly store: ObjectStore
  readonly onFailure: OnFailure
  hasEnded(): boolean
}

/** `onFailure` is called for every failed attempt. */
export async function retried<Result>(
  request: () => Promise<Result>,
  onFailure?: OnFailure,
  pausesMs: readonly number[] = PAUSES_MS,
): Promise<Result> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      onFailure?.(error)
      const pauseMs = pausesMs[attempt]
      if (error.isPermanent || pauseMs === undefined) throw error
      if (pauseMs > 0) await pause(pauseMs)
    }
  }
}

/** `crc`: as for `put`. */
export function upload(
  store: ObjectStore,
  key: string,
  bytes: Buffer,
  onFailure?: OnFailure,
  crc?: number,
): Promise<void> {
  return retried(async () => {
    if (await store.put(key, bytes, crc)) return
    const stored = await store.get(key, { offset: 0, sizeBytes: bytes.length }).catch(asFailure)
    if (!(stored instanceof ObjectStoreError) && stored.equals(bytes)) return
    const found = stored instanceof ObjectStoreError ? stored.message : 'the object differs'
    throw unconfirmed(`PUT ${store.location}/${key}`, found)
  }, onFailure)
}

export function remove(store: ObjectStore, key: string, onFailure?: OnFailure): Promise<void> {
  return retried(async () => {
    if (await store.delete(key)) return
    const stored = await store.get(key, { offset: 0, sizeBytes: 1 }).catch(asFailure)
    if (stored instanceof ObjectStoreError && stored.code === 'missing') return
    const found = stored instanceof ObjectStoreError ? stored.message : 'the object still exists'
    throw unconfirmed(`DELETE ${store.location}/${key}`, found)
  }, onFailure)
}

/** Deletes in no particular order. No request is in flight once it has returned or thrown. */
export async function removeAll(
  { store, onFailure, hasEnded }: Remover,
  keys: readonly string[],
): Promise<void> {
  for (let at = 0; at < keys.length && !hasEnded(); at += PARALLEL_DELETES) {
    const batch = keys.slice(at, at + PARALLEL_DELETES)
    for (const result of await Promise.allSettled(
      batch.map((key) => remove(store, key, onFailure)),
    )) {
      if (result.status === 'rejected') throw result.reason
    }
  }
}

function asFailure(error: unknown): ObjectStoreError {
  if (error instanceof ObjectStoreError) return error
  throw error
}

function unconfirmed(request: string, found: string): ObjectStoreError {
  return new ObjectStoreError('other', request, `the response does not confirm it, and ${found}`)
}

/** The names in `directory`, from the page `next` on. */
export async function listAll(
  store: ObjectStore,
  directory: string,
  onFailure?: OnFailure,
  next?: string,
): Promise<string[]> {
  const names: string[] = []
  do {
    const page = await retried(() => store.list(directory, next), onFailure)
    for (const name of page.names) names.push(name)
    next = page.next
  } while (next !== undefined)
  return names
}
