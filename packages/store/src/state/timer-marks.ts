/**
 * Marks of timer messages. They are stored in the prepared transaction offset, which is 0 in other
 * non-transactional messages, cannot be set by clients, and is ignored by consumers.
 * A mark flags the message as pending in the timer topic, identifies the timer message
 * that it completes, or both. So one log entry holds a delivered message and the timer's progress.
 * Marks of delay levels (`delay-levels.ts`) are larger than all of these.
 */

/** Only messages with this mark are pending; those that Apache wrote to the topic are not. */
const WAITS = 2 ** 43
const END = 2 * WAITS

/**
 * `doneOffset`: the offset in the timer topic's queue of the message that this one delivers,
 * replaces or cancels; -1 for none.
 */
export function timerMark(waits: boolean, doneOffset: number): number {
  return (waits ? WAITS : 0) + doneOffset + 1
}

/**
 * Marks a message that is also in light queues and has no other mark. Clients cannot set it, so it
 * proves that the broker assigned the message's light queue offsets.
 */
export const LIGHT_MARK = -1

export function isWaitingMark(mark: number): boolean {
  return mark >= WAITS && mark < END
}

/** The queue offset of the timer message that is done; -1 when the mark names none. */
export function doneOffsetOfMark(mark: number): number {
  return mark > 0 && mark < END ? (mark % WAITS) - 1 : -1
}
