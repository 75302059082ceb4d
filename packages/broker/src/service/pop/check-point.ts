/**
 * Check points: messages of one queue that were popped together, and which of them are done. Owns
 * the invariants: a check point in the heap of deadlines is in the table, too; each one in the
 * table counts against the quota of its consumer group.
 */
import { type Deadlined, DeadlineHeap } from '../../shared/deadline-heap.ts'
import type { PopQuota } from './pop-quota.ts'

/** A bit for each message. RocketMQ allows no more in one pop. */
export const MAX_MESSAGES_PER_POP = 32

/** A queue from which a group pops. */
export interface PoppedQueue {
  readonly topic: string
  readonly group: string
  readonly queueId: number
}

export interface PoppedMessages extends PoppedQueue {
  /** Ascending. The first one names the check point. */
  readonly offsets: readonly number[]
  readonly popTimeMs: number
  readonly invisibleMs: number
  /** The receipt with which a consumer asked for this time. It goes on standing for the message. */
  readonly former?: FormerReceipt | undefined
}

export interface FormerReceipt {
  readonly startOffset: number
  readonly popTimeMs: number
}

/** Only for messages that are consumed in order; both lists go with the offsets. */
export interface OrderState {
  /** The client's name for its pop, which it repeats if it got no answer. */
  readonly attemptId: string | undefined
  /** How often each message was popped before. */
  readonly counts: readonly number[]
  /**
   * Until when each message keeps its queue closed: monotonic time in memory, wall time in the log.
   * `CheckPointLog` converts between the two.
   */
  readonly visibleAtMs: readonly number[]
  /** The client put the queue off, so this pop counts as no attempt. */
  readonly isSuspended?: boolean | undefined
}

/** There may be very many, so they have few objects of their own. */
export class CheckPoint implements Deadlined {
  /** One object for all check points in the table that have the same. */
  queue: PoppedQueue
  readonly startOffset: number
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly former: FormerReceipt | undefined
  /** The next one in the table that begins with the same message. */
  next: CheckPoint | undefined
  /** Where the log has its first record; acknowledgements there name it by this. */
  id = -1
  /** The physical offset of that record; -1 when this leader has only read a later one. */
  position = -1
  /** Where the log has its newest record. */
  recordOffset = -1
  /** Monotonic time at which the messages that are not done return. */
  deadlineMs: number
  heapIndex = -1
  /** Its messages return to their own queue, and not through another topic. */
  order: OrderState | undefined
  /** What the newest record says of this, which may be under way. */
  writtenOrder: OrderState | undefined
  /** The client put the message off: when it returns, this was no attempt. */
  isSuspended = false
  /** Records under way that say which messages are done. */
  unwritten = 0
  readonly #count: number
  /** Undefined while they follow one another, as they nearly always do. */
  readonly #offsets: readonly number[] | undefined
  #doneMask = 0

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

  markOpen(mask: number): void {
    this.#doneMask &= ~mask
  }

  /** Another check point has taken its place. */
  finish(): void {
    this.#doneMask = fullMask(this.#count) | 0
  }

  openOffsets(): number[] {
    return this.offsets.filter((_, index) => (this.openMask & bitAt(index)) !== 0)
  }
}

/** Of the message `offsets[index]`. */
export function bitAt(index: number): number {
  return (1 << index) >>> 0
}

function fullMask(count: number): number {
  return count >= MAX_MESSAGES_PER_POP ? 0xffffffff : 2 ** count - 1
}

/** What a group has popped from a queue. */
interface OpenQueue extends PoppedQueue {
  /** By the first offset; `next` leads to others with the same. */
  readonly checkPoints: Map<number, CheckPoint>
}

export class CheckPointTable {
  readonly #queues = new Map<string, OpenQueue>()
  /** By the receipt that it had before, and the offset of its only message. */
  readonly #byFormerReceipt = new Map<string, CheckPoint>()
  readonly #deadlines = new DeadlineHeap<CheckPoint>()
  readonly #quota: Pick<PopQuota, 'add' | 'remove'>
  #size = 0

  constructor(quota: Pick<PopQuota, 'add' | 'remove'>) {
    this.#quota = quota
  }

