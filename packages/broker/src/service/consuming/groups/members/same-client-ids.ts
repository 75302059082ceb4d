/**
 * Finds consumers that share a client id. Queues are allocated by id, so they all consume the same
 * ones. Invariant: the dead connection that a client has replaced does not count as a consumer.
 */
import type { SameClientId } from '@ringledger/protocol'
import { oncePerClient } from '../../../common/context/once-per-client.ts'
import type { Needs } from '../../context.ts'
import { BROADCASTING } from './consumer-groups.ts'

const MAX_ADDRESSES = 3
const MAX_ID_LENGTH = 200

/** The first such id of the consumer group. */
export function sameClientIdIn(
  context: Needs<'calls' | 'connections' | 'consumers'>,
  name: string,
): SameClientId | undefined {
  const group = context.consumers.registered(name)
  if (group === undefined || group.members.size < 2 || group.messageModel === BROADCASTING) return
  const clients = oncePerClient(group.members.values(), context)
  for (const [clientId, same] of Map.groupBy(clients, (one) => one.clientId)) {
    const lastJoinedMs = same.reduce((last, { joinedMs = 0 }) => Math.max(last, joinedMs), 0)
    const alive = same.filter(
      ({ lastUpdateMs, askedMs = 0 }) => Math.max(lastUpdateMs, askedMs) >= lastJoinedMs,
    )
    if (alive.length < 2) continue
    const addresses = alive
      .slice(0, MAX_ADDRESSES)
      .map(({ connectionId }) => context.connections.addressOf(connectionId))
    const shownId = clientId.slice(0, MAX_ID_LENGTH)
    return { group: name, clientId: shownId, consumers: alive.length, addresses }
  }
  return undefined
}
