/**
 * How a replica responds to PreVote and Vote (Raft §5.2, §5.4.1; thesis §4.2.3, §9.6). Invariants:
 * - A replica votes at most once per term, and the vote is synced before it is sent.
 * - It never votes for a candidate whose log is missing an entry that this replica has, or had and
 *   lost. A replica that is healing or recovering on a new disk therefore does not respond.
 */
import { Standing } from '@ringledger/base'
import { beginRecovery } from './admission.ts'
import { onRivalBehind } from './candidate.ts'
import { becomeFounder, isRestoring, isVetoed, mayJoinRestored } from './founding.ts'
import { isRecovering } from './identity.ts'
import { notifyRemoved } from './membership.ts'
import { NO_TERM, type PreVote, type Vote, VoteRefusal } from './messages.ts'
import { countTransfer } from './placement.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** After granting a pre-vote, a node waits at least this many ticks before it campaigns itself. */
const YIELD_TICKS = 3

export function onPreVote(state: RaftState, message: PreVote): void {
  notifyRemoved(state, message.from)
  if (!mayRespond(state, message)) return
  // Another term would void the vote that is being saved, and a slow disk would never finish one.
  if (state.isSaving) return
  const reason = judgePreVote(state, message)
  const granted = reason === VoteRefusal.none
  if (granted) {
    const leftTicks = state.timeoutTicks - state.elapsedTicks
    if (leftTicks < YIELD_TICKS) state.timeoutTicks += YIELD_TICKS - leftTicks
  }
  if (reason === VoteRefusal.logBehind) onRivalBehind(state, message.from)
  state.send({
    type: 'preVoteReply',
    from: state.config.selfId,
    to: message.from,
    term: state.term,
    nextTerm: message.nextTerm,
    askedTick: message.askedTick,
    granted,
    reason,
  })
}

function continuesLog(state: RaftState, { from, lastTerm }: PreVote | Vote): boolean {
  return lastTerm !== NO_TERM || state.identities.get(from)?.restored === true
}

function mayRespond(state: RaftState, message: PreVote | Vote): boolean {
  const { standing, groupId } = state.identity
  if (message.founds === undefined) {
    if (standing === Standing.new) beginRecovery(state)
    return state.healing === null
  }
  if (isVetoed(state) && !continuesLog(state, message)) return false
  // A founder of this same Raft group may have crashed before it saved that it had won.
  if (standing === Standing.member && message.founds !== groupId) return false
  // The candidate needs every vote, so entries that this log has discarded cannot be overlooked.
  if (isRestoring(state) && !isRecovering(state.healing)) return true
  return state.healing === null || mayJoinRestored(state, message.from)
}

function judgePreVote(state: RaftState, message: PreVote): VoteRefusal {
  if (state.leaderAlive(message.from)) return VoteRefusal.leaderAlive
  if (message.nextTerm <= state.term) return VoteRefusal.termBehind
  if (!state.log.isUpToDate(message.lastTerm, message.endPosition)) return VoteRefusal.logBehind
  if (state.role === Role.preCandidate && takesPrecedence(state, message)) {
    return VoteRefusal.contended
  }
  return VoteRefusal.none
}

/**
 * Both candidates could win, and one must yield. The more up-to-date log decides, then the random
 * number, then the id.
 */
function takesPrecedence(state: RaftState, message: PreVote): boolean {
  if (message.lastTerm > state.log.lastTerm) return false
  if (message.endPosition > state.log.endPosition) return false
  if (message.priority !== state.priority) return state.priority > message.priority
  return state.config.selfId > message.from
}

export function onVote(state: RaftState, message: Vote): void {
  if (!mayRespond(state, message)) return
  if (!message.transfer && state.leaderAlive(message.from)) return
  if (message.term > state.term) {
    if (message.transfer && state.role === Role.follower && state.leaderId !== null) {
      countTransfer(state, state.leaderId, message.from)
    }
    state.becomeFollower(message.term, null, `${message.from} campaigns in term ${message.term}`)
    state.setRetryTimer()
  }
  const reason = judgeVote(state, message)
  const granted = reason === VoteRefusal.none
  if (granted) {
    const isMember = state.identity.standing === Standing.member
    if (!isMember && message.founds !== undefined) {
      becomeFounder(state, continuesLog(state, message), message.founds)
    }
    if (state.votedFor === null) {
      state.votedFor = message.from
      state.persist()
    }
    state.setElectionTimer()
  }
  state.sendWhenSaved({
    type: 'voteReply',
    from: state.config.selfId,
    to: message.from,
    term: state.term,
    granted,
    reason,
  })
}

function judgeVote(state: RaftState, message: Vote): VoteRefusal {
  if (message.term < state.term) return VoteRefusal.termBehind
  if (state.votedFor !== null && state.votedFor !== message.from) return VoteRefusal.alreadyVoted
  if (!state.log.isUpToDate(message.lastTerm, message.endPosition)) return VoteRefusal.logBehind
  return VoteRefusal.none
}
