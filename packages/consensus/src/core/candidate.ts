/**
 * Pre-vote and election (Raft §5.2, thesis §9.6). Invariants:
 * - Every campaign starts a new term, even after a restart.
 * - A candidate's own vote counts, and its requests for votes are sent, only once the new term and
 *   vote are synced.
 * - A vote counts however late it comes, as long as the candidate has followed nobody since.
 */
import { assert } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { becomeFounder, foundingField, isFounding, votesNeeded, waitsToFound } from './founding.ts'
import { degradationOf, healthyRivals, rankOf } from './health.ts'
import { isRecovering } from './identity.ts'
import { becomeLeader } from './leader.ts'
import { NO_TERM, type PreVoteReply, type TimeoutNow, type VoteReply } from './messages.ts'
import { Tally, tally, VoteResponse } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { hasHeir } from './witness.ts'

/** The election timeouts that a witness or a degraded replica skips, so that others win. */
const YIELDED_TIMEOUTS = 2

/** Polls whether this replica could win an election. Its term does not change. */
export function startPreVote(state: RaftState, reason: string): void {
  if (state.voters.length === 0) {
    campaign(state, false, reason)
    return
  }
  state.preVoteResponses.clear()
  state.setRole(Role.preCandidate, null, reason)
  state.attempts++
  state.setRetryTimer()
  state.priority = state.config.isWitness ? 0 : state.config.random()
  state.preVoteResponses.set(state.config.selfId, VoteResponse.granted)
  for (const progress of state.voters) {
    state.send({
      type: 'preVote',
      from: state.config.selfId,
      to: progress.id,
      term: state.term,
      nextTerm: state.term + 1,
      lastTerm: state.log.lastTerm,
      endPosition: state.log.endPosition,
      priority: state.priority,
      askedTick: state.now,
      ...foundingField(state),
    })
  }
}

/** Starts a new term and requests votes. */
export function campaign(state: RaftState, transfer: boolean, reason: string): void {
  assert(state.role !== Role.leader, 'a leader does not campaign')
  const founding = foundingField(state)
  if (isFounding(state)) becomeFounder(state, state.log.lastTerm !== NO_TERM, founding.founds)
  state.enterTerm(state.term + 1, state.config.selfId)
  state.campaignPersistId = state.persistId
  state.campaignReason = reason
  state.setRole(Role.candidate, null, reason)
  state.setRetryTimer()
  for (const progress of state.voters) {
    state.sendWhenSaved({
      type: 'vote',
      from: state.config.selfId,
      to: progress.id,
      term: state.term,
      lastTerm: state.log.lastTerm,
      endPosition: state.log.endPosition,
      transfer,
      ...founding,
    })
  }
}

/** The timer of a node that does not lead has expired. */
export function onElectionTimeout(state: RaftState): void {
  // Learners, removed nodes and those not added or admitted yet leave elections to the others.
  if (!state.votes || isRecovering(state.healing)) {
    if (state.leaderId !== null) state.setRole(Role.follower, null, timeoutReason(state))
    state.setElectionTimer()
    return
  }
  // A new leader appends its barrier entry immediately, which an unfinished truncation would
  // remove.
  if (state.truncatePosition >= 0 || state.healing !== null || waitsToFound(state)) {
    state.setRetryTimer()
    return
  }
  // Before its vote is synced, a replica would only start terms faster than its disk can save them.
  if (state.isSaving) state.setRetryTimer()
  else if (leavesElectionToOthers(state)) state.setElectionTimer()
  else if (state.yieldedTimeouts === 0 && hasPreferredRival(state)) {
    const { electionTicksMin, electionTicksMax, retryTicksMin } = state.config
    state.yieldedTimeouts = 1
    state.timeoutTicks = state.elapsedTicks + electionTicksMax - electionTicksMin + retryTicksMin
  } else startPreVote(state, timeoutReason(state))
  if (state.leaderId !== null) state.setRole(Role.follower, null, timeoutReason(state))
}

function leavesElectionToOthers(state: RaftState): boolean {
  const { isWitness, selfId } = state.config
  if (isWitness && (isFounding(state) || !hasHeir(state))) return true
  const isWorse = degradationOf(state, selfId) !== undefined && healthyRivals(state).length > 0
  if (!(isWorse || isWitness)) return false
  return ++state.yieldedTimeouts <= YIELDED_TIMEOUTS
}

