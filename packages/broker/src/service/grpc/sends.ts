/** SendMessage for the calls that the fast path leaves, RecallMessage and EndTransaction. */

import {
  commonStatus,
  framed,
  GrpcCode,
  GrpcError,
  OK,
  type Proto,
  type ProtoDraft,
  type Status,
  statusOf,
} from '@ringledger/grpc'
import { consistentHash, PropertyName, RequestCode, SystemTopic } from '@ringledger/protocol'
import { isSharedStatic } from '@ringledger/store/state'
import { MessageType } from '../../shared/grpc/message-types.ts'
import {
  MAX_SENT_MESSAGES,
  readMessage,
  type SentMessage,
} from '../../shared/grpc/sent-messages.ts'
import { TRANSACTION_ID, transactionIdOf } from '../../shared/grpc/transaction-id.ts'
import { sendNeeds } from '../access/api.ts'
import { topicNeed } from '../common/context/authorize.ts'
import { respondLater } from '../common/context/failures.ts'
import { isLiteName, isLiteParent } from '../common/topics/lite-names.ts'
import {
  JointAppend,
  type PendingSend,
  readRecallHandle,
  type StoredSend,
} from '../producing/api.ts'
import {
  acceptsSends,
  type BrokerGroup,
  brokerGroupDown,
  forwardToOwner,
  keyRouteOf,
  queueOfKey,
  withAllBrokerGroups,
  withBrokerGroups,
} from './broker-groups.ts'
import { checkTopicName, type GrpcCall } from './grpc-call.ts'

const ANY_QUEUE = -1
const DEFAULT_QUEUES = 4
const Resolution = { COMMIT: 1, ROLLBACK: 2 } as const
const FROM_CHECK = 2

type SendResult = ProtoDraft<'SendResultEntry'> & { readonly status: Status }

export function sendMessage(call: GrpcCall): void {
  let messages = readMessages(call)
  const [first] = messages as [SentMessage]
  const { topic } = first
  const { settings, topics } = call.context
  call.authorize(RequestCode.SEND_MESSAGE, ...sendNeeds(topic, settings.brokerClusterName))
  grantSends(call, topic)
  if (!call.mayForward) {
    const queueId = Number(call.request.ext.queueId)
    const queues = topics.get(topic)?.writeQueueNums ?? 0
    // The route of the broker group that chose the queue may be out of date.
    if (queueId >= queues) {
      const reason = `${settings.brokerName} has no queue ${queueId} of ${topic}: its route is changing`
      throw new GrpcError(GrpcCode.HA_NOT_AVAILABLE, reason)
    }
    store(call, messages, queueId >= 0 ? queueId : undefined, queues)
    return
  }
  let isRouted = false
  const hasKey = messages.some((sent) => keyOf(sent) !== undefined)
  const withGroups = hasKey ? withAllBrokerGroups : withBrokerGroups
  withGroups(call, topic, (groups) => {
    isRouted = true
    const open = groups.filter(acceptsSends)
    // Storing it here would put a message into a broker group that `drain` has reported empty.
    if (open.length === 0 && groups.length > 0) {
      throw new GrpcError(GrpcCode.FORBIDDEN, `found no writable queue of ${topic}`)
    }
    if (hasKey) topics.setKeyRoute(topic, keyRouteOf(open))
    route(call, messages, open)
  })
  if (!isRouted) messages = messages.map((sent) => ({ ...sent, body: Buffer.from(sent.body) }))
}

/** Lets the fast path take the user's later sends to the topic. */
function grantSends({ context, request }: GrpcCall, topic: string): void {
  const { caller, callSigner, isForwarded, ticket } = request
  if (caller === undefined || callSigner === undefined || isForwarded) return
  const user = { username: callSigner.accessKey, password: callSigner.secretKey }
  context.access?.grants.grantSend(user, topic, ticket.connectionId, caller)
}

