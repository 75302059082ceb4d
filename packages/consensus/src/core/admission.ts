/**
 * How a replica on a new disk joins an existing Raft group. The old disk may have acknowledged
 * entries and cast votes of which the new one has no record, so the replica is *recovering*: it
 * replicates, but neither votes nor counts towards a majority.
 *
 * Invariant: recovery ends only when the replica has an entry that a leader wrote after first
 * contact with this disk, and committed without it. Everything that the old disk acknowledged
 * precedes that entry. Every candidate that it voted for is missing that entry, and can no longer
 * win. No step relies on time.
 */
import { Standing, UNKNOWN_LOSS } from '@ringledger/base'
import type { NodeId } from './config.ts'
import { announceToAll, counts, isRecovering } from './identity.ts'
import type { Progress } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'

/** The peer's identity is new or has changed, and may show that a Raft group already exists. */
export function meetPeer(state: RaftState, id: NodeId): void {
  const theirs = state.identities.get(id)
  if (theirs === undefined || theirs.standing === Standing.new) return
  const { standing, groupId, restored } = state.identity
  if (standing === Standing.new && !restored && theirs.standing !== Standing.founder) {
    beginRecovery(state)
  }
  if (standing === Standing.founder && theirs.groupCommitted && theirs.groupId !== groupId) {
    beginRecovery(state)
  }
}

/**
 * The Raft group exists, and this disk has no record of its replica's votes and acknowledgements.
 */
export function beginRecovery(state: RaftState): void {
  if (isRecovering(state.healing)) return
  const unknown = { untilPosition: UNKNOWN_LOSS, term: UNKNOWN_LOSS }
  const soundPosition = state.healing?.soundPosition ?? Number.POSITIVE_INFINITY
  state.healing = { soundPosition, ...unknown }
  state.effects.learns = unknown
  if (state.leaderId === null) state.abandonCampaign('the Raft group already exists')
  announceToAll(state)
}

/** Recovery ends when everything before `untilPosition` is durable here: see healing.ts. */
export function endRecoveryAt(state: RaftState, untilPosition: number): void {
  if (state.healing?.untilPosition !== UNKNOWN_LOSS) return
  state.healing = { ...state.healing, untilPosition }
}

/** Leader: the next entry is the first that was written with knowledge of the peer's disk. */
export function recordNewDisk(state: RaftState, progress: Progress): void {
  if (counts(state, progress.id)) progress.admitAfterPosition = -1
  else if (progress.admitAfterPosition < 0) progress.admitAfterPosition = state.log.endPosition
}

/** Leader: admits the peers that are ready. Returns whether one only lacks a new entry. */
export function admitPeers(state: RaftState): boolean {
  let needsEntry = false
  for (const progress of state.peers) {
    recordNewDisk(state, progress)
    const { id: to, connected, matchPosition, admitAfterPosition } = progress
    if (!connected || admitAfterPosition < 0) continue
    const untilPosition = Math.min(finalPosition(state), matchPosition)
    if (untilPosition > admitAfterPosition) {
      const { term, round, config } = state
      const diskId = state.identities.get(to)?.diskId ?? ''
      state.send({ type: 'admit', from: config.selfId, to, term, round, diskId, untilPosition })
    } else if (admitAfterPosition === state.log.endPosition) {
      needsEntry ||= matchPosition === admitAfterPosition
    }
  }
  return needsEntry
}

/**
 * Every later leader has the entries before this position. That holds for committed ones, and for
 * those on half of an even number of voters: no majority can be formed from the rest.
 */
function finalPosition(state: RaftState): number {
  const { commitPosition, termStartPosition, lists, voters } = state
  if (commitPosition <= termStartPosition || lists.latest !== null) return commitPosition
  const held = voters.map(({ id, matchPosition }) => (counts(state, id) ? matchPosition : 0))
  const sorted = Float64Array.from([state.durablePosition, ...held]).sort()
  return Math.max(commitPosition, sorted[majorityOf(sorted.length) - 1] as number)
}
