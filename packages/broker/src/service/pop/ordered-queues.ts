/**
 * Ordered consumption by POP. A pop blocks its queue until all its messages are acknowledged or
 * their invisible time expires; in the latter case they are popped again. Invariants: a queue has
 * at most one open checkpoint per consumer group; the consumer offset never passes an
 * unacknowledged message.
 */

import { assert } from '@ringledger/base'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { DeadlineHeap } from '../../shared/deadline-heap.ts'
import type { Needs } from '../context/context.ts'
import { QueueMap } from '../context/queue-map.ts'
import type { OnWritten } from '../messages/revive-queue.ts'
import { isLiteQueue } from '../topics/lite-names.ts'
import type { OrderState, PoppedQueue } from './checkpoint.ts'
import { Checkpoint } from './checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import type { OpenPopLimit } from './open-pop-limit.ts'
import type { PopRequest } from './pop-request.ts'
import type { ScannedQueue, ScanPositions } from './pop-scan.ts'
import { poppedTopicOf } from './receipt.ts'

type OrderedQueuesContext = Needs<'clock' | 'liteClients' | 'offsets' | 'popLongPolls'>

export class OrderedQueues implements ScanPositions {
  readonly #context: OrderedQueuesContext
  readonly #log: CheckpointLog
  readonly #open = new QueueMap<Checkpoint>()
  readonly #blockedUntil = new DeadlineHeap<Checkpoint>()
  /** Uncommitted checkpoints whose clients have already retried the pop. */
  readonly #retried = new Set<Checkpoint>()

