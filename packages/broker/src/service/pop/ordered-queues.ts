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
import { CheckPoint, type OrderState } from './check-point.ts'
import type { CheckPointLog } from './check-point-log.ts'
import type { PopQuota } from './pop-quota.ts'
import type { PopRequest } from './pop-request.ts'
import type { FoundQueue, ScanPositions } from './pop-scan.ts'
import type { OnWritten } from './revive-queue.ts'

export class OrderedQueues implements ScanPositions {
  readonly #context: BrokerContext
  readonly #log: CheckPointLog
  readonly #open = new Map<string, CheckPoint>()
  readonly #closedUntil = new DeadlineHeap<CheckPoint>()
  /** Not in the log yet, and their clients have asked for them again. */
  readonly #askedAgain = new Set<CheckPoint>()

  constructor(context: BrokerContext, log: CheckPointLog) {
    this.#context = context
    this.#log = log
  }

  /** The newest of each queue from earlier leaders, whose last offsets may be missing. */
  restore(checkPoints: readonly CheckPoint[]): void {
    for (const checkPoint of checkPoints) {
      const { topic, group, queueId } = checkPoint.queue
      const nextOffset = nextOf(checkPoint)
      if (this.next(topic, group, queueId) < nextOffset) {
        this.skipTo(topic, group, queueId, nextOffset)
      }
      if (!checkPoint.isDone) this.#put(checkPoint)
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
    { topic, queueId, offsets }: FoundQueue,
    popTimeMs: number,
    onWritten: (result: AppendResult, counts: readonly number[]) => void,
  ): void {
    const { group, invisibleMs, attemptId } = pop
    const key = keyOf(topic, group, queueId)
    const last = this.#open.get(key)
    const counts = offsets.map((offset) => countOf(last, offset, attemptId))
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkPoint = new CheckPoint(messages, this.#context.clock.monotonicMs())
    const order = { attemptId, counts, visibleAtMs: offsets.map(() => checkPoint.deadlineMs) }
    checkPoint.order = order
    checkPoint.writtenOrder = order
    this.#put(checkPoint)
    const onDone: OnWritten = (result) => {
      const wasAskedAgain = this.#askedAgain.delete(checkPoint)
      if (result.ok) last?.finish()
      else if (this.#open.get(key) === checkPoint) {
        this.#drop(key)
        if (last !== undefined) this.#put(last)
      } else last?.finish()
      onWritten(result, counts)
      // Others who wait have found the queue closed.
      if (wasAskedAgain) this.#context.heldPops.wakeGroup(topic, group)
      if (wasAskedAgain || !result.ok) this.#wake(checkPoint)
    }
    if (!this.#log.write(checkPoint, { messages, doneMask: 0, order }, onDone)) {
      onDone({ ok: false, code: 'BUSY' })
    }
  }

  /** The check point that has this message; undefined when it was popped again since. */
  find(topic: string, group: string, queueId: number, popTimeMs: number): CheckPoint | undefined {
    const open = this.#open.get(keyOf(topic, group, queueId))
    return open?.popTimeMs === popTimeMs ? open : undefined
  }

  /** A message of it is done, also in the log. */
  onDone(checkPoint: CheckPoint): void {
    const { topic, group, queueId } = checkPoint.queue
    const key = keyOf(topic, group, queueId)
    if (this.#open.get(key) !== checkPoint) return
    this.skipTo(topic, group, queueId, nextOf(checkPoint))
    if (checkPoint.isDone) {
      this.#drop(key)
      this.#wake(checkPoint)
    } else this.#close(checkPoint)
  }

  /**
   * The queue stays closed for this message until the monotonic time `untilMs`. False: nothing was
   * written.
   */
  keepClosed(
    checkPoint: CheckPoint,
    offset: number,
    untilMs: number,
    onWritten: OnWritten,
  ): boolean {
    const last = checkPoint.writtenOrder
    const visibleAtMs = checkPoint.offsets.map((known, at) =>
      known === offset ? untilMs : (last?.visibleAtMs[at] ?? untilMs),
    )
    return this.#rewrite(checkPoint, { visibleAtMs }, onWritten)
  }

  /**
   * The client wants nothing from the queue until then, and has not tried what it got. False:
   * nothing was written.
   */
  suspend(checkPoint: CheckPoint, untilMs: number, onWritten: OnWritten): boolean {
    const visibleAtMs = checkPoint.offsets.map(() => untilMs)
    return this.#rewrite(checkPoint, { visibleAtMs, isSuspended: true }, onWritten)
  }

  #rewrite(
    checkPoint: CheckPoint,
    change: Pick<OrderState, 'visibleAtMs' | 'isSuspended'>,
    onWritten: OnWritten,
  ): boolean {
    // Several messages may get another time at once.
    const { messages, id, doneMask, writtenOrder: last } = checkPoint
    const order: OrderState = {
      attemptId: last?.attemptId,
      counts: last?.counts ?? [],
      isSuspended: last?.isSuspended,
      ...change,
    }
    const isAccepted = this.#log.write(checkPoint, { messages, id, doneMask, order }, (result) => {
      if (result.ok) {
        checkPoint.order = order
        const key = keyOf(messages.topic, messages.group, messages.queueId)
        if (this.#open.get(key) === checkPoint) this.#close(checkPoint)
      }
      onWritten(result)
    })
    if (isAccepted) checkPoint.writtenOrder = order
    return isAccepted
  }

  /** They are gone with their topic or group. */
  forget(isGone: (checkPoint: CheckPoint) => boolean): void {
    for (const [key, checkPoint] of this.#open) {
      if (isGone(checkPoint)) this.#drop(key)
    }
  }

  #wake({ queue: { topic, group, queueId } }: CheckPoint): void {
    const { heldPops, liteClients } = this.#context
    if (isLiteQueue(topic)) liteClients.wake(topic, group)
    else heldPops.wakeOne(topic, group, queueId)
  }

  #put(checkPoint: CheckPoint): void {
    const { topic, group, queueId } = checkPoint.queue
    const key = keyOf(topic, group, queueId)
    const last = this.#open.get(key)
    if (last === undefined) this.quota.add(group)
    else this.#closedUntil.remove(last)
    this.#open.set(key, checkPoint)
    this.#close(checkPoint)
  }

  /** Until the last of its open messages may be popped again. */
  #close(checkPoint: CheckPoint): void {
    const { offsets, order } = checkPoint
    let untilMs = 0
    for (const [at, offset] of offsets.entries()) {
      if (checkPoint.openBit(offset) === 0) continue
      untilMs = Math.max(untilMs, order?.visibleAtMs[at] ?? 0)
    }
    this.#closedUntil.remove(checkPoint)
    checkPoint.deadlineMs = untilMs
    this.#closedUntil.add(checkPoint)
  }

  #drop(key: string): void {
    const checkPoint = this.#open.get(key)
    if (checkPoint === undefined) return
    this.#open.delete(key)
    this.quota.remove(checkPoint.queue.group)
    this.#closedUntil.remove(checkPoint)
    checkPoint.finish()
  }
}

/** The first message that is not acknowledged, or the one behind them. */
function nextOf(checkPoint: CheckPoint): number {
  const [firstOpen] = checkPoint.openOffsets()
  return firstOpen ?? (checkPoint.offsets.at(-1) as number) + 1
}

function countOf(
  last: CheckPoint | undefined,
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
