/** The JSON response to QUERY_MESSAGE_TIMELINE. Times are milliseconds since the epoch. */
import type { BlockedKey } from './blocked-keys.ts'

/** What happened to the message before consumer groups could see it. */
export type MessageStatus =
  | 'STORED'
  | 'TIMER_PENDING'
  | 'DELAY_PENDING'
  | 'RECALLED'
  | 'TRANSACTION_OPEN'
  | 'ROLLED_BACK'
  | 'ABANDONED'
  | 'UNKNOWN'

export type DeliveryStatus =
  /** The consumer offset has not reached the message. */
  | 'WAITING'
  | 'FILTERED'
  | 'IN_FLIGHT'
  | 'RETRY_PENDING'
  /** The log has the acknowledgement of a pop. */
  | 'ACKNOWLEDGED'
  /** A consumer moved its offset past the message, and there is no retry or dead letter. */
  | 'CONSUMED'
  | 'DEAD_LETTERED'
  /** An administrator removed it from the dead-letter queue without resending it. */
  | 'DISCARDED'
  /** Retention removed it before the consumer offset reached it. */
  | 'EXPIRED'
  /** A purge of its topic did so. */
  | 'PURGED'
  | 'UNKNOWN'

/** docs/operate/message-timeline.md explains each. The last two come from mqadmin. */
export type UnknownReason =
  | 'BEFORE_KNOWN_OFFSETS'
  | 'OFFSET_RESET'
  | 'NO_SUBSCRIPTION'
  | 'FILTER_CHANGED'
  | 'BROADCASTING'
  | 'CANARY_LANE'
  | 'NOT_POPPED'
  | 'REMOVED'
  | 'TOPIC_PURGED'
  | 'NO_SUCCESSOR'
  | 'SEARCH_LIMIT'
  | 'UNREADABLE'
  | 'CHANGING'
  | 'BROKER_UNAVAILABLE'
  | 'UNSUPPORTED'

export type EventKind =
  | 'SENT'
  | 'TIMER_SET'
  | 'DELAYED'
  | 'RECALLED'
  | 'PREPARED'
  | 'ABANDONED'
  | 'TRANSACTION_COMMITTED'
  | 'STORED'
  | 'POPPED'
  | 'TIMEOUT_CHANGED'
  | 'ACKNOWLEDGED'
  | 'SENT_BACK'
  | 'REQUEUED'
  | 'DEAD_LETTERED'

export interface TimelineEvent {
  readonly kind: EventKind
  readonly timeMs: number
  /** Absent before consumer groups can see the message. */
  readonly group?: string | undefined
  /** The delivery that it belongs or leads to, from 1. */
  readonly attempt?: number | undefined
  /** When a timer, delay or invisibility timeout ends. */
  readonly dueMs?: number | undefined
  readonly bornHost?: string | undefined
  /** Only half messages name it. */
  readonly producerGroup?: string | undefined
  readonly queueId?: number | undefined
  readonly queueOffset?: number | undefined
}

export interface Outcome<Status> {
  readonly status: Status
  /** With UNKNOWN. A message's known status has UNREADABLE if a copy may be missing. */
  readonly reason?: UnknownReason | undefined
  readonly dueMs?: number | undefined
}

export interface GroupOutcome extends Outcome<DeliveryStatus> {
  readonly group: string
  readonly attempt?: number | undefined
  /** Store time of the copy that decides the status, for merging those of several broker groups. */
  readonly copyMs?: number | undefined
  /** Absent while no consumer is online. */
  readonly consumeType?: string | undefined
  /** With WAITING: an earlier message of its key, or in queue order of its queue, is blocked. */
  readonly blockedBy?: BlockedKey | undefined
}

export interface BrokerTimeline {
  /** Absent if this broker group certainly has at most retries and dead letters of the message. */
  readonly message?: Outcome<MessageStatus> | undefined
  /** In log order. */
  readonly events: readonly TimelineEvent[]
  readonly groups: readonly GroupOutcome[]
  /** Consumer groups that the caller may not see are omitted. */
  readonly hasHiddenGroups: boolean
  /** Consumer groups beyond the limit are omitted. */
  readonly hasMoreGroups: boolean
}
