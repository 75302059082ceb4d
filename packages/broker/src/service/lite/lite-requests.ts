/** The header of a pop of lite topics (200070), and what is checked before anything is read. */
import { extInt, extLong, isReadable, ResponseCode, requireExt } from '@ringledger/protocol'
import { authorize, groupNeed, type RequestOrigin } from '../context/authorize.ts'
import type { BrokerContext } from '../context/context.ts'
import { type BrokerRequest, RequestError } from '../context/request.ts'
import { appendFailure } from '../messages/put-message.ts'
import {
  checkId,
  checkInvisibleTime,
  checkMaxMessages,
  type PopRequest,
  waitOf,
} from '../pop/pop-request.ts'
import { checkLiteGroup, invalid } from '../pop/popped-lite.ts'
import { topicMissing } from '../pull/pull-request.ts'
import { isLiteParent } from '../topics/lite-names.ts'

export interface LitePop
  extends Pick<PopRequest, 'group' | 'maxMessages' | 'invisibleMs' | 'deadlineMs' | 'attemptId'> {
  readonly clientId: string
  readonly parent: string
}

export function readLitePop(request: BrokerRequest, context: BrokerContext): LitePop {
  const { ext } = request
  const maxMessages = checkMaxMessages(extInt(ext, 'maxMsgNum'), context)
  const invisibleMs = checkInvisibleTime(extLong(ext, 'invisibleTime'))
  const waitMs = waitOf(request, context)
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  const parent = requireExt(ext, 'topic')
  const group = requireExt(ext, 'consumerGroup')
  checkLiteParent(parent, context)
  checkLiteGroup(group, parent, context)
  const clientId = checkId('clientId', requireExt(ext, 'clientId'))
  authorizeClientId(request, clientId, context)
  return {
    clientId,
    group,
    parent,
    maxMessages,
    invisibleMs,
    deadlineMs: context.clock.monotonicMs() + waitMs,
    attemptId: checkId('attemptId', ext.attemptId),
  }
}

/**
 * Subscriptions are kept by client id alone, so a request with the id of another consumer group's
 * client would replace or end that one's. @throws RequestError
 */
export function authorizeClientId(
  request: RequestOrigin,
  clientId: string,
  context: BrokerContext,
): void {
  const client = context.liteClients.get(clientId)
  if (client !== undefined) authorize(request, groupNeed(client.group, ['Sub']), context)
}

export function checkLiteParent(name: string, { settings, topics }: BrokerContext): void {
  const config = topics.get(name)
  if (config === undefined) throw topicMissing(name)
  if (!isReadable(settings.brokerPermission) || !isReadable(config.perm)) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the topic [${name}] pop message is forbidden`,
    )
  }
  if (!isLiteParent(config)) {
    throw invalid(`the topic [${name}] has no lite topics: its message.type is not LITE`)
  }
}
