/**
 * Finds the end of a backup without listing all of it, where the service allows that. Invariant:
 * the order of a listing is observed, never assumed.
 */
import type { ObjectStore } from '../objects/object-store.ts'
import { type OnFailure, retried } from '../objects/retries.ts'
import { type LogObject, logObjectsOf } from './keys.ts'

/** A service that sorts nothing would hardly list so many in order. It usually lists 1,000. */
const MIN_ORDERED = 8

export function newestFirst(objects: readonly LogObject[]): LogObject[] {
  return objects.toSorted((one, other) => other.to - one.to)
}

/** The newest first. `next` continues the listing of `directory`; undefined if these are all. */
export async function listNewest(
  store: ObjectStore,
  directory: string,
  onFailure?: OnFailure,
): Promise<{ newest: LogObject[]; next: string | undefined }> {
  const objects: LogObject[] = []
  let isOrdered = true
  let next: string | undefined
  do {
    const page = await retried(() => store.list(directory, next), onFailure)
    for (const object of logObjectsOf(page.names)) {
      isOrdered &&= object.to <= (objects.at(-1) ?? object).to
      objects.push(object)
    }
    next = page.next
  } while (next !== undefined && !(isOrdered && objects.length >= MIN_ORDERED))
  return { newest: newestFirst(objects), next }
}
