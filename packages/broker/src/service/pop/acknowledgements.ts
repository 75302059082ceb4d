/**
 * What consumers say of popped messages: they are done (200051, many at once 200151), or should
 * stay invisible for another time (200053). A late or repeated acknowledgement is answered like the
 * first one.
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
import type { AppendResult } from '../../shared/core-port-api.ts'
import { writeSuccesses } from '../../shared/response-frames.ts'
import type { BrokerContext } from '../context/context.ts'
import { failureResponse } from '../context/failures.ts'
import {
  type BrokerRequest,
  bodyObject,
  RequestError,
  type Response,
  SUCCESS,
} from '../context/request.ts'
import { appendFailure } from '../messages/put-message.ts'
import { topicMissing } from '../pull/pull-request.ts'
import { isLightTopic } from '../topics/light-topics.ts'
import { boundTopicOf, isLiteName, isLiteQueue, liteQueueOf } from '../topics/lite-names.ts'
import { Checkpoint } from './checkpoint.ts'
import type { CheckpointLog, OpenMarks } from './checkpoint-log.ts'
import type { OrderedQueues } from './ordered-queues.ts'
import { checkInvisibleTime } from './pop-request.ts'
import { markedTopic, ORDERED_QUEUE_ID, type Receipt, readReceipt } from './receipt.ts'
import type { OnWritten } from './revive-queue.ts'

const MAX_ACKS_PER_BATCH = 10_000
/** Other requests wait while these are looked up. */
const MAX_MESSAGES_PER_BATCH = 32_768
/** A pop looks at 801 offsets of a queue at most. */
const MAX_BIT_SET_BYTES = 128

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
  /** The client puts off what it got, and has not tried it. */
  readonly isSuspended: boolean
  /**
   * Only for changes that the broker makes on a consumer's behalf: the time that these set. A
   * message to which the consumer has given another one since is left alone.
   */
  readonly renewedMs?: number | undefined
}

/** `wasOpen` false: nothing changed, for the message was acknowledged or has returned. */
export type OnChanged = (receipt: Receipt, wasOpen: boolean) => void

/** About messages of one pop; it is written at the end of the turn. */
interface OpenRecord {
  readonly message: PoppedMessage
  readonly checkpoint: Checkpoint
  readonly marks: OpenMarks
}

export type OnResponse = (response: Response) => void

export function readPopped({ ext }: BrokerRequest): PoppedMessage {
  return {
    topic: requireExt(ext, 'topic'),
    group: requireExt(ext, 'consumerGroup'),
    queueId: extInt(ext, 'queueId'),
    offset: extLong(ext, 'offset'),
    receipt: readReceipt(requireExt(ext, 'extraInfo')),
  }
}

/** @throws RequestError when there is no such queue or offset */
export function checkPopped(message: PoppedMessage, context: BrokerContext): PoppedMessage {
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
  // What expired for readers after it was popped can still be acknowledged.
  const [min, max] = [queues.loggedMinOffset(topic, queueId), queues.maxOffset(topic, queueId)]
  if (offset < min || offset > max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `offset is illegal, key:${topic}@${queueId}, commit:${offset}, store:${min}~${max}`,
    )
  }
  return message
}

/**
 * The messages that the body of a batch names; RocketMQ has a short and a long name for each field.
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
      `the batch names more than ${MAX_MESSAGES_PER_BATCH} messages: acknowledge them with several`,
    )
  }
  return messages
}

function readBatchElement(ack: JsonObject): PoppedMessage[] {
  const group = textMember(ack, 'c')
  const mark = textMember(ack, 'r')
  const topic = markedTopic(textMember(ack, 't'), group, mark)
  if (topic === undefined) throw new LedgerError('BAD_REQUEST', `"${mark}" marks no topic`)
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
    throw new LedgerError('BAD_REQUEST', `"${name}" is no number from 0 on`)
  }
  return value
}

/** Java's BitSet, with the lowest bit first. */
function setBits(bytes: Buffer): number[] {
  const set: number[] = []
  if (bytes.length > MAX_BIT_SET_BYTES) {
    throw new LedgerError('BAD_REQUEST', `"b" has ${bytes.length} bytes, more than any pop gives`)
  }
  for (let at = 0; at < bytes.length; at++) {
    for (let rest = bytes[at] as number, bit = at * 8; rest !== 0; rest >>= 1, bit++) {
      if (rest & 1) set.push(bit)
    }
  }
  return set
}

