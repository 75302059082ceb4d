/**
 * Abandoned transactions, whose producer never reported an outcome. Their messages are kept in
 * TRANS_CHECK_MAX_TIME_TOPIC, from which RESUME_CHECK_HALF_MESSAGE (323) reopens them.
 */

import {
  PropertyName,
  parseOffsetMessageId,
  ResponseCode,
  requireExt,
  type StoredMessage,
  SystemTopic,
  TopicPerm,
} from '@ringledger/protocol'
import { type MessageCopy, MessageView } from '@ringledger/protocol/internal'
import { messagesWithKey } from '@ringledger/store'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import { failureResponse } from '../context/failures.ts'
import { type BrokerRequest, RequestError, type Response, SUCCESS } from '../context/request.ts'
import { appendFailure, appendMessage, encodeCopy } from '../messages/put-message.ts'
import { readStoredMessage } from '../messages/read-message.ts'
import { movedHalf } from './half-message.ts'

const TOPIC = SystemTopic.TRANS_CHECK_MAX_TIME

export function abandoned(half: MessageView, checks: number): MessageCopy {
  return movedHalf(half, TOPIC, checks)
}

/** False: the topic is being created. */
export function hasAbandonedTopic({ topics }: Needs<'topics'>): boolean {
  if (topics.get(TOPIC) !== undefined) return true
  // If that fails, it is tried again with the next message.
  topics.create(defaultTopicConfig(TOPIC, 1, TopicPerm.READ_WRITE), () => {})
  return false
}

/** Copies a message back to the half topic, which restarts its check-backs. */
export function resumeCheck(
  { ext, ticket }: BrokerRequest,
  context: Needs<'respond' | 'log' | 'port' | 'role' | 'store' | 'storeHost' | 'topics'>,
): Response | undefined {
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  const msgId = requireExt(ext, 'msgId')
  const bytes = readStoredMessage(context, parseOffsetMessageId(msgId).physicalOffset)
  const message = bytes === undefined ? undefined : new MessageView(bytes)
  if (message?.topic !== TOPIC) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `${TOPIC} has no message with the id ${msgId}`,
    )
  }
  if (wasResumed(message, context)) return SUCCESS
  const half = encodeCopy(context, movedHalf(message, SystemTopic.TRANS_HALF, 0))
  appendMessage(context, SystemTopic.TRANS_HALF, 0, half, (result) => {
    const response = result.ok ? SUCCESS : failureResponse(context, appendFailure(result.code))
    context.respond(ticket, response)
  })
  return undefined
}

/** Whether the transaction was abandoned, and no administrator has reopened it. */
export function wasAbandoned(half: MessageView, context: Needs<'store'>): boolean {
  const [message] = copiesIn(TOPIC, half, context)
  return message !== undefined && !wasResumed(message, context)
}

/** A transaction that is reopened twice could be committed twice. */
function wasResumed(message: MessageView | StoredMessage, context: Needs<'store'>): boolean {
  const { physicalOffset } = message
  return copiesIn(SystemTopic.TRANS_HALF, message, context).some(
    (half) => half.physicalOffset > physicalOffset,
  )
}

/** The same message in another topic, the newest first. */
function copiesIn(
  topic: string,
  message: MessageView | StoredMessage,
  context: Needs<'store'>,
): StoredMessage[] {
  const key = message.properties.get(PropertyName.UNIQ_KEY)
  if (key === undefined) return []
  return messagesWithKey(context, topic, key)
    .filter((copy) => copy.bornTimestampMs === message.bornTimestampMs)
    .toArray()
}
