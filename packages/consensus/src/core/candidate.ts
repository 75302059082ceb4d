/**
 * Pre-vote and election (Raft §5.2, thesis §9.6). Invariants:
 * - Every campaign starts a new term, even after a restart.
 * - A candidate's own vote counts, and its requests for votes are sent, only once the new term and
 *   vote are synced.
 */
import { assert } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { becomeFounder, foundingField, isFounding, votesNeeded, waitsToFound } from './founding.ts'
import { isRecovering } from './identity.ts'
import { becomeLeader } from './leader.ts'
import { NO_TERM, type PreVoteReply, type TimeoutNow, type VoteReply } from './messages.ts'
import { Tally, tally, VoteResponse } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { hasHeir } from './witness.ts'

/** The election timeouts that a witness or a replica with a full disk skips, so that others win. */
const YIELDED_TIMEOUTS = 2

/** Polls whether this replica could win an election. Its term does not change. */
export function startPreVote(state: RaftState, reason: string): void {
  if (state.voters.length === 0) {
    campaign(state, false, reason)
    return
  }
  state.voteResponses.clear()
  state.setRole(Role.preCandidate, null, reason)
  state.attempts++
  state.setRetryTimer()
  state.priority = state.config.isWitness ? 0 : state.config.random()
  recordResponse(state, state.config.selfId, true)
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
  state.voteResponses.clear()
  const founding = foundingField(state)
  if (isFounding(state)) becomeFounder(state, state.log.lastTerm !== NO_TERM, founding.founds)
  state.enterTerm(state.term + 1, state.config.selfId)
  state.campaignPersistId = state.persistId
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
  // Before its own vote is synced, a candidate would only start terms faster than its disk can save
  // them.
  if (state.role === Role.candidate && state.savedId < state.campaignPersistId) {
    state.setRetryTimer()
    return
  }
  if (leavesElectionToOthers(state)) {
    if (state.config.isWitness && state.leaderId !== null) {
      state.setRole(Role.follower, null, timeoutReason(state))
    }
    state.setElectionTimer()
    return
  }
  startPreVote(state, timeoutReason(state))
}

function leavesElectionToOthers(state: RaftState): boolean {
  const { isWitness } = state.config
  if (isWitness && (isFounding(state) || !hasHeir(state))) return true
  if (!(state.diskFull || isWitness) || state.voters.length === 0) return false
  return ++state.yieldedTimeouts <= YIELDED_TIMEOUTS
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
  recordResponse(state, message.from, isGranted(message))
  const outcome = outcomeOf(state)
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
  if (state.role !== Role.candidate || message.term < state.term) return
  recordResponse(state, message.from, isGranted(message))
  settle(state, `rejected by ${message.from}: ${message.reason}`)
}

/** This candidate's term and vote are synced: its own vote counts now. */
export function onOwnVoteSaved(state: RaftState): void {
  if (state.role !== Role.candidate || state.savedId < state.campaignPersistId) return
  recordResponse(state, state.config.selfId, true)
  settle(state, 'refused')
}

function recordResponse(state: RaftState, from: NodeId, granted: boolean): void {
  state.voteResponses.set(from, granted ? VoteResponse.granted : VoteResponse.rejected)
}

function isGranted({ granted, learns }: PreVoteReply | VoteReply): boolean {
  return granted && learns !== true
}

function outcomeOf(state: RaftState): Tally {
  return tally(state.voteResponses.values(), state.voteCount, votesNeeded(state))
}

function settle(state: RaftState, rejection: string): void {
  const outcome = outcomeOf(state)
  if (outcome === Tally.won) becomeLeader(state)
  if (outcome === Tally.lost) {
    state.attempts++
    state.voteResponses.clear()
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
