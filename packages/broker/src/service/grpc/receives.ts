/**
 * ReceiveMessage: pops messages and converts them to gRPC messages. A message that has exhausted
 * its consumer group's retries goes to the dead-letter queue instead.
 */

import {
  FilterType,
  GrpcCode,
  namedStatus,
  OK,
  type Proto,
  type Status,
  statusOf,
} from '@ringledger/grpc'
import {
  isDlqTopic,
  isReadable,
  msgTotalSize,
  orderLevelOf,
  publicNameOf,
  RequestCode,
  ResponseCode,
  sqsTopicOf,
} from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../shared/client-memory.ts'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import { type Link, type LinkedList, unlink } from '../../shared/collections/linked-list.ts'
import type { ReceivedMessages } from '../../shared/grpc/call-header.ts'
import { hasCompressed, MAX_PLAIN_BYTES, plainBodiesOf } from '../../shared/grpc/plain-bodies.ts'
import {
  attemptOf,
  encodeReceive,
  handleOf,
  type MessageToEncode,
} from '../../shared/grpc/receive-response.ts'
import {
  handleStartOf,
  isCopied,
  type Popped,
  type QueueMessages,
  startOffsetOf,
} from '../../shared/pop/popped.ts'
import { Consumer, type Recipient } from '../../shared/pop/popped-frames.ts'
import type { Credit } from '../../shared/response-frames.ts'
import type { BrokerRequest, Response, Ticket } from '../common/context/request.ts'
import { isLightTopic } from '../common/topics/light-topics.ts'
import { boundTopicOf, namesIn } from '../common/topics/lite-names.ts'
import type { OnDelivered, PoppedMessage, RepeatedPop } from '../consuming/api.ts'
import { checkId, MAX_MESSAGES_PER_POP } from '../consuming/api.ts'
import { checkInvisibleDuration, forwardToDeadLetters } from './acknowledgements.ts'
import { withBrokerGroups } from './broker-groups.ts'
import type { GrpcContext } from './context.ts'
import { creditOf, remainingWaitMs } from './forwarded-credit.ts'
import { GrpcCall, type Operations } from './grpc-call.ts'
import { receivesBetweenVisits } from './queue-rotation.ts'
import { consumingNameOf, withOffsets } from './readers.ts'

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
export const UNRENEWED_MS = 10_000
/** Of the header that names the client's language. No known name is longer. */
const MAX_LANGUAGE_LENGTH = 16
const NOTHING = namedStatus(GrpcCode.MESSAGE_NOT_FOUND, 'there is no new message')
const ENDED_EARLY = namedStatus(GrpcCode.INTERNAL_SERVER_ERROR, 'the long poll ended early')
/** The copies in a delivery that may come back: a whole batch, at the default settings. */
const MAX_RETURNED_BYTES = 256 * 1_024
const NO_BODY = Buffer.alloc(0)

export type ReceiveRequest = Proto<'ReceiveMessageRequest'>

interface ReceivedMessage extends PoppedMessage, MessageToEncode {}

/** Returns the code of the equivalent remoting request. @throws GrpcError, RequestError */
export function admitReceive(call: GrpcCall, { group, messageQueue }: ReceiveRequest): number {
  const topic = messageQueue.topic.name
  const isLite = boundTopicOf(call.context.subscriptionGroups.get(group.name)) === topic
  const code = isLite ? RequestCode.POP_LITE_MESSAGE : RequestCode.POP_MESSAGE
  call.authorizeConsumer(code, group.name, topic)
  return code
}

/** Other receives are not prepared, because each needs its own attempt id. */
export function isUnordered({ context }: GrpcCall, wanted: ReceiveRequest, code: number): boolean {
  const group = context.subscriptionGroups.get(wanted.group.name)
  return code === RequestCode.POP_MESSAGE && orderLevelOf(group) === undefined
}

/** What the receives of one prepared request share. Any other receive has its own. */
export class Receiver {
  readonly context: GrpcContext
  readonly operations: Operations
  readonly request: Omit<BrokerRequest, 'ticket' | 'body'>
  readonly wanted: ReceiveRequest
  /** Of the equivalent remoting request. */
  readonly code: number
  /** These repeat parts of the above, so that a prepared receive reads only this object. */
  readonly topic: string
  /** For a broadcasting consumer group: the client's reader. */
  readonly group: string
  readonly language: string
  readonly isPush: boolean
  /** Its deliveries have further fields, which only this thread writes. */
  readonly isOfQueue: boolean
  readonly longPollMs: number | undefined
  /** Set once a receive has shown that the next ones need no route. */
  pop: RepeatedPop | undefined

