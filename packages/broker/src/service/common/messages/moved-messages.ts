/**
 * Pending messages move to the end of the log, so that retention can delete their old segments
 * (docs/design/retention.md). Each kind offers its queues to `PendingMover`. Invariant: a copy
 * names its original, so a message is pending once, wherever a move is interrupted.
 */

import type { MessageCopy, MessageView, RetentionHolder } from '@ringledger/protocol'
import { isRetryTopic, PropertyName } from '@ringledger/protocol'
import { firstOffsetOfMark, moveMark } from '@ringledger/store/state'
import { type AppendResult, OWN_SLOTS, writeOwnSlot } from '../../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import { callback, type Steps } from '../context/sliced-requests.ts'
import type { QueueView } from '../context/store-view.ts'
import { appendFailure } from './put-message.ts'

export type VisitPending = (offset: number, position: number, sizeBytes: number) => void

export interface MovedBatch {
  /** By ascending offset, each with its own bytes. They may have ended since they were read. */
  readonly messages: readonly MessageView[]
  /** The offsets of messages that no replica can read any more. */
  readonly lostOffsets: readonly number[]
  /** The round moves all that lies below this log position. */
  readonly belowPosition: number
}

export interface MovableQueue {
  readonly queue: QueueView
  /** Set if only the leader's report keeps the log for its messages. */
  readonly holder?: Pick<RetentionHolder, 'kind' | 'group' | 'topic'>
  /**
   * Visits the pending messages among at most `maxUnits` from `from` on, and returns the offset at
   * which to continue. It runs as an attempt.
   */
  read(from: number, maxUnits: number, visit: VisitPending): number
  /** False: this round has nothing more to do in the queue. @throws RequestError */
  move(batch: MovedBatch): Steps<boolean>
}

/** The messages of one kind. */
export interface Movable {
  /** Undefined stands for a step of the search. */
  queues(): Iterable<MovableQueue | undefined>
  /** Work of a new leader, before its first move. */
  recover?(): Steps
  /** The log position below which it wants to move for a reason of its own, once; 0 for none. */
  takeWantedPosition?(): number
}

type Stored = Pick<
  MessageView,
  'preparedTransactionOffset' | 'properties' | 'queueOffset' | 'storeTimestampMs'
>

export function isMoved({ preparedTransactionOffset }: Stored): boolean {
  return firstOffsetOfMark(preparedTransactionOffset) >= 0
}

/** It identifies the message in its queue, however often that has moved. */
export function firstOffsetOf(message: Stored): number {
  const offset = firstOffsetOfMark(message.preparedTransactionOffset)
  return offset < 0 ? message.queueOffset : offset
}

export function firstStoredMs(message: Stored): number {
  if (!isMoved(message)) return message.storeTimestampMs
  const timeMs = Number(message.properties.get(PropertyName.FIRST_STORE_TIME))
  return Number.isSafeInteger(timeMs) ? timeMs : message.storeTimestampMs
}

/** When a message of an SQS queue entered its topic. For a retry without the stamp, a later time. */
export function sentMsOf({ topic, properties, storeTimestampMs }: MessageView): number {
  const stampedMs = isRetryTopic(topic) ? Number(properties.get(PropertyName.FIRST_STORE_TIME)) : 0
  return stampedMs || storeTimestampMs
}

/** How old the message was at its last move. */
export function ageWhenMovedMs(message: Stored): number {
  return Math.max(0, message.storeTimestampMs - firstStoredMs(message))
}

/** The copy that replaces a message in its own queue. */
export function movedCopy(message: MessageView): MessageCopy {
  const copy = message.copyTo(message.topic, message.queueId)
  copy.preparedTransactionOffset = moveMark(firstOffsetOf(message))
  copy.properties.set(PropertyName.FIRST_STORE_TIME, String(firstStoredMs(message)))
  // Dispatch would enter the copy into the light queues of the original.
  copy.properties.delete(PropertyName.INNER_MULTI_QUEUE_OFFSET)
  return copy
}

/** The entries of one move. They are appended together, even to a full disk. */
export class MoveWrites {
  readonly #context: Needs<'port' | 'topics'>
  readonly #messages: Buffer[] = []

  constructor(context: Needs<'port' | 'topics'>) {
    this.#context = context
  }

  /** Copies the bytes. @throws RequestError */
  add(topic: string, queueId: number, bytes: Buffer): void {
    const slot = this.#context.topics.slotOf(topic, queueId)
    if (slot < 0) throw appendFailure('CLOSED')
    const own = Buffer.from(bytes)
    writeOwnSlot(own, 0, slot)
    this.#messages.push(own)
  }

  /**
   * Appends without a pause, and returns when all have committed. If leadership moves, the first
   * ones may commit without the rest. @throws RequestError
   */
  *append(): Steps<(AppendResult & { readonly ok: true })[]> {
    if (this.#messages.length === 0) return []
    const messages = Buffer.concat(this.#messages)
    const results = yield* callback<readonly AppendResult[]>((done) => {
      if (this.#context.port.appendBatch(OWN_SLOTS, messages, done, 'retention')) return
      throw appendFailure('BUSY')
    })
    return results.map((result) => {
      if (!result.ok) throw appendFailure(result.code)
      return result
    })
  }
}
