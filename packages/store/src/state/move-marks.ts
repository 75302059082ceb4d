/**
 * Marks a copy that has replaced a pending dead letter or half message in the same queue, so that
 * retention can delete the original. Like those of `timer-marks.ts`, the mark is stored in the
 * prepared transaction offset. Invariant: it is below all other marks, so 0.7.0 ignores it.
 */
import { LIGHT_MARK } from './timer-marks.ts'

/** `firstOffset`: the queue offset at which the message was first stored. */
export function moveMark(firstOffset: number): number {
  return LIGHT_MARK - 1 - firstOffset
}

/** -1 when the mark is not that of a move. */
export function firstOffsetOfMark(mark: number): number {
  return mark < LIGHT_MARK ? LIGHT_MARK - 1 - mark : -1
}
