/**
 * Admin requests that the broker forwards to a client: GET_CONSUMER_RUNNING_INFO (307) and
 * CONSUME_MESSAGE_DIRECTLY (309). The client's response is returned unchanged.
 */
import {
  decodeMessage,
  extBool,
  jsonBody,
  parseOffsetMessageId,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
  requireExt,
} from '@ringledger/protocol'
import { afterReads } from '../../common/context/after-reads.ts'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import { readKeptMessage } from '../../common/messages/read-message.ts'
import { EMPTY_RUNNING_INFO } from '../../common/port/client-calls.ts'
import type { Member } from '../../common/port/connections.ts'
import type { Handler, Needs } from '../context.ts'

const CALL_TIMEOUT_MS = 10_000
const OLDEST_VERSION: number = RocketMqVersion.V3_1_8_SNAPSHOT

function onlineMember(group: string, clientId: string, context: Needs<'consumers'>): Member {
  for (const member of context.consumers.registered(group)?.members.values() ?? []) {
    if (member.clientId !== clientId) continue
    if (member.version >= OLDEST_VERSION) return member
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `The Consumer <${clientId}> Version <${member.version}> too low to finish, please upgrade it to V3_1_8_SNAPSHOT`,
    )
  }
  throw new RequestError(
    ResponseCode.SYSTEM_ERROR,
    `The Consumer <${group}> <${clientId}> not online`,
  )
}

function callClient(
  request: BrokerRequest,
  context: Needs<'calls' | 'consumers' | 'respond'>,
  ext: Readonly<Record<string, string>>,
  body?: Buffer,
): Response | undefined {
  const group = requireExt(ext, 'consumerGroup')
  const clientId = requireExt(ext, 'clientId')
  const { connectionId } = onlineMember(group, clientId, context)
  const { code, ticket } = request
  const call = { code, ext, timeoutMs: CALL_TIMEOUT_MS, ...(body === undefined ? {} : { body }) }
  const isSent = context.calls.call(connectionId, call, (response) => {
    context.respond(
      ticket,
      response === undefined
        ? {
            code: ResponseCode.CONSUME_MSG_TIMEOUT,
            remark:
              `consumer <${group}> <${clientId}> Timeout: no response within ` +
              `${CALL_TIMEOUT_MS} ms`,
          }
        : {
            code: response.code,
            ext: response.ext,
            body: response.body,
            ...(response.remark === undefined ? {} : { remark: response.remark }),
          },
    )
  })
  if (isSent) return undefined
  throw new RequestError(ResponseCode.SYSTEM_BUSY, 'too many requests to clients are in flight')
}

export const handleRunningInfo: Handler<'calls' | 'consumers' | 'respond'> = (request, context) => {
  const { ext } = request
  const group = requireExt(ext, 'consumerGroup')
  const { connectionId } = onlineMember(group, requireExt(ext, 'clientId'), context)
  // A thread dump is all that a gRPC client can report.
  if (context.calls.speaksGrpc(connectionId) && !extBool(ext, 'jstackEnable', false)) {
    return { code: ResponseCode.SUCCESS, body: jsonBody(EMPTY_RUNNING_INFO) }
  }
  return callClient(request, context, ext)
}

export const handleConsumeDirectly: Handler = (request, context) => {
  const read = (): Buffer => storedMessage(requireExt(request.ext, 'msgId'), context)
  return afterReads(context, request.ticket, read, (message) =>
    sendToConsumer(request, message, context),
  )
}

/** Sends the message with the system flags of topic and consumer group, which the client lacks. */
function sendToConsumer(
  request: BrokerRequest,
  message: Buffer,
  context: Needs<'calls' | 'consumers' | 'respond' | 'settings' | 'subscriptionGroups' | 'topics'>,
): Response | undefined {
  const { ext } = request
  const topic = ext.topic ?? decodeMessage(message, 0).topic
  const group = context.subscriptionGroups.get(requireExt(ext, 'consumerGroup'))
  return callClient(
    request,
    context,
    {
      ...ext,
      brokerName: context.settings.brokerName,
      topicSysFlag: String(context.topics.get(topic)?.topicSysFlag ?? 0),
      groupSysFlag: String(group?.groupSysFlag ?? 0),
    },
    message,
  )
}

function storedMessage(msgId: string, context: Needs<'openWork' | 'store'>): Buffer {
  const message = readKeptMessage(context, parseOffsetMessageId(msgId).physicalOffset)
  if (message !== undefined) return message
  throw new RequestError(ResponseCode.SYSTEM_ERROR, `there is no message with the id ${msgId}`)
}

export const ADMIN_CLIENT_CALL_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.GET_CONSUMER_RUNNING_INFO, handleRunningInfo],
  [RequestCode.CONSUME_MESSAGE_DIRECTLY, handleConsumeDirectly],
])
