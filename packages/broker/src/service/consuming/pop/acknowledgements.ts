/**
 * Acknowledges popped messages and changes their invisible time, for ordinary and lite topics.
 * Invariants: a late or repeated acknowledgement gets the same response as the first; one in time
 * succeeds only if it takes effect. In a FIFO queue of SQS, a late one is void.
 */

import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { failureResponse } from '../../common/context/failures.ts'
import { type Response, SUCCESS } from '../../common/context/request.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { Needs } from '../context.ts'
import type { OnWritten } from '../groups/revive-queue.ts'
import type { DueMessages } from './delivery/due-messages.ts'
import type { PoppedMessage, TimeChange } from './model/ack-request.ts'
import { Checkpoint, type OpenMarks } from './model/checkpoint.ts'
import { ORDERED_QUEUE_ID, type Receipt } from './model/receipt.ts'
import type { OrderedQueues } from './order/ordered-queues.ts'
import type { CheckpointLog } from './records/checkpoint-log.ts'
import type { EarlyReceipts } from './records/early-receipts.ts'

/** The response to a receipt that `AckRequests.isVoid`. */
export const VOID_RECEIPT: { readonly code: number; readonly remark: string } = {
  code: ResponseCode.NO_MESSAGE,
  remark:
    'the receipt is no longer valid, as after a migration or an offset reset: the message will be delivered again',
}

/**
 * If `wasOpen` is false, nothing changed: the message was already acknowledged or redelivered, or
 * its receipt is void.
 */
export type OnChanged = (receipt: Receipt, wasOpen: boolean, isVoid?: boolean) => void

/** A pending record that acknowledges messages of one pop; written with the next batch. */
interface OpenRecord {
  readonly message: PoppedMessage
  readonly checkpoint: Checkpoint
  readonly marks: OpenMarks
}

export type OnResponse = (response: Response) => void

type AckRequestsContext = Needs<'clock' | 'guard'>

export class AckRequests {
  readonly #context: AckRequestsContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #due: DueMessages
  readonly #early: EarlyReceipts

