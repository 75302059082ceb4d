/**
 * What a bucket holds of one broker group's log, as derived from keys alone. The leader and the
 * restore share it, so the leader reports exactly what a restore would find. Invariant: a start
 * counts only if the log is there without a gap until the start is complete.
 */

import { minOf } from '@ringledger/base'
import { type LogObject, logKey, type Start, startKey } from './keys.ts'

/** A part of the log without a gap. */
export type Run = Omit<LogObject, 'crc'>

export class Catalog {
  starts: Start[] = []
  /** No two of them touch. */
  #runs: Run[] = []

  /** The lowest position in any object; 0 without objects. */
  get firstPosition(): number {
    return this.#runs.length === 0 ? 0 : minOf(this.#runs.map(({ from }) => from))
  }

  add(objects: readonly LogObject[]): void {
    // In another order, there could be about as many runs as objects.
    for (const object of objects.toSorted((one, other) => one.from - other.from)) {
      let joined: Run = object
      const apart: Run[] = []
      for (const run of this.#runs) {
        if (run.to < object.from || run.from > object.to) apart.push(run)
        else {
          const { to, storedMs } = run.to > joined.to ? run : joined
          joined = { from: Math.min(run.from, joined.from), to, storedMs }
        }
      }
      this.#runs = [...apart, joined]
    }
  }

  runAt(position: number): Run | undefined {
    return this.#runs.find(({ from, to }) => from <= position && position < to)
  }

  /** The first position from `position` on that no object has. */
  endFrom(position: number): number {
    return this.runAt(position)?.to ?? position
  }

  /** The highest usable start among those from before `untilMs` and `untilPosition`. */
  newestStart(
    untilMs: number = Number.POSITIVE_INFINITY,
    untilPosition: number = Number.POSITIVE_INFINITY,
  ): Start | undefined {
    let newest: Start | undefined
    for (const start of this.starts) {
      const end = Math.min(this.endFrom(start.position), untilPosition)
      const isUsable = end >= start.completeAt && start.atMs <= untilMs
      if (isUsable && (newest === undefined || isBelow(newest, start))) newest = start
    }
    return newest
  }
}

export function isBelow(start: Start, other: Start): boolean {
  return (start.position - other.position || start.completeAt - other.completeAt) < 0
}

/**
 * The keys that no restore to `keptFromMs` or any later time needs. Garbage stays garbage, because
 * a usable start is deleted only for a higher one. So a deposed leader may delete it too.
 */
export function garbageOf(
  catalog: Catalog,
  objects: readonly LogObject[],
  keptFromMs: number,
): string[] {
  const kept = catalog.newestStart(keptFromMs)
  if (kept === undefined) return []
  return [
    ...catalog.starts.filter((start) => isBelow(start, kept)).map(startKey),
    ...objects.filter(({ to }) => to <= kept.position).map(logKey),
  ]
}

/** Objects overlap where two leaders, two attempts or a merge have uploaded the same entries. */
export function chainFrom(position: number, all: readonly LogObject[]): LogObject[] {
  const chain: LogObject[] = []
  let end = position
  for (const object of all.toSorted((one, other) => one.from - other.from || other.to - one.to)) {
    if (object.from > end) break
    if (object.to <= end) continue
    chain.push(object)
    end = object.to
  }
  return chain
}
