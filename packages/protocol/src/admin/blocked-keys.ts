/** Order by message group (key): its attribute, and the JSON response to GET_BLOCKED_KEYS. */
import { broadcastsToReaders } from '../remoting/derived-groups.ts'

/** The consumer group attribute that says what an unacknowledged message blocks. */
export const ORDER_LEVEL = 'order.level'

export type OrderLevel = 'queue' | 'key'

/** Undefined for a consumer group that is not ordered. Broadcasting implies queue order. */
export function orderLevelOf(group?: {
  readonly consumeMessageOrderly?: boolean | undefined
  readonly attributes?: Readonly<Record<string, string>> | undefined
}): OrderLevel | undefined {
  if (group?.consumeMessageOrderly !== true) return broadcastsToReaders(group) ? 'queue' : undefined
  return group.attributes?.[ORDER_LEVEL] === 'key' ? 'key' : 'queue'
}

/** The first unacknowledged message of a key. */
export interface BlockingMessage {
  /** Empty if the message has no message group. */
  readonly key: string
  readonly offset: number
  /** Its unique key. Empty, like `key`, if the message cannot be read now. */
  readonly messageId: string
}

interface OfQueue {
  readonly group: string
  readonly topic: string
  readonly queueId: number
}

/** Its first message has failed or timed out, or has been with a consumer for over 30 s. */
export interface BlockedKey extends BlockingMessage, OfQueue {
  /** In queue order, the message blocks all keys of its queue. */
  readonly level: OrderLevel
  /** Wall time of the first delivery. */
  readonly sinceMs: number
  /** Deliveries so far. */
  readonly attempts: number
  /** `ready`: its next delivery waits for a consumer. */
  readonly state: 'inflight' | 'retrying' | 'ready'
  /** Wall time from which it is delivered again. */
  readonly dueMs: number
  /** The messages that are known to wait for it. */
  readonly waitingCount: number
}

/** A queue in which the broker looks no further ahead, with the key that has most of its window. */
export interface FullWindow extends BlockingMessage, OfQueue {
  readonly size: number
  /** `budget`: its consumer group has used up its share of `maxKeyOrderMessages`. */
  readonly limit: 'window' | 'budget'
  /** The messages of the key in the window. */
  readonly keyCount: number
  /** The messages of all keys that wait behind the window. */
  readonly unreadCount: number
}

export interface BlockedKeys {
  readonly nowMs: number
  /** Includes those that `keys` omits. */
  readonly blockedCount: number
  /** The same for each consumer group that has any. */
  readonly groupCounts: readonly (readonly [group: string, count: number])[]
  /** The oldest first. */
  readonly keys: readonly BlockedKey[]
  readonly fullWindows: readonly FullWindow[]
}
