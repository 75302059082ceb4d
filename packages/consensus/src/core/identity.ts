/**
 * Tracks the disk and Raft group identities of peers. Invariants:
 * - Replicas with different committed Raft group ids exchange nothing.
 * - A leader counts a peer only if the peer's current disk has been admitted.
 *
 * Identities are exchanged when a link opens and announced when they change. A peer that has
 * never connected has no entry in `state.identities`.
 */
import { type ReplicaIdentity, Standing, UNKNOWN_LOSS } from '@ringledger/base'
import type { NodeId } from './config.ts'
import type { Healing, PeerMessage } from './messages.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** Whether the replica is on a new disk that no leader has admitted: see admission.ts. */
export function isRecovering(healing: Healing | null): boolean {
  return healing?.term === UNKNOWN_LOSS
}

/** The identity as peers see it. */
export function identityOf({ identity, healing }: RaftState): ReplicaIdentity {
  return isRecovering(healing) ? { ...identity, standing: Standing.recovering } : identity
}

/** Saves a change before any later disk work, and announces it to the peers. */
export function changeIdentity(state: RaftState, change: Partial<ReplicaIdentity>): void {
  state.identity = { ...state.identity, ...change }
  state.effects.identity = state.identity
  announceToAll(state)
}

export function announceToAll(state: RaftState): void {
  for (const id of [...state.links]) {
    if (rejectIfForeign(state, id) === undefined) announce(state, id, false)
  }
}

export function announce(state: RaftState, to: NodeId, asks: boolean): void {
  if (!state.identities.has(to)) return
  // A leader sends its Raft group id only to replicas in its configuration.
  const leads = state.role === Role.leader && state.peer(to) !== undefined
  const { term, config } = state
  const identity = identityOf(state)
  state.send({ type: 'identity', from: config.selfId, to, term, identity, leads, asks })
}

/** Whether neither side has anything left to learn about the other. */
export function isSettledWith(state: RaftState, id: NodeId): boolean {
  const theirs = state.identities.get(id)
  if (theirs === undefined || !state.links.has(id)) return true
  const { standing, groupId, groupCommitted } = state.identity
  if (standing !== Standing.member || theirs.standing !== Standing.member) return false
  return theirs.groupId === groupId && theirs.groupCommitted === groupCommitted
}

/** An announcement may be lost, so unsettled peers are queried again. */
export function queryUnsettled(state: RaftState): void {
  for (const id of state.peerIds) if (!isSettledWith(state, id)) announce(state, id, true)
}

/** Whether the peer's acknowledgements and responses count towards a majority. */
export function counts(state: RaftState, id: NodeId): boolean {
  const theirs = state.identities.get(id)
  if (theirs === undefined) return true
  return theirs.standing === Standing.member || theirs.standing === Standing.founder
}

/**
 * Whether the peer may receive entries: a replica that has an entry must also have its leader's id.
 */
export function hasGroupId(state: RaftState, id: NodeId): boolean {
  const { groupId } = state.identity
  return groupId === '' || (state.identities.get(id)?.groupId ?? groupId) === groupId
}

/** Why two replicas must not link, for an operator; undefined if they may. */
export function identityConflict(
  ours: ReplicaIdentity,
  theirs: ReplicaIdentity,
): string | undefined {
  if (ours.groupId !== '' && ours.groupId === theirs.groupId) return undefined
  const remedy = 'check the addresses, or start the misplaced replica with an empty store'
  if (ours.groupCommitted && theirs.groupCommitted) {
    return `the stores belong to different groups (ids ${ours.groupId} and ${theirs.groupId}): ${remedy}`
  }
  if (excludes(ours, theirs) || excludes(theirs, ours)) {
    return `one store was restored as a new Raft group, to which the other does not belong: ${remedy}`
  }
  return undefined
}

/** Whether `one` is restored, and `other` may belong to the original Raft group. */
function excludes(one: ReplicaIdentity, other: ReplicaIdentity): boolean {
  if (!one.restored) return false
  // Copies become founders one after another, but a forced store founds nothing with a mere copy.
  if (other.standing === Standing.new) return other.groupCommitted && one.standing === Standing.new
  return other.groupCommitted || other.standing === Standing.member
}

/** Closes the link to a peer of another Raft group, and returns the reason if it did. */
export function rejectIfForeign(state: RaftState, id: NodeId): string | undefined {
  const theirs = state.identities.get(id)
  const reason = theirs && identityConflict(identityOf(state), theirs)
  if (reason === undefined) return undefined
  state.links.delete(id)
  const progress = state.peer(id)
  if (progress !== undefined) progress.connected = false
  state.closeLink(id, reason)
  state.foreign.add(id)
  return reason
}

/**
 * A handshake has failed. A replica whose peers belong to another Raft group halts, because it
 * could only serve entries of another log.
 */
export function onRejected(state: RaftState, id: NodeId, reason: string): void {
  if (state.peer(id) === undefined || state.links.has(id)) return
  state.foreign.add(id)
  const ids = state.voters.map((voter) => voter.id).filter((voter) => state.foreign.has(voter))
  if (ids.length < majorityOf(state.voters.length + Number(state.votes))) return
  state.halt(`a majority of the voters (${ids.join(', ')}) is in another group: ${reason}`)
}

/** Whether a peer's message may change anything here. */
export function isOfThisGroup(state: RaftState, message: PeerMessage): boolean {
  const theirs = state.identities.get(message.from)
  if (state.foreign.has(message.from) && !state.links.has(message.from)) return false
  const { groupId, groupCommitted, standing } = state.identity
  if (theirs === undefined || !groupCommitted || theirs.groupId === groupId) return true
  if (theirs.groupId === '' || message.type === 'identity' || message.type === 'appendReply') {
    return true
  }
  // The peer's id was never committed. It may follow, or bootstrap a Raft group with copies.
  const isFounding = 'founds' in message || message.type === 'preVoteReply'
  return standing === Standing.new && isFounding
}
