/**
 * How a follower accepts entries (Raft §5.3). Invariants:
 * - Committed entries are never truncated, also if only the owner's saved state proves the commit.
 * - A position is acknowledged only when everything before it is durable here and matches the log
 *   of this term's leader.
 */
import { Standing } from '@ringledger/base'
import { beginRecovery, endRecoveryAt } from './admission.ts'
import { adoptGroupId, isFounding } from './founding.ts'
import { changeIdentity, counts, isRecovering } from './identity.ts'
import { applyLists, hasMember, takeLists } from './membership.ts'
import {
  type Admit,
  type Append,
  type Floor,
  type Identity,
  type Install,
  type Members,
  NO_TERM,
  type Removed,
} from './messages.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

export function onAppend(state: RaftState, message: Append): void {
  if (isLate(state, message) || !isWellFormed(message) || !follow(state, message)) return
  state.leaderCommitPosition = message.commitPosition
  if (state.truncatePosition >= 0) {
    reject(state, message, state.log.endPosition, NO_TERM)
    return
  }
  if (!prefixMatches(state, message)) return
  state.verifiedEnd = Math.max(state.verifiedEnd, message.prevPosition)
  const grown = message.endPosition > message.prevPosition && takeEntries(state, message)
  if (state.role === Role.halted) return
  state.commitTo(
    Math.max(state.commitPosition, Math.min(message.commitPosition, state.verifiedEnd)),
  )
  if (endsBeforeOlderCommit(state, message)) {
    reply(state, message.from, true, message.endPosition, NO_TERM, state.leaderRound)
    return
  }
  if (!grown && state.truncatePosition < 0) acknowledge(state)
}

/**
 * If a majority has lost entries, the leader has others in place of those that an earlier term has
 * committed here. It must send them for a comparison, instead of counting them as replicated.
 */
function endsBeforeOlderCommit(state: RaftState, { endPosition, term }: Append): boolean {
  const { commitPosition, log } = state
  const isWithin = endPosition > log.firstPosition && endPosition < commitPosition
  return isWithin && log.termAt(commitPosition) < term
}

/**
 * The leader has deleted entries that this node lacks: this log starts again, empty, where the
 * leader's starts.
 */
export function onInstall(state: RaftState, message: Install): void {
  if (isLate(state, message) || !follow(state, message)) return
  if (state.truncatePosition >= 0) {
    reject(state, message, state.log.endPosition, NO_TERM)
    return
  }
  // A reset would discard committed entries without comparing them with the leader's.
  if (message.firstPosition < state.derivedPosition) {
    state.verifiedEnd = Math.max(state.verifiedEnd, message.firstPosition)
    state.commitTo(Math.max(state.commitPosition, message.firstPosition))
  }
  if (message.firstPosition > state.commitPosition) restartLog(state, message)
  else acknowledge(state)
}

export function onAdmit(state: RaftState, message: Admit): void {
  if (isLate(state, message) || !follow(state, message)) return
  if (message.diskId === state.identity.diskId) endRecoveryAt(state, message.untilPosition)
}

export function onFloor(state: RaftState, message: Floor): void {
  if (!isLate(state, message) && follow(state, message)) state.floorPosition = message.position
}

/** A leader announces its Raft group id. */
export function onLeaderIdentity(state: RaftState, message: Identity): void {
  const { groupId, groupCommitted } = state.identity
  if (message.term < state.term || (groupCommitted && groupId !== message.identity.groupId)) return
  if (follow(state, message)) adoptGroupId(state, message.identity)
}

/** The leader sends its membership configurations, after membership has changed. */
export function onMembers(state: RaftState, message: Members): void {
  if (isLate(state, message) || !follow(state, message)) return
  // A server that was removed and comes back empty has forgotten its vote.
  voteForLeader(state, message.from)
  // Respond even if a local configuration must be truncated: only the leader's entries can do that.
  const saved = takeLists(state, message) ? message : state.lists
  const { firstPosition, term: listTerm } = saved.latest ?? saved.committed
  const { term, config } = state
  const response = { from: config.selfId, to: message.from, term, firstPosition, listTerm }
  state.sendWhenSaved({ type: 'membersSaved', ...response })
}

