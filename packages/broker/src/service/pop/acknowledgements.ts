/**
 * Acknowledgement of popped messages: ACK_MESSAGE (200051), BATCH_ACK_MESSAGE (200151) and
 * CHANGE_MESSAGE_INVISIBLETIME (200053), for ordinary and lite topics. Contains request parsing and
 * validation, the general path (`AckRequests`) and the fast path for single acknowledgements
 * (`FastAcks`). Invariants: a late or repeated acknowledgement gets the same response as the first;
 * one in time succeeds only if it takes effect.
 */

import { type ErrorCode, LedgerError } from '@ringledger/base'
import {
  AckHeader,
  type ByteRange,
  extBool,
  extInt,
  extLong,
  FRAME_HEADER_AT,
  frameHeaderBytes,
  isRetryTopic,
  type JsonObject,
  numberMember,
  objectsMember,
  RequestCode,
  ResponseCode,
  requireExt,
  SerializeType,
  scanAckHeader,
  textMember,
} from '@ringledger/protocol'
import { isText } from '@ringledger/protocol/internal'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { writeSuccesses } from '../../shared/response-frames.ts'
import type { Needs } from '../context/context.ts'
import { failureResponse } from '../context/failures.ts'
import {
  type BrokerRequest,
  bodyObject,
  RequestError,
  type Response,
  SUCCESS,
} from '../context/request.ts'
import { appendFailure } from '../messages/put-message.ts'
import type { OnWritten } from '../messages/revive-queue.ts'
import { topicMissing } from '../pull/pull-request.ts'
import { isLightTopic } from '../topics/light-topics.ts'
import { boundTopicOf, isLiteName, isLiteQueue, liteQueueOf } from '../topics/lite-names.ts'
import { Checkpoint } from './checkpoint.ts'
import type { CheckpointLog, OpenMarks } from './checkpoint-log.ts'
import type { EarlyReceipts } from './early-receipts.ts'
import type { OrderedQueues } from './ordered-queues.ts'
import { checkInvisibleTime } from './pop-request.ts'
import type { PopPositions } from './pop-scan.ts'
import {
  markedTopic,
  ORDERED_QUEUE_ID,
  popRetryTopicsOf,
  type Receipt,
  readReceipt,
} from './receipt.ts'

const PERCENT_SIGN = 0x25
const MAX_ACKS_PER_BATCH = 10_000
/** Other requests wait while these are looked up. */
const MAX_MESSAGES_PER_BATCH = 32_768
/** A pop scans at most 801 offsets of a queue. */
const MAX_BIT_SET_BYTES = 128

/** The response to a receipt that `AckRequests.isVoid`. */
export const VOID_RECEIPT: { readonly code: number; readonly remark: string } = {
  code: ResponseCode.NO_MESSAGE,
  remark:
    'the receipt is no longer valid, as after a migration or an offset reset: the message will be delivered again',
}

/** A message and its receipt. */
export interface PoppedMessage {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  readonly offset: number
  readonly receipt: Receipt
}

