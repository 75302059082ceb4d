/**
 * Broadcasting consumers keep their offsets themselves. Invariant: a request to move the offsets of
 * such a consumer group is rejected, because it would reach only one consumer per queue.
 */
import { ResponseCode } from '@ringledger/protocol'
import type { Needs } from '../../common/context/context.ts'
import { RequestError } from '../../common/context/request.ts'

/**
 * Whether all consumers of the consumer group broadcast, or the last ones that this replica saw. It
 * then has no lag, whatever offsets are stored for it.
 */
export function keepsOwnOffsets(
  { clock, groups, popConsumers }: Needs<'clock' | 'groups' | 'popConsumers'>,
  group: string,
): boolean {
  if (!groups.isBroadcasting(group)) return false
  if (popConsumers.of(group, clock.monotonicMs()) !== undefined) return false
  return groups.declarationsOf(group).every((one) => one.isBroadcasting)
}

/** @throws RequestError */
export function requireOffsetsOnBroker({ groups }: Needs<'groups'>, group: string): void {
  if (!groups.isBroadcasting(group)) return
  // With CONSUMER_NOT_ONLINE, RocketMQ's tools would write the offsets themselves.
  throw new RequestError(
    ResponseCode.SYSTEM_ERROR,
    `the consumer group ${group} is broadcasting, so each consumer keeps its own offsets. To ` +
      'replay or skip messages, stop each consumer, delete its local offsets (Java: ' +
      '~/.rocketmq_offsets), and start it with consumeFromWhere set to the wanted position',
  )
}

/** A remark for the response to a reset, unless the consumer group is known to be clustering. */
export function broadcastingDoubt(
  { groups, offsets }: Needs<'groups' | 'offsets'>,
  group: string,
  topic: string,
): string | undefined {
  let hasOffsets = false
  offsets.forEach(topic, group, () => {
    hasOffsets = true
  })
  if (hasOffsets || groups.get(group) !== undefined) return undefined
  return `${group} has no connected consumer and had no offsets in ${topic}: if its consumers are broadcasting, they ignore this reset`
}
