/** The lasting rejections in the broker's status, with the setting that causes each, if one does. */

import type { RejectedClient, RejectionCause } from '@ringledger/protocol'
import { isReadable, isWriteable } from '@ringledger/protocol'
import type { ConsumingContext } from '../context.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'

export function lastingRejections(context: ConsumingContext): RejectedClient[] {
  return context.stats.rejectedClients.lasting(context.clock.monotonicMs()).map((rejected) => {
    if (rejected.cause !== 'forbidden') return rejected
    return { ...rejected, cause: forbiddingSetting(rejected, context) ?? rejected.cause }
  })
}

/** Derived from the current configuration, so that no advice asks for a change that is made. */
function forbiddingSetting(
  { role, group = '', topic = '' }: RejectedClient,
  { consumers, settings, subscriptionGroups, topics }: ConsumingContext,
): RejectionCause | undefined {
  const permits = role === 'consumer' ? isReadable : isWriteable
  const config = subscriptionGroups.get(group)
  const perm = topics.get(topic)?.perm
  if (!permits(settings.brokerPermission)) return 'broker_permission'
  if (config?.consumeEnable === false) return 'consumption_disabled'
  if (perm !== undefined && !permits(perm)) return 'topic_permission'
  const broadcasts = consumers.registered(group)?.messageModel === BROADCASTING
  return broadcasts && config?.consumeBroadcastEnable === false
    ? 'broadcasting_disabled'
    : undefined
}