  get size(): number {
    return this.#size
  }

  /** Monotonic time at which the next messages return. */
  get nextMs(): number {
    return this.#deadlines.nextMs
  }

  /** Also one that is there already: then it gets its deadline back. */
  add(checkPoint: CheckPoint): void {
    const queue = this.#obtain(checkPoint.queue)
    const { checkPoints } = queue
    const first = checkPoints.get(checkPoint.startOffset)
    let known = first
    while (known !== undefined && known !== checkPoint) known = known.next
    if (known === undefined) {
      checkPoint.queue = queue
      checkPoint.next = first
      checkPoints.set(checkPoint.startOffset, checkPoint)
      this.#size += 1
      this.#quota.add(queue.group)
    }
    if (checkPoint.heapIndex < 0) this.#deadlines.add(checkPoint)
    this.addFormer(checkPoint)
  }

  /** From now on its former receipt finds this one. */
  addFormer(checkPoint: CheckPoint): void {
    const key = formerKeyOf(checkPoint)
    if (key !== undefined) this.#byFormerReceipt.set(key, checkPoint)
  }

  find(queue: PoppedQueue, startOffset: number, popTimeMs: number): CheckPoint | undefined {
    let found = this.#queues.get(keyOf(queue))?.checkPoints.get(startOffset)
    while (found !== undefined && found.popTimeMs !== popTimeMs) found = found.next
    return found
  }

  /** The one that has this message now, whose time may have been changed since. */
  findNewest(queue: PoppedQueue, receipt: FormerReceipt, offset: number): CheckPoint | undefined {
    const { startOffset, popTimeMs } = receipt
    const changed = this.#byFormerReceipt.get(formerKey(queue, receipt, offset))
    return changed ?? this.find(queue, startOffset, popTimeMs)
  }

  remove(checkPoint: CheckPoint): void {
    this.#deadlines.remove(checkPoint)
    const former = formerKeyOf(checkPoint)
    if (former !== undefined && this.#byFormerReceipt.get(former) === checkPoint) {
      this.#byFormerReceipt.delete(former)
    }
    this.#unlink(checkPoint)
  }

  /** Its messages are done. Receipts find it until `remove`, but it is not due any more. */
  settle(checkPoint: CheckPoint): void {
    this.#deadlines.remove(checkPoint)
  }

  /** Still in the table, but not due again before `add`. */
  takeDue(nowMs: number): CheckPoint | undefined {
    return this.#deadlines.takeDue(nowMs)
  }

  #unlink(checkPoint: CheckPoint): void {
    const { queue, startOffset, next } = checkPoint
    const checkPoints = this.#queues.get(keyOf(queue))?.checkPoints
    const first = checkPoints?.get(startOffset)
    if (checkPoints === undefined || first === undefined) return
    let before = first
    while (before !== checkPoint && before.next !== checkPoint) {
      if (before.next === undefined) return
      before = before.next
    }
    if (before !== checkPoint) before.next = next
    else if (next !== undefined) checkPoints.set(startOffset, next)
    else checkPoints.delete(startOffset)
    checkPoint.next = undefined
    this.#size -= 1
    this.#quota.remove(queue.group)
    if (checkPoints.size === 0) this.#queues.delete(keyOf(queue))
  }

  #obtain({ topic, group, queueId }: PoppedQueue): OpenQueue {
    const key = keyOf({ topic, group, queueId })
    const known = this.#queues.get(key)
    if (known !== undefined) return known
    const queue = { topic, group, queueId, checkPoints: new Map<number, CheckPoint>() }
    this.#queues.set(key, queue)
    return queue
  }
}

function formerKeyOf({ queue, former, startOffset }: CheckPoint): string | undefined {
  return former === undefined ? undefined : formerKey(queue, former, startOffset)
}

function formerKey(queue: PoppedQueue, receipt: FormerReceipt, offset: number): string {
  return `${offset} ${receipt.popTimeMs} ${receipt.startOffset} ${keyOf(queue)}`
}

function keyOf({ topic, group, queueId }: PoppedQueue): string {
  return `${queueId} ${group} ${topic}`
}
