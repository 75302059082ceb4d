/**
 * Queues that a group consumes in order. What was popped last from a queue keeps it closed until
 * all of it is acknowledged, or its time is over; then the same messages are popped again. Owns the
 * invariants: a queue has at most one open check point; the group's offset never passes a message
 * that is not acknowledged.
 */

import type { AppendResult } from '../../shared/core-port-api.ts'
import { DeadlineHeap } from '../../shared/deadline-heap.ts'
import type { BrokerContext } from '../context/context.ts'
import { isLiteQueue } from '../topics/lite-names.ts'
import { Checkpoint, type OrderState, type PopQuota } from './checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import type { PopRequest } from './pop-request.ts'
import type { ScannedQueue, ScanPositions } from './pop-scan.ts'
import type { OnWritten } from './revive-queue.ts'

export class OrderedQueues implements ScanPositions {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #open = new Map<string, Checkpoint>()
  readonly #closedUntil = new DeadlineHeap<Checkpoint>()
  /** Not in the log yet, and their clients have asked for them again. */
  readonly #askedAgain = new Set<Checkpoint>()

  constructor(context: BrokerContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  /** The newest of each queue from earlier leaders, whose last offsets may be missing. */
  restore(checkpoints: readonly Checkpoint[]): void {
    for (const checkpoint of checkpoints) {
      const { topic, group, queueId } = checkpoint.queue
      const nextOffset = nextOf(checkpoint)
      if (this.next(topic, group, queueId) < nextOffset) {
        this.skipTo(topic, group, queueId, nextOffset)
      }
      if (!checkpoint.isDone) this.#put(checkpoint)
    }
  }

  /** Monotonic time at which the next queue opens by itself. */
  get nextMs(): number {
    return this.#closedUntil.nextMs
  }

  /** Wakes pops that wait for a queue whose time is over. */
  duty(nowMs: number): void {
    let open = this.#closedUntil.takeDue(nowMs)
    while (open !== undefined) {
      this.#wake(open)
      open = this.#closedUntil.takeDue(nowMs)
    }
  }

  get quota(): PopQuota {
    return this.#log.quota
  }

  /** A pop would need a further check point, and the group may not have one. */
  exceedsQuota(topic: string, group: string, queueId: number): boolean {
    return this.quota.isFull(group) && !this.#open.has(keyOf(topic, group, queueId))
  }

  next(topic: string, group: string, queueId: number): number {
    return this.#context.offsets.query(topic, group, queueId)
  }

  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    const { offsets, clock } = this.#context
    offsets.update(topic, group, queueId, nextOffset, clock.monotonicMs())
  }

