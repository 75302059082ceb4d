/**
 * The leader's in-memory POP state. A `Checkpoint` has the messages that were popped together from
 * one queue and which of them are done; `CheckpointTable` indexes checkpoints by receipt and
 * deadline; `PopQuota` limits their number per consumer group. Invariants: a checkpoint in the
 * deadline heap is also in the table; every checkpoint in the table counts against its quota.
 */

import { assert } from '@ringledger/base'
import { type Deadlined, DeadlineHeap } from '../../shared/deadline-heap.ts'
import type { Needs } from '../context/context.ts'
import { QueueMap } from '../context/queue-map.ts'

/** A bit for each message. RocketMQ allows no more in one pop. */
export const MAX_MESSAGES_PER_POP = 32

/**
 * A consumer group with fewer than these may use the reserve, however many consumer groups are
 * stuck.
 */
const MIN_SHARE = 100
/** Part of `maxOpenPops`, on top of it. */
const RESERVE_RATIO = 1 / 8
const LOG_INTERVAL_MS = 60_000

/** A queue from which a consumer group pops. */
export interface PoppedQueue {
  readonly topic: string
  readonly group: string
  readonly queueId: number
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
}

/** Only for ordered consumption. Both lists are parallel to the offsets. */
export interface OrderState {
  /** The client's id for its pop, which it reuses when it retries after a lost response. */
  readonly attemptId: string | undefined
  /** How often each message was popped before. */
  readonly counts: readonly number[]
  /**
   * Until when each message keeps its queue closed: monotonic time in memory, wall time in the log.
   * `CheckpointLog` converts between the two.
   */
  readonly visibleAtMs: readonly number[]
  /** The client suspended the queue, so this pop does not count as an attempt. */
  readonly isSuspended?: boolean | undefined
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
  /** Queue offset of its first record, by which acknowledgement records refer to it. */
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
  readonly #count: number
  /** Undefined if the offsets are consecutive, as they nearly always are. */
  readonly #offsets: readonly number[] | undefined
  #doneMask = 0
  /** The bits of `#doneMask` whose record has not committed yet. */
  #pendingMask = 0

  /** `poppedAtMs` is monotonic, so that a step of the wall clock does not move the deadline. */
  constructor(messages: PoppedMessages, poppedAtMs: number) {
    const { topic, group, queueId, offsets, popTimeMs, invisibleMs, former } = messages
    this.queue = { topic, group, queueId }
    this.startOffset = offsets[0] as number
    this.popTimeMs = popTimeMs
    this.invisibleMs = invisibleMs
    this.former = former
    this.deadlineMs = poppedAtMs + invisibleMs
    this.#count = offsets.length
    const hasGaps = offsets.at(-1) !== this.startOffset + this.#count - 1
    this.#offsets = hasGaps ? offsets : undefined
  }

  get messages(): PoppedMessages {
    const { topic, group, queueId } = this.queue
    const { offsets, popTimeMs, invisibleMs, former } = this
    return { topic, group, queueId, offsets, popTimeMs, invisibleMs, former }
  }

