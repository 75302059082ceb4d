/**
 * How a leader replicates and commits entries and keeps its leadership (Raft §5.3, §5.4.2;
 * thesis §6.2). Invariants:
 * - It commits only what is durable on a majority, and only up to the end of an entry of its own
 *   term.
 * - It counts itself only with what is durable on its own disk.
 * - It counts no peer on a new disk, for commits, for reads or for keeping its leadership.
 * - Its log is append-only while it is the leader.
 */
import { assert } from '@ringledger/base'
import { admitPeers, recordNewDisk } from './admission.ts'
import type { NodeId } from './config.ts'
import { commitGroupId, hasUncommittedId, leadGroup, proposeGroupId } from './founding.ts'
import { announce, counts, hasGroupId, isSettledWith } from './identity.ts'
import { applyLists, CONFIGURED, offerLists } from './membership.ts'
import {
  type Append,
  type AppendReply,
  type LogStart,
  type MembersSaved,
  NO_TERM,
} from './messages.ts'
import { type Progress, ProgressState } from './progress.ts'
import { majorityOf, majorityReached } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { advanceTransfer } from './transfer.ts'
import { mayReset, passLeadership, sendFloor, startFor } from './witness.ts'

/**
 * A range of entries that may be sent to a peer. It becomes void when the peer's progress or the
 * term changes.
 */
export interface AppendPlan {
  readonly to: NodeId
  readonly term: number
  readonly epoch: number
  /** The position at which the bytes start. */
  readonly prevPosition: number
  readonly prevTerm: number
  /** The end of the log when the plan was made, which is the end of an entry. */
  readonly limitPosition: number
  /** Send at most this many bytes, up to the end of an entry, but at least one entry. */
  readonly maxBytes: number
}

export function becomeLeader(state: RaftState): void {
  state.attempts = 0
  state.termStartPosition = state.log.endPosition
  state.transfer = null
  state.transferPauseTicks = 0
  state.floorSegment = { firstPosition: 0, firstIndex: 0 }
  // A configuration whose entry was truncated, or never arrived, is not a change in progress.
  const { committed, latest } = state.lists
  if (state.list !== latest) state.lists = { committed, latest: null }
  for (const progress of state.peers) progress.resetForTerm(state.log.endPosition, state.now)
  state.setRole(Role.leader, state.config.selfId, state.reason)
  state.effects.becameLeader = { term: state.term }
  leadGroup(state)
  broadcast(state)
}

/** A Raft group id and a new disk each wait for a new entry, so an idle leader writes one. */
export function tickIdentities(state: RaftState): void {
  proposeGroupId(state)
  const idNeedsEntry = hasUncommittedId(state) && state.groupIdPosition === state.log.endPosition
  const needsEntry = admitPeers(state) || idNeedsEntry
  if (needsEntry && state.transfer === null) state.effects.appendBarrier = { term: state.term }
}

/** A peer may count now, or may get entries. */
export function onPeerIdentity(state: RaftState): void {
  state.effects.replicate = true
  advanceCommit(state)
  confirmReads(state)
}

/**
 * Starts a round of heartbeats. They show that the leader is alive, carry the commit position, and
 * let each peer report its progress.
 */
export function broadcast(state: RaftState): void {
  state.heartbeatElapsed = 0
  state.round++
  state.reads.startRound(state.round)
  const isConfigured = state.list.firstPosition === CONFIGURED
  for (const progress of state.peers) {
    if (!progress.connected) continue
    recordNewDisk(state, progress)
    if (!isSettledWith(state, progress.id)) announce(state, progress.id, true)
    if (!isConfigured && !progress.hasList) offerLists(state, progress.id)
    sendEmpty(state, progress)
    if (progress.isWitness) sendFloor(state, progress)
  }
  confirmReads(state)
}

function sendEmpty(state: RaftState, progress: Progress): void {
  if (progress.state === ProgressState.behindLogStart && mayReset(state, progress)) {
    sendInstall(state, progress)
    return
  }
  const position = progress.nextPosition
  progress.sentCommitPosition = state.commitPosition
  state.send({
    type: 'append',
    from: state.config.selfId,
    to: progress.id,
    term: state.term,
    prevPosition: position,
    prevTerm: state.log.termAt(position),
    endPosition: position,
    lastIndex: -1,
    spans: [],
    commitPosition: commitToSend(state),
    round: state.round,
  })
}

/**
 * A trimmed log starts after padding, so for other replicas its start is not the end of an entry.
 */
function commitToSend({ commitPosition, log }: RaftState): number {
  return commitPosition > log.firstPosition ? commitPosition : 0
}

function sendInstall(state: RaftState, progress: Progress): void {
  // An empty log that starts late counts as entries do.
  if (limitFor(state, progress) === 0) return
  const { committed } = state.lists
  state.send({
    type: 'install',
    from: state.config.selfId,
    to: progress.id,
    term: state.term,
    firstPosition: progress.nextPosition,
    firstIndex: progress.nextIndex,
    round: state.round,
    ...(committed.firstPosition === CONFIGURED ? {} : { committed }),
  })
}

