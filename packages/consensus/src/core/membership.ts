/**
 * Who belongs to the group, and from where in the log on. Owns these invariants:
 * - A list of members counts from the moment its entry is in the log. If that entry is cut off, the
 *   list before it counts again.
 * - A list is handed out to be saved before its entry, so that no log on disk has an entry whose
 *   list is lost.
 * - A list that is committed may count early: without its entry, no majority of it elects a node.
 */
import type { Member, Membership, Memberships } from '@ringledger/protocol'
import type { CheckedConfig, NodeId } from './config.ts'
import type { LogView } from './log-view.ts'
import { type MembershipChange, NO_TERM, type PeerMessage } from './messages.ts'
import { Progress } from './progress.ts'
import { Role } from './status.ts'

/** The position of the list in the configuration, which is older than every change. */
export const CONFIGURED = -1

/** The part of a node's state that is about its members. */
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
  /** The other members. */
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
  /** The nodes that are connected, members or not. */
  readonly links: Set<NodeId>
  /** For each node, whether it understood lists of members when it was last connected. */
  readonly readsLists: Map<NodeId, boolean>
  /** Leader: the change that was begun and is not committed yet. */
  readonly change: MembershipChange | null
  peer(id: NodeId): Progress | undefined
  persist(): void
  send(message: PeerMessage): void
  endChange(done: boolean, reason: string): void
}

/** The members that the configuration names. A node that is to join waits for a list with it. */
export function configuredList(config: CheckedConfig): Membership {
  const { selfId, peerIds, addresses, joins } = config
  const ids = joins ? [] : [selfId, ...peerIds].sort()
  const members = ids.map((id) => ({ id, address: addresses[id] ?? '', votes: true }))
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

/** What the node knows of members that stay is kept. */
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
  for (const progress of state.peers) progress.hasList = false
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
  for (const { id } of committed.members) tellRemoved(state, id)
  if (state.change !== null) state.endChange(true, 'committed')
}

/** A leader gives its lists to a member that does not have the newest one yet. */
export function offerLists(state: MemberState, to: NodeId): void {
  const { committed, latest } = state.lists
  const { round, term, config } = state
  state.send({ type: 'members', from: config.selfId, to, term, committed, latest, round })
}

/**
 * Takes over the lists of the leader. Returns whether this node has its newest one now. It has not
 * while its own log still has the entry of another one, which the leader will cut off.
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

/** Tells a node that it is no member any more, if that is committed. */
export function tellRemoved(state: MemberState, id: NodeId): void {
  const { committed } = state.lists
  if (committed.firstPosition === CONFIGURED) return
  if (!state.links.has(id) || !state.readsLists.get(id)) return
  if (hasMember(committed, id) || hasMember(state.list, id)) return
  const { term, config } = state
  state.send({ type: 'removed', from: config.selfId, to: id, term, committed })
}

export function hasMember(list: Membership, id: NodeId): boolean {
  return list.members.some((member: Member) => member.id === id)
}
