/**
 * AckMessage, ChangeInvisibleDuration and ForwardMessageToDeadLetterQueue. Invariant: a consumer
 * gets an error if its message has become visible to other consumers again.
 */

import {
  GrpcCode,
  GrpcError,
  MessageWriter,
  namedStatus,
  OK,
  proto,
  type Status,
  statusOf,
  writeStatus,
} from '@ringledger/grpc'
import {
  isReaderName,
  orderLevelOf,
  publicNameOf,
  RequestCode,
  ResponseCode,
  sqsTopicOf,
} from '@ringledger/protocol'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import { type AckEntry, ackResponse, readAck, withElement } from '../../shared/grpc/ack-fields.ts'
import { Hop, RENEWED_MS } from '../../shared/grpc/call-header.ts'
import { afterReads } from '../common/context/after-reads.ts'
import { respondLater } from '../common/context/failures.ts'
import { physicalOffsetAt } from '../common/messages/queue-reader.ts'
import { boundTopicOf } from '../common/topics/lite-names.ts'
import {
  checkPopped,
  inLiteTopic,
  MAX_INVISIBLE_MS,
  type PoppedMessage,
  VOID_RECEIPT,
} from '../consuming/api.ts'
import { type BrokerGroup, forwardToOwner, noRoute, withBrokerGroups } from './broker-groups.ts'
import type { GrpcCall } from './grpc-call.ts'
import { consumingNameOf } from './readers.ts'
import { type Handle, HandleReader, handleText, invalidHandle, readHandle } from './receipts.ts'
import { intendedDelayMs } from './retry-policy.ts'

const CHANGED = proto.numbers('ChangeInvisibleDurationResponse')
const TO_DEAD_LETTERS = -1
/** Push consumers query their assignment every 5 s, and send a heartbeat every 10 s. */
const ADOPT_WITHIN_MS = 13_000
const INVALID = GrpcCode.INVALID_RECEIPT_HANDLE
const EXPIRED: Status = namedStatus(
  INVALID,
  'the receipt handle has expired: the message was acknowledged, or is being redelivered',
)
const VOID: Status = namedStatus(INVALID, VOID_RECEIPT.remark)
/** Reused: each response is copied out before the next one. */
const writer = new MessageWriter()

interface Entry extends AckEntry {
  handle?: Handle | undefined
  /** What the handle stands for, if that is to be acknowledged. */
  message?: PoppedMessage
}

interface AckRequest {
  readonly bytes: Buffer
  readonly topic: string
  readonly entries: readonly Entry[]
}

export function acknowledge(call: GrpcCall): void {
  // The response is written later.
  const bytes = Buffer.from(call.request.body)
  const fields = readAck(bytes)
  const { group, topic } = fields
  const entries: readonly Entry[] = fields.entries
  call.authorizeConsumer(RequestCode.ACK_MESSAGE, group, topic)
  const reader = new HandleReader(bytes, topic, consumingNameOf(call, group))
  const { brokerName } = call.context.settings
  let hasForeign = false
  for (const entry of entries) {
    const { handleStart, handleEnd } = entry
    const handle = reader.read(handleStart, handleEnd)
    entry.handle = handle
    if (handle === undefined)
      entry.status = invalidHandle(bytes.subarray(handleStart, handleEnd)).status
    else if (handle.brokerName !== brokerName) hasForeign = true
  }
  const first = entries[0]?.handle
  if (first !== undefined) call.operations.pop.grantAcks(call.request, first)
  const request = { bytes, topic, entries }
  if (call.request.ext.hop === Hop.FORWARDED) {
    const own = entries.filter(({ handle }) => handle?.brokerName === brokerName)
    acknowledgeOwn(call, { ...request, entries: own })
  } else if (hasForeign) withBrokerGroups(call, topic, (groups) => divide(call, request, groups))
  else acknowledgeOwn(call, request)
}

