/** Whether the remoting consumers of a consumer group broadcast, from heartbeats and from the log. */
import type { Needs } from '../../context.ts'

/**
 * True also if they did when they last ran, at any leader. An operator who forbids broadcasting has
 * declared that the next ones will not.
 */
export function broadcastsByRemoting(
  { consumers, subscriptionGroups }: Needs<'consumers' | 'subscriptionGroups'>,
  group: string,
): boolean {
  const config = subscriptionGroups.get(group)
  const { isBroadcasting } = consumers.of(group)
  if (consumers.registered(group) !== undefined) return isBroadcasting
  if (config?.consumeBroadcastEnable === false) return false
  return isBroadcasting || config?.isBroadcasting === true
}