  isClosed({ topic, group, attemptId }: PopRequest, queueId: number): boolean {
    const { topicName } = topic
    const key = keyOf(topicName, group, queueId)
    if (this.#context.offsets.takeReset(topicName, group, queueId) !== undefined) this.#drop(key)
    const last = this.#open.get(key)
    if (last === undefined) return this.quota.isFull(group)
    const isSamePop = attemptId !== undefined && last.order?.attemptId === attemptId
    if (last.id < 0) {
      if (isSamePop) this.#askedAgain.add(last)
      return true
    }
    if (isSamePop) return false
    return last.deadlineMs > this.#context.clock.monotonicMs()
  }

  /** Whether another attempt has messages of the queue. Changes nothing. */
  isHeldByOthers(
    topic: string,
    group: string,
    queueId: number,
    attemptId: string | undefined,
  ): boolean {
    const last = this.#open.get(keyOf(topic, group, queueId))
    if (last === undefined || this.#context.offsets.hasPendingReset(topic, group, queueId))
      return false
    const isSamePop = attemptId !== undefined && last.order?.attemptId === attemptId
    return !isSamePop && (last.id < 0 || last.deadlineMs > this.#context.clock.monotonicMs())
  }

  /** Closes the queue. Calls back also with how often each message was popped before. */
  take(
    pop: PopRequest,
    { topic, queueId, offsets }: ScannedQueue,
    popTimeMs: number,
    onWritten: (result: AppendResult, counts: readonly number[]) => void,
  ): void {
    const { group, invisibleMs, attemptId } = pop
    const key = keyOf(topic, group, queueId)
    const last = this.#open.get(key)
    const counts = offsets.map((offset) => countOf(last, offset, attemptId))
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkpoint = new Checkpoint(messages, this.#context.clock.monotonicMs())
    const order = { attemptId, counts, visibleAtMs: offsets.map(() => checkpoint.deadlineMs) }
    checkpoint.order = order
    checkpoint.writtenOrder = order
    this.#put(checkpoint)
    const onDone: OnWritten = (result) => {
      const wasAskedAgain = this.#askedAgain.delete(checkpoint)
      if (result.ok) last?.finish()
      else if (this.#open.get(key) === checkpoint) {
        this.#drop(key)
        if (last !== undefined) this.#put(last)
      } else last?.finish()
      onWritten(result, counts)
      // Others who wait have found the queue closed.
      if (wasAskedAgain) this.#context.popLongPolls.wakeGroup(topic, group)
      if (wasAskedAgain || !result.ok) this.#wake(checkpoint)
    }
    if (!this.#log.write(checkpoint, { messages, doneMask: 0, order }, onDone)) {
      onDone({ ok: false, code: 'BUSY' })
    }
  }

  /** The check point that has this message; undefined when it was popped again since. */
  find(topic: string, group: string, queueId: number, popTimeMs: number): Checkpoint | undefined {
    const open = this.#open.get(keyOf(topic, group, queueId))
    return open?.popTimeMs === popTimeMs ? open : undefined
  }

  /** A message of it is done, also in the log. */
  onDone(checkpoint: Checkpoint): void {
    const { topic, group, queueId } = checkpoint.queue
    const key = keyOf(topic, group, queueId)
    if (this.#open.get(key) !== checkpoint) return
    this.skipTo(topic, group, queueId, nextOf(checkpoint))
    if (checkpoint.isDone) {
      this.#drop(key)
      this.#wake(checkpoint)
    } else this.#close(checkpoint)
  }

  /**
   * The queue stays closed for this message until the monotonic time `untilMs`. False: nothing was
   * written.
   */
  keepClosed(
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
   * The client wants nothing from the queue until then, and has not tried what it got. False:
   * nothing was written.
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
    // Several messages may get another time at once.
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
        const key = keyOf(messages.topic, messages.group, messages.queueId)
        if (this.#open.get(key) === checkpoint) this.#close(checkpoint)
      }
      onWritten(result)
    })
    if (isAccepted) checkpoint.writtenOrder = order
    return isAccepted
  }

  /** They are gone with their topic or group. */
  forget(isGone: (checkpoint: Checkpoint) => boolean): void {
    for (const [key, checkpoint] of this.#open) {
      if (isGone(checkpoint)) this.#drop(key)
    }
  }

  #wake({ queue: { topic, group, queueId } }: Checkpoint): void {
    const { popLongPolls, liteClients } = this.#context
    if (isLiteQueue(topic)) liteClients.wake(topic, group)
    else popLongPolls.wakeOne(topic, group, queueId)
  }

  #put(checkpoint: Checkpoint): void {
    const { topic, group, queueId } = checkpoint.queue
    const key = keyOf(topic, group, queueId)
    const last = this.#open.get(key)
    if (last === undefined) this.quota.add(group)
    else this.#closedUntil.remove(last)
    this.#open.set(key, checkpoint)
    this.#close(checkpoint)
  }

  /** Until the last of its open messages may be popped again. */
  #close(checkpoint: Checkpoint): void {
    const { offsets, order } = checkpoint
    let untilMs = 0
    for (const [at, offset] of offsets.entries()) {
      if (checkpoint.openBit(offset) === 0) continue
      untilMs = Math.max(untilMs, order?.visibleAtMs[at] ?? 0)
    }
    this.#closedUntil.remove(checkpoint)
    checkpoint.deadlineMs = untilMs
    this.#closedUntil.add(checkpoint)
  }

  #drop(key: string): void {
    const checkpoint = this.#open.get(key)
    if (checkpoint === undefined) return
    this.#open.delete(key)
    this.quota.remove(checkpoint.queue.group)
    this.#closedUntil.remove(checkpoint)
    checkpoint.finish()
  }
}

/** The first message that is not acknowledged, or the one behind them. */
function nextOf(checkpoint: Checkpoint): number {
  const [firstOpen] = checkpoint.openOffsets()
  return firstOpen ?? (checkpoint.offsets.at(-1) as number) + 1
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

function keyOf(topic: string, group: string, queueId: number): string {
  return `${topic}@${group}@${queueId}`
}
