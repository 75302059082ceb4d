/**
 * ReceiveMessage: a pop, whose messages are turned into those of gRPC. A message that was tried as
 * often as its group allows goes to the dead letters instead.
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
 * A push consumer that ends waits for the answers to its last polls, and tells the broker after
 * that. So polls are short, unless that means more empty answers a second than these.
 */
const SHORT_POLL_MS = 2_000
const EMPTY_RESPONSES_A_SECOND = 100
/** What the response needs on its way, before the client's own time is over. */
const MIN_RESERVE_MS = 200
/** Half of the time that clients add to their wait by default, as with RocketMQ's proxy. */
const RESERVE_MS = 1_500
/**
 * Push consumers leave it to the broker how long a message is theirs, and it is renewed for them,
 * for the first time after four seconds. If a leader dies before its answer arrives, nobody does,
 * and others get the message after this time. A consumer of the leader that died has so long for
 * what it got last.
 */
const UNRENEWED_MS = 10_000
/** Messages behind so many decompressed bytes are left to the next receive. */
const MAX_DECOMPRESSED_BYTES = 4 * 1_024 * 1_024
const NOTHING = { code: GrpcCode.MESSAGE_NOT_FOUND, text: 'there is no new message' }
const ENDED_EARLY = { code: GrpcCode.INTERNAL_SERVER_ERROR, text: 'the poll has ended early' }

/** Each answer is made, and copied to its place, before the next one. */
const writer = new MessageWriter()
const view = new MessageView()

type ReceiveRequest = Proto<'ReceiveMessageRequest'>

/** A message of a pop. */
interface PopScanResult extends PoppedMessage {
  readonly bytes: Buffer
  readonly start: number
  /** How the handles of its queue begin. */
  readonly handleStart: Buffer
  /** 1 for the first time. */
  readonly attempt: number
  /** Instead of the stored one. */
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
    // As with RocketMQ's proxy, any broker group stands in for one that is not in the route.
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
  const origin = call.origin(code, (answer) => {
    const isEmpty = answer.code === ResponseCode.POLLING_TIMEOUT
    call.reply(isEmpty ? emptyStatus(call, wanted) : statusOf(answer))
  })
  const onPopped = (popped: Popped): void => {
    call.attempt(() => deliver(call, wanted, foundIn(call, group, popped, invisibleMs)))
  }
  call.poll = origin.ticket
  if (code === RequestCode.POP_LITE_MESSAGE) {
    const lite = { group, parent: topic, clientId, maxMessages, invisibleMs, waitMs, attemptId }
    operations.lite.pop(lite, origin, onPopped)
    return
  }
  // The pop creates a new group.
  const isOrdered = call.context.subscriptionGroups.get(group)?.consumeMessageOrderly ?? false
  const { ticket, language, version } = request
  const parameters = {
    group,
    topic,
    // A push consumer has a poll for each queue. A simple one names one queue after the other.
    queueId: isOrdered && autoRenew ? messageQueue.id : ANY_QUEUE,
    waitMs,
    expression: filterExpression.expression,
    expressionType: filterExpression.type === FilterType.SQL ? 'SQL92' : 'TAG',
    client: { connectionId: ticket.connectionId, clientId, language, version },
    maxMessages,
    invisibleMs,
    // A new group begins with what comes from now on, as with the proxy.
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

function foundIn(
  call: GrpcCall,
  group: string,
  popped: Popped,
  invisibleMs: number,
): PopScanResult[] {
  const { popTimeMs, reviveQueueId } = popped
  const found: PopScanResult[] = []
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

function deliver(call: GrpcCall, wanted: ReceiveRequest, found: readonly PopScanResult[]): void {
  const { clock, subscriptionGroups } = call.context
  const [group, topic] = [wanted.group.name, wanted.messageQueue.topic.name]
  const retries = subscriptionGroups.get(group)?.retryMaxTimes ?? -1
  const isDead = ({ attempt }: PopScanResult): boolean => retries >= 0 && attempt > retries + 1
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

/** For the replica with the client's connection, which renews them. */
function renewedText(group: string, topic: string, found: readonly PopScanResult[]): string {
  const handles = found.map(({ handleStart, offset, bytes, start }) => {
    return `${handleStart.toString()}${offset} ${msgPhysicalOffset(bytes, start)}`
  })
  const isLite = namesIn(found[0]?.topic ?? '')?.parent === topic
  const liteTopics = isLite ? found.map((one) => namesIn(one.topic)?.liteTopic ?? '') : undefined
  return JSON.stringify({ group, topic, handles, liteTopics } satisfies ReceivedMessages)
}

/** After OK a client asks again without a pause, so the poll must have taken a while. */
function emptyStatus(call: GrpcCall, wanted: ReceiveRequest): Status {
  if (!wanted.autoRenew || !missesNotFound(call.request.ext.language)) return NOTHING
  const hasWaited = !call.context.held.isDraining && pollTimeOf(call, wanted) >= SHORT_POLL_MS
  return hasWaited ? OK : ENDED_EARLY
}