export interface TimeChange {
  readonly invisibleMs: number
  /** The client postpones the message without having tried to consume it. */
  readonly isSuspended: boolean
  /**
   * Only for renewals that the broker makes on a consumer's behalf: the invisible time that they
   * set. A message whose time the consumer has changed since is not renewed.
   */
  readonly renewedMs?: number | undefined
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

export type OnResponse = (respond: Response) => void

export function readPopped({ ext }: BrokerRequest): PoppedMessage {
  const topic = requireExt(ext, 'topic')
  const group = requireExt(ext, 'consumerGroup')
  // Clients from before the V2 names do not know their mark, and name the original topic.
  const isUnresolved = !isRetryTopic(topic) && ext.extraInfo?.split(' ')[4] === '2'
  return {
    topic: isUnresolved ? popRetryTopicsOf(topic, group)[1] : topic,
    group,
    queueId: extInt(ext, 'queueId'),
    offset: extLong(ext, 'offset'),
    receipt: readReceipt(requireExt(ext, 'extraInfo')),
  }
}

/** @throws RequestError when there is no such queue or offset */
export function checkPopped(
  message: PoppedMessage,
  context: Needs<'store' | 'topics'>,
): PoppedMessage {
  const { topic, queueId, offset } = message
  const config = context.topics.get(topic)
  if (config === undefined) throw topicMissing(topic)
  if (queueId < 0 || queueId >= config.readQueueNums) {
    throw new RequestError(
      ResponseCode.MESSAGE_ILLEGAL,
      `queueId[${queueId}] is illegal, topic:[${topic}] topicConfig.readQueueNums:[${config.readQueueNums}]`,
    )
  }
  const { queues } = context.store
  // A message that expired after it was popped can still be acknowledged.
  const [min, max] = [queues.keptMinOffset(topic, queueId), queues.maxOffset(topic, queueId)]
  if (offset < min || offset > max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `offset is illegal, key:${topic}@${queueId}, commit:${offset}, store:${min}~${max}`,
    )
  }
  return message
}

/**
 * Parses the body of a batch acknowledgement. RocketMQ has a short and a long name for each field.
 */
export function readBatch(request: BrokerRequest): PoppedMessage[] {
  const acks = objectsMember(bodyObject(request), 'acks', MAX_ACKS_PER_BATCH)
  if (acks.length === 0) throw new RequestError(ResponseCode.NO_MESSAGE, 'the batch is empty')
  const messages: PoppedMessage[] = []
  for (const ack of acks) {
    messages.push(...readBatchElement(ack))
    if (messages.length <= MAX_MESSAGES_PER_BATCH) continue
    throw new RequestError(
      ResponseCode.INVALID_PARAMETER,
      `the batch has more than ${MAX_MESSAGES_PER_BATCH} messages: split it into several requests`,
    )
  }
  return messages
}

function readBatchElement(ack: JsonObject): PoppedMessage[] {
  const group = textMember(ack, 'c')
  const mark = textMember(ack, 'r')
  const topic = markedTopic(textMember(ack, 't'), group, mark)
  if (topic === undefined)
    throw new LedgerError('BAD_REQUEST', `"${mark}" is not a valid retry topic mark`)
  const receipt = {
    startOffset: numberOf(ack, 'so'),
    popTimeMs: numberOf(ack, 'pt'),
    invisibleMs: numberOf(ack, 'it'),
    reviveQueueId: numberOf(ack, 'rq'),
  }
  const queueId = numberOf(ack, 'q')
  const bits = Buffer.from(textMember(ack, 'b'), 'base64')
  return setBits(bits).map((at) => {
    return { topic, group, queueId, offset: receipt.startOffset + at, receipt }
  })
}

function numberOf(ack: JsonObject, name: string): number {
  const value = numberMember(ack, name, -1)
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new LedgerError('BAD_REQUEST', `"${name}" must be a non-negative integer`)
  }
  return value
}

/** Java's BitSet, with the lowest bit first. */
function setBits(bytes: Buffer): number[] {
  const set: number[] = []
  if (bytes.length > MAX_BIT_SET_BYTES) {
    throw new LedgerError(
      'BAD_REQUEST',
      `"b" has ${bytes.length} bytes, the limit is ${MAX_BIT_SET_BYTES}`,
    )
  }
  for (let at = 0; at < bytes.length; at++) {
    for (let rest = bytes[at] as number, bit = at * 8; rest !== 0; rest >>= 1, bit++) {
      if (rest & 1) set.push(bit)
    }
  }
  return set
}

type AckRequestsContext = Needs<'clock' | 'log'>

export class AckRequests {
  readonly #context: AckRequestsContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #positions: PopPositions
  readonly #early: EarlyReceipts

