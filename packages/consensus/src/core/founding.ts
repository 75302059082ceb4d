/**
 * Bootstraps (founds) a Raft group and assigns its id. Invariants:
 * - Only replicas that have had no contact with a Raft group bootstrap one, and every connected
 *   voter must agree. A Raft group that continues a copied log needs all voters until a majority
 *   has that log.
 * - An id is committed with the first entry written after it was proposed. Followers save the id
 *   before they receive that entry, so every later leader has it.
 */
import { type ReplicaIdentity, Standing } from '@ringledger/base'
import { beginRecovery } from './admission.ts'
import type { NodeId } from './config.ts'
import { changeIdentity, counts, isRecovering } from './identity.ts'
import { CONFIGURED } from './membership.ts'
import { NO_TERM } from './messages.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'

/**
 * Fewer voters than this may all be the replaced disks of a minority in a Raft group that was
 * scaled out since. They first wait for that group to connect.
 */
const FEW_VOTERS = 3
const FNV_BASIS = 0xcbf29ce484222325n
const FNV_PRIME = 0x100000001b3n

export function isFounding(state: RaftState): boolean {
  return state.identity.standing !== Standing.member && !isRecovering(state.healing)
}

/** Until its first commit, the log of a restored Raft group may be on one disk only. */
export function isRestoring({ identity }: RaftState): boolean {
  return identity.restored && !identity.groupCommitted
}

export function linkedVoters(state: RaftState): number {
  return 1 + state.voters.filter(({ id }) => state.links.has(id)).length
}

export function tickFounding(state: RaftState): void {
  if (linkedVoters(state) >= majorityOf(state.voteCount)) state.foundingTicks++
}

/** The number of votes that this replica needs to win an election. */
export function votesNeeded(state: RaftState): number {
  const majority = majorityOf(state.voteCount)
  if (isRestoring(state)) return state.voteCount
  if (!isFounding(state)) return majority
  const continuesLog = state.log.lastTerm !== NO_TERM
  if (continuesLog || state.foundingTicks < state.config.foundingWaitTicks) return state.voteCount
  // Without a wait, a connected peer that never responds must not prevent the founding.
  return state.config.foundingWaitTicks === 0 ? majority : Math.max(majority, linkedVoters(state))
}

/** A veto applies only while this replica has nothing but an empty log to bootstrap from. */
export function isVetoed(state: RaftState): boolean {
  const isEmpty = state.log.lastTerm === NO_TERM && !state.identity.restored
  return state.foundingVeto !== '' && isEmpty && isFounding(state)
}

/** Whether a campaign to bootstrap a Raft group would be premature. */
export function waitsToFound(state: RaftState): boolean {
  if (!isFounding(state)) return false
  if (isVetoed(state)) return true
  const listens = state.voteCount < FEW_VOTERS && !state.identity.restored
  if (listens && state.now < state.config.foundingListenTicks) return true
  return votesNeeded(state) > Math.max(majorityOf(state.voteCount), linkedVoters(state))
}

/** The field of a vote request that names the Raft group to bootstrap. */
export function foundingField(state: RaftState): { founds?: string } {
  if (!isFounding(state)) return isRestoring(state) ? { founds: state.identity.groupId } : {}
  return state.identity.diskId === '' ? {} : { founds: proposedId(state) }
}

/** Derived from the disks, so that all campaigns of the same founders propose the same id. */
function proposedId(state: RaftState): string {
  const linked = state.voters.filter(({ id }) => state.links.has(id))
  const others = linked.map(({ id }) => state.identities.get(id)?.diskId ?? '')
  const disks = [state.identity.diskId, ...others].sort().join(' ')
  // Disk ids are random, so a simple hash spreads them well enough.
  let hash = FNV_BASIS
  for (const character of disks) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(character.charCodeAt(0))) * FNV_PRIME)
  }
  return hash.toString(16).padStart(16, '0')
}

