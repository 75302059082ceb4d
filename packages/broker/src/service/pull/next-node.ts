/**
 * Tells a consumer which node to ask next, by the broker id that its route has for it; 0 is the
 * leader. A consumer keeps an old route for up to 30 s, in which that may be a node that has ended.
 * Invariant: whatever route it has, the id leads it to a node that runs.
 */
import { PullSysFlag } from '@ringledger/protocol'
import { followerBrokerId, isAlone } from '../../settings/node-settings.ts'
import type { Needs } from '../context/context.ts'
import { mayHaveOldRoute } from '../context/role.ts'
import type { CheckedPull } from './pull-request.ts'

const LEADER = 0
/** Not 0: consumers that find no other replica would pull again without a pause. */
export const LEADERLESS_HOLD_MS = 500

type Context = Needs<'settings' | 'role' | 'clock' | 'groups'>

export function nextNode(checked: CheckedPull, context: Context): number {
  const { settings, role, clock } = context
  // The group address is right in every route, and unlike this node's own it survives a failover.
  if (settings.groupAddress !== '') return LEADER
  if (!mayHaveOldRoute(role, clock.monotonicMs()) || isAlone(settings)) return LEADER
  // Consumers commit offsets with a pull only at the node that they take for the leader.
  const isKnownAsLeader = (checked.pull.sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  if (isKnownAsLeader || isNewcomer(checked, context)) return LEADER
  // In an old route a new leader still has the id that it had as a follower.
  return followerBrokerId(settings.dLegerSelfId)
}

/**
 * It came when this node led already, and has no offset that it could commit. In its route the old
 * id of this node is missing, so that Java would go to the follower with the next one.
 */
function isNewcomer({ pull, connectionId }: CheckedPull, { role, groups }: Context): boolean {
  const joinedMs = groups.get(pull.group)?.members.get(connectionId)?.joinedMs
  return (
    role.serving && pull.commitOffset <= 0 && joinedMs !== undefined && joinedMs > role.changedMs
  )
}

/**
 * Where to go when this node has no leader, and nothing more for the consumer. Depending on the age
 * of its route any id may lead back here, so each further pull gets the next one.
 */
export function nodeWithLeader(sysFlag: number, { settings, role, clock }: Context): number {
  const peers = role.members.length > 0 ? role.members : settings.peers
  const others = peers.filter(({ id }) => id !== settings.dLegerSelfId)
  const isKnownAsLeader = (sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  const ids = [
    ...(isKnownAsLeader ? [] : [LEADER]),
    ...others.map(({ id }) => followerBrokerId(id)),
  ]
  const nowMs = clock.monotonicMs()
  const turn = Math.floor((nowMs - (role.leaderlessSinceMs ?? nowMs)) / LEADERLESS_HOLD_MS)
  return ids[turn % ids.length] ?? LEADER
}

/** Where to go when this node closes its connections in a moment. `sysFlag` is that of the pull. */
export function nodeAfterThis(sysFlag: number, { settings, role, clock }: Context): number {
  const { dLegerSelfId } = settings
  const peers = role.members.length > 0 ? role.members : settings.peers
  const isKnownAsLeader = (sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  if (!isKnownAsLeader && !mayHaveOldRoute(role, clock.monotonicMs())) return LEADER
  const other = peers.find(({ id }) => id !== dLegerSelfId)?.id ?? dLegerSelfId
  const isLed = role.leaderId !== '' && role.leaderId !== dLegerSelfId
  return followerBrokerId(isLed ? role.leaderId : other)
}
