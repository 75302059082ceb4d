/**
 * The membership configurations ("lists") and the log positions from which they apply. Invariants:
 * - A configuration takes effect as soon as its entry is in the log. If that entry is truncated,
 *   the previous configuration applies again.
 * - A configuration is saved before its entry, so that no log on disk has an entry whose
 *   configuration is lost.
 * - A committed configuration may apply early: none of its majorities elects a replica that is
 *   missing its entry.
 */
import type { Member, Membership, Memberships } from '@ringledger/protocol'
import type { CheckedConfig, NodeId } from './config.ts'
import type { LogView } from './log-view.ts'
import { type MembershipChange, NO_TERM, type PeerMessage } from './messages.ts'
import { Progress } from './progress.ts'
import { Role } from './status.ts'

/** The position of the list in the configuration, which is older than every change. */
export const CONFIGURED = -1

/** The membership part of a replica's state. */
export interface MemberState {
  readonly config: CheckedConfig
  readonly log: LogView
  readonly role: Role
  readonly term: number
  readonly now: number
  readonly round: number
  readonly commitPosition: number
  lists: Memberships
  /** The list that counts now. The fields up to `scratch` follow from it. */
  list: Membership
  /** The other replicas. */
  peers: readonly Progress[]
  peerIds: readonly NodeId[]
  /** Those of them that have a vote. */
  voters: readonly Progress[]
  /** Whether this node has a vote. */
  votes: boolean
  /** One value per vote, for computing what a majority has reached. */
  scratch: Float64Array
  /** Also those that left: a plan that was made for one must stay void when it is added again. */
  readonly everyone: Map<NodeId, Progress>
  /** The connected replicas, whether or not they are in the configuration. */
  readonly links: Set<NodeId>
  /** Leader: the change that was begun and is not committed yet. */
  readonly change: MembershipChange | null
  peer(id: NodeId): Progress | undefined
  persist(): void
  send(message: PeerMessage): void
  endChange(done: boolean, reason: string): void
}

/**
 * The initial configuration, from the settings. A joining replica waits for one that includes it.
 */
export function configuredList(config: CheckedConfig): Membership {
  const { selfId, peerIds, addresses, joins, witnessIds } = config
  const ids = joins ? [] : [selfId, ...peerIds].sort()
  const members = ids.map((id): Member => {
    const member = { id, address: addresses[id] ?? '', votes: true }
    return witnessIds.includes(id) ? { ...member, witness: true } : member
  })
  return { firstPosition: CONFIGURED, term: NO_TERM, members }
}

/** Whether the log has the entry with which this list begins. */
export function holdsList(log: LogView, { firstPosition, term }: Membership): boolean {
  if (firstPosition < log.firstPosition || firstPosition >= log.endPosition) return false
  return log.termAt(firstPosition + 1) === term
}

function isSame(one: Membership, other: Membership): boolean {
  return one.firstPosition === other.firstPosition && one.term === other.term
}

/** The log or the lists have changed: finds the list that counts. Returns whether it is another. */
export function applyLists(state: MemberState): boolean {
  const { committed, latest } = state.lists
  const list = latest !== null && holdsList(state.log, latest) ? latest : committed
  if (list === state.list) return false
  useList(state, list)
  return true
}

/** The progress of the remaining replicas is preserved. */
export function useList(state: MemberState, list: Membership): void {
  const { selfId } = state.config
  const isVoter = new Map(list.members.map(({ id, votes }) => [id, votes]))
  const others = list.members.filter(({ id }) => id !== selfId)
  state.list = list
  state.peers = others.map(({ id }) => state.peer(id) ?? newcomer(state, id))
  state.peerIds = others.map(({ id }) => id)
  state.voters = state.peers.filter(({ id }) => isVoter.get(id) === true)
  state.votes = isVoter.get(selfId) === true
  state.scratch = new Float64Array(state.voters.length + 1)
  for (const progress of state.peers) {
    progress.hasList = false
    progress.isWitness = hasWitness(list, progress.id)
  }
}

function newcomer(state: MemberState, id: NodeId): Progress {
  const progress = state.everyone.get(id) ?? new Progress(id)
  state.everyone.set(id, progress)
  progress.connected = state.links.has(id)
  if (state.role === Role.leader) progress.resetForTerm(state.log.endPosition, state.now)
  return progress
}

/** Everything before `commitPosition` is committed, and perhaps the latest list with it. */
export function commitLists(state: MemberState): void {
  const { committed, latest } = state.lists
  if (latest === null || latest.firstPosition >= state.commitPosition) return
  if (!holdsList(state.log, latest)) {
    state.lists = { committed, latest: null }
    return
  }
  state.lists = { committed: latest, latest: null }
  // Before retention deletes the entry of the list, it must be known on disk as committed.
  state.persist()
  if (state.role !== Role.leader) return
  for (const { id } of committed.members) notifyRemoved(state, id)
  if (state.change !== null) state.endChange(true, 'committed')
}

/** A leader sends its configurations to a replica that does not have the latest one yet. */
export function offerLists(state: MemberState, to: NodeId): void {
  const { committed, latest } = state.lists
  // Like a removed voter, a demoted one gets no entry until the change is committed. It could
  // otherwise have the longest log and never campaign, while the others still need its vote.
  if (latest !== null && hasVoter(committed, to) && !hasVoter(latest, to)) return
  const { round, term, config } = state
  state.send({ type: 'members', from: config.selfId, to, term, committed, latest, round })
}

/**
 * Adopts the leader's configurations, and returns whether this replica now has the latest one. It
 * does not while its log has the entry of a conflicting one, which the leader will truncate.
 */
export function takeLists(state: MemberState, message: Memberships): boolean {
  let { committed, latest } = state.lists
  if (message.committed.firstPosition > committed.firstPosition) committed = message.committed
  if (latest !== null && latest.firstPosition <= committed.firstPosition) latest = null
  const newest = message.latest
  const isNew = newest !== null && newest.firstPosition > committed.firstPosition
  const isFree = latest === null || !holdsList(state.log, latest)
  const isKnown = !isNew || (latest !== null && isSame(latest, newest))
  if (isNew && isFree && !isKnown) latest = newest
  if (committed !== state.lists.committed || latest !== state.lists.latest) {
    state.lists = { committed, latest }
    state.persist()
    applyLists(state)
  }
  return isKnown || isFree
}

/** Notifies a replica of its removal, if that is committed. */
export function notifyRemoved(state: MemberState, id: NodeId): void {
  const { committed } = state.lists
  if (committed.firstPosition === CONFIGURED) return
  if (!state.links.has(id)) return
  if (hasMember(committed, id) || hasMember(state.list, id)) return
  const { term, config } = state
  state.send({ type: 'removed', from: config.selfId, to: id, term, committed })
}

export function hasMember(list: Membership, id: NodeId): boolean {
  return list.members.some((member: Member) => member.id === id)
}

function hasVoter(list: Membership, id: NodeId): boolean {
  return list.members.some((member: Member) => member.id === id && member.votes)
}

export function hasWitness(list: Membership, id: NodeId | null): boolean {
  return list.members.some((member: Member) => member.id === id && member.witness === true)
}