/** Each broker group handles its own entries. */
function divide(call: GrpcCall, request: AckRequest, groups: readonly BrokerGroup[]): void {
  const owners = new Set<BrokerGroup>()
  const entries = request.entries.filter((entry) => {
    const name = entry.handle?.brokerName
    if (name === undefined || name === call.context.settings.brokerName) return true
    const owner = call.mayForward ? groups.find((group) => group.name === name) : undefined
    if (owner === undefined) entry.status = noRoute(call, request.topic, name, INVALID).status
    else owners.add(owner)
    return owner === undefined
  })
  const forwarding = { groups: [...owners].map(({ members }) => members) }
  if (entries.length === 0) call.forward(forwarding)
  else {
    call.forwardToo(forwarding)
    acknowledgeOwn(call, { ...request, entries })
  }
}

function acknowledgeOwn(call: GrpcCall, request: AckRequest): void {
  let messages: PoppedMessage[] = []
  for (const entry of request.entries) {
    if (entry.handle === undefined || entry.status !== undefined) continue
    try {
      entry.message = messageOf(call, entry.handle, entry.liteTopic)
      messages = withElement(messages, entry.message)
    } catch (error) {
      entry.status = call.statusOfError(error)
    }
  }
  const { ticket } = call.origin(RequestCode.ACK_MESSAGE, (response) => {
    replyEntries(call, request, statusOf(response))
  })
  if (messages.length === 0) replyEntries(call, request, OK)
  else {
    call.operations.pop.acknowledge(messages, ticket, (message, isVoid) => {
      const entry = request.entries.find((one) => one.message === message) as Entry
      entry.status = isVoid ? VOID : closedStatus(call, message, entry.liteTopic)
    })
  }
}

/** Before the receipt expires, only an earlier acknowledgement can have closed a message. */
function closedStatus(call: GrpcCall, message: PoppedMessage, lite: string): Status | undefined {
  const { popTimeMs, invisibleMs } = message.receipt
  const { clock, skipped, subscriptionGroups } = call.context
  const config = subscriptionGroups.get(message.group)
  // In a FIFO queue of SQS, only the receipt of a finished message gets here.
  if (sqsTopicOf(config) !== undefined && orderLevelOf(config) !== undefined) return undefined
  if (clock.wallMs() + skipped.sinceTimeMs(popTimeMs) >= popTimeMs + invisibleMs) return EXPIRED
  try {
    if (lite === '') checkPopped(message, call.context)
    return undefined
  } catch (error) {
    return call.statusOfError(error)
  }
}

/** Other consumers of a parent topic see the name of a lite topic too, and may repeat it. */
function messageOf({ context }: GrpcCall, handle: Handle, liteTopic: string): PoppedMessage {
  const isLite = liteTopic !== '' && boundTopicOf(context.subscriptionGroups.get(handle.group))
  return isLite ? inLiteTopic(handle, liteTopic, context) : handle
}

function replyEntries(call: GrpcCall, { bytes, entries }: AckRequest, written: Status): void {
  call.respond(ackResponse(bytes, entries, written))
}

/** @throws GrpcError */
export function checkInvisibleDuration(invisibleMs: number, leastMs: number): number {
  if (invisibleMs >= leastMs && invisibleMs <= MAX_INVISIBLE_MS) return invisibleMs
  const text = `the invisible duration is ${invisibleMs} ms, and must be from ${leastMs} ms to 3 days`
  throw new GrpcError(GrpcCode.ILLEGAL_INVISIBLE_TIME, text)
}

