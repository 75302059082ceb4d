/**
 * Heartbeats wait behind a large frame, so the bytes of that frame count as a heartbeat.
 * Invariants: a repeated acknowledgement carries its old round, so it confirms no read; a link that
 * only trickles counts as silent.
 */
import type { NodeId } from './config.ts'
import { acknowledge } from './follower.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** For TCP's slow start and a few retransmissions. */
const GRACE_SECONDS = 2
export const TRICKLE_BYTES_PER_SECOND: number = 128 * 1024

export function onReceiving(state: RaftState, id: NodeId, arrivedBytes: number): void {
  const { now, config } = state
  const seconds = (now - (state.messageTicks.get(id) ?? 0)) / config.ticksPerSecond
  if (seconds > GRACE_SECONDS + arrivedBytes / TRICKLE_BYTES_PER_SECOND) return
  const progress = state.peer(id)
  if (state.role === Role.leader && progress?.streams) progress.heardTick = now
  if (state.leaderId !== id || now - state.leaderHeardTick < config.heartbeatTicks) return
  state.leaderHeardTick = now
  state.setElectionTimer()
  if (state.truncatePosition >= 0) return
  state.lastAcknowledgement.round = -1
  acknowledge(state)
}
