/**
 * How long the messages of one queue have waited: since their store time, but at least since this
 * replica first saw them, on the monotonic clock. The store time alone is not enough, because the
 * wall clock may have been set back since, or the leader that wrote it was ahead. Invariant: a wall
 * clock that goes back neither makes a message look older than it is, nor stops it from aging.
 */
import type { Clock } from '@ringledger/base'

/** A message whose sighting was evicted uses a later one, and only waits longer. */
const MAX_SIGHTINGS = 1_024

/** All messages below `endOffset` existed at the monotonic time `atMs`. */
interface Sighting {
  readonly endOffset: number
  readonly atMs: number
}

export class MessageAges {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #sightings: Sighting[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `endOffset` is the offset after the newest message of the queue. */
  ageMs(queueOffset: number, storeTimestampMs: number, endOffset: number): number {
    const sightings = this.#sightings
    const nowMs = this.#clock.monotonicMs()
    let first = sightings.length
    while (first > 0 && queueOffset < (sightings[first - 1] as Sighting).endOffset) first -= 1
    const seenAtMs = sightings[first]?.atMs ?? nowMs
    if (first === sightings.length) {
      if (sightings.length >= MAX_SIGHTINGS) sightings.shift()
      sightings.push({ endOffset, atMs: nowMs })
    }
    return Math.max(this.#clock.wallMs() - storeTimestampMs, nowMs - seenAtMs)
  }
}
