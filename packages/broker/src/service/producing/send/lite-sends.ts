/** Routes a message that names a lite topic to its light queue. */
import { PropertyName, ResponseCode } from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { RequestError } from '../../common/context/request.ts'
import { illegal } from '../../common/messages/put-message.ts'
import { isLiteName, isLiteParent, liteQueueOf } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'

/** @throws RequestError when nobody could consume the message. */
export function nameLiteQueue(
  config: TopicConfig,
  isBatch: boolean,
  properties: Map<string, string>,
  { lightQueues, liteClients, settings }: Needs<'lightQueues' | 'liteClients' | 'settings'>,
): void {
  if (!isLiteParent(config)) return
  const liteTopic = properties.get(PropertyName.LITE_TOPIC)
  if (isBatch) throw illegal('a batch cannot be sent to a lite topic')
  if (!liteTopic) throw illegal(`a message to ${config.topicName} must name its lite topic`)
  if (!isLiteName(liteTopic)) {
    throw illegal('a lite topic name may contain only letters, digits, - and _')
  }
  if (!lightQueues.isOn) {
    throw illegal(
      'lite topics require enableLmq=true and enableMultiDispatch=true in the broker configuration',
    )
  }
  const queueName = liteQueueOf(config.topicName, liteTopic)
  if (!lightQueues.hasCapacityFor(queueName)) {
    throw new RequestError(
      ResponseCode.LMQ_QUOTA_EXCEEDED,
      `[LMQ_CONSUME_QUEUE_NUM_EXCEEDED] the limit of ${settings.maxLmqConsumeQueueNum} light queues (maxLmqConsumeQueueNum) is reached`,
    )
  }
  properties.set(PropertyName.INNER_MULTI_DISPATCH, queueName)
  liteClients.onSend(config.topicName, queueName)
}
