/**
 * How a leader changes the members (thesis §4, with the correction of 2015). Owns these invariants:
 * - One change at a time, and each adds or removes at most one vote, so that any majority before it
 *   and any majority after it share a member.
 * - None begins before the leader has committed an entry of its own term. Otherwise two leaders
 *   could each make a change that the other does not know.
 * - A leader always belongs to the members that it counts: it never removes itself.
 */
import type { Member } from '@ringledger/protocol'
import type { NodeId } from './config.ts'
import { counts } from './identity.ts'
import { CONFIGURED } from './membership.ts'
import { canBeSaved } from './membership-format.ts'
import type { MembershipChange } from './messages.ts'
import { type Progress, ProgressState } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

export function startChange(state: RaftState, change: MembershipChange): void {
  const rejection = rejectionOf(state, change)
  if (rejection !== '') {
    state.effects.changeEnded = { change, done: false, reason: rejection }
    return
  }
  const { term, lists, log } = state
  const latest = { firstPosition: log.endPosition, term, members: membersAfter(state, change) }
  state.change = change
  state.lists = { committed: lists.committed, latest }
  state.persist()
  state.effects.appendBarrier = { term }
}

function membersAfter({ list }: RaftState, change: MembershipChange): Member[] {
  const { kind, id } = change
  if (kind === 'add') return [...list.members, { id, address: change.address, votes: false }]
  if (kind === 'remove') return list.members.filter((member) => member.id !== id)
  return list.members.map((member) => (member.id === id ? { ...member, votes: true } : member))
}

function rejectionOf(state: RaftState, change: MembershipChange): string {
  if (state.role !== Role.leader) return 'this node does not lead'
  if (state.transfer !== null) return `leadership is being handed over to ${state.transfer.target}`
  if (state.commitPosition <= state.termStartPosition) {
    return 'this leader has not committed an entry of its own term yet'
  }
  if (state.lists.latest !== null) return 'another change is under way'
  // A member that is away does not hinder: it gets no entry before it has saved the list.
  const unable = state.peerIds.find((id) => id !== change.id && state.readsLists.get(id) === false)
  if (unable !== undefined && state.list.firstPosition === CONFIGURED) {
    return `${unable} runs an older release: upgrade it first`
  }
  return rejectionOfMember(state, change)
}

function rejectionOfMember(state: RaftState, change: MembershipChange): string {
  const { kind, id } = change
  const { selfId } = state.config
  const progress = state.peer(id)
  if (kind === 'add') {
    if (id === '') return 'a member needs a name'
    if (id === selfId || progress !== undefined) return `${id} is a member already`
    if (canBeSaved(membersAfter(state, change))) return ''
    return 'the names and addresses of all members are too long, or have odd characters'
  }
  if (kind === 'remove' && id === selfId) return `${id} leads: hand leadership over first`
  if (progress === undefined) return `${id} is not a member`
  if (kind === 'remove') return state.voters.includes(progress) ? rejectionOfLoss(state, id) : ''
  if (state.voters.includes(progress)) return `${id} has a vote already`
  if (hasCaughtUp(state, progress)) return ''
  const behindBytes = state.log.endPosition - progress.matchPosition
  return `${id} has not caught up: ${behindBytes} bytes are missing there`
}

/** Whether the voters without `id` have a majority that could go on at once. */
function rejectionOfLoss(state: RaftState, id: NodeId): string {
  const others = state.voters.filter((voter) => voter.id !== id)
  const ready = 1 + others.filter((voter) => hasCaughtUp(state, voter)).length
  const count = others.length + 1
  if (ready >= majorityOf(count)) return ''
  return `without ${id}, only ${ready} of ${count} members with a vote would have caught up`
}

function hasCaughtUp(state: RaftState, progress: Progress): boolean {
  if (!progress.connected || progress.state !== ProgressState.replicate) return false
  if (state.now - progress.heardTick > state.config.electionTicksMin) return false
  if (!counts(state, progress.id)) return false
  return state.log.endPosition - progress.matchPosition <= state.config.maxBatchBytes
}