  constructor(context: OrderedQueuesContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  /**
   * Restores each queue's newest checkpoint. Earlier leaders' last offset updates may be missing.
   */
  restore(checkpoints: readonly Checkpoint[]): void {
    for (const checkpoint of checkpoints) {
      const { topic, group, queueId } = checkpoint.queue
      const nextOffset = nextOf(checkpoint)
      if (this.next(topic, group, queueId) < nextOffset) {
        this.skipTo(topic, group, queueId, nextOffset)
      }
      if (!checkpoint.isDone) this.#put(checkpoint)
      this.dropPassed(topic, group, queueId)
    }
  }

  /** Pull consumers have consumed its messages since, so nobody will pop or acknowledge them. */
  dropPassed(topic: string, group: string, queueId: number): void {
    if (this.#open.size === 0) return
    const open = this.#open.get(topic, group, queueId)
    if (open === undefined || open.id < 0) return
    if (this.next(topic, group, queueId) <= (open.offsets.at(-1) as number)) return
    this.#drop({ topic, group, queueId })
    this.#wake(open)
  }

  /** Monotonic time at which the next blocked queue's invisible time expires. */
  get nextMs(): number {
    return this.#blockedUntil.nextMs
  }

  /** Wakes pops that wait for a queue whose invisible time has expired. */
  duty(nowMs: number): void {
    let open = this.#blockedUntil.takeDue(nowMs)
    while (open !== undefined) {
      this.#wake(open)
      open = this.#blockedUntil.takeDue(nowMs)
    }
  }

  get limit(): OpenPopLimit {
    return this.#log.limit
  }

  /** Whether a pop would need another checkpoint beyond the consumer group's limit. */
  exceedsLimit(topic: string, group: string, queueId: number): boolean {
    return this.limit.isFull(group) && !this.#open.has(topic, group, queueId)
  }

  next(topic: string, group: string, queueId: number): number {
    return this.#context.offsets.query(topic, group, queueId)
  }

  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    // A record's result may arrive after the loss of leadership.
    if (this.#log.isClosed) return
    const { offsets, clock } = this.#context
    offsets.update(topic, group, queueId, nextOffset, clock.monotonicMs())
  }

  applyReset(topic: string, group: string, queueId: number): void {
    if (this.#context.offsets.takeReset(topic, group, queueId) !== undefined)
      this.#drop({ topic, group, queueId })
  }

  isBlocked({ group, attemptId }: PopRequest, topic: string, queueId: number): boolean {
    const last = this.#open.get(topic, group, queueId)
    if (last === undefined) return this.limit.isFull(group)
    const isSamePop = attemptId !== undefined && last.order?.attemptId === attemptId
    if (last.id < 0) {
      if (isSamePop) this.#retried.add(last)
      return true
    }
    if (isSamePop) return false
    return last.deadlineMs > this.#context.clock.monotonicMs()
  }

  /** Whether another attempt has messages of the queue. Changes nothing. */
  isBlockedByOthers(
    topic: string,
    group: string,
    queueId: number,
    attemptId: string | undefined,
  ): boolean {
    const last = this.#open.get(topic, group, queueId)
    if (last === undefined || this.#context.offsets.hasPendingReset(topic, group, queueId))
      return false
    const isSamePop = attemptId !== undefined && last.order?.attemptId === attemptId
    return !isSamePop && (last.id < 0 || last.deadlineMs > this.#context.clock.monotonicMs())
  }

  /** Blocks the queue. The callback also receives how often each message was popped before. */
  take(
    pop: PopRequest,
    { topic, queueId, offsets }: ScannedQueue,
    popTimeMs: number,
    onWritten: (result: AppendResult, counts: readonly number[]) => void,
  ): void {
    const { group, invisibleMs, attemptId } = pop
    const last = this.#open.get(topic, group, queueId)
    const counts = offsets.map((offset) => countOf(last, offset, attemptId))
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkpoint = new Checkpoint(messages, this.#context.clock.monotonicMs())
    const order = { attemptId, counts, visibleAtMs: offsets.map(() => checkpoint.deadlineMs) }
    checkpoint.order = order
    checkpoint.writtenOrder = order
    this.#put(checkpoint)
    const onDone: OnWritten = (result) => {
      const wasRetried = this.#retried.delete(checkpoint)
      if (result.ok) last?.finish()
      else if (this.#open.get(topic, group, queueId) === checkpoint) {
        this.#drop({ topic, group, queueId })
        if (last !== undefined) this.#put(last)
      } else last?.finish()
      onWritten(result, counts)
      // Other long polls have found the queue blocked.
      if (wasRetried) this.#context.popLongPolls.wakeGroup(pop.topic.topicName, group)
      if (wasRetried || !result.ok) this.#wake(checkpoint)
    }
    if (!this.#log.write(checkpoint, { messages, doneMask: 0, order }, onDone)) {
      onDone({ ok: false, code: 'BUSY' })
    }
  }

  /** The checkpoint that has this message; undefined when it was popped again since. */
  find(topic: string, group: string, queueId: number, popTimeMs: number): Checkpoint | undefined {
    const open = this.#open.get(topic, group, queueId)
    return open?.popTimeMs === popTimeMs ? open : undefined
  }

  openIn({ topic, group, queueId }: PoppedQueue): Checkpoint | undefined {
    return this.#open.get(topic, group, queueId)
  }

  /** Called once an acknowledgement of one of its messages has committed. */
  onDone(checkpoint: Checkpoint): void {
    const { topic, group, queueId } = checkpoint.queue
    if (this.#open.get(topic, group, queueId) !== checkpoint) return
    this.skipTo(topic, group, queueId, nextOf(checkpoint))
    if (checkpoint.isDone && !checkpoint.hasPending) {
      this.#drop({ topic, group, queueId })
      this.#wake(checkpoint)
    } else this.#block(checkpoint)
  }

  /**
   * The queue stays blocked for this message until the monotonic time `untilMs`. False: nothing was
   * written.
   */
  keepBlocked(
    checkpoint: Checkpoint,
    offset: number,
    untilMs: number,
    onWritten: OnWritten,
  ): boolean {
    const last = checkpoint.writtenOrder
    const visibleAtMs = checkpoint.offsets.map((known, at) =>
      known === offset ? untilMs : (last?.visibleAtMs[at] ?? untilMs),
    )
    return this.#rewrite(checkpoint, { visibleAtMs }, onWritten)
  }

  /**
   * Blocks the queue until `untilMs` without counting the pop as an attempt. False: nothing was
   * written.
   */
  suspend(checkpoint: Checkpoint, untilMs: number, onWritten: OnWritten): boolean {
    const visibleAtMs = checkpoint.offsets.map(() => untilMs)
    return this.#rewrite(checkpoint, { visibleAtMs, isSuspended: true }, onWritten)
  }

  #rewrite(
    checkpoint: Checkpoint,
    change: Pick<OrderState, 'visibleAtMs' | 'isSuspended'>,
    onWritten: OnWritten,
  ): boolean {
    // Several changes of the invisible time may be in flight.
    const { messages, id, doneMask, writtenOrder: last } = checkpoint
    const order: OrderState = {
      attemptId: last?.attemptId,
      counts: last?.counts ?? [],
      isSuspended: last?.isSuspended,
      ...change,
    }
    const isAccepted = this.#log.write(checkpoint, { messages, id, doneMask, order }, (result) => {
      if (result.ok) {
        checkpoint.order = order
        if (this.openIn(messages) === checkpoint) this.#block(checkpoint)
      }
      onWritten(result)
    })
    if (isAccepted) checkpoint.writtenOrder = order
    return isAccepted
  }

  /** Drops the checkpoints of a deleted topic or consumer group. */
  forget(isGone: (checkpoint: Checkpoint) => boolean): void {
    for (const checkpoint of this.#open.values()) {
      if (isGone(checkpoint)) this.#drop(checkpoint.queue)
    }
  }

  /** Returns the open checkpoints, for the check of their limit. */
  checkInvariants(): Checkpoint[] {
    const all = [...this.#open.values()]
    this.#blockedUntil.checkInvariants()
    const blocking = all.filter((checkpoint) => this.#blockedUntil.has(checkpoint))
    assert(blocking.length === this.#blockedUntil.size, 'only its newest checkpoint blocks a queue')
    for (const { order, offsets } of all) {
      assert(order?.visibleAtMs.length === offsets.length, 'each ordered message has a timeout')
    }
    for (const { id } of this.#retried) assert(id < 0, 'a retried pop waits only for its commit')
    return all
  }

  #wake({ queue: { topic, group, queueId } }: Checkpoint): void {
    const { popLongPolls, liteClients } = this.#context
    const popped = poppedTopicOf(topic, group)
    if (isLiteQueue(topic)) liteClients.wake(topic, group)
    // The pop of any queue also reads the retry topics.
    else popLongPolls.wakeOne(popped, group, popped === topic ? queueId : -1)
  }

  #put(checkpoint: Checkpoint): void {
    const { topic, group, queueId } = checkpoint.queue
    const last = this.#open.get(topic, group, queueId)
    if (last === undefined) this.limit.add(group)
    else this.#blockedUntil.remove(last)
    this.#open.set(topic, group, queueId, checkpoint)
    this.#block(checkpoint)
  }

  /** Blocks the queue until the last of its open messages becomes visible. */
  #block(checkpoint: Checkpoint): void {
    const { offsets, order } = checkpoint
    let untilMs = 0
    for (const [at, offset] of offsets.entries()) {
      if (!checkpoint.isOutstanding(offset)) continue
      untilMs = Math.max(untilMs, order?.visibleAtMs[at] ?? 0)
    }
    this.#blockedUntil.remove(checkpoint)
    checkpoint.deadlineMs = untilMs
    this.#blockedUntil.add(checkpoint)
  }

  #drop({ topic, group, queueId }: PoppedQueue): void {
    const checkpoint = this.#open.get(topic, group, queueId)
    if (checkpoint === undefined) return
    this.#open.delete(topic, group, queueId)
    this.limit.remove(checkpoint.queue.group)
    this.#blockedUntil.remove(checkpoint)
    checkpoint.finish()
  }
}

/** The first offset without a committed acknowledgement, or the offset after the checkpoint. */
function nextOf(checkpoint: Checkpoint): number {
  const { offsets } = checkpoint
  return (
    offsets.find((offset) => checkpoint.isOutstanding(offset)) ?? (offsets.at(-1) as number) + 1
  )
}

function countOf(
  last: Checkpoint | undefined,
  offset: number,
  attemptId: string | undefined,
): number {
  const at = last?.offsets.indexOf(offset) ?? -1
  if (last === undefined || at < 0) return 0
  const count = last.order?.counts[at] ?? 0
  const isSamePop = attemptId !== undefined && last.order?.attemptId === attemptId
  return isSamePop || last.order?.isSuspended ? count : count + 1
}