  constructor(
    context: AckRequestsContext,
    log: CheckpointLog,
    ordered: OrderedQueues,
    positions: PopPositions,
    early: EarlyReceipts,
  ) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
    this.#positions = positions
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
      const next = this.#positions.next(topic, group, queueId)
      return isInTime && next >= 0 && offset >= next
    }
    // An orderly receipt is in time until the queue is popped again.
    const isLate = !isInTime && this.#ordered.openIn(message) !== undefined
    return !isLate && offset >= this.#ordered.next(topic, group, queueId)
  }

  /**
   * Responds once, after all records commit. `onClosed` is called for messages that are not open,
   * and then reports a void receipt instead of the response.
   */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    respond: OnResponse,
    onClosed?: (message: Message, isVoid: boolean) => void,
  ): void {
    let waiting = 1
    let result: Response = SUCCESS
    const onDone = (done?: AppendResult): void => {
      waiting -= 1
      if (done?.ok === false) result = this.#failure(done.code)
      if (waiting === 0) respond(result)
    }
    const take = (message: Message): OpenRecord | undefined => {
      if (!this.isOpen(message)) {
        const isVoid = this.isVoid(message)
        if (onClosed !== undefined) onClosed(message, isVoid)
        else if (isVoid && result === SUCCESS) result = VOID_RECEIPT
      }
      return this.#acknowledgeOne(message, onDone)
    }
    let last: OpenRecord | undefined
    for (const message of messages) {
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
    onDone: (result?: AppendResult) => void,
  ): OpenRecord | undefined {
    const checkpoint = this.#find(message)
    if (checkpoint === undefined) {
      this.#log.confirmLeadership(onDone)
      return undefined
    }
    const again: OnWritten = (result) => {
      if (result.ok) this.#acknowledgeOne(message, onDone)
      else onDone(result)
    }
    if (this.#log.awaitReplaced(checkpoint, again)) return undefined
    const bit = checkpoint.openBit(message.offset)
    if (bit === 0) {
      if (!this.#log.awaitDone(checkpoint, message.offset, onDone)) onDone()
      return undefined
    }
    const marks = this.#log.done(checkpoint, bit, (result) => {
      if (result.ok && checkpoint.order !== undefined) this.#ordered.onDone(checkpoint)
      onDone(result)
    })
    return checkpoint.order === undefined ? { message, checkpoint, marks } : undefined
  }

  /** Adds the message to the pending record. Returns false if it does not belong there. */
  #acknowledgeToo({ receipt, offset }: PoppedMessage, open: OpenRecord): boolean {
    // Messages of one batch element share their receipt.
    if (receipt !== open.message.receipt) return false
    const bit = open.checkpoint.openBit(offset)
    if (bit === 0) return false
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
    const bit = old === undefined || wasChangedByConsumer(old, change) ? 0 : old.openBit(offset)
    if (receipt.reviveQueueId === ORDERED_QUEUE_ID) {
      this.#keepClosed(message, bit === 0 ? undefined : old, change, onChanged, fail)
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
    const changed = { ...receipt, startOffset: offset, popTimeMs, invisibleMs }
    if (old === undefined || bit === 0) {
      this.#reportClosed(message, changed, onChanged, fail)
      return
    }
    // Splitting off a message adds a checkpoint, and 32 per pop would exceed any quota.
    const { quota } = this.#log
    if (old.openMask !== bit && quota.isFull(group)) {
      fail({ code: ResponseCode.SYSTEM_BUSY, remark: quota.reject(group) })
      return
    }
    const { startOffset } = receipt
    const former = { startOffset, popTimeMs: receipt.popTimeMs }
    const times = { popTimeMs, invisibleMs, former }
    const messages = { topic, group, queueId, offsets: [offset], ...times }
    const checkpoint = new Checkpoint(messages, this.#context.clock.monotonicMs())
    checkpoint.isSuspended = isSuspended
    const isAccepted = this.#log.replace(old, bit, checkpoint, (result) => {
      if (result.ok) onChanged(changed, true)
      else fail(this.#failure(result.code))
    })
    if (!isAccepted) fail(this.#failure('BUSY'))
  }

  /** Changes the invisible time in an ordered queue. The rest of the receipt stays the same. */
  #keepClosed(
    message: PoppedMessage,
    checkpoint: Checkpoint | undefined,
    { invisibleMs, isSuspended }: TimeChange,
    onChanged: OnChanged,
    fail: OnResponse,
  ): void {
    const { topic, offset, receipt } = message
    const { clock } = this.#context
    const elapsedMs = Math.max(0, clock.wallMs() - receipt.popTimeMs)
    const changed = { ...receipt, invisibleMs: elapsedMs + invisibleMs }
    const untilMs = clock.monotonicMs() + invisibleMs
    if (checkpoint === undefined) {
      this.#reportClosed(message, changed, onChanged, fail)
      return
    }
    const onWritten: OnWritten = (result) => {
      if (result.ok) onChanged(changed, true)
      else fail(this.#failure(result.code))
    }
    // In other queues RocketMQ ignores the suspend flag.
    const isAccepted =
      isSuspended && isLiteQueue(topic)
        ? this.#ordered.suspend(checkpoint, untilMs, onWritten)
        : this.#ordered.keepClosed(checkpoint, offset, untilMs, onWritten)
    if (!isAccepted) fail(this.#failure('BUSY'))
  }

  #reportClosed(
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
      return this.#ordered.find(message.topic, message.group, message.queueId, popTimeMs)
    }
    return this.#log.table.findNewest(message, receipt, message.offset)
  }
}

