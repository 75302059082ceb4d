/**
 * Rebalancing requests: GET_CONSUMER_LIST_BY_GROUP (38) for client-side allocation, and
 * SET_MESSAGE_REQUEST_MODE (401), which chooses pull or POP for server-side allocation.
 */

import { LedgerError } from '@ringledger/base'
import {
  choiceMember,
  isRetryTopic,
  jsonBody,
  numberMember,
  RequestCode,
  ResponseCode,
  requireExt,
  textMember,
} from '@ringledger/protocol'
import { requireOwnConfig } from '../../../common/configs/derived-configs.ts'
import { requireServing, respondWhenApplied } from '../../../common/context/change-responses.ts'
import { bodyObject, invalid, RequestError } from '../../../common/context/request.ts'
import type { Handler } from '../../context.ts'
import { broadcastsByRemoting } from './message-model.ts'
import { withRequestMode } from './request-mode.ts'

/** In the order of Apache's enum. */
const REQUEST_MODES = ['PULL', 'POP'] as const

export const handleConsumerList: Handler<'clock' | 'consumers' | 'rebalanceNotifier'> = (
  { ext, ticket },
  context,
) => {
  const group = requireExt(ext, 'consumerGroup')
  const consumer = context.consumers.registered(group)?.members.get(ticket.connectionId)
  if (consumer !== undefined) consumer.askedMs = context.clock.monotonicMs()
  // Without the list, clients keep their queues.
  if (context.rebalanceNotifier.isSuspendedFor(group)) {
    const reason =
      'rebalancing is suspended while a broker group is added or removed: consumers keep ' +
      'their queues until all have the new route'
    throw new RequestError(ResponseCode.SYSTEM_ERROR, reason)
  }
  const consumerIdList = context.consumers.of(group).clientIds
  if (consumerIdList.length === 0) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `no consumer for this group, ${group}`)
  }
  return { code: ResponseCode.SUCCESS, ext: {}, body: jsonBody({ consumerIdList }) }
}

/** Sets whether a consumer group pulls or pops the messages of a topic. */
export const handleSetRequestMode: Handler<
  | 'respond'
  | 'changes'
  | 'consumers'
  | 'guard'
  | 'log'
  | 'role'
  | 'store'
  | 'subscriptionGroups'
  | 'topics'
> = (request, context) => {
  requireServing(context)
  const body = bodyObject(request)
  const topic = textMember(body, 'topic')
  const name = textMember(body, 'consumerGroup')
  const mode = choiceMember(body, 'mode', REQUEST_MODES, undefined)
  const shareCount = numberMember(body, 'popShareQueueNum', 0)
  if (isRetryTopic(topic)) {
    throw new RequestError(ResponseCode.NO_PERMISSION, 'retry topic is not allowed to set mode')
  }
  if (context.topics.get(topic) === undefined) {
    throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, `topic[${topic}] not exist`)
  }
  requireOwnConfig(context.store.state, name)
  const group = context.subscriptionGroups.findOrCreate(name)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      'subscription group does not exist',
    )
  }
  if (mode === undefined || !Number.isSafeInteger(shareCount)) {
    throw new LedgerError(
      'BAD_REQUEST',
      '"mode" must be PULL or POP, and "popShareQueueNum" an integer',
    )
  }
  if (mode === 'POP' && broadcastsByRemoting(context, name)) {
    throw invalid(`the consumer group ${name} is broadcasting, so its consumers always pull`)
  }
  const config = withRequestMode(group, topic, { mode, shareCount })
  return respondWhenApplied(request.ticket, context, [{ kind: 'group', config }])
}

export const REBALANCE_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.GET_CONSUMER_LIST_BY_GROUP, handleConsumerList],
  [RequestCode.SET_MESSAGE_REQUEST_MODE, handleSetRequestMode],
])