  constructor(call: GrpcCall, wanted: ReceiveRequest, code: number) {
    const { context, operations, request } = call
    const { version, language, ext, caller } = request
    this.context = context
    this.operations = operations
    this.request = { code: request.code, version, language, ext, caller }
    this.wanted = wanted
    this.code = code
    this.topic = wanted.messageQueue.topic.name
    this.group = consumingNameOf(call, wanted.group.name)
    this.language = ext.language?.slice(0, MAX_LANGUAGE_LENGTH) ?? ''
    this.isPush = wanted.autoRenew
    this.isOfQueue = sqsTopicOf(context.subscriptionGroups.get(this.group)) === this.topic
    this.longPollMs = wanted.longPollingTimeout
  }
}

/**
 * A receive that awaits its response, and the ticket of its pop. Most of them wait long enough to
 * be copied by the garbage collector, so a prepared one becomes a `GrpcCall` only if it must.
 */
export class Receive implements Ticket {
  readonly connectionId: number
  readonly opaque = 0
  readonly oneWay = false
  readonly code: number
  readonly receivedMs: number | undefined
  credit: Credit | undefined
  /** Its place among the pending receives of its connection. */
  readonly link: Link<Receive>
  readonly receiver: Receiver
  /** The call's. */
  readonly ticket: Ticket
  /** The client's remaining timeout. */
  readonly leftMs: number
  #call: GrpcCall | undefined

  constructor(
    receiver: Receiver,
    ticket: Ticket,
    leftMs: number,
    pending: LinkedList<Receive>,
    call?: GrpcCall,
  ) {
    this.connectionId = ticket.connectionId
    this.code = receiver.code
    this.receivedMs = ticket.receivedMs
    this.receiver = receiver
    this.ticket = ticket
    this.leftMs = leftMs
    this.link = pending.push(this)
    this.#call = call
    if (call !== undefined) call.link = this.link
  }

