/**
 * Tells clients from connections. A remoting client may be connected to the leader twice, through
 * the leader's own address and through the group address, but only once through each. So two
 * connections of one kind with the same client id are two clients. gRPC clients have unique ids.
 */
import type { Needs } from './context.ts'

export function oncePerClient<Member extends { clientId: string; connectionId: number }>(
  members: Iterable<Member>,
  { calls, connections }: Needs<'calls' | 'connections'>,
): Member[] {
  return [...Map.groupBy(members, ({ clientId }) => clientId).values()].flatMap((same) => {
    if (same.length === 1 || same.some(({ connectionId }) => calls.speaksGrpc(connectionId))) {
      return same.slice(-1)
    }
    const viaGroup = same.filter(({ connectionId }) => connections.isForGroup(connectionId))
    const direct = same.filter(({ connectionId }) => !connections.isForGroup(connectionId))
    return viaGroup.length >= direct.length ? viaGroup : direct
  })
}
