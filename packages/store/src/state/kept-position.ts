/**
 * The kept position: the leader has found that nobody needs the log below it. It is stored as the
 * offsets of a system consumer group, which every release keeps in table files and snapshots.
 */
import { SystemTopic } from '@ringledger/protocol'
import type { StateRecord } from './records.ts'
import type { ReplicatedState } from './replicated-state.ts'

export const KEPT_POSITION_GROUP = 'CID_RMQ_SYS_RETENTION'
const QueueId = { POSITION: 0, MAINTAINED_AT: 1 } as const

type State = Pick<ReplicatedState, 'offset' | 'snapshotPosition'>

export function keptPositionIn(state: State): number {
  return Math.max(0, state.offset(SystemTopic.STATE, KEPT_POSITION_GROUP, QueueId.POSITION))
}

/**
 * A leader that maintains the position records it before each snapshot. So a later snapshot is from
 * a leader that deletes unconsumed messages, because of its settings or its release.
 */
export function isKeptPositionMaintained(state: State): boolean {
  const maintainedAt = state.offset(SystemTopic.STATE, KEPT_POSITION_GROUP, QueueId.MAINTAINED_AT)
  return state.snapshotPosition <= Math.max(0, maintainedAt)
}

/** Without `keptPosition`, the stored one stays. */
export function keptPositionRecord(dispatchedPosition: number, keptPosition?: number): StateRecord {
  const entries: [string, string, number, number][] = [
    [SystemTopic.STATE, KEPT_POSITION_GROUP, QueueId.MAINTAINED_AT, dispatchedPosition],
  ]
  if (keptPosition !== undefined) {
    entries.push([SystemTopic.STATE, KEPT_POSITION_GROUP, QueueId.POSITION, keptPosition])
  }
  return { kind: 'offsets', entries }
}

/** Followers cannot free their disks without such a record. */
export function isKeptPositionRecord(record: StateRecord): boolean {
  return record.kind === 'offsets' && record.entries[0]?.[1] === KEPT_POSITION_GROUP
}
