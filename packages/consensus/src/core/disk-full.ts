/**
 * Handles a full disk. The replica stays in the Raft group, votes and responds, but a replica with
 * free space should be the leader. Invariants:
 * - A full disk changes no vote, no term and nothing that is committed.
 * - A replica with a full disk campaigns only if no replica with space has won for a while.
 * - A leader with a full disk transfers leadership only to a follower with space.
 */
import { acknowledge } from './follower.ts'
import { counts } from './identity.ts'
import { type Progress, ProgressState } from './progress.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { startTransfer } from './transfer.ts'

export function onDiskFull(state: RaftState, full: boolean): void {
  state.diskFull = full
  state.yieldedTimeouts = 0
  state.fullElapsed = 0
  if (state.role === Role.leader) transferToFollowerWithSpace(state)
  else if (state.truncatePosition < 0 && state.healing === null) acknowledge(state)
}

/** About once a second, a leader with a full disk looks for a transfer target with free space. */
export function tickDiskFull(state: RaftState): void {
  if (!state.diskFull || ++state.fullElapsed < state.config.preferredCheckTicks) return
  state.fullElapsed = 0
  transferToFollowerWithSpace(state)
}

function transferToFollowerWithSpace(state: RaftState): void {
  if (!state.diskFull || state.transfer !== null) return
  let best: Progress | undefined
  for (const progress of state.voters) {
    if (!progress.connected || progress.diskFull || !counts(state, progress.id)) continue
    if (progress.isWitness || progress.state !== ProgressState.replicate) continue
    if (state.log.endPosition - progress.matchPosition > state.config.maxBatchBytes) continue
    if (best === undefined || progress.matchPosition > best.matchPosition) best = progress
  }
  if (best !== undefined) startTransfer(state, best.id)
}
