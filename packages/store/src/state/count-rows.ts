/**
 * The counts of the messages that a consumer group missed. They are rows of the consumer offset
 * table, with queue ids that no topic can have, so every release replicates and saves them, and
 * deletes them with the offsets. Invariant: a row holds a total, so replaying it changes nothing.
 */

const ROW_STEP = 1_000_000

/** A row's id is its queue's id plus one of these. */
export const CountRow = {
  EXPIRED: 1_000_000,
  SKIPPED: 2_000_000,
  /** The two counts cover the queue below this offset. Dropped when the consumer offset is there. */
  COUNTED_TO: 3_000_000,
  /** Messages that were deleted between a pop and their acknowledgement or redelivery. */
  EXPIRED_POPS: 4_000_000,
  /** That count covers the queue below this offset. */
  POPS_COUNTED_TO: 5_000_000,
  /** Of the whole topic: messages that none of its queues shows, such as those of deleted ones. */
  OTHER_EXPIRED: 6_000_000,
  OTHER_SKIPPED: 7_000_000,
  /** No count: the offset of a reset that no commit has followed. The table keeps it itself. */
  RESET_TO: 8_000_000,
} as const

export function isCountRow(queueId: number): boolean {
  return queueId >= ROW_STEP
}