export class AckRequests {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues

  constructor(context: BrokerContext, log: CheckpointLog, ordered: OrderedQueues) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
  }

  /** Whether the receipt still stands for a message that is neither acknowledged nor returned. */
  isOpen(message: PoppedMessage): boolean {
    return (this.#find(message)?.openBit(message.offset) ?? 0) !== 0
  }

  /** One answer for all, once everything is in the log. `onClosed` hears of those not open. */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    response: OnResponse,
    onClosed?: (message: Message) => void,
  ): void {
    let waiting = 1
    let result: Response = SUCCESS
    const onDone = (done?: AppendResult): void => {
      waiting -= 1
      if (done?.ok === false) result = this.#failure(done.code)
      if (waiting === 0) response(result)
    }
    let last: OpenRecord | undefined
    for (const message of messages) {
      if (last !== undefined && this.#acknowledgeToo(message, last)) continue
      if (onClosed !== undefined && !this.isOpen(message)) onClosed(message)
      waiting += 1
      last = this.#acknowledgeOne(message, onDone) ?? last
    }
    onDone()
  }

  /**
   * Calls back at once if the log knows already that the message is done. Returns the record that
   * will say so, to which others of the same pop can be added.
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

  /** Whether the record about `message` says that this one is done, too. */
  #acknowledgeToo({ receipt, offset }: PoppedMessage, open: OpenRecord): boolean {
    // Those of one element of a batch have the same receipt.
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
    const old = this.#find(message)
    const bit = old === undefined || isConsumers(old, change) ? 0 : old.openBit(offset)
    if (receipt.reviveQueueId === ORDERED_QUEUE_ID) {
      this.#keepClosed(message, bit === 0 ? undefined : old, change, onChanged, fail)
      return
    }
    const again: OnWritten = (result) => {
      if (result.ok) this.changeTime(message, change, onChanged, fail)
      else fail(this.#failure(result.code))
    }
    if (old !== undefined && this.#log.awaitReplaced(old, again)) return
    // Later than the receipts that it had, so that all differ.
    const lastMs = Math.max(receipt.popTimeMs, old?.popTimeMs ?? 0)
    const popTimeMs = Math.max(this.#context.clock.wallMs(), lastMs + 1)
    const changed = { ...receipt, startOffset: offset, popTimeMs, invisibleMs }
    if (old === undefined || bit === 0) {
      this.#reportClosed(changed, onChanged, fail)
      return
    }
    // One of several messages gets a further check point: 32 for each pop would exceed any quota.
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

  /** The receipt stays as it is, but for the time. */
  #keepClosed(
    { topic, offset, receipt }: PoppedMessage,
    checkpoint: Checkpoint | undefined,
    { invisibleMs, isSuspended }: TimeChange,
    onChanged: OnChanged,
    fail: OnResponse,
  ): void {
    const { clock } = this.#context
    const elapsedMs = Math.max(0, clock.wallMs() - receipt.popTimeMs)
    const changed = { ...receipt, invisibleMs: elapsedMs + invisibleMs }
    const untilMs = clock.monotonicMs() + invisibleMs
    if (checkpoint === undefined) {
      this.#reportClosed(changed, onChanged, fail)
      return
    }
    const onWritten: OnWritten = (result) => {
      if (result.ok) onChanged(changed, true)
      else fail(this.#failure(result.code))
    }
    // In other queues RocketMQ looks at the time alone.
    const isAccepted =
      isSuspended && isLiteQueue(topic)
        ? this.#ordered.suspend(checkpoint, untilMs, onWritten)
        : this.#ordered.keepClosed(checkpoint, offset, untilMs, onWritten)
    if (!isAccepted) fail(this.#failure('BUSY'))
  }

  #reportClosed(receipt: Receipt, onChanged: OnChanged, fail: OnResponse): void {
    this.#log.confirmLeadership((result) => {
      if (result.ok) onChanged(receipt, false)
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

/** Whether a renewal would undo what the consumer has asked for, perhaps at another replica. */
function isConsumers(checkpoint: Checkpoint, { renewedMs }: TimeChange): boolean {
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
interface Together {
  readonly checkpoint: Checkpoint
  readonly connectionId: number
  readonly opaques: number[]
  readonly marks: OpenMarks
}

/**
 * Acknowledgements of single messages: with POP there is one request for each message, more than of
 * any other kind. What consumers usually send is read from its bytes, and answered together with
 * the others of the same check point. Everything else is left to `AckRequests`, whose answers are
 * the same.
 */
export class FastAcks {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #header = new AckHeader()
  #last: Together | undefined

  constructor(context: BrokerContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  /** True: the request is taken, and will be answered. */
  take(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const header = this.#header
    if (frame[start + 4] !== SerializeType.JSON) return false
    const headerBytes = frameHeaderBytes(frame, start)
    const headerStart = start + FRAME_HEADER_AT
    if (headerStart + headerBytes !== end) return false
    if (!scanAckHeader(frame, headerStart, headerBytes, header)) return false
    const last = this.#last
    if (last !== undefined && last.connectionId === connectionId && this.#isOf(last, frame)) {
      const bit = last.checkpoint.openBit(header.offset)
      if (bit === 0) return false
      this.#log.doneToo(last.checkpoint, bit, last.marks)
      last.opaques.push(header.opaque)
      return true
    }
    return this.#begin(connectionId, frame)
  }

  /** Whether it names the same check point, and the record about that is still to be written. */
  #isOf({ checkpoint, marks }: Together, frame: Buffer): boolean {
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

  #begin(connectionId: number, frame: Buffer): boolean {
    const { queueId, popTimeMs, startOffset, reviveQueueId, offset, opaque } = this.#header
    if (reviveQueueId === ORDERED_QUEUE_ID) return false
    const { topics, store } = this.#context
    const topic = textOf(frame, this.#header.topic)
    const group = textOf(frame, this.#header.group)
    const checkpoint = this.#log.table.find({ topic, group, queueId }, startOffset, popTimeMs)
    const bit = checkpoint?.openBit(offset) ?? 0
    if (checkpoint === undefined || bit === 0) return false
    if (queueId >= (topics.get(topic)?.readQueueNums ?? 0)) return false
    if (startOffset < store.queues.loggedMinOffset(topic, queueId)) return false
    const opaques = [opaque]
    const marks = this.#log.done(checkpoint, bit, (result) => {
      this.#response(connectionId, opaques, result)
    })
    this.#last = { checkpoint, connectionId, opaques, marks }
    return true
  }

  #response(connectionId: number, opaques: readonly number[], result: AppendResult): void {
    if (result.ok) {
      writeSuccesses(this.#context.port, connectionId, opaques)
      return
    }
    const failure = failureResponse(this.#context, appendFailure(result.code))
    const code = RequestCode.ACK_MESSAGE
    for (const opaque of opaques) {
      this.#context.answer({ connectionId, opaque, oneWay: false, code }, failure)
    }
  }
}

function textOf(bytes: Buffer, { start, end }: ByteRange): string {
  return bytes.toString('latin1', start, end)
}

function isText(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false
  for (let at = 0; at < text.length; at++) {
    if (bytes[start + at] !== text.charCodeAt(at)) return false
  }
  return true
}

// Acknowledgements (200051) and changes of the time (200053) that name a lite topic. Which lite
// topics a group may have is checked here for all requests.

/** The same message as one of a lite topic below its topic. @throws RequestError */
export function inLiteTopic(
  { topic: parent, group, queueId, offset, receipt }: PoppedMessage,
  liteTopic: string,
  context: BrokerContext,
): PoppedMessage {
  checkLiteConsumerGroup(group, parent, context)
  const topic = isLiteName(liteTopic) ? liteQueueOf(parent, liteTopic) : ''
  const max = context.store.queues.maxOffset(topic, 0)
  if (!isLightTopic(topic) || offset < 0 || offset >= max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `the lite topic ${liteTopic} of ${parent} has no message ${offset}`,
    )
  }
  if (queueId !== 0 || receipt.reviveQueueId !== ORDERED_QUEUE_ID) {
    throw invalid(`the receipt is not that of a message of a lite topic`)
  }
  return { topic, group, queueId: 0, offset, receipt }
}

export function checkLiteConsumerGroup(
  name: string,
  parent: string,
  { subscriptionGroups }: BrokerContext,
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
  const is = bound === undefined ? 'no lite topics' : `the lite topics of ${bound}`
  throw invalid(`the group [${name}] consumes ${is}, and not those of ${parent}: lite.bind.topic`)
}

export function invalid(reason: string): RequestError {
  return new RequestError(ResponseCode.INVALID_PARAMETER, reason)
}