  get offsets(): readonly number[] {
    const { startOffset } = this
    return this.#offsets ?? Array.from({ length: this.#count }, (_, index) => startOffset + index)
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
    return (fullMask(this.#count) & ~this.#doneMask) >>> 0
  }

  /** 0 when there is no message at this offset. */
  bitOf(offset: number): number {
    const index = this.#offsets?.indexOf(offset) ?? offset - this.startOffset
    return index >= 0 && index < this.#count ? bitAt(index) : 0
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
    this.#pendingMask |= mask & ~this.#doneMask
    this.#doneMask |= mask
  }

  endPending(mask: number, isCommitted: boolean): void {
    if (!isCommitted) this.#doneMask &= ~(mask & this.#pendingMask)
    this.#pendingMask &= ~mask
  }

  /** Whether the message is open, or would be again if a pending record failed. */
  isOutstanding(offset: number): boolean {
    return ((this.openMask | this.#pendingMask) & this.bitOf(offset)) !== 0
  }

  /** Marks all messages as done, because another checkpoint has replaced this one. */
  finish(): void {
    this.#pendingMask = 0
    this.#doneMask = fullMask(this.#count) | 0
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
  return count >= MAX_MESSAGES_PER_POP ? 0xffffffff : 2 ** count - 1
}

/** A consumer group's open checkpoints in one queue. */
interface OpenQueue extends PoppedQueue {
  /** By start offset; `next` chains checkpoints with the same start offset. */
  readonly checkpoints: Map<number, Checkpoint>
}

export class CheckpointTable {
  readonly #queues = new QueueMap<OpenQueue>()
  /** Keyed by the former receipt and the offset of the checkpoint's only message. */
  readonly #byFormerReceipt = new Map<string, Checkpoint>()
  readonly #deadlines = new DeadlineHeap<Checkpoint>()
  readonly #quota: Pick<PopQuota, 'add' | 'remove'>
  #size = 0

  constructor(quota: Pick<PopQuota, 'add' | 'remove'>) {
    this.#quota = quota
  }

  get size(): number {
    return this.#size
  }

  /** Monotonic time of the next redelivery. */
  get nextMs(): number {
    return this.#deadlines.nextMs
  }

  /** Adding a checkpoint that is already in the table reschedules its deadline. */
  add(checkpoint: Checkpoint): void {
    const queue = this.#obtain(checkpoint.queue)
    const { checkpoints } = queue
    const first = checkpoints.get(checkpoint.startOffset)
    let known = first
    while (known !== undefined && known !== checkpoint) known = known.next
    if (known === undefined) {
      checkpoint.queue = queue
      checkpoint.next = first
      checkpoints.set(checkpoint.startOffset, checkpoint)
      this.#size += 1
      this.#quota.add(queue.group)
    }
    if (checkpoint.heapIndex < 0) this.#deadlines.add(checkpoint)
    this.addFormer(checkpoint)
  }

  /** For a due checkpoint, which acknowledgements may have finished or rescheduled meanwhile. */
  retryAt(checkpoint: Checkpoint, deadlineMs: number): void {
    this.#deadlines.remove(checkpoint)
    checkpoint.deadlineMs = deadlineMs
    if (!checkpoint.isDone) this.add(checkpoint)
  }

  /** From now on its former receipt finds this one. */
  addFormer(checkpoint: Checkpoint): void {
    const key = formerKeyOf(checkpoint)
    if (key !== undefined) this.#byFormerReceipt.set(key, checkpoint)
  }

  find(queue: PoppedQueue, startOffset: number, popTimeMs: number): Checkpoint | undefined {
    let found = this.#queues
      .get(queue.topic, queue.group, queue.queueId)
      ?.checkpoints.get(startOffset)
    while (found !== undefined && found.popTimeMs !== popTimeMs) found = found.next
    return found
  }

  queues(): Iterable<PoppedQueue> {
    return this.#queues.values()
  }

  forEachOf(queue: PoppedQueue, visit: (checkpoint: Checkpoint) => void): void {
    for (const first of this.#queues
      .get(queue.topic, queue.group, queue.queueId)
      ?.checkpoints.values() ?? []) {
      for (let one: Checkpoint | undefined = first; one !== undefined; one = one.next) visit(one)
    }
  }

  /** Of all queues that match. */
  matching(isMeant: (queue: PoppedQueue) => boolean): Checkpoint[] {
    const found: Checkpoint[] = []
    for (const queue of this.#queues.values()) {
      if (isMeant(queue)) this.forEachOf(queue, (checkpoint) => found.push(checkpoint))
    }
    return found
  }

  /** The checkpoint that has this message now, following a change of its invisible time. */
  findNewest(queue: PoppedQueue, receipt: FormerReceipt, offset: number): Checkpoint | undefined {
    const { startOffset, popTimeMs } = receipt
    const changed = this.#byFormerReceipt.get(formerKey(queue, receipt, offset))
    return changed ?? this.find(queue, startOffset, popTimeMs)
  }

  remove(checkpoint: Checkpoint): void {
    this.#deadlines.remove(checkpoint)
    const former = formerKeyOf(checkpoint)
    if (former !== undefined && this.#byFormerReceipt.get(former) === checkpoint) {
      this.#byFormerReceipt.delete(former)
    }
    this.#unlink(checkpoint)
  }

  /** Cancels the deadline of a finished checkpoint. Receipts still find it until `remove`. */
  settle(checkpoint: Checkpoint): void {
    this.#deadlines.remove(checkpoint)
  }

  /** The checkpoint stays in the table, but is not due again until `add`. */
  takeDue(nowMs: number): Checkpoint | undefined {
    return this.#deadlines.takeDue(nowMs)
  }

  /** Returns the checkpoints, for the check of their quota. */
  checkInvariants(): Checkpoint[] {
    const all = this.matching(() => true)
    assert(all.length === this.#size, 'the table counts its checkpoints')
    this.#deadlines.checkInvariants()
    const scheduled = all.filter((checkpoint) => this.#deadlines.has(checkpoint))
    assert(
      scheduled.length === this.#deadlines.size,
      'a checkpoint with a deadline is in the table',
    )
    for (const { id, order, isDone, hasPending } of all) {
      assert(id >= 0 && order === undefined, 'the table has only committed, unordered checkpoints')
      assert(!isDone || hasPending, 'a checkpoint leaves the table with its last acknowledgement')
    }
    for (const { id, isDone, hasPending } of this.#byFormerReceipt.values()) {
      assert(id < 0 || !isDone || hasPending, 'a former receipt ends with its checkpoint')
    }
    return all
  }

  #unlink(checkpoint: Checkpoint): void {
    const { queue, startOffset, next } = checkpoint
    const checkpoints = this.#queues.get(queue.topic, queue.group, queue.queueId)?.checkpoints
    const first = checkpoints?.get(startOffset)
    if (checkpoints === undefined || first === undefined) return
    let before = first
    while (before !== checkpoint && before.next !== checkpoint) {
      if (before.next === undefined) return
      before = before.next
    }
    if (before !== checkpoint) before.next = next
    else if (next !== undefined) checkpoints.set(startOffset, next)
    else checkpoints.delete(startOffset)
    checkpoint.next = undefined
    this.#size -= 1
    this.#quota.remove(queue.group)
    if (checkpoints.size === 0) this.#queues.delete(queue.topic, queue.group, queue.queueId)
  }

  #obtain({ topic, group, queueId }: PoppedQueue): OpenQueue {
    const known = this.#queues.get(topic, group, queueId)
    if (known !== undefined) return known
    const queue = { topic, group, queueId, checkpoints: new Map<number, Checkpoint>() }
    this.#queues.set(topic, group, queueId, queue)
    return queue
  }
}

function formerKeyOf({ queue, former, startOffset }: Checkpoint): string | undefined {
  return former === undefined ? undefined : formerKey(queue, former, startOffset)
}

function formerKey(queue: PoppedQueue, receipt: FormerReceipt, offset: number): string {
  return `${offset} ${receipt.popTimeMs} ${receipt.startOffset} ${keyOf(queue)}`
}

function keyOf({ topic, group, queueId }: PoppedQueue): string {
  return `${queueId} ${group} ${topic}`
}

interface Share {
  count: number
  loggedAtMs: number
}

/**
 * Counts the open checkpoints of each consumer group, ordered ones included, and shares the
 * leader's memory for them. A consumer group may open another one while it holds fewer than are
 * free: alone it gets half of `maxOpenPops`, and stuck consumer groups leave capacity for the
 * others. Invariant: no pop is admitted once `maxOpenPops` and the reserve are used up.
 */
export class PopQuota {
  readonly #context: Needs<'clock' | 'log' | 'settings'>
  readonly #shares = new Map<string, Share>()
  #size = 0

  constructor(context: Needs<'clock' | 'log' | 'settings'>) {
    this.#context = context
  }

  /** Open checkpoints of all consumer groups. */
  get size(): number {
    return this.#size
  }

  add(group: string): void {
    const share = this.#shares.get(group)
    if (share !== undefined) share.count += 1
    else this.#shares.set(group, { count: 1, loggedAtMs: Number.NEGATIVE_INFINITY })
    this.#size += 1
  }

  remove(group: string): void {
    const share = this.#shares.get(group) as Share
    share.count -= 1
    if (share.count === 0) this.#shares.delete(group)
    this.#size -= 1
  }

  countOf(group: string): number {
    return this.#shares.get(group)?.count ?? 0
  }

  /** The consumer groups with open checkpoints. */
  groups(): Iterable<string> {
    return this.#shares.keys()
  }

  isFull(group: string): boolean {
    const { maxOpenPops } = this.#context.settings
    if (this.#size >= maxOpenPops * (1 + RESERVE_RATIO)) return true
    return this.countOf(group) >= Math.max(MIN_SHARE, maxOpenPops - this.#size)
  }

  /** `open`: all open checkpoints, ordered or not. */
  checkInvariants(open: readonly Checkpoint[]): void {
    assert(open.length === this.#size, 'every open checkpoint counts against the quota')
    const byGroup = Map.groupBy(open, ({ queue }) => queue.group)
    for (const [group, { count }] of this.#shares) {
      assert(
        count === byGroup.get(group)?.length,
        "a share counts its consumer group's checkpoints",
      )
    }
  }

  /** Returns and logs the remark for a request that exceeds the consumer group's quota. */
  reject(group: string): string {
    const { clock, log, settings } = this.#context
    const remark =
      `consumer group ${group} has reached its share of maxOpenPops=${settings.maxOpenPops} with ` +
      `${this.countOf(group)} unacknowledged pops: acknowledge messages, or wait for their redelivery`
    const share = this.#shares.get(group)
    const nowMs = clock.monotonicMs()
    if (share === undefined || nowMs - share.loggedAtMs >= LOG_INTERVAL_MS) {
      if (share !== undefined) share.loggedAtMs = nowMs
      log(remark, 'pop.quota_exceeded', { consumerGroup: group })
    }
    return remark
  }
}
