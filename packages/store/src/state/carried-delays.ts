/**
 * A delayed message that retention would delete is carried forward as a timer message. The copy
 * names its original in a property, so one log entry holds the message and its level's progress.
 * Invariant: no client can write such a copy, because a delay level takes precedence over a time.
 */
import { PropertyName, type StoredMessage } from '@ringledger/protocol'
import { levelOfMark } from './delay-levels.ts'
import { isWaitingMark } from './timer-marks.ts'

/** The original's mark (`delay-levels.ts`). */
export const CARRIED_DELAY = '__CARRIED_DELAY'

/** For a message with the mark of a pending timer: its original's mark, or 0 if it has none. */
export function carriedMarkOf(properties: Pick<ReadonlyMap<string, string>, 'get'>): number {
  const mark = Number(properties.get(CARRIED_DELAY))
  const level = levelOfMark(mark)
  return level > 0 && properties.get(PropertyName.DELAY) === String(level) ? mark : 0
}

export function isCarried({
  preparedTransactionOffset,
  properties,
}: Pick<StoredMessage, 'preparedTransactionOffset' | 'properties'>): boolean {
  return isWaitingMark(preparedTransactionOffset) && carriedMarkOf(properties) > 0
}
