/**
 * A checkpoint has the messages that were popped together from one queue, and which of them are
 * done. Invariant: a message whose acknowledgement fails to commit is open again.
 */

import type { ErrorCode } from '@ringledger/base'
import type { Deadlined } from '../../../../shared/collections/deadline-heap.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import type { OnWritten } from '../../groups/revive-queue.ts'

/** A bit for each message. RocketMQ allows no more in one pop. */
export const MAX_MESSAGES_PER_POP = 32

/** The most checkpoints in a `pops` record. */
export const POPS_PER_RECORD = 1_024
/** Their ids lie above all record offsets, and within the 15 digits of a `done` mark. */
const FIRST_POPS_ID = 2 ** 49
/** The ids repeat after so many records, which takes years. */
const RECORDS_PER_CYCLE = 2 ** 38

export function popsIdOf(recordOffset: number, index: number): number {
  return FIRST_POPS_ID + (recordOffset % RECORDS_PER_CYCLE) * POPS_PER_RECORD + index
}

/** The offset of a checkpoint's first record, given that of any of its records. */
export function firstRecordOf(id: number, recordOffset: number): number {
  if (id < FIRST_POPS_ID) return id
  const inCycle = Math.floor((id - FIRST_POPS_ID) / POPS_PER_RECORD)
  return recordOffset - ((recordOffset - inCycle) % RECORDS_PER_CYCLE)
}

/** A queue from which a consumer group pops. */
export type PoppedQueue = GroupQueue

/** Identifies the queue in a `Map` or a `Set`. Code that runs for every pop uses a `QueueMap`. */
export function queueKeyOf({ topic, group, queueId }: PoppedQueue): string {
  return `${topic}@${group}@${queueId}`
}

export interface PoppedMessages extends PoppedQueue {
  /** Ascending. The first one identifies the checkpoint. */
  readonly offsets: readonly number[]
  readonly popTimeMs: number
  readonly invisibleMs: number
  /** The receipt with which the consumer changed the invisible time. It stays valid. */
  readonly former?: FormerReceipt | undefined
}

export interface FormerReceipt {
  readonly startOffset: number
  readonly popTimeMs: number
  /** The push consumer that is known to have it; see `Leases`. */
  readonly holder?: string | undefined
}

/** Only for ordered consumption. The lists are parallel to the offsets. */
export interface OrderState {
  /** The client's id for its pop, which it reuses when it retries after a lost response. */
  readonly attemptId: string | undefined
  /** How often each message was popped before. */
  readonly counts: readonly number[]
  /**
   * Until when each message blocks its key: monotonic time in memory, wall time in the log.
   * `CheckpointLog` converts between the two.
   */
  readonly visibleAtMs: readonly number[]
  /** The client suspended the queue, so this pop does not count as an attempt. */
  readonly isSuspended?: boolean | undefined
  /** Wall time of each message's first pop. Absent: this is the first for all of them. */
  readonly firstPopMs?: readonly number[] | undefined
  /** How many of each message's earlier attempts have timed out. Absent: none. */
  readonly timeoutCounts?: readonly number[] | undefined
  /** The messages whose invisible time the consumer has changed itself. */
  readonly changedMask?: number | undefined
  /** Those of them that it has given back untried, so that this pop is no attempt. */
  readonly returnedMask?: number | undefined
  /** Those of them whose attempt it has reported as failed. */
  readonly failedMask?: number | undefined
  /** The message is a suspect, and was delivered alone. */
  readonly isAlone?: boolean | undefined
  /**
   * The rest of the queue's previous delivery, which was longer. These messages were not delivered
   * again, and are listed only to keep their counts.
   */
  readonly carriedMask?: number | undefined
  /** The push consumer that is known to have the receipts; see `Leases`. */
  readonly holder?: string | undefined
  /** Only in key order, like the next. */
  readonly windowId?: number | undefined
  readonly pushConsumer?: string | undefined
}

/** Messages of one checkpoint that are done. */
export interface DoneMark {
  readonly id: number
  readonly mask: number
  /** The part of `mask` that timed out and was not acknowledged. Older stored records omit it. */
  readonly timedOutMask?: number | undefined
}

/** Messages of one checkpoint that one record marks as done. */
export interface OpenMarks {
  readonly checkpoint: Checkpoint
  id: number
  mask: number
  timedOutMask: number
  waiting: OnWritten[] | undefined
  /** The record is in flight, so nothing can be added. */
  isWritten: boolean
  /** Set when the record has failed. */
  failure: ErrorCode | undefined
  /** Those of the checkpoint's previous record, while that is in flight. */
  earlier: OpenMarks | undefined
}

/** A push consumer, whose unacknowledged messages are limited. */
export interface Prefetcher {
  /** The message has moved to its own checkpoint or back, and stays with the consumer. */
  onMoved(from: Checkpoint, fromBit: number, to: Checkpoint, toBit: number): void
  onReleased(delivery: Checkpoint, mask: number): void
  onWithdrawn(delivery: Checkpoint, mask: number): void
}

