/**
 * A witness votes and syncs the log like any replica, but keeps only what a data replica may still
 * lack (docs/design/witness.md). Invariants:
 * - Votes and commits follow the same rules as without witnesses.
 * - A witness deletes only entries below the floor: committed, and on every voting data replica.
 * - It leads only to pass on its entries, and never resets the log of a data replica.
 */
import type { NodeId } from './config.ts'
import { fittestOf } from './health.ts'
import { counts } from './identity.ts'
import type { LogStart, PreVote, Vote } from './messages.ts'
import { type Progress, ProgressState } from './progress.ts'
import { majorityOf } from './quorum.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'
import { startTransfer } from './transfer.ts'

/** A reset suspends a witness's vote, so it must save this many in-flight windows of entries. */
const RESET_WINDOWS = 8

/** Leader. A data replica that has not responded in this term holds the floor at 0. */
export function floorOf(state: RaftState): number {
  let floor = state.commitPosition
  if (!state.config.isWitness) floor = Math.min(floor, state.durablePosition)
  for (const { isWitness, matchPosition } of state.voters) {
    if (!isWitness) floor = Math.min(floor, matchPosition)
  }
  return floor
}

export function sendFloor(state: RaftState, progress: Progress): void {
  const position = floorOf(state)
  if (position === progress.sentFloorPosition) return
  progress.sentFloorPosition = position
  const { config, term, round } = state
  state.send({ type: 'floor', from: config.selfId, to: progress.id, term, round, position })
}

/** Leader: the oldest entry to send to a peer that has everything before `position`. */
export function startFor(state: RaftState, progress: Progress, position: number): LogStart {
  const { log, floorSegment, config } = state
  if (!progress.isWitness || floorSegment.firstPosition <= log.firstPosition) return log
  const isFar = floorSegment.firstPosition - position > RESET_WINDOWS * config.maxInflightBytes
  const isResetAnyway = position < log.firstPosition
  return isFar || isResetAnyway || !counts(state, progress.id) ? floorSegment : log
}

/** The leader's entries end where its log starts, and only a data replica knows why. */
export function mayReset(state: RaftState, progress: Progress): boolean {
  return !state.config.isWitness || progress.isWitness
}

/** Whether the data replica that asks for a vote needs entries of this witness to win. */
export function isNeededBy(
  state: RaftState,
  { from, lastTerm, endPosition }: PreVote | Vote,
): boolean {
  const { config, log } = state
  if (!config.isWitness || state.role !== Role.follower || state.leaderAlive(from)) return false
  if (state.peer(from)?.isWitness || log.isUpToDate(lastTerm, endPosition)) return false
  if (endPosition >= log.firstPosition) state.outOfReach.delete(from)
  return !state.outOfReach.has(from)
}

/** Whether a witness has a data replica to which it could pass on its log. */
export function hasHeir(state: RaftState): boolean {
  const { voters, links, outOfReach } = state
  return voters.some(({ id, isWitness }) => !isWitness && links.has(id) && !outOfReach.has(id))
}

/**
 * A witness that leads transfers leadership only to a data replica that has its whole log, so that
 * a long catch-up does not time out. It steps down if none can catch up.
 */
export function passLeadership(state: RaftState): void {
  if (!state.config.isWitness || state.role !== Role.leader || state.transfer !== null) return
  const responding = state.voters.filter(({ isWitness, connected, heardTick }) => {
    return !isWitness && connected && state.now - heardTick <= state.config.electionTicksMax
  })
  const ready = responding.filter(({ id, matchPosition }) => {
    return matchPosition === state.log.endPosition && counts(state, id)
  })
  const heir = fittestOf(state, ready)
  if (heir !== undefined) startTransfer(state, heir.id)
  else if (responding.every((one) => one.state === ProgressState.behindLogStart)) {
    for (const { id } of responding) state.outOfReach.add(id)
    state.becomeFollower(state.term, null, 'no data replica can catch up from this witness')
    state.setElectionTimer()
  }
}

export function isFullWitness({ isWitness, connected, diskFull }: Progress): boolean {
  return isWitness && connected && diskFull
}

/** Leader: a witness that every majority needs now, and whose disk is full. */
export function blockingWitness(state: RaftState): Progress | undefined {
  const full = state.voters.find(isFullWitness)
  if (full === undefined || state.role !== Role.leader) return undefined
  const able = state.voters.filter(
    ({ id, connected, diskFull }) => connected && !diskFull && counts(state, id),
  )
  return able.length + 1 < majorityOf(state.voteCount) ? full : undefined
}

/** What a witness without a leader waits for; '' if it could help to elect one. */
export function describeWait(state: RaftState): string {
  if (!state.config.isWitness || hasHeir(state)) return ''
  const data = state.voters.filter(({ isWitness }) => !isWitness).map(({ id }) => id)
  const isLinked = (id: NodeId): boolean => state.links.has(id)
  const [behind, down] = [data.filter(isLinked), data.filter((id) => !isLinked(id))]
  if (behind.length === 0 || down.length === 0) return ''
  const why = `this witness has deleted entries that ${behind.join(', ')} lacks`
  return `no leader can be elected: waiting for ${down.join(', ')} to start, because ${why}`
}

/** A store of the other role would be trimmed as a witness's, or count as a copy that it is not. */
export function haltIfOtherRole(state: RaftState): void {
  const { selfId, isWitness } = state.config
  const own = state.list.members.find(({ id }) => id === selfId)
  if (own === undefined || (own.witness === true) === isWitness) return
  const [listed, set] = isWitness ? ['data replica', 'witness'] : ['witness', 'data replica']
  state.halt(
    `${selfId} is a ${listed} of its Raft group, but is configured as a ${set}: a role never ` +
      'changes in place, so correct the setting or replace the replica',
  )
}