/** This replica votes to bootstrap the Raft group `groupId`. */
export function becomeFounder(state: RaftState, continuesLog: boolean, groupId = ''): void {
  if (isRecovering(state.healing)) {
    state.healing = null
    state.effects.healed = true
  }
  const { identity } = state
  const restored = identity.restored || continuesLog
  const isSame = identity.groupId === groupId && identity.restored === restored
  if (identity.standing === Standing.founder && isSame) return
  changeIdentity(state, { standing: Standing.founder, groupId, groupCommitted: false, restored })
}

/** A recovering replica that has no data yet may start over in a forced new Raft group. */
export function mayJoinRestored(state: RaftState, candidate: NodeId): boolean {
  // A configuration of the former Raft group would outrank that of the forced one.
  const hasConfiguration = state.list.firstPosition !== CONFIGURED
  const isEmpty =
    state.log.lastTerm === NO_TERM && state.identity.groupId === '' && !hasConfiguration
  const theirs = state.identities.get(candidate)
  const isForced = theirs?.restored === true && theirs.standing !== Standing.member
  return isEmpty && isRecovering(state.healing) && isForced
}

/** This replica has won an election. The first entry of its term follows. */
export function leadGroup(state: RaftState): void {
  state.groupIdPosition = state.log.endPosition
  if (isFounding(state)) changeIdentity(state, { standing: Standing.member })
  proposeGroupId(state)
  // No other voter could replace the id.
  if (state.voters.length === 0) commitGroupId(state)
}

/**
 * The leader of a Raft group without an id proposes one once every replica can save it. Stores that
 * Apache's DLedger or 0.1.0 wrote have none.
 */
export function proposeGroupId(state: RaftState): void {
  if (state.identity.groupId !== '' || state.identity.diskId === '') return
  let groupId = ''
  let isEveryoneReady = true
  for (const { id, connected, matchPosition } of state.peers) {
    const theirs = state.identities.get(id)
    // This store had no identity yet when the id was committed. The chained checksums prove
    // that a peer which accepted an entry of this term has the same log, and so the same Raft
    // group.
    if (theirs?.groupCommitted === true && matchPosition > state.termStartPosition) {
      changeIdentity(state, { groupId: theirs.groupId, groupCommitted: true })
      return
    }
    isEveryoneReady &&= connected && theirs?.groupCommitted === false
    if (counts(state, id)) groupId ||= theirs?.groupId ?? ''
  }
  if (!isEveryoneReady) return
  state.groupIdPosition = state.log.endPosition
  changeIdentity(state, { groupId: groupId || proposedId(state) })
}

export function hasUncommittedId({ identity }: RaftState): boolean {
  return !identity.groupCommitted && identity.groupId !== ''
}

export function commitGroupId(state: RaftState): void {
  if (hasUncommittedId(state)) changeIdentity(state, { groupCommitted: true })
}

/** Adopts the Raft group id of this term's leader. */
export function adoptGroupId(state: RaftState, leader: ReplicaIdentity): void {
  const { groupId, groupCommitted, restored } = leader
  const own = state.identity
  if (groupId === '' || (own.groupCommitted && !groupCommitted)) return
  const isKnown = own.groupId === groupId && own.groupCommitted === groupCommitted
  // The leader's log has won, so its claims have the right fork.
  const { supersedes = own.supersedes } = leader
  const [newest, saved] = [supersedes?.[0], own.supersedes?.[0]]
  const hasClaims =
    newest?.endPosition === saved?.endPosition && newest?.lastTerm === saved?.lastTerm
  if (isKnown && own.restored === restored && hasClaims) return
  // This disk helped bootstrap a different Raft group from the existing one.
  if (groupCommitted && own.groupId !== '' && own.groupId !== groupId) beginRecovery(state)
  changeIdentity(state, { groupId, groupCommitted, restored, ...(supersedes && { supersedes }) })
}