function readMessages(call: GrpcCall): SentMessage[] {
  const { messages } = call.decode('SendMessageRequest')
  const topic = messages[0]?.topic.name
  call.setSubject(RequestCode.SEND_MESSAGE, topic)
  if (topic === undefined || messages.length > MAX_SENT_MESSAGES) {
    throw new GrpcError(
      GrpcCode.MESSAGE_CORRUPTED,
      `a call must have 1 to ${MAX_SENT_MESSAGES} messages`,
    )
  }
  checkTopicName(topic)
  const { settings, clock } = call.context
  const { maxMessageSize, timerMaxDelaySec } = settings
  checkDeduplicated(messages)
  return messages.map((message) => {
    const { deliveryTimestamp = 0, liteTopic } = message.systemProperties
    if (message.topic.name !== topic) {
      throw new GrpcError(
        GrpcCode.MESSAGE_CORRUPTED,
        'all messages of a call must have the same topic',
      )
    }
    if (message.body.length > maxMessageSize) {
      const text = `the body has ${message.body.length} bytes, maxMessageSize is ${maxMessageSize}`
      throw new GrpcError(GrpcCode.MESSAGE_BODY_TOO_LARGE, text)
    }
    if (deliveryTimestamp - clock.wallMs() > timerMaxDelaySec * 1_000) {
      const text = `the delay is longer than timerMaxDelaySec, which is ${timerMaxDelaySec} s`
      throw new GrpcError(GrpcCode.ILLEGAL_DELIVERY_TIME, text)
    }
    if (liteTopic !== '' && !isLiteName(liteTopic)) {
      const text = 'a lite topic name may contain only letters, digits, - and _'
      throw new GrpcError(GrpcCode.ILLEGAL_LITE_TOPIC, text)
    }
    return readMessage(message)
  })
}

/** The second message with an id would wait for the first, and that for their joint append. */
function checkDeduplicated(messages: readonly Proto<'Message'>[]): void {
  if (messages.every(({ systemProperties }) => systemProperties.deduplicationId === '')) return
  const ids = new Set<string>()
  for (const { systemProperties: system } of messages) {
    const isPlain = !system.deliveryTimestamp && system.messageType !== MessageType.TRANSACTION
    if (isPlain && /^[!-~]{1,128}$/.test(system.deduplicationId)) ids.add(system.deduplicationId)
  }
  if (ids.size === messages.length) return
  const text =
    'in a call with deduplication ids, each message needs its own, of 1 to 128 visible ASCII characters, and has no delay or transaction'
  throw new GrpcError(GrpcCode.BAD_REQUEST, text)
}

/** Messages with the same key keep their order, so they need one queue. */
function keyOf({ properties }: SentMessage): string | undefined {
  return properties.get(PropertyName.LITE_TOPIC) ?? properties.get(PropertyName.SHARDING_KEY)
}

/**
 * A call's messages stay together. Without a key they stay here if this broker group is writable.
 */
function route(call: GrpcCall, messages: SentMessage[], open: readonly BrokerGroup[]): void {
  const key = keyOf(messages[0] as SentMessage)
  const own = open.find(({ isOwn }) => isOwn)
  const keyed = key === undefined ? undefined : queueOfKey(key, open)
  if (open.length > 1 && messages.some((sent) => (keyOf(sent) ?? key) !== key)) {
    const reason =
      'the messages of a call must have the same key if the topic has several broker groups'
    throw new GrpcError(GrpcCode.ILLEGAL_MESSAGE_GROUP, reason)
  }
  if (keyed?.group.members.length === 0) {
    throw brokerGroupDown(keyed.group.name, 'has the queue of this key')
  }
  const target = keyed?.group ?? own ?? open[Math.floor(call.context.random() * open.length)]
  if (target === undefined || target.isOwn) {
    store(call, messages, keyed?.queueId, own?.writeQueueNums ?? 0)
  } else call.forward({ groups: [target.members], queueId: keyed?.queueId })
}

/** `queueId`: for the first message's key. `writeQueues`: of this broker group; 0: not writable. */
function store(
  call: GrpcCall,
  messages: readonly SentMessage[],
  queueId: number | undefined,
  writeQueues: number,
): void {
  const { context, request } = call
  const first = messages[0] as SentMessage
  const [topic, firstKey] = [first.topic, keyOf(first)]
  const hasIds = first.properties.has(PropertyName.DEDUPLICATION_ID)
  if (hasIds && call.operations.sqsQueues.leading?.hasTopic(topic) === false) {
    const reason = `a deduplication id needs an SQS queue, and ${topic} has none on ${context.settings.brokerName}`
    throw new GrpcError(GrpcCode.BAD_REQUEST, reason)
  }
  // For the whole call, because the client would repeat all of its messages.
  context.quotas.checkSend(topic, request)
  const entries: SendResult[] = []
  let waiting = messages.length
  const joint = hasIds && waiting > 1 ? new JointAppend(context, waiting) : undefined
  const finish = (place: number, result: SendResult): void => {
    entries[place] = result
    if (result.status !== OK) call.noteFailure(result.status)
    joint?.end(place, result.status === OK)
    waiting -= 1
    if (waiting > 0) return
    const status = commonStatus(entries.map((entry) => entry.status))
    // Lets the thread that owns the client's socket use the fast path for later sends.
    const config = context.topics.get(topic)
    const isPlain = status === OK && !isSharedStatic(config) && !isLiteParent(config)
    const ext = isPlain ? { topic, writeQueues: String(writeQueues) } : undefined
    call.respond(framed('SendMessageResponse', { status, entries }), ext)
  }
  for (const [place, sent] of messages.entries()) {
    const { id, body, properties } = sent
    const deduplicationId = properties.get(PropertyName.DEDUPLICATION_ID)
    const origin = call.origin(RequestCode.SEND_MESSAGE, (failure) => {
      finish(place, { status: statusOf(failure), messageId: id })
    })
    const onStored = (stored: StoredSend): void => {
      const storedId = deduplicationId ? (stored.uniqueKey ?? id) : id
      call.attempt(() => finish(place, resultOf(storedId, stored, context.settings.brokerName)))
    }
    const key = keyOf(sent)
    const queues = context.topics.get(topic)?.writeQueueNums ?? DEFAULT_QUEUES
    const chosen = key === firstKey ? queueId : undefined
    const ownQueueId = key === undefined ? ANY_QUEUE : (chosen ?? consistentHash(key, queues))
    const send = headerOf(sent, ownQueueId, context.clock.wallMs())
    const { ticket } = origin
    const { version } = request
    const append = joint?.appendAt(place)
    const pending = { send, ticket, version, body, properties, onStored, deduplicationId, append }
    respondLater(context, ticket, () => context.producing.send(pending, origin))
  }
}

