/**
 * ReceiveMessage: pops messages and converts them to gRPC messages. A message that has exhausted
 * its consumer group's retries goes to the dead-letter queue instead.
 */
import { MessageWriter } from '@ringledger/grpc'
import {
  isReadable,
  msgPhysicalOffset,
  msgReconsumeTimes,
  msgTotalSize,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { ReceivedMessages } from '../../shared/grpc/call-header.ts'
import { FilterType, type Proto, proto } from '../../shared/grpc/schema.ts'
import {
  GrpcCode,
  missesNotFound,
  namedStatus,
  OK,
  type Status,
  statusOf,
  writeStatus,
} from '../../shared/grpc/status.ts'
import type { PoppedMessage } from '../pop/acknowledgements.ts'
import { MAX_MESSAGES_PER_POP } from '../pop/checkpoint.ts'
import { checkId } from '../pop/pop-request.ts'
import type { DeliveredQueue, Popped } from '../pop/pop-scan.ts'
import { type Receipt, topicMark } from '../pop/receipt.ts'
import { boundTopicOf, namesIn } from '../topics/lite-names.ts'
import {
  checkInvisibleDuration,
  forwardToDeadLetters,
  releaseForRedelivery,
} from './acknowledgements.ts'
import { withBrokerGroups } from './broker-groups.ts'
import type { GrpcCall } from './grpc-call.ts'
import { MessageView } from './message-view.ts'
import { decompressed, writeMessage } from './stored-messages.ts'

const RESPONSE = proto.numbers('ReceiveMessageResponse')
const ANY_QUEUE = -1
const MAX_POLL_MS = 20_000
/**
 * A push consumer that shuts down waits for its last long polls before it notifies the broker. So
 * polls are short, unless that would exceed this rate of empty responses.
 */
const SHORT_POLL_MS = 2_000
const EMPTY_RESPONSES_A_SECOND = 100
/** The time reserved for the response to reach the client before its deadline. */
const MIN_RESERVE_MS = 200
/** Half of the time that clients add to their wait by default, as with RocketMQ's proxy. */
const RESERVE_MS = 1_500
/**
 * The initial invisibility timeout for push consumers. The broker renews it, first after 4 s. If
 * the leader crashes before its response arrives, nothing renews it, and the message is redelivered
 * after this time. Consumers of a crashed leader have this long to process their last messages.
 */
const UNRENEWED_MS = 10_000
/** Once this many bytes are decompressed, further messages are left for the next receive. */
const MAX_DECOMPRESSED_BYTES = 4 * 1_024 * 1_024
const NOTHING = namedStatus(GrpcCode.MESSAGE_NOT_FOUND, 'there is no new message')
const ENDED_EARLY = namedStatus(GrpcCode.INTERNAL_SERVER_ERROR, 'the long poll ended early')

/** Reused: each response is encoded and copied out before the next one. */
const writer = new MessageWriter()
const view = new MessageView()

type ReceiveRequest = Proto<'ReceiveMessageRequest'>

/** A message of a pop. */
interface ReceivedMessage extends PoppedMessage {
  readonly bytes: Buffer
  readonly start: number
  /** The common prefix of its queue's receipt handles. */
  readonly handleStart: Buffer
  /** 1 for the first time. */
  readonly attempt: number
  /** The decompressed body, which replaces the stored one. */
  readonly body: Buffer | undefined
}

export function receiveMessage(call: GrpcCall): void {
  const wanted = call.decode('ReceiveMessageRequest')
  const { topic, broker } = wanted.messageQueue
  const { settings, topics, subscriptionGroups } = call.context
  const isLite = boundTopicOf(subscriptionGroups.get(wanted.group.name)) === topic.name
  const code = isLite ? RequestCode.POP_LITE_MESSAGE : RequestCode.POP_MESSAGE
  call.authorizeConsumer(code, wanted.group.name, topic.name)
  const isHere =
    (broker.name || settings.brokerName) === settings.brokerName && topics.get(topic.name)
  if (isHere || !call.mayForward) {
    pop(call, wanted, code)
    return
  }
  withBrokerGroups(call, topic.name, (groups) => {
    // As in RocketMQ's proxy, any broker group substitutes for one that is not in the route.
    const readable = groups.filter(({ perm }) => isReadable(perm))
    const owner =
      readable.find(({ name }) => name === broker.name) ??
      readable.find(({ isOwn }) => isOwn) ??
      readable[0]
    if (owner === undefined || owner.isOwn) pop(call, wanted, code)
    else call.forward({ groups: [owner.members] })
  })
}

function pop(call: GrpcCall, wanted: ReceiveRequest, code: number): void {
  const { autoRenew, messageQueue, filterExpression } = wanted
  const { clientId, operations, request } = call
  const [group, topic] = [wanted.group.name, messageQueue.topic.name]
  const invisibleMs = autoRenew ? UNRENEWED_MS : checkInvisibleDuration(wanted.invisibleDuration, 1)
  const maxMessages = Math.max(1, Math.min(wanted.batchSize, MAX_MESSAGES_PER_POP))
  const attemptId = checkId('the attempt id', wanted.attemptId || undefined)
  const waitMs = pollTimeOf(call, wanted)
  const origin = call.origin(code, (response) => {
    const isEmpty = response.code === ResponseCode.POLLING_TIMEOUT
    call.reply(isEmpty ? emptyStatus(call, wanted) : statusOf(response))
  })
  const onPopped = (popped: Popped): void => {
    call.attempt(() => deliver(call, wanted, receivedMessagesOf(call, group, popped, invisibleMs)))
  }
  call.poll = origin.ticket
  if (code === RequestCode.POP_LITE_MESSAGE) {
    const lite = { group, parent: topic, clientId, maxMessages, invisibleMs, waitMs, attemptId }
    operations.lite.pop(lite, origin, onPopped)
    return
  }
  // The consumer group may not exist yet: the pop creates it.
  const isOrdered = call.context.subscriptionGroups.get(group)?.consumeMessageOrderly ?? false
  const { ticket, language, version } = request
  const parameters = {
    group,
    topic,
    // A push consumer polls each queue. A simple consumer rotates through the queues.
    queueId: isOrdered && autoRenew ? messageQueue.id : ANY_QUEUE,
    waitMs,
    expression: filterExpression.expression,
    expressionType: filterExpression.type === FilterType.SQL ? 'SQL92' : 'TAG',
    client: { connectionId: ticket.connectionId, clientId, language, version },
    maxMessages,
    invisibleMs,
    // A new consumer group starts at the end of the queue, as with the proxy.
    fromFirst: false,
    isOrdered,
    attemptId,
  }
  operations.pop.pop(parameters, origin.ticket, onPopped)
}

function pollTimeOf({ context, leftMs }: GrpcCall, wanted: ReceiveRequest): number {
  const limitMs = leftMs - Math.max(MIN_RESERVE_MS, Math.min(RESERVE_MS, leftMs / 2))
  const wantedMs = Math.max(0, Math.min(wanted.longPollingTimeout ?? limitMs, limitMs, MAX_POLL_MS))
  if (!wanted.autoRenew) return wantedMs
  const waiting = context.popLongPolls.size + context.liteClients.heldCount
  return Math.min(wantedMs, Math.max(SHORT_POLL_MS, (1_000 * waiting) / EMPTY_RESPONSES_A_SECOND))
}

function receivedMessagesOf(
  call: GrpcCall,
  group: string,
  popped: Popped,
  invisibleMs: number,
): ReceivedMessage[] {
  const { popTimeMs, reviveQueueId } = popped
  const found: ReceivedMessage[] = []
  let decompressedBytes = 0
  for (const queue of popped.queues) {
    const { topic, queueId, offsets, counts, bytes } = queue
    const receipt = { startOffset: offsets[0] as number, popTimeMs, invisibleMs, reviveQueueId }
    const handleStart = handleStartOf(queue, receipt, call.context.settings.brokerName)
    for (let at = 0, start = 0; at < offsets.length; at++, start += msgTotalSize(bytes, start)) {
      const offset = offsets[at] as number
      const isFull = decompressedBytes >= MAX_DECOMPRESSED_BYTES
      // In an ordered queue that would count as an attempt, so there they stay compressed.
      if (call.isCancelled || (isFull && counts === undefined)) {
        releaseForRedelivery(call, { topic, group, queueId, offset, receipt })
        continue
      }
      const body = isFull ? undefined : decompressed(bytes, start)
      decompressedBytes += body?.length ?? 0
      const attempt = (counts?.[at] ?? msgReconsumeTimes(bytes, start)) + 1
      found.push({
        topic,
        group,
        queueId,
        offset,
        receipt,
        bytes,
        start,
        handleStart,
        attempt,
        body,
      })
    }
  }
  return found
}

function handleStartOf(
  { topic, queueId }: DeliveredQueue,
  receipt: Receipt,
  broker: string,
): Buffer {
  const { startOffset, popTimeMs, invisibleMs, reviveQueueId } = receipt
  const times = `${popTimeMs} ${invisibleMs} ${reviveQueueId}`
  return Buffer.from(`${startOffset} ${times} ${topicMark(topic)} ${broker} ${queueId} `)
}

function deliver(call: GrpcCall, wanted: ReceiveRequest, found: readonly ReceivedMessage[]): void {
  const { clock, subscriptionGroups } = call.context
  const [group, topic] = [wanted.group.name, wanted.messageQueue.topic.name]
  const retries = subscriptionGroups.get(group)?.retryMaxTimes ?? -1
  const isDead = ({ attempt }: ReceivedMessage): boolean => retries >= 0 && attempt > retries + 1
  const alive = found.filter((one) => !isDead(one)).reverse()
  const { language } = call.request.ext
  writer.begin().time(RESPONSE.deliveryTimestamp, clock.wallMs()).prefix(0)
  for (const { bytes, start, handleStart, offset, receipt, attempt, body } of alive) {
    const { invisibleMs } = receipt
    const from = writer.sizeBytes
    const delivery = { topic, handleStart, offset, invisibleMs, attempt, language }
    writeMessage(writer, view.read(bytes, start), body, delivery)
    writer.wrap(RESPONSE.message, from).prefix(from)
  }
  if (alive.length === 0) call.reply(emptyStatus(call, wanted))
  else {
    const from = writer.sizeBytes
    const response = writeStatus(writer, OK).prefix(from).finish()
    const renewed = wanted.autoRenew ? renewedText(group, topic, alive) : undefined
    call.respond(response, renewed === undefined ? undefined : { renewed })
  }
  for (const one of found) if (isDead(one)) forwardToDeadLetters(call, one, () => {})
}

/** The handles to renew, for the replica that has the client's connection. */
function renewedText(group: string, topic: string, found: readonly ReceivedMessage[]): string {
  const handles = found.map(({ handleStart, offset, bytes, start }) => {
    return `${handleStart.toString()}${offset} ${msgPhysicalOffset(bytes, start)}`
  })
  const isLite = namesIn(found[0]?.topic ?? '')?.parent === topic
  const liteTopics = isLite ? found.map((one) => namesIn(one.topic)?.liteTopic ?? '') : undefined
  return JSON.stringify({ group, topic, handles, liteTopics } satisfies ReceivedMessages)
}

/** After OK a client polls again immediately, so OK is returned only after a long poll. */
function emptyStatus(call: GrpcCall, wanted: ReceiveRequest): Status {
  if (!wanted.autoRenew || !missesNotFound(call.request.ext.language)) return NOTHING
  const hasWaited = !call.context.role.isDraining && pollTimeOf(call, wanted) >= SHORT_POLL_MS
  return hasWaited ? OK : ENDED_EARLY
}