/** A peer reports that this replica was removed. It stops campaigning until it is added again. */
export function onRemoved(state: RaftState, { from, committed }: Removed): void {
  const { lists } = state
  if (committed.firstPosition <= lists.committed.firstPosition) return
  // A replica on a new disk may have its configuration from before a forced new Raft group.
  if (!counts(state, from)) return
  // A leader detects its removal anyway, because no majority responds to it.
  if (state.role === Role.leader || hasMember(committed, state.config.selfId)) return
  const isOlder = lists.latest !== null && lists.latest.firstPosition <= committed.firstPosition
  state.lists = { committed, latest: isOlder ? null : lists.latest }
  state.persist()
  applyLists(state)
  state.becomeFollower(state.term, null, `removed from the Raft group, according to ${from}`)
  state.setElectionTimer()
}

function restartLog(state: RaftState, message: Install): void {
  const { firstPosition, firstIndex, committed } = message
  // The log is about to skip entries, so it will no longer show which configuration was committed.
  if (committed !== undefined) takeLists(state, { committed, latest: null })
  const lost = state.healing ?? { untilPosition: 0, term: 0 }
  const untilPosition = Math.max(lost.untilPosition, state.log.endPosition, firstPosition)
  const term = Math.max(lost.term, state.term)
  state.healing = { soundPosition: Number.POSITIVE_INFINITY, untilPosition, term }
  state.log.reset(firstPosition, firstIndex)
  state.durablePosition = firstPosition
  state.verifiedEnd = firstPosition
  state.truncatePosition = firstPosition
  state.effects.reset = { position: firstPosition, index: firstIndex, untilPosition, term }
  applyLists(state)
  state.commitTo(firstPosition)
}

/**
 * Whether the spans can describe the range of entries. A message in which they cannot comes from a
 * broken peer, and is dropped as if it were lost.
 */
function isWellFormed(message: Append): boolean {
  const { prevPosition, endPosition, spans, term } = message
  if (endPosition === prevPosition) return true
  const first = spans[0]
  if (endPosition < prevPosition || first === undefined) return false
  if (first.firstPosition > prevPosition) return false
  let before = first
  for (const span of spans) {
    if (span.term > term || span.firstPosition >= endPosition) return false
    if (span.firstIndex > message.lastIndex) return false
    if (span === first) continue
    if (span.term <= before.term || span.firstPosition <= before.firstPosition) return false
    if (span.firstIndex <= before.firstIndex || span.firstPosition <= prevPosition) return false
    before = span
  }
  return true
}

/** The messages that leaders send. */
type FromLeader = Append | Install | Members | Admit | Floor

/** Whether the sender is the leader of an older term. If so, it is sent the current term. */
function isLate(state: RaftState, message: FromLeader): boolean {
  if (message.term >= state.term) return false
  reply(state, message.from, false, state.log.endPosition, NO_TERM, message.round)
  return true
}

/**
 * Handles contact from this term's leader: it is alive, and this replica follows it. If this
 * replica is the leader of the same term, halts it and returns false.
 */
function follow(state: RaftState, message: FromLeader | Identity): boolean {
  if (message.term === state.term && state.role === Role.leader) {
    state.halt(
      `${message.from} is also the leader of term ${message.term}: two leaders in one term`,
    )
    return false
  }
  const known = state.role === Role.follower && state.leaderId === message.from
  if (message.term > state.term || !known) {
    state.becomeFollower(
      message.term,
      message.from,
      `${message.from} is the leader of term ${message.term}`,
    )
  }
  if (state.identity.standing === Standing.new) beginRecovery(state)
  if (isRecovering(state.healing)) voteForLeader(state, message.from)
  if (isFounding(state)) changeIdentity(state, { standing: Standing.member })
  state.leaderHeardTick = state.now
  if (message.type !== 'identity') state.leaderRound = Math.max(state.leaderRound, message.round)
  state.attempts = 0
  state.yieldedTimeouts = 0
  if (state.outOfReach.size > 0) state.outOfReach.clear()
  state.setElectionTimer()
  return true
}

/**
 * As everyone who may have forgotten a vote saves one for the leader before it can be counted
 * again, it cannot help another one to the same term.
 */
function voteForLeader(state: RaftState, leaderId: string): void {
  if (state.votedFor !== null) return
  state.votedFor = leaderId
  state.persist()
}

/** Whether this log agrees with the leader's at `prevPosition`. If not, the leader is last. */
function prefixMatches(state: RaftState, message: Append): boolean {
  const { prevPosition, prevTerm } = message
  if (prevPosition <= state.commitPosition) {
    // Neither side needs the term of the entry before the start of its log.
    const known = prevPosition > state.log.firstPosition && prevTerm !== NO_TERM
    if (!known || state.log.termAt(prevPosition) === prevTerm) return true
    haltContradicted(state, prevPosition)
    return false
  }
  if (prevPosition > state.log.endPosition) {
    reject(state, message, state.log.endPosition, NO_TERM)
    return false
  }
  const ownTerm = state.log.termAt(prevPosition)
  if (ownTerm === prevTerm) return true
  reject(state, message, state.log.spanStart(prevPosition), ownTerm)
  return false
}

