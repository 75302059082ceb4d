/**
 * The known corrupt entries (holes) of this log. Invariant: the resume mark stays before the holes
 * that recovery found, so that the next start finds them again.
 */
import { type ChainEnd, UNKNOWN_CHAIN } from '@ringledger/protocol'
import { type Hole, soundPositionOf } from '../files/recovered.ts'

/** No more holes than this are recorded. Once they are repaired, a scrub will find the others. */
const MAX_HOLES = 1024

export class HoleList {
  readonly #holes: Map<number, Hole> = new Map()
  #markHeldAt: ChainEnd | undefined

  /** `sound` is the end of the last entry before the first hole that recovery has found. */
  constructor(found: readonly Hole[] = [], sound?: ChainEnd) {
    for (const hole of found) this.#holes.set(hole.position, hole)
    if (found.length > 0) this.#markHeldAt = sound
  }

  /** The upper bound of the resume mark; undefined if there is none. */
  get markHeldAt(): ChainEnd | undefined {
    return this.#markHeldAt
  }

  /** The end of the last entry before the first hole; Infinity if there is no hole. */
  get soundPosition(): number {
    return soundPositionOf(this.#holes.values())
  }

  /** The positions at which the holes start. */
  get positions(): readonly number[] {
    return [...this.#holes.keys()]
  }

  get count(): number {
    return this.#holes.size
  }

  at(position: number): Hole | undefined {
    return this.#holes.get(position)
  }

  /** The end of the log after a truncation directly after a hole that ends at `position`. */
  endingAt(position: number): ChainEnd | undefined {
    for (const { endPosition, index, term } of this.#holes.values()) {
      if (endPosition === position) return { position, index, term, chainCrc: UNKNOWN_CHAIN }
    }
    return undefined
  }

  /** Returns false if the hole is already known, or if there are too many. */
  add(hole: Hole): boolean {
    if (this.#holes.has(hole.position) || this.#holes.size >= MAX_HOLES) return false
    this.#holes.set(hole.position, hole)
    return true
  }

  remove(position: number): void {
    this.#holes.delete(position)
    const held = this.#markHeldAt
    if (held === undefined) return
    for (const at of this.#holes.keys()) if (at >= held.position) return
    this.#markHeldAt = undefined
  }

  /** The log was truncated at `cutAt`, or now starts at `first`. */
  forget(cutAt: number, first = 0): void {
    for (const at of [...this.#holes.keys()]) if (at >= cutAt || at < first) this.remove(at)
  }
}
