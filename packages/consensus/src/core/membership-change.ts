/**
 * Single-server membership changes (thesis §4, with the correction of 2015). Invariants:
 * - One change at a time, each adding or removing at most one voter, so that the majorities before
 *   and after it intersect.
 * - No change begins before the leader has committed an entry of its own term. Otherwise two
 *   leaders could each make a change unknown to the other.
 * - A leader is always in its own configuration: it never removes or demotes itself.
 */

import { DiskLevel, witnessProblem } from '@ringledger/base'
import type { Member } from '@ringledger/protocol'
import type { NodeId } from './config.ts'
import { diskLevelOf } from './health.ts'
import { counts } from './identity.ts'
import { canBeSaved } from './membership-format.ts'
import type { MembershipChange } from './messages.ts'
import { type Progress, ProgressState } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { blockingWitness, isFullWitness } from './witness.ts'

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
  if (kind === 'add') {
    const { address, witness } = change
    return [...list.members, { id, address, votes: false, ...(witness && { witness }) }]
  }
  if (kind === 'remove') return list.members.filter((member) => member.id !== id)
  const votes = kind === 'promote'
  return list.members.map((member) => (member.id === id ? { ...member, votes } : member))
}

function rejectionOf(state: RaftState, change: MembershipChange): string {
  if (state.role !== Role.leader) return 'this replica is not the leader'
  if (state.config.isWitness) return 'a witness is passing on its log to the next leader'
  if (state.transfer !== null) return `leadership is being transferred to ${state.transfer.target}`
  if (state.commitPosition <= state.termStartPosition) {
    return 'this leader has not committed an entry of its own term yet'
  }
  if (state.lists.latest !== null) return 'another membership change is in progress'
  return rejectionOfMember(state, change) || rejectionOfWitnesses(state, change)
}

function rejectionOfWitnesses(state: RaftState, change: MembershipChange): string {
  const problemOf = (voters: readonly Member[]): string =>
    witnessProblem(voters.length, voters.filter(({ witness }) => witness).length)
  const after = membersAfter(state, change)
  if (change.kind === 'add') {
    // A change that cannot be committed would block the forced removal that frees the witness.
    const full = blockingWitness(state)
    if (full !== undefined && diskLevelOf(state, full.id) === DiskLevel.EXHAUSTED) {
      const remedy = 'add space, restart the missing data replica, or remove that one by force'
      return `nothing can be committed, because the disk of the witness ${full.id} is full: ${remedy}`
    }
    // Before the learner copies anything.
    return change.witness
      ? problemOf(after.filter(({ id, votes }) => votes || id === change.id))
      : ''
  }
  const { isWitness } = state.peer(change.id) as Progress
  const isForced = change.kind === 'remove' && change.force
  if (change.kind === 'promote' ? !isWitness : isWitness || isForced) return ''
  const voters = after.filter(({ votes }) => votes)
  if (voters.length === state.voteCount) return ''
  const problem = problemOf(voters)
  if (problem === '' || change.kind !== 'remove') return problem
  return `${problem}. Replace ${change.id}, remove a witness first, or force the removal`
}

function rejectionOfMember(state: RaftState, change: MembershipChange): string {
  const { kind, id } = change
  const { selfId } = state.config
  const progress = state.peer(id)
  if (kind === 'add') {
    if (id === '') return 'the replica id must not be empty'
    if (id === selfId || progress !== undefined) return `${id} is already a replica`
    if (canBeSaved(membersAfter(state, change))) return ''
    return "the replicas' ids and addresses are too long in total, or contain invalid characters"
  }
  if (kind !== 'promote' && id === selfId) return `${id} is the leader: transfer leadership first`
  if (progress === undefined) return `${id} is not a replica of the Raft group`
  const slackBytes = change.distant ? state.config.maxInflightBytes : state.config.maxBatchBytes
  if (kind !== 'promote')
    return state.voters.includes(progress) ? rejectionOfLoss(state, id, slackBytes) : ''
  if (state.voters.includes(progress)) return `${id} is already a voter`
  if (hasCaughtUp(state, progress, slackBytes)) return ''
  const behindBytes = state.log.endPosition - progress.matchPosition
  return `${id} has not caught up: it is ${behindBytes} bytes behind`
}

/** Why `id` cannot lose its vote: the remaining voters need a majority that has caught up. */
function rejectionOfLoss(state: RaftState, id: NodeId, slackBytes: number): string {
  const others = state.voters.filter((voter) => voter.id !== id)
  // A full witness deletes what it kept for `id` as soon as the change begins.
  const ready =
    1 + others.filter((one) => hasCaughtUp(state, one, slackBytes) || isFullWitness(one)).length
  const count = others.length + 1
  if (ready >= majorityOf(count)) return ''
  return `without ${id}, only ${ready} of ${count} voters would be caught up`
}

function hasCaughtUp(state: RaftState, progress: Progress, slackBytes: number): boolean {
  if (!progress.connected || progress.state !== ProgressState.replicate) return false
  if (state.now - progress.heardTick > state.config.electionTicksMin) return false
  if (!counts(state, progress.id)) return false
  return state.log.endPosition - progress.matchPosition <= slackBytes
}
