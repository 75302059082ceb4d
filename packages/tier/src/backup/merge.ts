/**
 * Bounds the number of objects of a quiet broker group, which uploads a small one per interval:
 * the leader uploads their bytes again as one, and deletes them later. Invariant: an object is
 * deleted only while a larger one has all of its bytes.
 */
import { chainFrom } from './catalog.ts'
import { type LogObject, logKey } from './keys.ts'

/** Larger objects are few, because retention soon deletes a log that grows this fast. */
const SMALL_BYTES: number = 1024 ** 2
const MIN_MERGED = 64
/** A listing that began before the upload of the large object must still find the small ones. */
const REPLACED_MS = 1_800_000

/** The runs of small objects from `firstPosition` on, in the log that follows it without a gap. */
export function mergeableRuns(
  objects: readonly LogObject[],
  firstPosition: number,
): { from: number; to: number }[] {
  const runs: LogObject[][] = [[]]
  let storedMs = 0
  for (const object of chainFrom(firstPosition, objects)) {
    // A restore to a time finds a backward step of the clock by the times in the keys.
    const isMergeable = object.to - object.from < SMALL_BYTES && object.storedMs >= storedMs
    if (isMergeable && object.from >= firstPosition) runs.at(-1)?.push(object)
    else runs.push([])
    storedMs = object.storedMs
  }
  return runs
    .filter((run) => run.length >= MIN_MERGED)
    .map((run) => ({ from: run[0]!.from, to: run.at(-1)!.to }))
}

/** Since when a leader has known the objects that contain others, in monotonic time. */
export class Replacements {
  #sinceMs = new Map<string, number>()

  add(object: LogObject, nowMs: number): void {
    this.#sinceMs.set(logKey(object), nowMs)
  }

  /** Call it with each listing. Returns the keys that can be deleted. */
  replacedIn(objects: readonly LogObject[], nowMs: number): string[] {
    const known = this.#sinceMs
    this.#sinceMs = new Map()
    const keys: string[] = []
    let outer: LogObject | undefined
    for (const object of objects.toSorted(
      (one, other) => one.from - other.from || other.to - one.to,
    )) {
      if (outer === undefined || object.to > outer.to) outer = object
      else {
        const sinceMs = known.get(logKey(outer)) ?? nowMs
        this.add(outer, sinceMs)
        // With equal positions, two leaders might each delete the other one.
        const isSmaller = object.to - object.from < outer.to - outer.from
        if (isSmaller && nowMs - sinceMs >= REPLACED_MS) keys.push(logKey(object))
      }
    }
    return keys
  }
}