/**
 * Whether a renewal would undo a change that the consumer made, possibly through another replica.
 */
function wasChangedByConsumer(checkpoint: Checkpoint, { renewedMs }: TimeChange): boolean {
  if (renewedMs === undefined) return false
  const { former, invisibleMs, writtenOrder } = checkpoint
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

export function readTimeChange({ ext }: BrokerRequest): TimeChange {
  const invisibleMs = checkInvisibleTime(extLong(ext, 'invisibleTime'), 0)
  return { invisibleMs, isSuspended: extBool(ext, 'suspend', false) }
}

/** Acknowledgements of one client that the same record makes durable. */
interface AckBatch {
  readonly checkpoint: Checkpoint
  readonly connectionId: number
  readonly opaques: number[]
  readonly marks: OpenMarks
}

type FastAcksContext = Needs<'access' | 'respond' | 'log' | 'port' | 'store' | 'topics'>

/**
 * Fast path for single acknowledgements, the most frequent request under POP. Scans the usual
 * header without decoding it, and batches the responses for one checkpoint. Everything else falls
 * back to `AckRequests`, which gives the same responses.
 */
export class FastAcks {
  readonly #context: FastAcksContext
  readonly #log: CheckpointLog
  readonly #header = new AckHeader()
  #last: AckBatch | undefined

  constructor(context: FastAcksContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  /** Returns true if the fast path accepted the request and will respond to it. */
  take(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const header = this.#header
    if (frame[start + 4] !== SerializeType.JSON) return false
    const headerBytes = frameHeaderBytes(frame, start)
    const headerStart = start + FRAME_HEADER_AT
    if (headerStart + headerBytes !== end) return false
    if (!scanAckHeader(frame, headerStart, headerBytes, header)) return false
    // `readPopped` resolves a V2 receipt that comes with the original topic.
    if (header.hasV2Mark && frame[header.topic.start] !== PERCENT_SIGN) return false
    const last = this.#last
    if (last !== undefined && last.connectionId === connectionId && this.#isOf(last, frame)) {
      const bit = last.checkpoint.openBit(header.offset)
      if (bit === 0 || !this.#isAdmitted(connectionId, last.checkpoint, frame, start, end)) {
        return false
      }
      this.#log.doneToo(last.checkpoint, bit, last.marks)
      last.opaques.push(header.opaque)
      return true
    }
    return this.#begin(connectionId, frame, start, end)
  }

  /** The checkpoint has the consumer group and the topic that the header names. */
  #isAdmitted(
    connectionId: number,
    { queue }: Checkpoint,
    frame: Buffer,
    start: number,
    end: number,
  ): boolean {
    const grants = this.#context.access?.grants
    if (grants === undefined) return true
    return (
      grants.admit(connectionId, RequestCode.ACK_MESSAGE, frame, start, end, queue) !== undefined
    )
  }

  /** Whether the header names the same checkpoint, and its record is still pending. */
  #isOf({ checkpoint, marks }: AckBatch, frame: Buffer): boolean {
    if (marks.isWritten) return false
    const { queue } = checkpoint
    const { popTimeMs, startOffset, queueId, topic, group } = this.#header
    return (
      checkpoint.popTimeMs === popTimeMs &&
      checkpoint.startOffset === startOffset &&
      queue.queueId === queueId &&
      isText(frame, group.start, group.end, queue.group) &&
      isText(frame, topic.start, topic.end, queue.topic)
    )
  }

  #begin(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const { queueId, popTimeMs, startOffset, reviveQueueId, offset, opaque } = this.#header
    if (reviveQueueId === ORDERED_QUEUE_ID) return false
    const { topics, store } = this.#context
    const topic = textOf(frame, this.#header.topic)
    const group = textOf(frame, this.#header.group)
    const checkpoint = this.#log.table.find({ topic, group, queueId }, startOffset, popTimeMs)
    const bit = checkpoint?.openBit(offset) ?? 0
    if (checkpoint === undefined || bit === 0) return false
    if (queueId >= (topics.get(topic)?.readQueueNums ?? 0)) return false
    if (startOffset < store.queues.keptMinOffset(topic, queueId)) return false
    if (!this.#isAdmitted(connectionId, checkpoint, frame, start, end)) return false
    const opaques = [opaque]
    const marks = this.#log.done(checkpoint, bit, (result) => {
      this.#respond(connectionId, opaques, result)
    })
    this.#last = { checkpoint, connectionId, opaques, marks }
    return true
  }

  #respond(connectionId: number, opaques: readonly number[], result: AppendResult): void {
    if (result.ok) {
      writeSuccesses(this.#context.port, connectionId, opaques)
      return
    }
    const failure = failureResponse(this.#context, appendFailure(result.code))
    const code = RequestCode.ACK_MESSAGE
    for (const opaque of opaques) {
      this.#context.respond({ connectionId, opaque, oneWay: false, code }, failure)
    }
  }
}

function textOf(bytes: Buffer, { start, end }: ByteRange): string {
  return bytes.toString('latin1', start, end)
}

/**
 * Maps the message to the queue of a lite topic under its parent topic.
 * @throws RequestError
 */
export function inLiteTopic(
  { topic: parent, group, queueId, offset, receipt }: PoppedMessage,
  liteTopic: string,
  context: Needs<'store' | 'subscriptionGroups'>,
): PoppedMessage {
  checkLiteConsumerGroup(group, parent, context)
  const topic = isLiteName(liteTopic) ? liteQueueOf(parent, liteTopic) : ''
  const max = context.store.queues.maxOffset(topic, 0)
  if (!isLightTopic(topic) || offset < 0 || offset >= max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `the lite topic ${liteTopic} of ${parent} has no message at offset ${offset}`,
    )
  }
  if (queueId !== 0 || receipt.reviveQueueId !== ORDERED_QUEUE_ID) {
    throw invalid(`the receipt does not belong to a lite topic message`)
  }
  return { topic, group, queueId: 0, offset, receipt }
}

export function checkLiteConsumerGroup(
  name: string,
  parent: string,
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
): void {
  const group = subscriptionGroups.get(name)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group [${name}] not exist`,
    )
  }
  if (!group.consumeEnable) {
    throw new RequestError(ResponseCode.NO_PERMISSION, `subscription group no permission, ${name}`)
  }
  const bound = boundTopicOf(group)
  if (bound === parent) return
  const boundTo = bound ?? 'no parent topic'
  throw invalid(
    `consumer group [${name}] is bound to ${boundTo}, not to ${parent}: see lite.bind.topic`,
  )
}

export function invalid(reason: string): RequestError {
  return new RequestError(ResponseCode.INVALID_PARAMETER, reason)
}
