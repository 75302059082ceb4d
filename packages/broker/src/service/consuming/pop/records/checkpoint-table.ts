/**
 * The leader's open checkpoints of unordered pops, by receipt and by deadline. Invariants: a
 * checkpoint in the deadline heap is also in the table; every checkpoint in the table counts
 * against the limit of open pops.
 */

import { assert } from '@ringledger/base'
import { DeadlineHeap } from '../../../../shared/collections/deadline-heap.ts'
import { QueueMap } from '../../../common/context/queue-map.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import type { Checkpoint, FormerReceipt, PoppedQueue } from '../model/checkpoint.ts'
import type { OpenPopLimit } from './open-pop-limit.ts'
import type { PopPositions } from './pop-positions.ts'

export class CheckpointTable {
  readonly #queues: PopPositions
  readonly #byFormerReceipt = new FormerReceipts()
  readonly #deadlines = new DeadlineHeap<Checkpoint>()
  readonly #limit: Pick<OpenPopLimit, 'add' | 'remove'>
  #size = 0

  constructor(limit: Pick<OpenPopLimit, 'add' | 'remove'>, queues: PopPositions) {
    this.#queues = queues
    this.#limit = limit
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
    const queue = this.#queues.obtain(checkpoint.queue)
    const first = queue.chainAt(checkpoint.startOffset)
    let known = first
    while (known !== undefined && known !== checkpoint) known = known.next
    if (known === undefined) {
      checkpoint.queue = queue
      checkpoint.next = first
      queue.setChain(checkpoint.startOffset, checkpoint)
      queue.inflightCount += bitCount(checkpoint.outstandingMask)
      this.#size += 1
      this.#limit.add(queue.group)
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
    this.#byFormerReceipt.add(checkpoint)
  }

  find(queue: PoppedQueue, startOffset: number, popTimeMs: number): Checkpoint | undefined {
    return this.#queues.find(queue)?.find(startOffset, popTimeMs)
  }

  queues(): Iterable<PoppedQueue> {
    return this.#queues.values().filter(({ hasCheckpoints }) => hasCheckpoints)
  }

  forEachOf(queue: PoppedQueue, visit: (checkpoint: Checkpoint) => void): void {
    this.#queues.find(queue)?.forEach(visit)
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
    const changed = this.#byFormerReceipt.find(queue, receipt, offset)
    return changed ?? this.find(queue, startOffset, popTimeMs)
  }

  remove(checkpoint: Checkpoint): void {
    this.#deadlines.remove(checkpoint)
    this.#byFormerReceipt.remove(checkpoint)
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

  /** Returns the checkpoints, for the check of their limit. */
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
    const { startOffset, next } = checkpoint
    const queue = this.#queues.find(checkpoint.queue)
    const first = queue?.chainAt(startOffset)
    if (queue === undefined || first === undefined) return
    let before = first
    while (before !== checkpoint && before.next !== checkpoint) {
      if (before.next === undefined) return
      before = before.next
    }
    if (before !== checkpoint) before.next = next
    else queue.setChain(startOffset, next)
    checkpoint.next = undefined
    queue.inflightCount -= bitCount(checkpoint.outstandingMask)
    this.#size -= 1
    this.#limit.remove(queue.group)
  }
}

/** Finds the checkpoints whose invisible time was changed, by the receipt that changed it. */
class FormerReceipts {
  /** By the offset of the checkpoint's only message, which rarely has several. */
  readonly #queues = new QueueMap<Map<number, readonly Checkpoint[]>>()

  find(queue: PoppedQueue, receipt: FormerReceipt, offset: number): Checkpoint | undefined {
    const checkpoints = this.#queues.get(queue.topic, queue.group, queue.queueId)?.get(offset)
    return checkpoints?.find((one) => hasFormer(one, receipt))
  }

  /** Replaces the checkpoint that the same receipt has found so far. */
  add(checkpoint: Checkpoint): void {
    const { queue, former, startOffset } = checkpoint
    if (former === undefined) return
    let byOffset = this.#queues.get(queue.topic, queue.group, queue.queueId)
    if (byOffset === undefined) {
      byOffset = new Map()
      this.#queues.set(queue.topic, queue.group, queue.queueId, byOffset)
    }
    const known = byOffset.get(startOffset)
    if (known?.includes(checkpoint)) return
    const others = known?.filter((one) => !hasFormer(one, former))
    byOffset.set(startOffset, others?.concat(checkpoint) ?? [checkpoint])
  }

  remove(checkpoint: Checkpoint): void {
    const { queue, former, startOffset } = checkpoint
    const byOffset = former && this.#queues.get(queue.topic, queue.group, queue.queueId)
    const others = byOffset?.get(startOffset)?.filter((one) => one !== checkpoint)
    if (byOffset === undefined || others === undefined) return
    if (others.length > 0) byOffset.set(startOffset, others)
    else byOffset.delete(startOffset)
    if (byOffset.size === 0) this.#queues.delete(queue.topic, queue.group, queue.queueId)
  }

  values(): Checkpoint[] {
    return [...this.#queues.values()].flatMap((byOffset) => [...byOffset.values()].flat())
  }
}

function hasFormer({ former }: Checkpoint, { startOffset, popTimeMs }: FormerReceipt): boolean {
  return former?.popTimeMs === popTimeMs && former.startOffset === startOffset
}
