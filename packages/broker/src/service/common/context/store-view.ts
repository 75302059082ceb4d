/**
 * The part of the store that the services of the broker thread use. They read messages through
 * `messages/` and `scan/`, which alone know where one lives and how it is repaired.
 */

import { type ConsumeQueueUnit, ResponseCode } from '@ringledger/protocol'
import {
  type AddedMessages,
  type ColdReads,
  type ConsumeQueue,
  type IndexedMessage,
  type KeyIndex,
  type KeyPage,
  type MessageReader,
  orWhenCorrupt,
  type ReadAhead,
  type Reads,
  type RecentLog,
  type SeenKeys,
  type WaitingTimers,
} from '@ringledger/store'
import type { DelayProgress, ReplicatedState, StateRecord } from '@ringledger/store/state'
import { RequestError } from './request.ts'

/** The public members of a class, so that a fake needs no private ones. */
type PublicSide<T> = { [K in keyof T]: T[K] }

export type QueueView = PublicSide<ConsumeQueue>
export type ReaderView = PublicSide<MessageReader>
/** Without `query`: `findByKey` does not take a corrupt message for an absent one. */
export type IndexView = Pick<
  KeyIndex,
  'lastUpdateTimestampMs' | 'lastUpdatePhysicalOffset' | 'removeOldestFile'
>
export type StateView = PublicSide<ReplicatedState>
export type TimersView = Pick<
  WaitingTimers,
  'floor' | 'maxOffset' | 'size' | 'isDone' | 'add' | 'read' | 'oldestPosition' | 'carriedEnd'
>

export interface QueuesView {
  find(topic: string, queueId: number): QueueView | undefined
  obtain(topic: string, queueId: number): QueueView
  releaseUnusedLightQueues(): void
  maxOffset(topic: string, queueId: number): number
  minOffset(topic: string, queueId: number): number
  keptMinOffset(topic: string, queueId: number): number
  /** Where the log begins; units of older messages do not count. */
  readonly logMinPosition: number
  readonly unitsPerFile: number
  /**
   * Visits all queues without opening them. `visit` may look up only the topic that it is given.
   */
  forEachEnd(visit: (topic: string, queueId: number, maxOffset: number) => void): void
  forEachQueueOf(topic: string, visit: (queue: QueueView) => void): void
  /** Gives `visit` what was added to up to `limit` topics; true while there are more. */
  takeAdded(limit: number, visit: (added: AddedMessages) => void): boolean
}

/** `BrokerStore` has it. The context adds the reader of the history. */
export interface StoreView {
  readonly queues: QueuesView
  readonly index: IndexView
  readonly reader: ReaderView
  readonly reads: Reads
  readonly readAhead: ReadAhead
  readonly coldReads: ColdReads
  readonly recentLog: Pick<RecentLog, 'isLeader' | 'usedBytes'>
  readonly state: StateView
  readonly delayProgress: Pick<DelayProgress, 'deliveredEarly'>
  readonly timers: TimersView
  readonly seenKeys: SeenKeys
  readonly caughtUp: boolean
  readonly lastExitWasClean: boolean
  readonly dispatchedPosition: number
  /** Messages below it can be read. After a start it lags until a leader is known. */
  readonly committedPosition: number
  /** The end of the log. Entries after `dispatchedPosition` may not be committed yet. */
  readonly appendedPosition: number
  /** Committed, but not in the consume queues yet. */
  readonly undispatchedBytes: number
  /** Appended to the log, but not on this replica's disk yet. */
  readonly unsyncedBytes: number
  /** The memory of the jobs that the writer has not finished. */
  readonly unwrittenBytes: number
  /** `findByKey` omits the messages below it. Only a development broker's reset raises it. */
  keysFromPosition: number
  /** Where the log begins for readers. */
  logFirstPosition: number
  /** The log may be deleted below this position. */
  readonly deletableTo: number
  /** `deletableTo` does not exceed this position until the log grows. */
  readonly keptForSnapshotFrom: number
  /** The position of the oldest pending message with a delay level; Infinity if there is none. */
  readonly oldestDelayedPosition: number
  /** The highest delay level that has a queue, whether or not it is still configured. */
  readonly storedDelayLevels: number
  /** Raises `deletableTo` during the next duties, as far as possible. */
  syncSoon(): void
  /** The tables lack records that are no longer in the log, so a snapshot is needed. */
  readonly lacksState: boolean
  /** An unknown queue may have had messages that are no longer in the log. */
  readonly mayLackQueues: boolean
  /** Because of an entry that is given up, a leader must write a snapshot at or after this. */
  snapshotWantedFrom: number
  /** Queries the key index; the newest message comes first. */
  findByKey(
    topic: string,
    key: string,
    maxCount: number,
    beginMs?: number,
    endMs?: number,
    page?: KeyPage,
  ): IndexedMessage[]
  /** Repairs a corrupt unit of a consume queue from the log; false when that is not possible. */
  repairUnit(topic: string, queueId: number, queueOffset: number): boolean
  /** With a plain log, which has no state records: a record takes effect. */
  applyHere(record: StateRecord): void
  /** Applies up to `maxEntries` committed entries; true if there were any. */
  duty(maxEntries?: number): boolean
  /** Writes back a bounded number of changes; true when there are more. */
  tick(nowMs: number, idle: boolean): boolean
  close(): void
}

/** Undefined if the queue has no unit at this offset. Allocates, unlike `unitAt`. */
export function unitOf(queue: QueueView | undefined, offset: number): ConsumeQueueUnit | undefined {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  return queue?.unitAt(offset, unit) ? unit : undefined
}

/** When the message of the entry at `position` was stored; -1 if it cannot be read. */
export function entryStoreTime({ reader }: StoreView, position: number): number {
  const first = reader.messageOffsetAt(position)
  return orWhenCorrupt(-1, () => reader.storeTimestampAt(first, reader.sizeAt(first)))
}

/**
 * After a start, queues and index have messages that cannot be read until a leader has confirmed
 * their commit. They must not count as missing. @throws RequestError
 */
export function requireKnownCommit(store: StoreView, physicalOffset: number): void {
  if (physicalOffset < store.committedPosition || physicalOffset >= store.dispatchedPosition) return
  const remark = 'this replica has just started, and cannot read its log until it has a leader'
  throw new RequestError(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
}

export function queuesOf(queues: QueuesView, topic: string): QueueView[] {
  const found: QueueView[] = []
  queues.forEachQueueOf(topic, (queue) => found.push(queue))
  return found
}