  constructor(
    context: AckRequestsContext,
    log: CheckpointLog,
    ordered: OrderedQueues,
    due: DueMessages,
    early: EarlyReceipts,
  ) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
    this.#due = due
    this.#early = early
  }

  /** Whether the receipt's message is neither acknowledged nor redelivered. */
  isOpen(message: PoppedMessage): boolean {
    return (this.#find(message)?.openBit(message.offset) ?? 0) !== 0
  }

  /**
   * Whether the receipt is in time, but has no checkpoint, and the consumer group's offset has not
   * passed its message. Apache's broker leaves no record of orderly and of buffered pops.
   */
  isVoid(message: PoppedMessage): boolean {
    if (this.#find(message) !== undefined) return false
    const { topic, group, queueId, offset, receipt } = message
    const isInTime = this.#context.clock.wallMs() < receipt.popTimeMs + receipt.invisibleMs
    if (receipt.reviveQueueId !== ORDERED_QUEUE_ID) {
      const next = this.#log.positions.next(topic, group, queueId)
      return isInTime && next >= 0 && offset >= next
    }
    // An orderly receipt is in time until its key is popped again.
    const isLate = !isInTime && this.#ordered.deliveryOf(message, offset) !== undefined
    return !isLate && !this.#ordered.isFinished(message, offset)
  }

  /**
   * Responds once, after all records commit. `onFinished` is called for messages that are not open,
   * and then reports a void receipt instead of the response.
   */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    respond: OnResponse,
    onFinished?: (message: Message, isVoid: boolean) => void,
  ): void {
    let waiting = 1
    let result: Response = SUCCESS
    const onDone = (done?: AppendResult): void => {
      waiting -= 1
      if (done?.ok === false) result = this.#failure(done.code)
      if (waiting === 0) respond(result)
    }
    const reportFinished = (message: Message, isVoid: boolean): void => {
      if (onFinished !== undefined) onFinished(message, isVoid)
      else if (isVoid && result === SUCCESS) result = VOID_RECEIPT
    }
    const take = (message: Message): OpenRecord | undefined => {
      const checkpoint = this.#find(message)
      if (checkpoint === undefined || checkpoint.openBit(message.offset) === 0) {
        reportFinished(message, this.isVoid(message))
      }
      return this.#acknowledgeOne(message, checkpoint, onDone)
    }
    let last: OpenRecord | undefined
    for (const message of messages) {
      if (this.#isLateForQueue(message)) {
        reportFinished(message, true)
        continue
      }
      if (last !== undefined && this.#acknowledgeToo(message, last)) continue
      waiting += 1
      if (this.#isEarly(message)) {
        this.#early.add(message, message.receipt, (code) => {
          if (code === undefined) take(message)
          else onDone({ ok: false, code })
        })
      } else last = take(message) ?? last
    }
    onDone()
  }

  #isLateForQueue(message: PoppedMessage): boolean {
    const { reviveQueueId, popTimeMs } = message.receipt
    if (reviveQueueId !== ORDERED_QUEUE_ID) return false
    return this.#ordered.isLateForQueue(message, message.offset, popTimeMs)
  }

  /** Whether the migration may still find the receipt's checkpoint. */
  #isEarly(message: PoppedMessage): boolean {
    if (!this.#early.isMigrating || message.receipt.reviveQueueId === ORDERED_QUEUE_ID) return false
    return this.#find(message) === undefined
  }

  /**
   * Calls back immediately if the acknowledgement is already in the log. Otherwise returns the
   * pending record, to which other messages of the same pop can be added.
   */
  #acknowledgeOne(
    message: PoppedMessage,
    checkpoint: Checkpoint | undefined,
    onDone: (result?: AppendResult) => void,
  ): OpenRecord | undefined {
    if (checkpoint === undefined) {
      this.#log.confirmLeadership(onDone)
      return undefined
    }
    const again: OnWritten = (result) => {
      if (result.ok) this.#acknowledgeOne(message, this.#find(message), onDone)
      else onDone(result)
    }
    if (this.#log.awaitReplaced(checkpoint, again)) return undefined
    const bit = checkpoint.openBit(message.offset)
    if (bit === 0) {
      if (!this.#log.awaitDone(checkpoint, message.offset, onDone)) onDone()
      return undefined
    }
    const marks = this.#log.done(checkpoint, bit, onDone)
    return { message, checkpoint, marks }
  }

  /** Adds the message to the pending record. Returns false if it does not belong there. */
  #acknowledgeToo(message: PoppedMessage, open: OpenRecord): boolean {
    const { receipt, offset } = message
    // Messages of one batch element share their receipt.
    if (receipt !== open.message.receipt) return false
    const bit = open.checkpoint.openBit(offset)
    if (bit === 0) return false
    // Each key of a pop times out on its own, and may be in a later one already.
    if (open.checkpoint.order !== undefined && this.#find(message) !== open.checkpoint) return false
    this.#log.doneToo(open.checkpoint, bit, open.marks)
    return true
  }

  changeTime(
    message: PoppedMessage,
    change: TimeChange,
    onChanged: OnChanged,
    fail: OnResponse,
  ): void {
    const { invisibleMs, isSuspended } = change
    const { topic, group, queueId, offset, receipt } = message
    if (this.#isEarly(message)) {
      this.#early.add(message, receipt, (code) => {
        if (code === undefined) this.changeTime(message, change, onChanged, fail)
        else fail(this.#failure(code))
      })
      return
    }
    const old = this.#find(message)
    const bit = old === undefined || this.#isOutdated(old, offset, change) ? 0 : old.openBit(offset)
    if (receipt.reviveQueueId === ORDERED_QUEUE_ID) {
      this.#keepBlocked(message, bit === 0 ? undefined : old, change, onChanged, fail)
      return
    }
    const again: OnWritten = (result) => {
      if (result.ok) this.changeTime(message, change, onChanged, fail)
      else fail(this.#failure(result.code))
    }
    if (old !== undefined && this.#log.awaitReplaced(old, again)) return
    // Later than the message's earlier receipts, so that all are distinct.
    const lastMs = Math.max(receipt.popTimeMs, old?.popTimeMs ?? 0)
    const popTimeMs = Math.max(this.#context.clock.wallMs(), lastMs + 1)
    const changed = {
      startOffset: offset,
      popTimeMs,
      invisibleMs,
      reviveQueueId: receipt.reviveQueueId,
    }
    if (old === undefined || bit === 0) {
      const newest = change.renewedMs === undefined ? this.#due.copies.newestOf(message) : undefined
      if (newest === undefined) this.#reportFinished(message, changed, onChanged, fail)
      else this.changeTime(newest, change, onChanged, fail)
      return
    }
    // Splitting off a message adds a checkpoint, and 32 per pop would exceed any limit.
    const { limit } = this.#log
    if (old.openMask !== bit && limit.isFull(group)) {
      fail({ code: ResponseCode.SYSTEM_BUSY, remark: limit.reject(group) })
      return
    }
    const { startOffset } = receipt
    const former = { startOffset, popTimeMs: receipt.popTimeMs, holder: change.holder }
    const messages = { topic, group, queueId, offsets: [offset], popTimeMs, invisibleMs, former }
    const checkpoint = new Checkpoint(messages, this.#context.clock.monotonicMs())
    checkpoint.isSuspended = isSuspended
    checkpoint.hasFailed = change.hasFailed === true
    checkpoint.isRenewed = change.renewedMs !== undefined
    // Not in the record, because any other invisible time there means the consumer's own change.
    checkpoint.deadlineMs -= invisibleMs - hiddenMsOf(change)
    const isAccepted = this.#log.replace(old, bit, checkpoint, (result) => {
      if (result.ok) onChanged(changed, true)
      else fail(this.#failure(result.code))
    })
    if (!isAccepted) fail(this.#failure('BUSY'))
  }

  #isOutdated(checkpoint: Checkpoint, offset: number, change: TimeChange): boolean {
    if (change.renewedMs === undefined) return false
    if (this.#log.leases.isAdoptedElsewhere(checkpoint, change.renewer)) return true
    return wasChangedByConsumer(checkpoint, offset, change)
  }

  /** Changes the invisible time in an ordered queue. The rest of the receipt stays the same. */
  #keepBlocked(
    message: PoppedMessage,
    checkpoint: Checkpoint | undefined,
    change: TimeChange,
    onChanged: OnChanged,
    fail: OnResponse,
  ): void {
    const { offset, receipt } = message
    const { invisibleMs } = change
    const { clock } = this.#context
    const elapsedMs = Math.max(0, clock.wallMs() - receipt.popTimeMs)
    const changed = { ...receipt, invisibleMs: elapsedMs + invisibleMs }
    const untilMs = clock.monotonicMs() + hiddenMsOf(change)
    if (checkpoint === undefined) {
      this.#reportFinished(message, changed, onChanged, fail)
      return
    }
    const onWritten: OnWritten = (result) => {
      if (result.ok) onChanged(changed, true)
      else fail(this.#failure(result.code))
    }
    this.#ordered.changeTime(checkpoint, offset, untilMs, change, onWritten)
  }

  #reportFinished(
    message: PoppedMessage,
    changed: Receipt,
    onChanged: OnChanged,
    fail: OnResponse,
  ): void {
    const isVoid = this.isVoid(message)
    this.#log.confirmLeadership((result) => {
      if (result.ok) onChanged(changed, false, isVoid)
      else fail(this.#failure(result.code))
    })
  }

  #failure(code: ErrorCode): Response {
    return failureResponse(this.#context, appendFailure(code))
  }

  #find(message: PoppedMessage): Checkpoint | undefined {
    const { receipt } = message
    const { popTimeMs, reviveQueueId } = receipt
    if (reviveQueueId === ORDERED_QUEUE_ID) {
      return this.#ordered.find(message, message.offset, popTimeMs)
    }
    return this.#log.table.findNewest(message, receipt, message.offset)
  }
}

function hiddenMsOf({ invisibleMs, adoptWithinMs = invisibleMs }: TimeChange): number {
  return Math.min(invisibleMs, adoptWithinMs)
}

/**
 * Whether a renewal would undo a change that the consumer made, possibly through another replica.
 */
function wasChangedByConsumer(
  checkpoint: Checkpoint,
  offset: number,
  { renewedMs }: TimeChange,
): boolean {
  const { former, invisibleMs, writtenOrder } = checkpoint
  if (((writtenOrder?.changedMask ?? 0) & checkpoint.bitOf(offset)) !== 0) return true
  return writtenOrder?.isSuspended === true || (former !== undefined && invisibleMs !== renewedMs)
}

export function changedResponse({ popTimeMs, invisibleMs, reviveQueueId }: Receipt): Response {
  return {
    code: ResponseCode.SUCCESS,
    ext: {
      popTime: String(popTimeMs),
      invisibleTime: String(invisibleMs),
      reviveQid: String(reviveQueueId),
    },
  }
}