export function changeInvisibleTime(call: GrpcCall): void {
  const request = call.decode('ChangeInvisibleDurationRequest')
  const { group, topic, liteTopic } = request
  const code = RequestCode.CHANGE_MESSAGE_INVISIBLETIME
  call.authorizeConsumer(code, group.name, topic.name)
  const askedMs = request.invisibleDuration
  const { isRenewal, isHeld, isLeft, renewer } = call.request.ext
  const holder = isRenewal && isHeld ? call.holder : undefined
  const awaitsAdoption = holder && isLeft && !needsWorkaround(call.request.ext, 'tolerateSilence')
  const change = {
    invisibleMs: checkInvisibleDuration(
      isRenewal ? askedMs : intendedDelayMs(askedMs, group.name, call),
      0,
    ),
    isSuspended: request.suspend,
    renewedMs: isRenewal ? RENEWED_MS : undefined,
    renewer,
    holder,
    adoptWithinMs: awaitsAdoption ? ADOPT_WITHIN_MS : undefined,
  }
  const handle = readHandle(request.receiptHandle, topic.name, consumingNameOf(call, group.name))
  if (forwardToOwner(call, topic.name, handle.brokerName, INVALID)) return
  const message = messageOf(call, handle, liteTopic)
  const { ticket } = call.origin(code)
  call.operations.pop.changeInvisibleTime(message, change, ticket, (receipt, wasOpen, isVoid) => {
    if (!wasOpen) call.reply(isVoid ? VOID : EXPIRED)
    else {
      writer.begin().text(CHANGED.receiptHandle, handleText(handle, receipt))
      call.respond(writeStatus(writer, OK).prefix(0).finish())
    }
  })
}

export function forwardMessage(call: GrpcCall): void {
  const request = call.decode('ForwardMessageToDeadLetterQueueRequest')
  const { group, topic, liteTopic } = request
  const code = RequestCode.CONSUMER_SEND_MSG_BACK
  call.authorizeConsumer(code, group.name, topic.name)
  const handle = readHandle(request.receiptHandle, topic.name, consumingNameOf(call, group.name))
  if (forwardToOwner(call, topic.name, handle.brokerName, INVALID)) return
  const message = messageOf(call, handle, liteTopic)
  call.operations.pop.whenReplayed(call.origin(code).ticket, ({ acks }) => {
    // A restore may have given the receipt's offset to another message.
    const mayBeLost = message.receipt.popTimeMs < (call.context.store.state.restorePoint?.atMs ?? 0)
    let failure: Status | undefined
    if (!acks.isOpen(message))
      failure = mayBeLost ? EXPIRED : closedStatus(call, message, liteTopic)
    if (acks.isVoid(message)) call.reply(VOID)
    else if (failure !== undefined) call.reply(failure)
    else forwardToDeadLetters(call, message, (status) => call.reply(status))
  })
}

/** A dead letter for each broadcasting consumer would multiply it, so it is only counted. */
function drop(call: GrpcCall, message: PoppedMessage, onDone: (status: Status) => void): void {
  let wasOpen = true
  const { ticket } = call.origin(RequestCode.ACK_MESSAGE, (response) => {
    if (wasOpen && response.code === ResponseCode.SUCCESS) {
      call.context.consuming.countSkipped(message.topic, publicNameOf(message.group))
    }
    onDone(statusOf(response))
  })
  respondLater(call.context, ticket, () => {
    call.operations.pop.acknowledge([message], ticket, () => {
      wasOpen = false
    })
  })
}

/** Acknowledges the message only after it is in the dead-letter queue. */
export function forwardToDeadLetters(
  call: GrpcCall,
  message: PoppedMessage,
  onDone: (status: Status) => void,
): void {
  const { context, operations } = call
  const { topic, group, queueId, offset } = message
  if (isReaderName(group)) {
    drop(call, message, onDone)
    return
  }
  const { ticket } = call.origin(RequestCode.CONSUMER_SEND_MSG_BACK, (response) => {
    if (response.code !== ResponseCode.SUCCESS) onDone(statusOf(response))
    // Reporting a failure now would make the client create a second dead letter.
    else operations.pop.acknowledge([message], call.origin(ticket.code, () => onDone(OK)).ticket)
  })
  // The queue is authorized, so take the message's position from it and not from the handle.
  const read = (): number | undefined => {
    const queue = context.store.queues.find(topic, queueId)
    return queue && physicalOffsetAt(context, queue, offset)
  }
  respondLater(context, ticket, () => {
    const response = afterReads(context, ticket, read, (position) => {
      const back = { group, delayLevel: TO_DEAD_LETTERS, maxRetries: 0, isPopped: true }
      if (position !== undefined)
        return context.consuming.sendBack({ ...back, offset: position }, ticket)
      onDone(namedStatus(INVALID, `there is no message ${offset} in queue ${queueId}`))
      return undefined
    })
    if (response !== undefined) context.respond(ticket, response)
  })
}