  get call(): GrpcCall {
    if (this.#call !== undefined) return this.#call
    const { context, operations, request, code, topic, group } = this.receiver
    const own = { ...request, ticket: this.ticket, body: NO_BODY }
    this.#call = new GrpcCall(own, context, operations)
    this.#call.setSubject(code, topic, group)
    this.#call.link = this.link
    return this.#call
  }

  start(): void {
    try {
      const { pop } = this.receiver
      if (pop === undefined) route(this)
      else pop.run(this, pollTimeOf(this))
    } catch (error) {
      this.call.fail(error)
    }
  }

  /** Handles every outcome of the pop other than messages. */
  onResponse(response: Response): void {
    const { call, credit } = this
    const isEmpty = response.code === ResponseCode.POLLING_TIMEOUT
    const wouldWait = isEmpty || response.code === ResponseCode.POLLING_FULL
    const hasTime = credit?.isReserved && call.context.clock.monotonicMs() < credit.deadlineMs
    call.attempt(() => {
      // The long poll continues without the reservation.
      if (wouldWait && hasTime && response.remark !== NO_MEMORY_REMARK) credit.ask(0)
      else if (!isEmpty) call.reply(statusOf(response), true)
      else call.reply(emptyStatus(call, this.receiver.isPush, pollTimeOf(this)), false)
    })
  }

  deliver(popped: Popped, invisibleMs: number): void {
    try {
      const { receiver, ticket } = this
      const recipient = recipientOf(receiver, ticket, invisibleMs)
      const isUsual = !this.#call?.isCancelled && !ticket.oneWay && !receiver.isOfQueue
      const mayPassOn = isUsual && isOrdinary(popped, recipient, receiver)
      if (!mayPassOn || !receiver.operations.pop.popped.send(ticket, recipient, popped)) {
        deliverCopies(this.call, recipient, popped)
      } else if (this.#call === undefined) unlink(this.link)
      else this.#call.end()
    } catch (error) {
      this.call.fail(error)
    }
  }
}

const onDelivered: OnDelivered = (popped, receive, { invisibleMs }) =>
  (receive as Receive).deliver(popped, invisibleMs)

function route(receive: Receive): void {
  const { call, receiver } = receive
  const { wanted } = receiver
  const { topic, broker } = wanted.messageQueue
  const { settings, topics } = call.context
  const isHere =
    (broker.name || settings.brokerName) === settings.brokerName && topics.get(topic.name)
  const staysHere = isHere || !call.mayForward
  if (staysHere && wanted.autoRenew) {
    // Only here, because a prepared request may be revoked while a receive waits for its route.
    receiver.pop = pop(receive, 1)
    return
  }
  withBrokerGroups(call, topic.name, (groups) => {
    // As in RocketMQ's proxy, any broker group substitutes for one that is not in the route.
    const readable = groups.filter(({ perm }) => isReadable(perm))
    const owner =
      readable.find(({ name }) => name === broker.name) ??
      readable.find(({ isOwn }) => isOwn) ??
      readable[0]
    if (staysHere || owner === undefined || owner.isOwn) {
      pop(receive, wanted.autoRenew ? 1 : receivesBetweenVisits(groups))
    } else call.forward({ groups: [owner.members] })
  })
}

/** `shares`: the number of receives that divide the client's wait among them. */
function pop(receive: Receive, shares: number): RepeatedPop | undefined {
  const { call, code } = receive
  const { wanted } = receive.receiver
  const { autoRenew, messageQueue, filterExpression } = wanted
  const { clientId, operations, request } = call
  const [group, topic] = [wanted.group.name, messageQueue.topic.name]
  const invisibleMs = autoRenew ? UNRENEWED_MS : checkInvisibleDuration(wanted.invisibleDuration, 1)
  const maxMessages = Math.max(1, Math.min(wanted.batchSize, MAX_MESSAGES_PER_POP))
  const attemptId = checkId('the attempt id', wanted.attemptId || undefined)
  const pollMs = remainingWaitMs(call, Math.ceil(pollTimeOf(receive) / shares))
  receive.credit = creditOf(call, pollMs)
  const waitMs = receive.credit?.isReserved ? 0 : pollMs
  const { ticket, language, version, caller } = request
  // The consumer group may not exist yet: the pop creates it.
  const isOrdered = orderLevelOf(call.context.subscriptionGroups.get(group)) !== undefined
  const reader = receive.receiver.group === group ? undefined : receive.receiver.group
  const needsDistinctKeys =
    isOrdered && autoRenew && needsWorkaround(request.ext, 'distinctKeysPerBatch')
  const pushConsumer = autoRenew ? checkId('the client id', clientId) : undefined
  if (code === RequestCode.POP_LITE_MESSAGE) {
    const lite = {
      group,
      parent: topic,
      clientId,
      maxMessages,
      invisibleMs,
      waitMs,
      attemptId,
      pushConsumer,
      needsDistinctKeys,
      needsPlainBodies: true,
    }
    const origin = { code, caller, ticket: receive }
    operations.lite.pop(lite, origin, (popped) => receive.deliver(popped, invisibleMs))
    return undefined
  }
  const parameters = {
    group,
    reader,
    requiresQueue: wanted.requiresQueue,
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
    pushConsumer,
    startsAll: needsWorkaround(request.ext, 'liftPrefetchLimit'),
    needsDistinctKeys,
    needsPlainBodies: isOrdered,
    // A smaller batch means that the client's cache is nearly full, and only responses empty it.
    acksMayWait:
      autoRenew &&
      maxMessages === MAX_MESSAGES_PER_POP &&
      needsWorkaround(request.ext, 'batchAcks'),
  }
  const repeated = operations.pop.prepare(parameters, caller, onDelivered)
  if (reader === undefined) repeated.run(receive, waitMs)
  else withOffsets(call, reader, topic, () => repeated.run(receive, waitMs))
  return repeated
}

function pollTimeOf({ receiver: { context, longPollMs, isPush }, leftMs }: Receive): number {
  const limitMs = leftMs - Math.max(MIN_RESERVE_MS, Math.min(RESERVE_MS, leftMs / 2))
  const wantedMs = Math.max(0, Math.min(longPollMs ?? limitMs, limitMs, MAX_POLL_MS))
  if (!isPush) return wantedMs
  const waiting = context.consuming.waitingPops
  return Math.min(wantedMs, Math.max(SHORT_POLL_MS, (1_000 * waiting) / EMPTY_RESPONSES_A_SECOND))
}

function receivedMessagesOf(
  call: GrpcCall,
  group: string,
  popped: Popped,
  invisibleMs: number,
): ReceivedMessage[] {
  const { popTimeMs, reviveQueueId } = popped
  const { brokerName } = call.context.settings
  const found: ReceivedMessage[] = []
  const isOfQueue = sqsTopicOf(call.context.subscriptionGroups.get(group)) !== undefined
  // The scan of an ordered receive has decompressed its messages, and taken only those that fit.
  const isScanned = popped.queues[0]?.counts !== undefined
  const all = isScanned || call.isCancelled ? undefined : plainBodiesOf(popped.queues)
  for (const [index, queue] of popped.queues.entries()) {
    const bodies = all === undefined ? queue.plainBodies : (all[index] ?? [])
    const { topic, queueId, offsets, bytes } = queue
    const receipt = { startOffset: startOffsetOf(queue), popTimeMs, invisibleMs, reviveQueueId }
    const handleStart = handleStartOf(queue, popped, invisibleMs, brokerName)
    for (let at = 0, start = 0; at < offsets.length; at++, start += msgTotalSize(bytes, start)) {
      const offset = offsets[at] as number
      if (call.isCancelled || (bodies !== undefined && at >= bodies.length)) {
        call.operations.pop.release({ topic, group, queueId, offset, receipt })
        continue
      }
      const body = bodies?.[at]
      const attempt = attemptOf(queue, at, bytes, start)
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
        firstPopMs: isOfQueue ? (queue.firstPopMs?.[at] ?? popTimeMs) : undefined,
      })
    }
  }
  return found
}

