/**
 * The counts of the messages that a consumer group missed. They are rows of the consumer offset
 * table, with queue ids that no topic can have, so every release replicates and saves them, and
 * deletes them with the offsets. Invariant: a row holds a total, so replaying it changes nothing.
 */

const ROW_STEP = 1_000_000

/** A row's id is its queue's id plus one of these. They are stored, so none may change. */
const FIRST_ROW_IDS = {
  expired: 1_000_000,
  skipped: 2_000_000,
  /** The two counts cover the queue below this offset. Dropped when the consumer offset is there. */
  countedTo: 3_000_000,
  /** Messages that were deleted between a pop and their acknowledgement or redelivery. */
  expiredPops: 4_000_000,
  /** That count covers the queue below this offset. */
  popsCountedTo: 5_000_000,
  /** Of the whole topic: messages that none of its queues shows, such as those of deleted ones. */
  otherExpired: 6_000_000,
  otherSkipped: 7_000_000,
  /** No count: the offset of a reset that no commit has followed. The table keeps it itself. */
  resetTo: 8_000_000,
  /** The consumer group's filter has rejected all messages from its consumer offset up to here. */
  filteredTo: 9_000_000,
  /** Up to here, a broadcasting consumer's file may have an offset from before a restore. */
  staleTo: 10_000_000,
  /** The log positions at which a lane opened and closed, by span instead of by queue. */
  spanFrom: 11_000_000,
  spanTo: 12_000_000,
  /** Of the whole topic: a hash of the consumers' filter, or that they have several. */
  filterMark: 13_000_000,
} as const

type RowKind = keyof typeof FIRST_ROW_IDS
export type CountKind = Exclude<RowKind, 'resetTo' | 'spanFrom' | 'spanTo'>

/** A count of a whole topic has the queue id 0. */
export type Count = readonly [kind: CountKind, queueId: number, value: number]

/** The queue id under which records and files store the row. */
export function countRowId(kind: RowKind, queueId: number): number {
  return FIRST_ROW_IDS[kind] + queueId
}

export function isCountRow(queueId: number): boolean {
  return queueId >= ROW_STEP
}

export function isStaleRow(queueId: number): boolean {
  return queueId - (queueId % ROW_STEP) === FIRST_ROW_IDS.staleTo
}
