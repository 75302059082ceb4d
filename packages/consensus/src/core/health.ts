/**
 * What a replica knows about its own health and that of its peers, and which of them would be the
 * better leader. Invariant: health decides who should lead, never what is committed or who gets a
 * vote.
 */

import { type Degradation, DiskLevel } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { counts } from './identity.ts'
import type { Progress } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'

/** A full disk also travels in every reply, which may arrive before the health report. */
export function degradationOf(state: RaftState, id: NodeId): Degradation | undefined {
  const { selfId } = state.config
  const isFull =
    id === selfId ? state.diskFull : state.leaderId === selfId && state.peer(id)?.diskFull
  const cause = state.health.get(id)?.cause
  // A full disk still serves consumers, so it must not hide that the replica is slow.
  return isFull && (cause === undefined || cause === 'no_name_server') ? 'disk_full' : cause
}

/** A full peer that reports no level may have no space at all. */
export function diskLevelOf(state: RaftState, id: NodeId): DiskLevel {
  const reported = state.health.get(id)?.diskLevel
  return reported ?? (state.peer(id)?.diskFull ? DiskLevel.EXHAUSTED : DiskLevel.OK)
}

/** The worst level among the leader and the majority that has most space. */
export function writeLevelOf(state: RaftState): DiskLevel {
  const own = diskLevelOf(state, state.config.selfId)
  if (state.leaderId !== state.config.selfId || !state.voters.some(hasFullDisk)) return own
  const levels = state.voters
    .filter(({ id, connected }) => connected && counts(state, id))
    .map((voter) => levelImposedBy(state, voter))
    .sort((left, right) => left - right)
  return Math.max(own, levels[majorityOf(state.voteCount) - 2] ?? own) as DiskLevel
}

function hasFullDisk({ diskFull }: Progress): boolean {
  return diskFull
}

/**
 * A data follower gives the first half of its reserve to new messages, so that one full disk does
 * not turn the restart of another replica into an outage.
 */
function levelImposedBy(state: RaftState, { id, diskFull, isWitness }: Progress): DiskLevel {
  if (!diskFull) return DiskLevel.OK
  const level = state.health.get(id)?.diskLevel || DiskLevel.FULL
  return isWitness || level === DiskLevel.EXHAUSTED ? level : ((level - 1) as DiskLevel)
}

/** Lower is better. Replicas that are not preferred share the last rank. */
export function rankOf({ preferredLeaderIds }: RaftState, id: NodeId): number {
  const rank = preferredLeaderIds.indexOf(id)
  return rank < 0 ? preferredLeaderIds.length : rank
}

/** Whether a voter could serve as the leader. */
export function mayLead(state: RaftState, { id, connected, isWitness }: Progress): boolean {
  return connected && !isWitness && counts(state, id)
}

/** Leader. */
export function isResponding(state: RaftState, { connected, heardTick }: Progress): boolean {
  return connected && state.now - heardTick <= state.config.electionTicksMin
}

/** Leader: the best successor among `voters`, by health, then preference, then length of log. */
export function fittestOf(state: RaftState, voters: readonly Progress[]): Progress | undefined {
  const flawsOf = (voter: Progress): number =>
    (isResponding(state, voter) ? 0 : 2) + (degradationOf(state, voter.id) === undefined ? 0 : 1)
  // A preferred replica that is far behind would not complete a transfer in time.
  const rankNow = ({ id, matchPosition }: Progress): number =>
    rankOf(state, state.log.endPosition - matchPosition > state.config.maxBatchBytes ? '' : id)
  return voters.toSorted(
    (left, right) =>
      flawsOf(left) - flawsOf(right) ||
      rankNow(left) - rankNow(right) ||
      right.matchPosition - left.matchPosition,
  )[0]
}

/** The healthy voters that could succeed the leader which this replica has lost. */
export function healthyRivals(state: RaftState): Progress[] {
  return state.voters.filter((voter) => {
    const { id } = voter
    return id !== state.leaderId && mayLead(state, voter) && degradationOf(state, id) === undefined
  })
}