function recipientOf(receiver: Receiver, { opaque }: Ticket, invisibleMs: number): Recipient {
  const { context, topic, group, language } = receiver
  const retries = context.subscriptionGroups.get(group)?.retryMaxTimes ?? -1
  return {
    consumer: receiver.isPush ? Consumer.PUSH : Consumer.SIMPLE,
    opaque,
    invisibleMs,
    clientAheadMs: 0,
    maxAttempts: retries >= 0 ? retries + 1 : Number.POSITIVE_INFINITY,
    maxPlainBytes: hasNetworkThreads(context) ? MAX_PLAIN_BYTES : 0,
    topic,
    group,
    brokerName: context.settings.brokerName,
    language,
  }
}

/**
 * Otherwise the core thread has the sockets. It is the busiest, and runs Raft, so ordered and
 * compressed messages stay with this thread.
 */
function hasNetworkThreads({ settings }: GrpcContext): boolean {
  return settings.threads === 'separate'
}

/** Whether the messages need no further decision, as far as this thread has seen them. */
function isOrdinary({ queues }: Popped, recipient: Recipient, receiver: Receiver): boolean {
  const isSeparate = hasNetworkThreads(receiver.context)
  let copiedBytes = 0
  for (const queue of queues) {
    const { topic, counts, plainBodies, bytes } = queue
    if (counts !== undefined && (!isSeparate || plainBodies !== undefined)) return false
    if (isLightTopic(topic) || isDlqTopic(topic)) return false
    // A delivery that may come back must be small, so it cannot have copies too.
    if (isCopied(queue) !== isCopied(queues[0] as QueueMessages)) return false
    for (let at = 0, start = 0; start < bytes.length; at++, start += msgTotalSize(bytes, start)) {
      if (attemptOf(queue, at, bytes, start) > recipient.maxAttempts) return false
    }
    copiedBytes += bytes.length
  }
  if (!queues.some(hasCompressed)) return queues.length > 0
  // These copies come back if their bodies are corrupt or grow too large.
  const mayComeBack = isSeparate && copiedBytes <= MAX_RETURNED_BYTES
  return mayComeBack && !receiver.operations.pop.popped.isInDoubt(recipient)
}

/** Responds from this thread. */
export function deliverCopies(call: GrpcCall, recipient: Recipient, popped: Popped): void {
  const { ticket } = call.origin(RequestCode.POP_MESSAGE)
  call.operations.pop.popped.copy(ticket, recipient, popped, (copied) => {
    call.attempt(() => respondWith(call, recipient, copied))
  })
}

function respondWith(call: GrpcCall, recipient: Recipient, popped: Popped): void {
  const { topic, group, invisibleMs, maxAttempts, language } = recipient
  const isPush = recipient.consumer === Consumer.PUSH
  const found = receivedMessagesOf(call, group, popped, invisibleMs)
  const alive = found.filter(({ attempt }) => attempt <= maxAttempts)
  if (alive.length === 0) call.reply(emptyStatus(call, isPush), false)
  else {
    const head = { topic, invisibleMs, deliveredAtMs: popped.popTimeMs }
    const ext = isPush ? { renewed: renewedText(publicNameOf(group), topic, alive) } : undefined
    call.respond(encodeReceive(head, alive, language), ext)
  }
  for (const one of found) if (one.attempt > maxAttempts) forwardToDeadLetters(call, one, () => {})
}

/** The handles to renew, for the replica that has the client's connection. */
function renewedText(group: string, topic: string, alive: readonly ReceivedMessage[]): string {
  const found = alive.toReversed()
  const handles = found.map(handleOf)
  const isLite = namesIn(found[0]?.topic ?? '')?.parent === topic
  const liteTopics = isLite ? found.map((one) => namesIn(one.topic)?.liteTopic ?? '') : undefined
  return JSON.stringify({ group, topic, handles, liteTopics } satisfies ReceivedMessages)
}

/** After OK a client polls again immediately, so OK is returned only after a wait or a pop. */
function emptyStatus(call: GrpcCall, isPush: boolean, pollMs = SHORT_POLL_MS): Status {
  if (!isPush || !needsWorkaround(call.request.ext, 'avoidNotFound')) return NOTHING
  const hasWaited = !call.context.role.isDraining && pollMs >= SHORT_POLL_MS
  return hasWaited ? OK : ENDED_EARLY
}
