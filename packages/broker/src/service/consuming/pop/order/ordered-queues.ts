/**
 * Ordered consumption by POP. A delivery blocks its keys until their messages are acknowledged or
 * their invisible time expires; in the latter case they are popped again. Invariants: the next
 * message of a key follows only a committed acknowledgement; the consumer offset never passes an
 * unfinished message; whatever frees a key wakes a long poll.
 */

import { assert } from '@ringledger/base'
import { sqsTopicOf } from '@ringledger/protocol'
import type { AppendResult } from '../../../../shared/core-port-api.ts'
import { isLiteQueue } from '../../../common/topics/lite-names.ts'
import type { OnWritten } from '../../groups/revive-queue.ts'
import type { TimeChange } from '../model/ack-request.ts'
import { Checkpoint, type OrderState, type PoppedQueue } from '../model/checkpoint.ts'
import {
  carriedOffsets,
  lowestIndex,
  nextOrderState,
  visibleAtMsOf,
  withCarried,
} from '../model/order-state.ts'
import type { PopRequest } from '../model/pop-request.ts'
import type { ScannedQueue } from '../model/scanned-messages.ts'
import type { CheckpointLog, OrderedRecords } from '../records/checkpoint-log.ts'
import type { OpenPopLimit } from '../records/open-pop-limit.ts'
import type { OrderRecovery } from '../records/order-recovery.ts'
import { KeyWindow, type WindowEntry } from './key-window.ts'
import { type Head, type OrderWindow, SingleKey } from './window.ts'
import { Windows, type WindowsContext } from './windows.ts'

export class OrderedQueues implements OrderedRecords {
  readonly windows: Windows
  readonly #context: WindowsContext
  readonly #log: CheckpointLog
  /** Uncommitted checkpoints whose clients have already retried the pop. */
  readonly #retried = new Set<Checkpoint>()

  constructor(context: WindowsContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
    this.windows = new Windows(context, log)
    log.ordered = this
  }

  /** Earlier leaders' last offset updates may be missing. */
  restore(recovery: OrderRecovery): void {
    const { windows } = this
    for (const delivery of recovery.takeSingleKeys()) {
      const { topic, group, queueId } = delivery.queue
      const window = windows.obtain(delivery.queue)
      for (const head of window.headsOf(delivery.offsets)) this.#assign(head, delivery)
      windows.advance(window)
      windows.followOffset(topic, group, queueId)
    }
    for (const recovered of recovery.takeWindows()) {
      const window = windows.restore(recovered)
      for (const [offset, delivery] of recovered.unfinished) {
        if (delivery === undefined) continue
        this.#assign(window.headAt(offset) as Head, delivery)
        window.track(delivery)
      }
      windows.resume(window)
    }
  }

  get limit(): OpenPopLimit {
    return this.#log.limit
  }

  get keyWindows(): ReadonlySet<KeyWindow> {
    return this.windows.keyed
  }

  /** Whether a pop would need another checkpoint beyond the consumer group's limit. */
  exceedsLimit(topic: string, group: string, queueId: number): boolean {
    return this.limit.isFull(group) && this.windows.get(topic, group, queueId) === undefined
  }

