/** Parses and validates the header of POP_LITE_MESSAGE (200070). */
import { extInt, extLong, isReadable, ResponseCode, requireExt } from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { authorize, consumerGroupNeed, type RequestOrigin } from '../../common/context/authorize.ts'
import { type BrokerRequest, invalid, RequestError } from '../../common/context/request.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { isLiteParent } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'
import type { Pop } from '../pop/delivery/pop-delivery.ts'
import { checkLiteConsumerGroup } from '../pop/model/ack-request.ts'
import {
  checkId,
  checkInvisibleTime,
  checkMaxMessages,
  type PopRequest,
  waitOf,
} from '../pop/model/pop-request.ts'
import { topicMissing } from '../pull/pull-request.ts'

export interface LitePopParameters
  extends Pick<
    PopRequest,
    | 'group'
    | 'maxMessages'
    | 'invisibleMs'
    | 'attemptId'
    | 'pushConsumer'
    | 'needsDistinctKeys'
    | 'needsPlainBodies'
  > {
  readonly clientId: string
  readonly parent: string
  readonly waitMs: number
}

/** Its topic is the parent. */
export interface LitePop extends LitePopParameters, Pop {
  /** Of the `LiteClient` whose subscriptions applied at its last scan, if there was one. */
  liteClientId: string | undefined
}

export function readLitePop(
  request: BrokerRequest,
  context: Needs<'clock' | 'settings'>,
): LitePopParameters {
  const { ext } = request
  return {
    maxMessages: checkMaxMessages(extInt(ext, 'maxMsgNum'), context),
    invisibleMs: checkInvisibleTime(extLong(ext, 'invisibleTime')),
    waitMs: waitOf(request),
    parent: requireExt(ext, 'topic'),
    group: requireExt(ext, 'consumerGroup'),
    clientId: requireExt(ext, 'clientId'),
    attemptId: checkId('attemptId', ext.attemptId),
  }
}

/** @throws RequestError */
export function checkLitePop(
  { parent, group, clientId }: LitePopParameters,
  origin: RequestOrigin,
  context: Needs<'access' | 'liteClients' | 'role' | 'settings' | 'subscriptionGroups' | 'topics'>,
): void {
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  const { perm } = checkLiteParent(parent, context)
  if (!isReadable(context.settings.brokerPermission) || !isReadable(perm)) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the topic [${parent}] pop message is forbidden`,
    )
  }
  if (!checkLiteConsumerGroup(group, parent, context).consumeEnable) {
    throw new RequestError(ResponseCode.NO_PERMISSION, `subscription group no permission, ${group}`)
  }
  authorizeClientId(origin, checkId('clientId', clientId), context)
}

/**
 * Subscriptions are keyed by client id alone, so a request with the id of another consumer group's
 * client would replace or remove that client's subscriptions.
 * @throws RequestError
 */
export function authorizeClientId(
  request: RequestOrigin,
  clientId: string,
  context: Needs<'access' | 'liteClients'>,
): void {
  const client = context.liteClients.get(clientId)
  if (client !== undefined) authorize(request, consumerGroupNeed(client.group, ['Sub']), context)
}

/**
 * The parent need not be readable: a subscription goes to all its broker groups, so one that
 * forbids reads would keep consumers from the others.
 */
export function checkLiteParent(name: string, { topics }: Needs<'topics'>): TopicConfig {
  const config = topics.get(name)
  if (config === undefined) throw topicMissing(name)
  if (!isLiteParent(config)) {
    throw invalid(`the topic [${name}] has no lite topics: its message.type is not LITE`)
  }
  return config
}