function hasPreferredRival(state: RaftState): boolean {
  if (state.role !== Role.follower || isFounding(state)) return false
  const rank = rankOf(state, state.config.selfId)
  return healthyRivals(state).some(({ id }) => rankOf(state, id) < rank)
}

/** A healthy replica does not wait for a preferred one that it cannot vote for. */
export function onRivalBehind(state: RaftState, id: NodeId): void {
  const { selfId, isWitness } = state.config
  if (isWitness || state.attempts > 0 || rankOf(state, id) >= rankOf(state, selfId)) return
  if (degradationOf(state, selfId) !== undefined) return
  if (state.yieldedTimeouts > 0) state.timeoutTicks = 0
  state.yieldedTimeouts = 1
}

/** A witness campaigns at once, because the data replica `id` cannot win without its entries. */
export function campaignFor(state: RaftState, id: NodeId): void {
  state.setRole(Role.follower, null, `${id} lacks entries that this witness has`)
  state.yieldedTimeouts = YIELDED_TIMEOUTS
  onElectionTimeout(state)
}

function timeoutReason(state: RaftState): string {
  if (state.role === Role.candidate) return `no majority voted in term ${state.term}`
  if (state.role === Role.preCandidate) return 'no majority responded to the pre-vote'
  if (state.leaderId === null) return state.reason
  return `leader ${state.leaderId} silent for ${state.now - state.leaderHeardTick} ticks`
}

export function onPreVoteReply(state: RaftState, message: PreVoteReply): void {
  if (message.term > state.term) {
    state.becomeFollower(message.term, null, `${message.from} is in term ${message.term}`)
    state.setRetryTimer()
    return
  }
  if (state.role !== Role.preCandidate || message.nextTerm !== state.term + 1) return
  // The voter granted this because it had no leader at the time. The reply may have been delayed in
  // a connection since.
  if (state.now - message.askedTick >= state.config.electionTicksMin) return
  state.preVoteResponses.set(message.from, responseOf(message))
  const outcome = outcomeOf(state, state.preVoteResponses)
  if (outcome === Tally.won) campaign(state, false, `${state.reason}; pre-vote won`)
  if (outcome === Tally.lost) {
    state.setRole(Role.follower, null, `pre-vote rejected by ${message.from}: ${message.reason}`)
  }
}

export function onVoteReply(state: RaftState, message: VoteReply): void {
  if (message.term > state.term) {
    state.becomeFollower(message.term, null, `${message.from} is in term ${message.term}`)
    state.setRetryTimer()
    return
  }
  const isCounting = state.role === Role.candidate || state.voteResponses.size > 0
  if (!isCounting || message.term < state.term) return
  state.voteResponses.set(message.from, responseOf(message))
  settle(state, `rejected by ${message.from}: ${message.reason}`)
}

/** This candidate's term and vote are synced: its own vote counts now. */
export function onOwnVoteSaved(state: RaftState): void {
  if (state.role !== Role.candidate || state.savedId < state.campaignPersistId) return
  state.voteResponses.set(state.config.selfId, VoteResponse.granted)
  settle(state, 'refused')
}

function responseOf({ granted }: PreVoteReply | VoteReply): VoteResponse {
  return granted ? VoteResponse.granted : VoteResponse.rejected
}

function outcomeOf(state: RaftState, responses: ReadonlyMap<NodeId, VoteResponse>): Tally {
  return tally(responses.values(), state.voteCount, votesNeeded(state))
}

function settle(state: RaftState, rejection: string): void {
  const outcome = outcomeOf(state, state.voteResponses)
  if (outcome === Tally.won) {
    // After a late vote too: brokers tell a leadership transfer from a failover by this reason.
    state.reason = state.campaignReason
    becomeLeader(state)
  }
  if (outcome === Tally.lost) {
    state.attempts++
    state.setRole(Role.follower, null, `election of term ${state.term} lost, ${rejection}`)
    state.setRetryTimer()
  }
}

/** The leader is transferring leadership to this replica. */
export function onTimeoutNow(state: RaftState, message: TimeoutNow): void {
  if (message.term !== state.term || message.from !== state.leaderId) return
  if (state.role !== Role.follower || state.truncatePosition >= 0) return
  if (state.healing !== null || !state.votes || state.config.isWitness) return
  campaign(state, true, `${message.from} transferred leadership`)
}