/** Sends the commit position to peers that have received everything else. */
export function flushCommit(state: RaftState): void {
  for (const progress of state.peers) {
    if (!progress.connected || !progress.streams) continue
    if (progress.sentCommitPosition >= state.commitPosition) continue
    if (progress.nextPosition === state.log.endPosition) sendEmpty(state, progress)
  }
}

/**
 * The limit of the entries that a peer may receive: the start of the latest membership
 * configuration, until the peer has saved it. A peer without any configuration receives none: a
 * replica that starts with a log but no configuration uses its settings, in which a joined replica
 * may be the only one.
 */
function limitFor(state: RaftState, progress: Progress): number {
  if (!hasGroupId(state, progress.id)) return 0
  const { firstPosition } = state.list
  if (progress.hasList || firstPosition === CONFIGURED) return state.log.endPosition
  return progress.hasAnyList ? firstPosition : 0
}

/** The progress of the responding peer; undefined if this replica no longer leads that term. */
function responderProgress(
  state: RaftState,
  message: AppendReply | MembersSaved,
): Progress | undefined {
  if (message.term > state.term) {
    state.becomeFollower(message.term, null, `${message.from} is in term ${message.term}`)
    // This log is as complete as any. The others vote immediately, because their own leader is the
    // candidate.
    state.setRetryTimer()
    return undefined
  }
  return state.role === Role.leader && message.term === state.term
    ? state.peer(message.from)
    : undefined
}

/** A peer has saved a membership configuration, so it may receive more entries. */
export function onMembersSaved(state: RaftState, message: MembersSaved): void {
  const progress = responderProgress(state, message)
  if (progress === undefined) return
  const { firstPosition, term } = state.list
  progress.hasAnyList = true
  progress.hasList ||= message.firstPosition === firstPosition && message.listTerm === term
  state.effects.replicate = true
}

export function planAppend(state: RaftState, id: NodeId): AppendPlan | undefined {
  const progress = state.peer(id)
  if (state.role !== Role.leader || progress === undefined) return undefined
  if (!progress.connected || !progress.streams || progress.planned) return undefined
  const { nextPosition, matchPosition } = progress
  const limitPosition = limitFor(state, progress)
  if (nextPosition >= limitPosition) return undefined
  if (nextPosition - matchPosition >= state.config.maxInflightBytes) return undefined
  progress.planned = true
  return {
    to: id,
    term: state.term,
    epoch: progress.epoch,
    prevPosition: nextPosition,
    prevTerm: state.log.termAt(nextPosition),
    limitPosition,
    maxBytes: state.config.maxBatchBytes,
  }
}

export function planHolds(state: RaftState, plan: AppendPlan): boolean {
  return (
    state.role === Role.leader &&
    state.term === plan.term &&
    state.peer(plan.to)?.epoch === plan.epoch
  )
}

export function sendPlanned(
  state: RaftState,
  plan: AppendPlan,
  endPosition: number,
  lastIndex: number,
): Append | undefined {
  const progress = state.peer(plan.to)
  if (progress === undefined || !planHolds(state, plan)) return undefined
  assert(progress.planned, 'a plan is sent once')
  assert(endPosition > plan.prevPosition, 'an Append with a plan carries entries')
  assert(endPosition <= plan.limitPosition, 'sent past the limit of the plan')
  progress.planned = false
  progress.nextPosition = endPosition
  progress.sentCommitPosition = state.commitPosition
  setPace(state, progress)
  return {
    type: 'append',
    from: state.config.selfId,
    to: plan.to,
    term: state.term,
    prevPosition: plan.prevPosition,
    prevTerm: plan.prevTerm,
    endPosition,
    lastIndex,
    spans: state.log.spansBetween(plan.prevPosition, endPosition),
    commitPosition: commitToSend(state),
    round: state.round,
  }
}

export function cancelPlan(state: RaftState, plan: AppendPlan): void {
  const progress = state.peer(plan.to)
  if (progress !== undefined && planHolds(state, plan)) progress.planned = false
}

/** The driver has appended entries of this leader's term. */
export function onAppended(state: RaftState, endPosition: number, lastIndex: number): void {
  assert(state.role === Role.leader, 'only a leader appends entries')
  state.log.extend(state.term, endPosition, lastIndex)
  if (state.lists.latest !== null && applyLists(state)) broadcast(state)
  state.effects.replicate = state.peers.length > 0
}

export function onAppendReply(state: RaftState, message: AppendReply): void {
  const progress = responderProgress(state, message)
  if (progress === undefined) return
  const end = state.log.endPosition
  if (message.matchPosition > end || (message.accepted && message.endPosition > end)) return
  if (message.round > state.round) return
  progress.heardTick = state.now
  progress.diskFull = message.diskFull
  progress.ackedRound = Math.max(progress.ackedRound, message.round)
  if (message.accepted) onAccepted(state, progress, message)
  else onRejected(state, progress, message)
  confirmReads(state)
  passLeadership(state)
}

