/**
 * Broadcasting consumers keep their offsets themselves. Invariant: a request to move the offsets of
 * such a consumer group is rejected, because it would reach only one consumer per queue.
 */

import { broadcastsToReaders, ResponseCode } from '@ringledger/protocol'
import { RequestError } from '../../../common/context/request.ts'
import type { Needs } from '../../context.ts'
import { broadcastsByRemoting } from '../members/message-model.ts'

/** @throws RequestError */
export function requireOffsetsOnBroker(
  context: Needs<'consumers' | 'subscriptionGroups'>,
  group: string,
): void {
  if (broadcastsToReaders(context.subscriptionGroups.get(group))) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the consumer group ${group} is broadcasting, so each consumer has its own offsets, which ` +
        'cannot be moved. A gRPC consumer that restarts continues at the end of the queues',
    )
  }
  if (!broadcastsByRemoting(context, group)) return
  // With CONSUMER_NOT_ONLINE, RocketMQ's tools would write the offsets themselves.
  throw new RequestError(
    ResponseCode.SYSTEM_ERROR,
    `the consumer group ${group} is broadcasting, so each consumer keeps its own offsets. To ` +
      'replay or skip messages, stop each consumer, delete its local offsets (Java: ' +
      '~/.rocketmq_offsets), and start it with consumeFromWhere set to the wanted position. If ' +
      'its next consumers will not broadcast, say so first: mqadmin updateSubGroup with -d false',
  )
}

/**
 * Brokers of 0.7.0 and Apache's do not store whether a consumer group broadcasts. Only offsets or a
 * running consumer show that one of theirs does not.
 * @throws RequestError
 */
export function requireKnownModel(
  { consumers, offsets, store }: Needs<'consumers' | 'offsets' | 'store'>,
  group: string,
  topic: string,
): void {
  const config = store.state.groups.get(group)
  if (!config?.consumeBroadcastEnable) return
  if (config.isBroadcasting !== undefined || config.creation !== undefined) return
  let isClustering = offsets.hasAny(topic, group) || consumers.of(group).mode !== undefined
  store.state.forEachTopicOfGroup(group, () => {
    isClustering = true
  })
  if (isClustering) return
  throw new RequestError(
    ResponseCode.SYSTEM_ERROR,
    `the consumer group ${group} has neither offsets nor a running consumer, so it may be ` +
      'broadcasting, and its consumers would then ignore a reset. If they do not broadcast, say ' +
      'so first: mqadmin updateSubGroup with -d false',
  )
}

/** A remark for the response to a reset, unless the consumer group is known to be clustering. */
export function broadcastingDoubt(
  { consumers, offsets }: Needs<'consumers' | 'offsets'>,
  group: string,
  topic: string,
): string | undefined {
  if (offsets.hasAny(topic, group) || consumers.registered(group) !== undefined) return undefined
  return `${group} has no connected consumer and had no offsets in ${topic}: if its consumers are broadcasting, they ignore this reset`
}