/** Checkpoints can be very numerous, so each allocates few objects. */
export class Checkpoint implements Deadlined {
  /** Shared by all checkpoints of this queue in the table. */
  queue: PoppedQueue
  readonly startOffset: number
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly former: FormerReceipt | undefined
  /** The next one in the table that begins with the same message. */
  next: Checkpoint | undefined
  /** For later records: the offset of its first one, or `popsIdOf`. -1 until that commits. */
  id = -1
  /** The physical offset of that record; -1 when this leader has only read a later one. */
  position = -1
  /** Queue offset of its newest record. */
  recordOffset = -1
  /** Monotonic time at which the unacknowledged messages are redelivered. */
  deadlineMs: number
  heapIndex = -1
  /** Set for ordered messages, which are redelivered from their own queue and not a retry topic. */
  order: OrderState | undefined
  /** The order state in the newest record, which may still be in flight. */
  writtenOrder: OrderState | undefined
  /** The client postponed the message, so its redelivery does not count as an attempt. */
  isSuspended = false
  /** The client has said that it changed the invisible time after a failure. Only in memory. */
  hasFailed = false
  /** It was the broker that changed the invisible time, and not the consumer. */
  isRenewed = false
  /** The messages that this leader has delivered as suspects. */
  suspectMask = 0
  /** See `PopRequest`. */
  acksMayWait = false
  prefetcher: Prefetcher | undefined
  /** The messages that count against that consumer's limit. */
  heldMask = 0
  /** How many messages that consumer had got before the first of these. */
  heldSequence = 0
  /** `rewriting`: only a `pops` record has it, but its `ck` is in flight. */
  storage: 'own record' | 'pops' | 'rewriting' = 'own record'
  /** The newest marks whose record has no result yet. */
  marks: OpenMarks | undefined
  readonly count: number
  /** Undefined if the offsets are consecutive, as they nearly always are. */
  readonly #offsets: readonly number[] | undefined
  #doneMask = 0
  /** The bits of `#doneMask` whose record has not committed yet. */
  #pendingMask = 0

  /** `poppedAtMs` is monotonic, so that a step of the wall clock does not move the deadline. */
  constructor(messages: PoppedMessages, poppedAtMs: number, queue?: PoppedQueue) {
    const { topic, group, queueId, offsets, popTimeMs, invisibleMs, former } = messages
    this.queue = queue ?? { topic, group, queueId }
    this.startOffset = offsets[0] as number
    this.popTimeMs = popTimeMs
    this.invisibleMs = invisibleMs
    this.former = former
    this.deadlineMs = poppedAtMs + invisibleMs
    this.count = offsets.length
    const hasGaps = offsets.at(-1) !== this.startOffset + this.count - 1
    this.#offsets = hasGaps ? offsets.slice() : undefined
  }

  get firstRecord(): number {
    return firstRecordOf(this.id, this.recordOffset)
  }

  get messages(): PoppedMessages {
    const { topic, group, queueId } = this.queue
    const { offsets, popTimeMs, invisibleMs, former } = this
    return { topic, group, queueId, offsets, popTimeMs, invisibleMs, former }
  }

  get offsets(): readonly number[] {
    if (this.#offsets !== undefined) return this.#offsets
    const offsets = [this.startOffset]
    for (let index = 1; index < this.count; index++) offsets.push(this.startOffset + index)
    return offsets
  }

  /** Bit i: the message `offsets[i]` is done. */
  get doneMask(): number {
    return this.#doneMask >>> 0
  }

  get isDone(): boolean {
    return this.openMask === 0
  }

  /** The bits of the messages that are not done. */
  get openMask(): number {
    return (fullMask(this.count) & ~this.#doneMask) >>> 0
  }

  /** 0 when there is no message at this offset. */
  bitOf(offset: number): number {
    const index = this.#offsets?.indexOf(offset) ?? offset - this.startOffset
    return index >= 0 && index < this.count ? bitAt(index) : 0
  }

  /** The bit of a message that is not done; 0 when there is none at this offset. */
  openBit(offset: number): number {
    return (this.openMask & this.bitOf(offset)) >>> 0
  }

  markDone(mask: number): void {
    this.#doneMask |= mask
  }

  get hasPending(): boolean {
    return this.#pendingMask !== 0
  }

  /** Marks messages as done ahead of their record, whose outcome goes to `endPending`. */
  markPending(mask: number): void {
    this.release(mask)
    this.#pendingMask |= mask & ~this.#doneMask
    this.#doneMask |= mask
  }

  endPending(mask: number, isCommitted: boolean): void {
    if (!isCommitted) this.#doneMask &= ~(mask & this.#pendingMask)
    this.#pendingMask &= ~mask
  }

  /** The messages that are open, or would be again if a pending record failed. */
  get outstandingMask(): number {
    return (this.openMask | this.#pendingMask) >>> 0
  }

  get firstOutstanding(): number | undefined {
    return this.offsets.find((_, index) => (this.outstandingMask & bitAt(index)) !== 0)
  }

  isOutstanding(offset: number): boolean {
    return (this.outstandingMask & this.bitOf(offset)) !== 0
  }

  /** Marks messages as done without a record, as when another checkpoint has replaced this one. */
  finish(mask = -1): void {
    this.release(mask)
    this.#pendingMask &= ~mask
    this.#doneMask |= mask & fullMask(this.count)
  }

  /** The consumer no longer works on these messages. */
  release(mask = -1): void {
    if ((this.heldMask & mask) !== 0) this.prefetcher?.onReleased(this, mask)
  }

  /** The consumer has not worked on these messages, so they show nothing about its threads. */
  withdraw(mask = -1): void {
    if ((this.heldMask & mask) !== 0) this.prefetcher?.onWithdrawn(this, mask)
  }

  openOffsets(): number[] {
    return this.offsets.filter((_, index) => (this.openMask & bitAt(index)) !== 0)
  }
}

/** The bit of the message `offsets[index]`. */
function bitAt(index: number): number {
  return (1 << index) >>> 0
}

function fullMask(count: number): number {
  return count >= MAX_MESSAGES_PER_POP ? 0xffffffff : ~(-1 << count)
}
