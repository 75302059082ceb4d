/**
 * The counters with which a broker group begins. Those of an aged seed are just below 2^31 or 2^32,
 * so that a short run passes the values at which 32-bit arithmetic overflows.
 */
import { type Random, randomBetween } from '@ringledger/base'

export interface Age {
  /** Of the log's first entry. */
  readonly position: number
  readonly index: number
  /** Of the first message in each queue that the store begins with. */
  readonly queueOffset: number
  readonly uptimeMs: number
}

export const NEW: Age = { position: 0, index: 0, queueOffset: 0, uptimeMs: 0 }

export function drawAge(random: Random, segmentBytes: number): Age {
  const below = (distance: number): number => 2 ** randomBetween(random, 31, 33) - distance
  return {
    position: below(segmentBytes),
    index: below(randomBetween(random, 20, 200)),
    queueOffset: below(randomBetween(random, 1, 8)),
    uptimeMs: below(randomBetween(random, 2_000, 9_000)),
  }
}
