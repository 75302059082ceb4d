/**
 * Delay levels: the delay of each level, and the mark that a delivered delayed message carries. The
 * mark encodes the level and the source queue offset, so that one log entry holds both the message
 * and the progress. It is stored in the prepared transaction offset, which is 0 in other
 * non-transactional messages, cannot be set by clients, and is ignored by consumers.
 */

import { LedgerError } from '@ringledger/base'
import { UNIT_MS } from '@ringledger/protocol'

/** 2^44 queue offsets times 2^9 levels: a mark is an exact number below 2^53. */
const LEVEL_STEP = 2 ** 44
export const MAX_LEVELS = 511

/**
 * The delay of each level in ms, level 1 first. Throws BAD_CONFIG unless the text has the form
 * `<number><s|m|h|d> …`.
 */
export function parseDelayLevels(text: string): number[] {
  const parts = text.trim().split(/\s+/)
  if (parts.length > MAX_LEVELS) {
    throw new LedgerError('BAD_CONFIG', `messageDelayLevel has more than ${MAX_LEVELS} levels`)
  }
  return parts.map((part) => {
    const unitMs = UNIT_MS[part.slice(-1)]
    const count = part.slice(0, -1)
    if (unitMs === undefined || !/^\d{1,9}$/.test(count)) {
      throw new LedgerError('BAD_CONFIG', `messageDelayLevel: "${part}" is not a delay such as 10s`)
    }
    return Number(count) * unitMs
  })
}

/** Apache's 18 levels. */
export const DEFAULT_DELAY_LEVELS_MS: readonly number[] = parseDelayLevels(
  '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h',
)

/** `level` counts from 1, so that a mark is never 0. */
export function delayMark(level: number, queueOffset: number): number {
  return level * LEVEL_STEP + queueOffset
}

/** 0 when the number is no mark. */
export function levelOfMark(mark: number): number {
  return mark >= LEVEL_STEP && Number.isSafeInteger(mark) ? Math.floor(mark / LEVEL_STEP) : 0
}

export function queueOffsetOfMark(mark: number): number {
  return mark % LEVEL_STEP
}
