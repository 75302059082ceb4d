/**
 * Moves leadership away from a degraded leader, and towards the preferred replicas
 * (docs/design/degraded-replicas.md). Invariants:
 * - A degraded leader stays unless a follower is clearly better off.
 * - A preferred replica that keeps losing leadership waits ever longer to get it back.
 */

import { DiskLevel } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { acknowledge } from './follower.ts'
import { degradationOf, diskLevelOf, fittestOf, isResponding, mayLead, rankOf } from './health.ts'
import type { Health } from './messages.ts'
import { type Progress, ProgressState } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { startTransfer } from './transfer.ts'

/** On equally slow disks lag still differs severalfold, because some steps take several syncs. */
const LAG_RATIO = 8
/** Long enough for a follower to find out that it reaches no name server either. */
const UNREGISTERED_SECONDS = 30
/** How long a preferred replica must have been stable, by the number of recent transfers to it. */
const STABLE_SECONDS = [1, 8, 16, 32, 64, 128, 256]
/** Equal disks reach each level at nearly the same time. */
const MORE_RESERVE_SECONDS = 3
/** A short replay ends sooner than a transfer would. */
const RESTORING_SECONDS = 0.5
const FORGET_TRANSFERS_SECONDS = 600
/** In election timeouts. A stalled leader can afford to wait until a busy link has drained. */
const STALLED_PATIENCE = 5
const NEVER = Number.POSITIVE_INFINITY

export function onHealth(state: RaftState, id: NodeId, health: Health): void {
  state.health.set(id, health)
  if (id !== state.config.selfId || health.diskLevel === undefined) return
  setDiskFull(state, health.diskLevel !== DiskLevel.OK)
}

function setDiskFull(state: RaftState, isFull: boolean): void {
  if (isFull === state.diskFull) return
  state.diskFull = isFull
  state.yieldedTimeouts = 0
  if (state.role === Role.leader) transferIfDue(state)
  else if (state.truncatePosition < 0 && state.healing === null) acknowledge(state)
}

/** Leader. */
export function tickPlacement(state: RaftState): void {
  if (state.transfer !== null) return
  if (state.transferPauseTicks > 0) state.transferPauseTicks--
  let hasBetter = false
  for (const voter of state.voters) {
    voter.betterTicks = waitSeconds(state, voter) === NEVER ? 0 : voter.betterTicks + 1
    hasBetter ||= voter.betterTicks > 0
  }
  if (hasBetter) transferIfDue(state)
}

function transferIfDue(state: RaftState): void {
  if (state.transfer !== null || state.transferPauseTicks > 0) return
  const { selfId, ticksPerSecond, maxBatchBytes } = state.config
  const isStalled = stallMs(state) > 0
  const due = state.voters.filter(
    (voter) =>
      voter.betterTicks >= waitSeconds(state, voter) * ticksPerSecond &&
      voter.state === ProgressState.replicate &&
      (isStalled || state.log.endPosition - voter.matchPosition <= maxBatchBytes),
  )
  const heir = fittestOf(state, due)
  if (heir === undefined) return
  countTransfer(state, selfId, heir.id)
  heir.betterTicks = 0
  state.transferPauseTicks = ticksPerSecond
  startTransfer(state, heir.id, isStalled ? STALLED_PATIENCE : 1)
}

/** Followers count too, because another one may replace the preferred replica each time. */
export function countTransfer(state: RaftState, leaderId: NodeId, heirId: NodeId): void {
  const heir = state.peer(heirId)
  if (heir === undefined || rankOf(state, heirId) >= rankOf(state, leaderId)) return
  heir.transfers = { count: recentTransfers(state, heir) + 1, tick: state.uptimeTicks }
}

/** How long `voter` must have been the better leader before it takes over. */
function waitSeconds(state: RaftState, voter: Progress): number {
  if (!mayLead(state, voter) || !isResponding(state, voter)) return NEVER
  return Math.min(secondsToRelieve(state, voter), secondsToPrefer(state, voter))
}

function secondsToRelieve(state: RaftState, { id }: Progress): number {
  const own = degradationOf(state, state.config.selfId)
  if (own === undefined) return NEVER
  const other = degradationOf(state, id)
  if (own === 'no_name_server') return other === undefined ? UNREGISTERED_SECONDS : NEVER
  if (state.diskFull && other === 'disk_full') {
    const level = diskLevelOf(state, id)
    if (level < diskLevelOf(state, state.config.selfId)) return MORE_RESERVE_SECONDS
    if (level === DiskLevel.EXHAUSTED) return NEVER
  } else {
    // An outage of the name servers must not disable failover: clients still have their routes.
    if (other !== undefined && other !== 'no_name_server') return NEVER
    if (state.diskFull) return 0
    if (own === 'restoring') return RESTORING_SECONDS
  }
  if (own === 'slow_disk' && !commitsWithoutOwnDisk(state)) return NEVER
  return isOutpacedBy(state, id) ? 0 : NEVER
}

/** Whether this replica lags now, and far more than the peer has lately. */
export function isOutpacedBy(state: RaftState, id: string): boolean {
  return stallMs(state) > LAG_RATIO * (state.health.get(id)?.lagMs ?? 0)
}

function secondsToPrefer(state: RaftState, voter: Progress): number {
  const { selfId } = state.config
  if (rankOf(state, voter.id) >= rankOf(state, selfId) || !state.isServing) return NEVER
  if (degradationOf(state, voter.id) !== undefined) return NEVER
  const step = Math.min(recentTransfers(state, voter), STABLE_SECONDS.length - 1)
  return STABLE_SECONDS[step] as number
}

function recentTransfers(state: RaftState, { transfers }: Progress): number {
  const ageSeconds = (state.uptimeTicks - transfers.tick) / state.config.ticksPerSecond
  return ageSeconds < FORGET_TRANSFERS_SECONDS ? transfers.count : 0
}

function stallMs(state: RaftState): number {
  return state.health.get(state.config.selfId)?.lagMs ?? 0
}

/** Otherwise a successor would wait for this disk too, first for its vote. */
function commitsWithoutOwnDisk(state: RaftState): boolean {
  const responding = state.voters.filter((voter) => isResponding(state, voter))
  return responding.length >= majorityOf(state.voteCount)
}
