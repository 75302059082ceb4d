/**
 * Leadership transfer (thesis §3.10): on request, to the preferred leader, or because this
 * replica's disk failed. Invariant: appends pause for at most `electionTicksMin` per attempt.
 */
import { assert } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { counts } from './identity.ts'
import { type Progress, ProgressState } from './progress.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** The longest backoff between transfers to the preferred leader, in checks. */
const MAX_PREFERRED_CHECKS = 64

export function startTransfer(state: RaftState, target: NodeId): void {
  const rejection = judgeTransfer(state, target)
  if (rejection !== '') {
    state.effects.transferEnded = { target, done: false, reason: rejection }
    return
  }
  state.transfer = { target, elapsedTicks: 0, campaignRequested: false }
  advanceTransfer(state)
}

function judgeTransfer(state: RaftState, target: NodeId): string {
  if (state.role !== Role.leader) return 'this replica is not the leader'
  if (state.transfer !== null) return `a transfer to ${state.transfer.target} is in progress`
  const progress = state.peer(target)
  if (progress === undefined) return `${target} is not another replica of the Raft group`
  if (!state.voters.includes(progress)) return `${target} is a learner and has no vote`
  if (progress.isWitness) return `${target} is a witness, which serves no client`
  if (!progress.connected) return `${target} is not connected`
  if (!counts(state, target)) return `${target} is still recovering on a new disk`
  return ''
}

/**
 * Sends TimeoutNow to the target once all entries are durable there and committed. Clients waiting
 * for those entries therefore get their responses before leadership moves.
 */
export function advanceTransfer(state: RaftState): void {
  const transfer = state.transfer
  if (transfer === null || transfer.campaignRequested) return
  const progress = state.peer(transfer.target)
  assert(progress !== undefined, 'the target of a transfer is in the configuration')
  const end = state.log.endPosition
  // A witness has no clients, and its majority may include a replica that it cannot catch up.
  const isCommitted = state.commitPosition >= end || state.config.isWitness
  if (progress.matchPosition < end || !isCommitted) return
  transfer.campaignRequested = true
  sendTimeoutNow(state, progress)
}

function sendTimeoutNow(state: RaftState, progress: Progress): void {
  const { selfId } = state.config
  state.send({ type: 'timeoutNow', from: selfId, to: progress.id, term: state.term })
}

export function tickTransfer(state: RaftState): void {
  const transfer = state.transfer
  if (transfer === null) return
  transfer.elapsedTicks++
  if (transfer.elapsedTicks < state.config.electionTicksMin) return
  state.endTransfer(false, `${transfer.target} did not become the leader in time`)
}

/** About once a second, checks whether leadership can be transferred to the preferred leader. */
export function tickPreferred(state: RaftState): void {
  const { preferredLeaderId } = state
  const { selfId, preferredCheckTicks, maxBatchBytes } = state.config
  if (preferredLeaderId === null || preferredLeaderId === selfId) return
  if (++state.preferredElapsed < state.preferredPauseTicks || state.transfer !== null) return
  state.preferredElapsed = 0
  const progress = state.peer(preferredLeaderId)
  if (progress === undefined || !progress.connected || progress.diskFull) return
  if (progress.isWitness || !state.voters.includes(progress) || !counts(state, progress.id)) return
  if (state.commitPosition <= state.termStartPosition) return
  if (progress.state !== ProgressState.replicate) return
  if (state.log.endPosition - progress.matchPosition > maxBatchBytes) return
  const longest = MAX_PREFERRED_CHECKS * preferredCheckTicks
  state.preferredPauseTicks = Math.min(2 * state.preferredPauseTicks, longest)
  startTransfer(state, preferredLeaderId)
}

/**
 * This replica's disk has failed. Sends TimeoutNow to the peer with the most complete log, which
 * avoids an election timeout.
 */
export function transferAfterFailure(state: RaftState): void {
  if (state.role !== Role.leader) return
  let best: Progress | undefined
  for (const progress of state.voters) {
    if (!progress.connected || progress.isWitness || !counts(state, progress.id)) continue
    if (best === undefined || isBetterHeir(progress, best)) best = progress
  }
  if (best !== undefined) sendTimeoutNow(state, best)
}

function isBetterHeir(progress: Progress, best: Progress): boolean {
  if (progress.matchPosition !== best.matchPosition) {
    return progress.matchPosition > best.matchPosition
  }
  return best.diskFull && !progress.diskFull
}
