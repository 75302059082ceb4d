/**
 * Apache's broker keeps its pop records as timer messages, so one scan migrates timers and pops.
 * This is what that scan needs of POP.
 */

import type { MessageView } from '@ringledger/protocol'
import { PropertyName, type StoredMessage } from '@ringledger/protocol'

/** Its offset in a revive queue is that of the last record that is finished. */
export const REVIVE_GROUP = 'CID_RMQ_SYS_REVIVE_GROUP'

/** The queue offsets [from, end) of a revive queue. */
export type ReviveRange = readonly [topic: string, queueId: number, from: number, end: number]

export interface MigratedPops {
  /** The queue that `writeSome` writes to. */
  readonly ownQueue: readonly [topic: string, queueId: number]
  /** `writeSome` must be called before further messages are taken. */
  readonly isFull: boolean
  readonly isEmpty: boolean
  /** Unacknowledged messages that were found so far. */
  readonly openCount: number
  /** The records that Apache's broker had not finished, until this broker moves the offsets. */
  unrevived(): ReviveRange[]
  /** Takes a message of a revive queue or of the timer topic. False: it is not about a pop. */
  take(message: StoredMessage): boolean
  /** Takes a message of `ownQueue`, which an earlier leader may have migrated. */
  takeOwn(message: StoredMessage): void
  /**
   * Writes the oldest pops as checkpoints. `onDone` may be called at once. False: nothing can be
   * written yet, and it is not called.
   * @throws CorruptLogError
   */
  writeSome(onDone: (ok: boolean) => void): boolean
}

/**
 * Only the migration reads a revive record of Apache's, because it needs the acknowledgements too.
 * This broker's records have no key, and those that its timer delivered have a mark.
 */
export function isApacheRecord({
  properties,
  preparedTransactionOffset,
}: Pick<MessageView, 'properties' | 'preparedTransactionOffset'>): boolean {
  return properties.has(PropertyName.UNIQ_KEY) && preparedTransactionOffset === 0
}
