/**
 * Acknowledgements (200051) and changes of the time (200053) that name a lite topic. Which lite
 * topics a group may have is checked here for all requests.
 */
import { ResponseCode } from '@ringledger/protocol'
import type { BrokerContext } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import { isLightTopic } from '../topics/light-topics.ts'
import { boundTopicOf, isLiteName, liteQueueOf } from '../topics/lite-names.ts'
import type { PoppedMessage } from './ack-requests.ts'
import { ORDERED_QUEUE_ID } from './receipt.ts'

/** The same message as one of a lite topic below its topic. @throws RequestError */
export function inLiteTopic(
  { topic: parent, group, queueId, offset, receipt }: PoppedMessage,
  liteTopic: string,
  context: BrokerContext,
): PoppedMessage {
  checkLiteGroup(group, parent, context)
  const topic = isLiteName(liteTopic) ? liteQueueOf(parent, liteTopic) : ''
  const max = context.store.queues.maxOffset(topic, 0)
  if (!isLightTopic(topic) || offset < 0 || offset >= max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `the lite topic ${liteTopic} of ${parent} has no message ${offset}`,
    )
  }
  if (queueId !== 0 || receipt.reviveQueueId !== ORDERED_QUEUE_ID) {
    throw invalid(`the receipt is not that of a message of a lite topic`)
  }
  return { topic, group, queueId: 0, offset, receipt }
}

export function checkLiteGroup(
  name: string,
  parent: string,
  { subscriptionGroups }: BrokerContext,
): void {
  const group = subscriptionGroups.get(name)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group [${name}] not exist`,
    )
  }
  if (!group.consumeEnable) {
    throw new RequestError(ResponseCode.NO_PERMISSION, `subscription group no permission, ${name}`)
  }
  const bound = boundTopicOf(group)
  if (bound === parent) return
  const is = bound === undefined ? 'no lite topics' : `the lite topics of ${bound}`
  throw invalid(`the group [${name}] consumes ${is}, and not those of ${parent}: lite.bind.topic`)
}

export function invalid(reason: string): RequestError {
  return new RequestError(ResponseCode.INVALID_PARAMETER, reason)
}