function headerOf(sent: SentMessage, queueId: number, wallMs: number): PendingSend['send'] {
  const { topic, sysFlag, bornMs } = sent
  return {
    producerGroup: topic,
    topic,
    defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
    defaultTopicQueueNums: DEFAULT_QUEUES,
    queueId,
    sysFlag,
    bornTimestampMs: bornMs || wallMs,
    flag: 0,
    reconsumeTimes: 0,
    maxReconsumeTimes: undefined,
    batch: false,
  }
}

function resultOf(messageId: string, stored: StoredSend, brokerName: string): SendResult {
  const { queueOffset, physicalOffsets, recallHandle } = stored
  const physicalOffset = physicalOffsets[0] as number
  const transactionId = transactionIdOf(messageId, brokerName, queueOffset, physicalOffset)
  return { status: OK, messageId, transactionId, offset: queueOffset, recallHandle }
}

export function recallMessage(call: GrpcCall): void {
  const request = call.decode('RecallMessageRequest')
  const [topic, handle] = [request.topic.name, request.recallHandle]
  checkTopicName(topic)
  call.authorize(RequestCode.RECALL_MESSAGE, topicNeed(topic, ['Pub']))
  const owner = readRecallHandle(handle)?.brokerName
  if (owner === undefined) throw new GrpcError(GrpcCode.BAD_REQUEST, 'recall handle is invalid')
  if (forwardToOwner(call, topic, owner, GrpcCode.INTERNAL_SERVER_ERROR)) return
  const { connectionId } = call.request.ticket
  const wanted = { topic, handle, producerGroup: topic }
  call.context.producing.recall(wanted, connectionId, (failure, messageId) => {
    if (failure !== undefined) call.reply(call.statusOfError(failure))
    else call.respond(framed('RecallMessageResponse', { status: OK, messageId }))
  })
}

export function endTransaction(call: GrpcCall): void {
  const request = call.decode('EndTransactionRequest')
  const { transactionId, resolution, source } = request
  const topic = request.topic.name
  checkTopicName(topic)
  call.authorize(RequestCode.END_TRANSACTION, topicNeed(topic, ['Pub']))
  const [, uniqueKey, owner, halfOffset, physicalOffset] = TRANSACTION_ID.exec(transactionId) ?? []
  if (uniqueKey === undefined || !Number.isSafeInteger(Number(physicalOffset))) {
    const reason = `'${transactionId}' is not a transaction id of this cluster`
    throw new GrpcError(GrpcCode.INVALID_TRANSACTION_ID, reason)
  }
  // The outcome is still unknown. A transaction check will follow.
  if (resolution !== Resolution.COMMIT && resolution !== Resolution.ROLLBACK) {
    call.reply(OK)
    return
  }
  const code = GrpcCode.INTERNAL_SERVER_ERROR
  if (owner !== undefined && forwardToOwner(call, topic, owner, code)) return
  call.operations.transactions.endTransaction({
    origin: call.origin(RequestCode.END_TRANSACTION),
    producerGroup: topic,
    uniqueKey,
    halfOffset: Number(halfOffset),
    physicalOffset: Number(physicalOffset),
    isCommit: resolution === Resolution.COMMIT,
    fromCheck: source === FROM_CHECK,
  })
}