/** Accepts the entries that this node lacks. Returns whether the log has grown. */
function takeEntries(state: RaftState, message: Append): boolean {
  const { spans, endPosition, lastIndex } = message
  // Committed entries are compared as well: see `haltContradicted`.
  const from = Math.max(message.prevPosition, state.log.firstPosition)
  const conflict = state.log.findConflict(spans, from, endPosition)
  if (conflict !== undefined) {
    truncate(state, conflict.position, conflict.lastIndex)
    if (state.role !== Role.halted) reject(state, message, state.log.endPosition, NO_TERM)
    return false
  }
  const fromPosition = state.log.endPosition
  state.verifiedEnd = Math.max(state.verifiedEnd, Math.min(endPosition, fromPosition))
  if (endPosition <= fromPosition) return false
  if (!state.log.continues(spans, lastIndex)) return false
  state.log.extendBySpans(spans, endPosition, lastIndex)
  if (state.lists.latest !== null) applyLists(state)
  state.verifiedEnd = endPosition
  state.effects.accept = { fromPosition, toPosition: endPosition, lastIndex }
  return true
}

/**
 * This log conflicts with the leader's: truncates it. Entries are accepted again after the sync.
 */
function truncate(state: RaftState, position: number, lastIndex: number): void {
  if (position < state.commitPosition || position < state.derivedPosition) {
    haltContradicted(state, position)
    return
  }
  if (position < state.verifiedEnd) {
    state.halt(`leader ${state.leaderId} contradicts its own entries at ${position}`)
    return
  }
  state.log.truncate(position, lastIndex)
  state.durablePosition = Math.min(state.durablePosition, position)
  state.verifiedEnd = position
  state.truncatePosition = position
  state.effects.truncate = { position }
  applyLists(state)
}

/**
 * This cannot happen while a majority keeps what it has acknowledged. If a majority has lost
 * entries, because they were only in memory or because a store was emptied, this node must neither
 * mix two histories nor delete the last copy of committed entries. An operator has to decide.
 */
function haltContradicted(state: RaftState, position: number): void {
  state.halt(
    `the log of leader ${state.leaderId} contradicts what is committed here, at ${position}: ` +
      'a majority lost acknowledged entries that this replica has. Its store may be their only copy, ' +
      'so keep it. If the others have the right stores, continue without those entries: move ' +
      "this replica's store away and start it empty",
  )
}

export function onTruncated(state: RaftState): void {
  if (state.truncatePosition < 0) return
  state.truncatePosition = -1
  if (state.role === Role.follower && state.leaderId !== null) acknowledge(state)
}

/**
 * Acknowledges the durable part of the leader's log, unless that repeats the last acknowledgement.
 */
export function acknowledge(state: RaftState): void {
  if (state.leaderId === null) return
  const { lastAcknowledgement: last, leaderRound, durablePosition, verifiedEnd, diskFull } = state
  if (
    last.round === leaderRound &&
    last.durablePosition === durablePosition &&
    last.verifiedEnd === verifiedEnd &&
    last.diskFull === diskFull
  ) {
    return
  }
  last.round = leaderRound
  last.durablePosition = durablePosition
  last.verifiedEnd = verifiedEnd
  last.diskFull = diskFull
  reply(state, state.leaderId, true, verifiedEnd, NO_TERM, leaderRound)
}

function reject(
  state: RaftState,
  message: Append | Install,
  hint: number,
  conflictTerm: number,
): void {
  state.lastAcknowledgement.round = -1
  reply(state, message.from, false, hint, conflictTerm, message.round)
}

function reply(
  state: RaftState,
  to: string,
  accepted: boolean,
  endPosition: number,
  conflictTerm: number,
  round: number,
): void {
  state.sendWhenSaved({
    type: 'appendReply',
    from: state.config.selfId,
    to,
    term: state.term,
    accepted,
    matchPosition: Math.min(
      state.durablePosition,
      state.verifiedEnd,
      state.healing?.soundPosition ?? Number.POSITIVE_INFINITY,
      accepted ? endPosition : Number.POSITIVE_INFINITY,
    ),
    endPosition,
    conflictTerm,
    round,
    diskFull: state.diskFull,
  })
}
