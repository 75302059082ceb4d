/**
 * Abandoned transactions, whose producer never reported an outcome. Their messages are kept in
 * TRANS_CHECK_MAX_TIME_TOPIC, from which RESUME_CHECK_HALF_MESSAGE (323) reopens them. One is
 * kept and reported until it is resumed, committed or discarded.
 */

import {
  type AbandonedPage,
  type AbandonedTransaction,
  extLong,
  jsonBody,
  type MessageCopy,
  MessageView,
  offsetMessageIdOfHost,
  PropertyName,
  parseOffsetMessageId,
  ResponseCode,
  requireExt,
  type StoredMessage,
  SystemTopic,
  TopicPerm,
} from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { defaultTopicConfig, type StateRecord } from '@ringledger/store/state'
import { confirmed, requireServing } from '../../common/context/change-responses.ts'
import { exclusively } from '../../common/context/exclusively.ts'
import { failureResponse } from '../../common/context/failures.ts'
import {
  type BrokerRequest,
  RequestError,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import type { OnChange } from '../../common/context/state-changes.ts'
import { firstStoredMs } from '../../common/messages/moved-messages.ts'
import { appendFailure, appendMessage, encodeCopy } from '../../common/messages/put-message.ts'
import { readStoredMessage } from '../../common/messages/read-message.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import { awaitsDeletion, isDiscarded } from '../../common/messages/real-queue.ts'
import type { Needs, ProducingContext, SlicedHandler } from '../context.ts'
import { deletedTopic, movedHalf, wasCommitted, wasReplaced } from './half-message.ts'
import { GROUP, savedOffset } from './outcome-log.ts'

const TOPIC = SystemTopic.TRANS_CHECK_MAX_TIME
const PAGE_MESSAGES = 128

export function abandoned(half: MessageView, checks: number): MessageCopy {
  return movedHalf(half, TOPIC, checks)
}

/** False: the topic is being created, and `onDone` gets the result. */
export function hasAbandonedTopic({ topics }: Needs<'topics'>, onDone: OnChange): boolean {
  if (topics.get(TOPIC) !== undefined) return true
  const rejection = topics.create(defaultTopicConfig(TOPIC, 1, TopicPerm.READ_WRITE), onDone)
  if (rejection !== undefined) onDone(rejection)
  return false
}

/** Copies a message back to the half topic, which restarts its check-backs. */
export function resumeCheck(
  { ext, ticket }: BrokerRequest,
  context: Needs<
    'changes' | 'respond' | 'guard' | 'log' | 'port' | 'role' | 'store' | 'storeHost' | 'topics'
  >,
  onResumed: () => void,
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
  if (isDiscarded(message, context) || awaitsDeletion(message, context)) throw deletedTopic(message)
  if (wasResumed(message, context)) return SUCCESS
  const half = encodeCopy(context, movedHalf(message, SystemTopic.TRANS_HALF, 0))
  appendMessage(context, SystemTopic.TRANS_HALF, 0, half, (result) => {
    if (result.ok) onResumed()
    const response = result.ok ? SUCCESS : failureResponse(context, appendFailure(result.code))
    context.respond(ticket, response)
  })
  return undefined
}

/** Earlier messages of the topic were discarded, have moved or have expired. */
export function firstAbandonedOffset({ store }: Needs<'store'>): number {
  return savedOffset(store, TOPIC)
}

/** For a message of the topic: whether it was not resumed, committed late, deleted or moved. */
export function isUnresolved(message: MessageView, context: Needs<'store'>): boolean {
  if (isDiscarded(message, context) || wasReplaced(context, message)) return false
  return !wasResumed(message, context) && !wasCommitted(context, message)
}

export const listAbandoned: SlicedHandler = function* (request, context) {
  return yield* exclusively(context, TOPIC, listPage(request, context))
}

function* listPage({ ext }: BrokerRequest, context: ProducingContext): Steps<Response> {
  requireServing(context)
  const endOffset = context.store.queues.maxOffset(TOPIC, 0)
  const from = Math.max(extLong(ext, 'fromOffset', 0), firstAbandonedOffset(context))
  const nextOffset = Math.min(from + PAGE_MESSAGES, endOffset)
  const transactions: AbandonedTransaction[] = []
  for (let offset = from; offset < nextOffset; offset++) {
    const found = yield* loaded(context, () => abandonedAt(offset, context))
    if (found !== undefined && (!ext.topic || found.topic === ext.topic)) transactions.push(found)
    yield
  }
  const page: AbandonedPage = { transactions, nextOffset, endOffset }
  return { ...SUCCESS, body: jsonBody(page) }
}

function abandonedAt(
  offset: number,
  context: Needs<'log' | 'settings' | 'store' | 'storeHost' | 'topics'>,
): AbandonedTransaction | undefined {
  const message = readWaiting(context, TOPIC, 0, offset)
  if (message === 'gone') return undefined
  if (message === 'unreadable') {
    const remark = `message ${offset} of ${TOPIC} is corrupt, and awaits its repair`
    throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
  }
  const { properties } = message
  const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
  if (context.topics.get(topic) === undefined || !isUnresolved(message, context)) return undefined
  return {
    topic,
    producerGroup: properties.get(PropertyName.PRODUCER_GROUP) ?? '',
    messageId: properties.get(PropertyName.UNIQ_KEY) ?? '',
    keys: properties.get(PropertyName.KEYS) ?? '',
    offsetMessageId: offsetMessageIdOfHost(context.storeHost, message.physicalOffset),
    abandonedAtMs: firstStoredMs(message),
  }
}

/** Ends the reports about the messages below `endOffset`. They stay in the log. */
export const discardAbandoned: SlicedHandler = function* ({ ext }, context) {
  const endOffset = Math.min(extLong(ext, 'endOffset'), context.store.queues.maxOffset(TOPIC, 0))
  const recordOf = (offset: number): StateRecord | undefined =>
    offset > firstAbandonedOffset(context)
      ? { kind: 'offsets', entries: [[TOPIC, GROUP, 0, offset]] }
      : undefined
  // Discarding frees a full disk.
  context.changes.urgeOffsets()
  yield* exclusively(context, TOPIC, confirmed([endOffset], recordOf, context))
  return SUCCESS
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
