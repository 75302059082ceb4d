/**
 * Request-reply messages (324, 325). A reply is pushed to the requesting client, found by its
 * client id, and is stored concurrently. The response code reports whether the client received it.
 * As in RocketMQ, only the message id shows whether it was stored.
 */
import {
  formatProperties,
  hostText,
  MessageSysFlag,
  PropertyName,
  parseProperties,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { failureResponse } from '../../common/context/failures.ts'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import { appendFailure, appendMessage, encodeOutgoing } from '../../common/messages/put-message.ts'
import { sendResponse, sentMessageId } from '../../common/messages/send-response.ts'
import type { Handler, Needs, ProducingContext } from '../context.ts'
import { checkTopic, queueIdOf } from './send.ts'
import { readSendRequest, type SendRequest } from './send-request.ts'

/** RocketMQ's timeout for the requesting client. */
const CALL_TIMEOUT_MS = 10_000
const COMPRESSION = MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_MASK

interface Reply {
  readonly request: BrokerRequest
  readonly send: SendRequest
  readonly properties: Map<string, string>
  readonly queueId: number
}

/** Undefined: the client has the reply. */
type Rejection = string | undefined

export const handleReply: Handler = (request, context) => {
  try {
    reply(request, context)
    return undefined
  } catch (error) {
    return sendResponse(context, failureResponse(context, error))
  }
}

function reply(request: BrokerRequest, context: ProducingContext): void {
  const send = readSendRequest(request)
  checkTopic(send.topic, context)
  const properties = parseProperties(send.properties)
  const requester = properties.get(PropertyName.REPLY_TO_CLIENT)
  const connectionId =
    requester === undefined ? undefined : context.producers.connectionOf(requester)
  // Clients stay connected to a former leader, so it can still reach them. An unknown client may be
  // connected to the leader, where the replying client retries.
  if (!context.role.serving && connectionId === undefined) throw appendFailure('NOT_LEADER')
  const config = context.topics.get(send.topic)
  if (config === undefined) {
    throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, `topic[${send.topic}] not exist`)
  }
  const queueId = queueIdOf(config, send, request.ticket, context)
  properties.delete(PropertyName.INNER_MULTI_QUEUE_OFFSET)
  properties.set(PropertyName.MSG_REGION, context.settings.regionId)
  properties.set(PropertyName.TRACE_ON, String(context.settings.traceOn))
  deliver({ request, send, properties, queueId }, requester, connectionId, context)
}

/**
 * Pushes and stores the reply, and responds when both are done. The pending callbacks do not retain
 * the reply, because there may be thousands of them.
 */
function deliver(
  reply: Reply,
  requester: string | undefined,
  connectionId: number | undefined,
  context: ProducingContext,
): void {
  const { ticket } = reply.request
  const { queueId } = reply
  let rejection: Rejection
  let stored: AppendResult | undefined
  let inFlight = 2
  const done = (): void => {
    inFlight -= 1
    if (inFlight > 0) return
    context.respond(ticket, sendResponse(context, responseOf(queueId, rejection, stored, context)))
  }
  store(reply, context, (result) => {
    stored = result
    done()
  })
  push(reply, requester, connectionId, context, (outcome) => {
    rejection = outcome
    done()
  })
}

/** @throws RequestError when the reply is above a limit; nothing was done then. */
function store(
  { request, send, properties, queueId }: Reply,
  context: Needs<'connections' | 'log' | 'port' | 'role' | 'settings' | 'storeHost' | 'topics'>,
  onDone: (result: AppendResult | undefined) => void,
): void {
  const bytes = encodeOutgoing(context, {
    topic: send.topic,
    queueId,
    body: request.body,
    properties,
    flag: send.flag,
    sysFlag: send.sysFlag & COMPRESSION,
    bornTimestampMs: send.bornTimestampMs,
    bornHost: context.connections.hostOf(request.ticket.connectionId),
    reconsumeTimes: send.reconsumeTimes,
  })
  if (!context.settings.storeReplyMessageEnable) {
    onDone(undefined)
    return
  }
  const { topic } = send
  const finish = (result: AppendResult): void => {
    if (!result.ok)
      context.log(`storing a reply in ${topic} failed: ${result.code}`, 'broker.reply_not_stored', {
        topic,
      })
    onDone(result)
  }
  try {
    if (!context.role.serving) throw appendFailure('NOT_LEADER')
    appendMessage(context, topic, queueId, bytes, finish)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    context.log(`storing a reply in ${topic} failed: ${error.message}`, 'broker.reply_not_stored', {
      topic,
    })
    onDone(undefined)
  }
}

function push(
  reply: Reply,
  requester: string | undefined,
  connectionId: number | undefined,
  context: Needs<'calls' | 'clock' | 'connections' | 'storeHost'>,
  onDone: (rejection: Rejection) => void,
): void {
  if (requester === undefined) {
    onDone(`reply message properties[${PropertyName.REPLY_TO_CLIENT}] is null`)
    return
  }
  if (connectionId === undefined) {
    onDone(`push reply message fail, channel of <${requester}> not found.`)
    return
  }
  const call = {
    code: RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT,
    ext: pushHeader(reply, context),
    body: reply.request.body,
    timeoutMs: CALL_TIMEOUT_MS,
  }
  // A copy: a piece of the properties' text would keep all of it.
  const client = Buffer.from(requester).toString()
  const failed = `push reply message to ${client} fail.`
  const isSent = context.calls.call(connectionId, call, (response) =>
    onDone(response?.code === ResponseCode.SUCCESS ? undefined : failed),
  )
  if (!isSent) onDone(failed)
}

function pushHeader(
  { request, send, properties, queueId }: Reply,
  context: Needs<'clock' | 'connections' | 'storeHost'>,
): Record<string, string> {
  const { ext, ticket } = request
  const storeTimestamp = String(context.clock.wallMs())
  const pushed = new Map(properties).set(PropertyName.PUSH_REPLY_TIME, storeTimestamp)
  return {
    producerGroup: send.producerGroup,
    topic: send.topic,
    defaultTopic: send.defaultTopic,
    defaultTopicQueueNums: String(send.defaultTopicQueueNums),
    queueId: String(queueId),
    sysFlag: String(send.sysFlag),
    bornTimestamp: String(send.bornTimestampMs),
    flag: String(send.flag),
    properties: formatProperties(pushed),
    reconsumeTimes: String(send.reconsumeTimes),
    unitMode: ext.unitMode ?? ext.k ?? 'false',
    bornHost: context.connections.addressOf(ticket.connectionId),
    storeHost: hostText(context.storeHost),
    storeTimestamp,
  }
}

function responseOf(
  queueId: number,
  rejection: Rejection,
  stored: AppendResult | undefined,
  context: Needs<'storeHost'>,
): Response {
  const isStored = stored?.ok === true
  const place = {
    // Clients read these fields of every success.
    msgId: isStored ? sentMessageId(context, stored.physicalOffset) : '0',
    queueId: String(queueId),
    queueOffset: String(isStored ? stored.queueOffset : 0),
  }
  if (rejection === undefined) return { code: ResponseCode.SUCCESS, ext: place }
  const code = ResponseCode.SYSTEM_ERROR
  return isStored ? { code, remark: rejection, ext: place } : { code, remark: rejection }
}

export const REPLY_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.SEND_REPLY_MESSAGE, handleReply],
  [RequestCode.SEND_REPLY_MESSAGE_V2, handleReply],
])