function onAccepted(state: RaftState, progress: Progress, message: AppendReply): void {
  progress.matchPosition = Math.max(progress.matchPosition, message.matchPosition)
  const end = state.log.endPosition
  // The reply was sent before the peer reconnected. What it acknowledges need not be sent again.
  if (progress.matchPosition > progress.nextPosition) progress.probeFrom(progress.matchPosition)
  if (!progress.streams && message.endPosition >= progress.nextPosition) {
    progress.nextPosition = message.endPosition
    progress.state = ProgressState.replicate
  }
  if (progress.streams) setPace(state, progress)
  if (progress.nextPosition < end) state.effects.replicate = true
  advanceCommit(state)
  advanceTransfer(state)
}

/**
 * A peer that is more than the in-flight window behind is in `catchUp`, one that is at most a batch
 * behind in `replicate`. In between, the state does not change.
 */
function setPace(state: RaftState, progress: Progress): void {
  const behindBytes = state.log.endPosition - progress.nextPosition
  if (behindBytes > state.config.maxInflightBytes) progress.state = ProgressState.catchUp
  if (behindBytes <= state.config.maxBatchBytes) progress.state = ProgressState.replicate
}

/**
 * The start of the log or the floor has moved. Peers that need deleted entries must start an empty
 * log, and so do witnesses that are far below the floor.
 */
export function markLeftBehind(state: RaftState): void {
  for (const progress of state.peers) {
    const start = startFor(state, progress, progress.nextPosition)
    if (progress.nextPosition < start.firstPosition) leaveBehind(progress, start)
  }
}

function leaveBehind(progress: Progress, { firstPosition, firstIndex }: LogStart): void {
  progress.probeFrom(firstPosition)
  progress.nextIndex = firstIndex
  progress.state = ProgressState.behindLogStart
}

function onRejected(state: RaftState, progress: Progress, message: AppendReply): void {
  if (message.round < progress.probeRound) return
  const tooShort = message.conflictTerm === NO_TERM
  // The peer's log is shorter than what the peer once acknowledged: its disk was wiped, and the old
  // acknowledgement no longer counts.
  if (tooShort) progress.matchPosition = Math.min(progress.matchPosition, message.endPosition)
  const before = progress.nextPosition
  const wanted = Math.max(progress.matchPosition, backOff(state, progress, message))
  if (wanted >= before && !progress.streams) return
  const start = startFor(state, progress, wanted)
  if (wanted < start.firstPosition) {
    leaveBehind(progress, start)
    progress.probeRound = ++state.round
    if (mayReset(state, progress)) sendInstall(state, progress)
    return
  }
  progress.probeFrom(Math.min(wanted, before))
  progress.probeRound = ++state.round
  sendEmpty(state, progress)
}

/**
 * Finds a position at which the logs may match. It steps back by whole terms, so that the number of
 * probes depends on the number of terms instead of entries.
 */
function backOff(state: RaftState, progress: Progress, message: AppendReply): number {
  const { conflictTerm, endPosition: hint } = message
  if (conflictTerm === NO_TERM) return Math.min(progress.nextPosition, hint)
  const log = state.log
  let position = progress.nextPosition
  while (position > log.firstPosition && log.termAt(position) > conflictTerm) {
    position = log.spanStart(position)
  }
  if (position < log.firstPosition) return position
  return log.termAt(position) === conflictTerm ? position : Math.min(position, hint)
}

/** The position that is durable on a majority if this replica's own disk is at `ownPosition`. */
export function reachedIf(state: RaftState, ownPosition: number): number {
  const { scratch, voters } = state
  scratch[voters.length] = ownPosition
  for (let at = 0; at < voters.length; at++) {
    const { id, matchPosition } = voters[at] as Progress
    scratch[at] = counts(state, id) ? matchPosition : 0
  }
  return majorityReached(scratch)
}

/**
 * Commits what is durable on a majority, if that includes an entry of the leader's own term (Raft
 * paper, figure 8).
 */
export function advanceCommit(state: RaftState): void {
  const reached = reachedIf(state, state.durablePosition)
  if (reached <= state.termStartPosition || reached <= state.commitPosition) return
  state.commitTo(reached)
  if (reached > state.groupIdPosition) commitGroupId(state)
}

function confirmReads(state: RaftState): void {
  const { scratch, voters } = state
  scratch[voters.length] = state.round
  for (let at = 0; at < voters.length; at++) {
    const { id, ackedRound } = voters[at] as Progress
    scratch[at] = counts(state, id) ? ackedRound : -1
  }
  state.reads.confirm(majorityReached(scratch), state.effects.reads)
  if (state.reads.wantsRound) broadcast(state)
}

export function onReadIndex(state: RaftState, id: number): void {
  if (!state.isServing || !state.reads.add(id, state.commitPosition)) {
    state.effects.reads.push({ id, position: -1 })
    return
  }
  if (state.reads.wantsRound) broadcast(state)
}

/**
 * CheckQuorum: whether a majority, including this replica, responded within the longest election
 * timeout.
 */
export function hasActiveQuorum(state: RaftState): boolean {
  let heard = 1
  for (const progress of state.voters) {
    const isRecent = state.now - progress.heardTick <= state.config.electionTicksMax
    if (isRecent && counts(state, progress.id)) heard++
  }
  return heard >= majorityOf(state.voteCount)
}
