/**
 * Computes for how many ticks a replica may quiesce while there are only heartbeats and their
 * responses. Invariant: elections and all other deadlines are decided in ticks that are delivered
 * individually.
 */
import { isSettledWith } from './identity.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** A leader without followers has nothing to send. */
const ALONE_TICKS = 8

/** 0: the next tick is needed. */
export function idleTicks(state: RaftState): number {
  const isSettled =
    state.savedId === state.persistId &&
    state.truncatePosition < 0 &&
    state.healing === null &&
    state.change === null &&
    !state.diskFull &&
    state.peerIds.every((id) => isSettledWith(state, id))
  if (!isSettled) return 0
  if (state.role === Role.leader) return leaderIdleTicks(state)
  const { electionTicksMin } = state.config
  const isFollowing = state.role === Role.follower && state.leaderId !== null
  // Half of the election timeout is reserved for individually delivered ticks.
  return isFollowing && state.elapsedTicks <= electionTicksMin / 4
    ? Math.floor(electionTicksMin / 2)
    : 0
}

/** From one heartbeat to the next. */
function leaderIdleTicks(state: RaftState): number {
  const { peers, config, voters } = state
  if (state.transfer !== null || state.commitPosition < state.log.endPosition) return 0
  if (peers.length === 0) return ALONE_TICKS
  if (state.heartbeatElapsed !== 0) return 0
  let heard = 1
  for (const progress of peers) {
    if (!progress.connected) continue
    if (progress.matchPosition < state.log.endPosition) return 0
    const isRecent = state.now - progress.heardTick <= config.electionTicksMin / 2
    if (isRecent && voters.includes(progress)) heard++
  }
  if (heard < majorityOf(state.voteCount)) return 0
  const { heartbeatTicks, quietHeartbeatTicks, electionTicksMin } = config
  return Math.max(heartbeatTicks, Math.min(quietHeartbeatTicks, Math.floor(electionTicksMin / 4)))
}
