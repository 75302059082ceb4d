/**
 * Chooses `suggestWhichBrokerId`, the replica from which a consumer pulls next; 0 is the leader. A
 * consumer caches its route for up to 30 s, so id 0 may still point to a stopped replica.
 * Invariant: the suggested id leads to a running replica, whichever route the consumer has.
 */

import { LEADERLESS_SUSPEND_MS } from '@ringledger/network/shared'
import { PullSysFlag } from '@ringledger/protocol'
import { dataReplicas, followerBrokerId, isAlone } from '@ringledger/settings'
import { mayHaveOldRoute } from '../../common/context/role.ts'
import type { Needs } from '../context.ts'
import type { CheckedPull } from './pull-request.ts'

export const LEADER = 0

type Context = Needs<'clock' | 'connections' | 'consumers' | 'role' | 'settings'>

export function suggestedBrokerId(checked: CheckedPull, context: Context): number {
  const { settings, role, clock } = context
  // The group address is valid in every route and, unlike this replica's own, survives a failover.
  if (settings.groupAddress !== '') return LEADER
  if (!mayHaveOldRoute(role, clock.monotonicMs()) || isAlone(settings)) return LEADER
  // A local relay stands in the route as the master, and has led the consumer here.
  if (context.connections.isForGroup(checked.connectionId)) return LEADER
  // Consumers attach an offset commit only to pulls from the replica that they consider the leader.
  const isKnownAsLeader = (checked.pull.sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  if (isKnownAsLeader || isNewcomer(checked, context)) return LEADER
  // In a stale route, a new leader still has the id that it had as a follower.
  return followerBrokerId(settings.dLegerSelfId)
}

/**
 * Whether the consumer joined after this replica became leader, and has no offset to commit. Its
 * route lacks this replica's old id, so the Java client would use the follower with the next id.
 */
function isNewcomer({ pull, connectionId }: CheckedPull, { role, consumers }: Context): boolean {
  const joinedMs = consumers.registered(pull.group)?.members.get(connectionId)?.joinedMs
  return (
    role.serving && pull.commitOffset <= 0 && joinedMs !== undefined && joinedMs > role.changedMs
  )
}

/**
 * The broker id to suggest when this replica has no leader and no more messages. Depending on the
 * age of the consumer's route, any id may lead back here, so successive pulls rotate through them.
 */
export function brokerIdWhenLeaderless(
  sysFlag: number,
  { settings, role, clock }: Context,
): number {
  const peers = servingReplicas({ settings, role })
  const others = peers.filter(({ id }) => id !== settings.dLegerSelfId)
  const isKnownAsLeader = (sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  const ids = [
    ...(isKnownAsLeader ? [] : [LEADER]),
    ...others.map(({ id }) => followerBrokerId(id)),
  ]
  const nowMs = clock.monotonicMs()
  const turn = Math.floor((nowMs - (role.leaderlessSinceMs ?? nowMs)) / LEADERLESS_SUSPEND_MS)
  return ids[turn % ids.length] ?? LEADER
}

/** The broker id to suggest when this replica is about to close its connections. */
export function brokerIdWhenDraining(sysFlag: number, { settings, role, clock }: Context): number {
  const { dLegerSelfId } = settings
  const peers = servingReplicas({ settings, role })
  const isKnownAsLeader = (sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  if (!isKnownAsLeader && !mayHaveOldRoute(role, clock.monotonicMs())) return LEADER
  const other = peers.find(({ id }) => id !== dLegerSelfId)?.id ?? dLegerSelfId
  const isLed = role.leaderId !== '' && role.leaderId !== dLegerSelfId
  return followerBrokerId(isLed ? role.leaderId : other)
}

function servingReplicas({ settings, role }: Pick<Context, 'settings' | 'role'>): { id: string }[] {
  // A learner may belong to a standby site, which is in no route.
  const voters = role.members.filter(({ votes }) => votes)
  return voters.length > 0 ? dataReplicas(voters) : dataReplicas(settings.peers)
}