  next(topic: string, group: string, queueId: number): number {
    return this.#context.offsets.query(topic, group, queueId)
  }

  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    this.windows.commit({ topic, group, queueId }, nextOffset)
  }

  applyReset(topic: string, group: string, queueId: number): void {
    this.windows.applyReset(topic, group, queueId)
  }

  isBlocked({ group, attemptId }: PopRequest, topic: string, queueId: number): boolean {
    const window = this.windows.get(topic, group, queueId)
    if (this.windows.awaitReset(topic, group, queueId)) return true
    if (window === undefined) return this.limit.isFull(group)
    if (window instanceof SingleKey && this.windows.withheld.has(window)) return true
    const repeated = window.deliveryOfAttempt(attemptId)
    if (repeated === undefined) return this.#isAllBlocked(window)
    if (repeated.id < 0) this.#retried.add(repeated)
    return repeated.id < 0
  }

  /** Whether other attempts hold all keys of the queue. Changes nothing. */
  isBlockedByOthers(
    topic: string,
    group: string,
    queueId: number,
    attemptId: string | undefined,
  ): boolean {
    const window = this.windows.get(topic, group, queueId)
    if (window === undefined || window.deliveryOfAttempt(attemptId) !== undefined) return false
    if (this.#context.offsets.hasPendingReset(topic, group, queueId)) return false
    if (!(window instanceof KeyWindow)) return this.#isAllBlocked(window)
    return window.size > 0 && !this.windows.hasAvailable(window)
  }

  /** Only a look-ahead can tell that of a window with several keys. */
  #isAllBlocked(window: OrderWindow): boolean {
    if (!(window instanceof SingleKey)) return false
    return window.delivery?.id === -1 || window.deadlineMs > this.#context.clock.monotonicMs()
  }

  /** Blocks the keys. The callback also receives each message's earlier pops. */
  take(
    pop: PopRequest,
    { topic, queueId, offsets, isAlone }: ScannedQueue,
    popTimeMs: number,
    onWritten: (result: AppendResult, state: OrderState) => void,
  ): Checkpoint {
    const { clock, popLongPolls } = this.#context
    const { group, invisibleMs, attemptId, pushConsumer } = pop
    const nowMs = clock.monotonicMs()
    const window = this.windows.obtain({ topic, group, queueId })
    const keyed = window instanceof KeyWindow ? window : undefined
    const last = window instanceof SingleKey ? window.delivery : undefined
    const carried = carriedOffsets(last, offsets, attemptId)
    const listed = carried.length === 0 ? offsets : offsets.concat(carried)
    const messages = { topic, group, queueId, offsets: listed, popTimeMs, invisibleMs }
    const delivery = new Checkpoint(messages, nowMs, window.queue)
    const state = nextOrderState(delivery, offsets, attemptId, (at) => window.headAt(at)?.delivery)
    let order = keyed === undefined ? state : { ...state, windowId: keyed.id, pushConsumer }
    if (last !== undefined && carried.length > 0) order = withCarried(order, last, carried, nowMs)
    if (isAlone) order = { ...order, isAlone }
    delivery.order = delivery.writtenOrder = order
    const heads = window.headsOf(offsets)
    const replaced = heads.map((head) => head.delivery)
    for (const head of heads) this.#assign(head, delivery)
    window.track?.(delivery)
    if (pushConsumer !== undefined) keyed?.shares.notePop(pushConsumer, nowMs)
    const section = keyed?.sectionFrom(keyed.recordedTo)
    const { afterReset } = this.windows
    const followsReset = afterReset.size > 0 && afterReset.has(topic, group, queueId)
    if (followsReset) {
      afterReset.delete(topic, group, queueId)
      this.#log.confirmReset(window.queue)
    }
    const onDone: OnWritten = (result) => {
      const wasRetried = this.#retried.delete(delivery)
      if (followsReset && !result.ok) afterReset.set(topic, group, queueId, window.queue)
      if (!result.ok) this.#undo(delivery, heads, replaced)
      else if (keyed && section) keyed.recordedTo = Math.min(section.cursor, keyed.cursor)
      for (const [at, head] of heads.entries()) this.#endReplaced(head, replaced[at])
      onWritten(result, state)
      // Other long polls have found the keys blocked.
      if (wasRetried) popLongPolls.wakeGroup(pop.topic.topicName, group)
      const hasTimedOut = clock.monotonicMs() >= nowMs + invisibleMs
      if (wasRetried || hasTimedOut || !result.ok) this.windows.wake(window)
    }
    if (!this.#log.write(delivery, { messages, doneMask: 0, order, section }, onDone)) {
      onDone({ ok: false, code: 'BUSY' })
    }
    return delivery
  }

  /** The checkpoint was not written, so the keys keep their previous deliveries. */
  #undo(
    delivery: Checkpoint,
    heads: readonly Head[],
    replaced: readonly (Checkpoint | undefined)[],
  ): void {
    const { window } = heads[0] as Head
    for (const [at, head] of heads.entries()) {
      if (head.delivery === delivery) this.#assign(head, replaced[at])
    }
    delivery.finish()
    window.track?.(delivery)
    this.windows.advance(window)
  }

  #endReplaced(head: Head, replaced: Checkpoint | undefined): void {
    if (replaced === undefined || replaced === head.delivery) return
    replaced.finish(head.maskIn(replaced))
    head.window.track?.(replaced)
  }

  /** The last delivery of the message's key, whose record may still be in flight. */
  deliveryOf({ topic, group, queueId }: PoppedQueue, offset: number): Checkpoint | undefined {
    return this.windows.get(topic, group, queueId)?.headAt(offset)?.delivery
  }

  /** The checkpoint of a receipt; undefined when its message was popped again since. */
  find(queue: PoppedQueue, offset: number, popTimeMs: number): Checkpoint | undefined {
    const delivery = this.deliveryOf(queue, offset)
    return delivery?.popTimeMs === popTimeMs && delivery.id >= 0 ? delivery : undefined
  }

  /** A FIFO queue of SQS rejects a delete after the visibility timeout, unless it is a repetition. */
  isLateForQueue(queue: PoppedQueue, offset: number, popTimeMs: number): boolean {
    const { clock, subscriptionGroups } = this.#context
    if (sqsTopicOf(subscriptionGroups.get(queue.group)) === undefined) return false
    const delivery = this.find(queue, offset, popTimeMs)
    if (delivery === undefined) return !this.isFinished(queue, offset)
    const bit = delivery.openBit(offset)
    return bit !== 0 && visibleAtMsOf(delivery.order, bit) <= clock.monotonicMs()
  }

  /** Whether the message will not be delivered again. */
  isFinished(queue: PoppedQueue, offset: number): boolean {
    if (offset < this.next(queue.topic, queue.group, queue.queueId)) return true
    return this.windows.keyedOf(queue)?.isFinished(offset) === true
  }

  /** Blocks the message's key until the monotonic time `untilMs`. */
  changeTime(
    delivery: Checkpoint,
    offset: number,
    untilMs: number,
    { isSuspended, hasFailed, renewedMs, holder }: TimeChange,
    onWritten: OnWritten,
  ): void {
    // Several changes may be in flight.
    const last = delivery.writtenOrder as OrderState
    const bit = delivery.bitOf(offset)
    if (renewedMs === undefined) delivery.release(bit)
    // The broker's own suspend flag means that the client has missed the response. Like a client's
    // in a lite topic, it is for all messages of the pop.
    if (isSuspended && (renewedMs !== undefined || isLiteQueue(delivery.queue.topic))) {
      const visibleAtMs = last.visibleAtMs.map(() => untilMs)
      delivery.writtenOrder = { ...last, visibleAtMs, isSuspended }
      delivery.withdraw()
    } else {
      // No retry follows, so the key need not wait: the next receive writes the dead letter.
      const isFinal = renewedMs === undefined && !isSuspended && this.#isLastPush(delivery, bit)
      const dueMs = isFinal ? this.#context.clock.monotonicMs() : untilMs
      const visibleAtMs = last.visibleAtMs.with(lowestIndex(bit), dueMs)
      const changed = (): OrderState => ({
        ...last,
        visibleAtMs,
        changedMask: withBit(last.changedMask, bit, true),
        returnedMask: withBit(last.returnedMask, bit, isSuspended),
        failedMask: withBit(last.failedMask, bit, hasFailed === true),
      })
      // A consumer that postpones one message keeps the others.
      delivery.writtenOrder = renewedMs === undefined ? changed() : { ...last, holder, visibleAtMs }
    }
    this.#log.rewrite(delivery, onWritten)
  }

  #isLastPush({ queue, order }: Checkpoint, bit: number): boolean {
    if (order?.pushConsumer === undefined) return false
    const retries = this.#context.subscriptionGroups.get(queue.group)?.retryMaxTimes ?? -1
    return retries >= 0 && (order.counts[lowestIndex(bit)] ?? 0) >= retries
  }

  /** Whether a push consumer of the consumer group is processing a message in key order. */
  isPushing(group: string): boolean {
    const nowMs = this.#context.clock.monotonicMs()
    const isHeld = (entry: WindowEntry): boolean =>
      entry.delivery?.order?.pushConsumer !== undefined && entry.stateAt(nowMs) === 'inflight'
    return this.keyWindows
      .values()
      .some((one) => one.queue.group === group && one.delivered().some(isHeld))
  }

  onChanged(delivery: Checkpoint, mask: number): void {
    const { topic, group, queueId } = delivery.queue
    const window = this.windows.get(topic, group, queueId)
    if (window === undefined) return
    const offsets = delivery.offsets.filter((_, index) => ((mask >>> index) & 1) !== 0)
    const heads = window.headsOf(offsets).filter((head) => head.delivery === delivery)
    if (heads.length === 0) return
    for (const head of heads) this.#assign(head, delivery)
    window.track?.(delivery)
    if (this.windows.advance(window)) this.windows.wake(window)
    this.windows.releaseBehind(window.queue)
  }

  /** Returns the open checkpoints, for the check of their limit. */
  checkInvariants(): Checkpoint[] {
    this.windows.checkInvariants()
    const all = [...this.windows.all()].flatMap((window) => [...window.deliveries()])
    for (const { order, offsets } of all) {
      assert(order?.visibleAtMs.length === offsets.length, 'each ordered message has a timeout')
    }
    for (const { id } of this.#retried) assert(id < 0, 'a retried pop waits only for its commit')
    return all
  }

  /** Blocks the key until the last of its unacknowledged messages becomes visible. */
  #assign(head: Head, delivery: Checkpoint | undefined): void {
    const { blocked } = this.windows.tables
    const { window } = head
    blocked.remove(head)
    head.delivery = delivery
    const mask = delivery === undefined ? 0 : delivery.outstandingMask & head.maskIn(delivery)
    if (delivery === undefined) window.setBlocked?.(head, false)
    else if (mask === 0) window.finish?.(head)
    else {
      head.deadlineMs = visibleAtMsOf(delivery.order, mask)
      blocked.add(head)
      window.setBlocked?.(head, true)
    }
  }
}

function withBit(mask: number | undefined, bit: number, isSet: boolean): number {
  return (isSet ? (mask ?? 0) | bit : (mask ?? 0) & ~bit) >>> 0
}
