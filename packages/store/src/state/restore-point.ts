/**
 * The restore point: where a restored or forced broker group continued the log of its original, or
 * where one with ASYNC_FLUSH continued after a power loss. Queue offsets after it were possibly
 * used before, for messages that are lost. It is stored as the offsets of a system consumer group,
 * which every release keeps in table files and snapshots.
 */
import { SystemTopic } from '@ringledger/protocol'
import type { OffsetTable } from './offset-table.ts'

const GROUP = 'CID_RMQ_SYS_RESTORE'
const QueueId = { GROUP_NUMBER: 0, POSITION: 1, TIME: 2 } as const
/** Of the group id; so many fit into a safe integer. */
const HEX_DIGITS = 12
/** For so long after a restore, every offset is checked. Each failover then rewinds consumers. */
export const CHECK_ALL_MS: number = 30 * 60_000

export interface RestorePoint {
  /** All messages of the new broker group follow this log position. */
  readonly position: number
  /** Wall time at which its first leader started. */
  readonly atMs: number
}

/** In the barriers of a restored broker group. */
export interface RestoredGroup {
  readonly groupNumber: number
  readonly atMs: number
}

/** What a barrier says about entries that the log may have lost. */
export interface LogLoss {
  readonly restored?: RestoredGroup
  /** The wall time at which the log continued. */
  readonly powerLossAtMs?: number
}

export function restoredGroupOf(groupId: string, atMs: number): RestoredGroup {
  return { groupNumber: Number.parseInt(groupId.slice(0, HEX_DIGITS), 16) || 0, atMs }
}

/** Only the first barrier of a broker group sets the restore point. Returns whether this one did. */
export function noteRestored(table: OffsetTable, group: RestoredGroup, position: number): boolean {
  if (table.get(SystemTopic.STATE, GROUP, QueueId.GROUP_NUMBER) === group.groupNumber) return false
  table.set(SystemTopic.STATE, GROUP, QueueId.GROUP_NUMBER, group.groupNumber)
  table.set(SystemTopic.STATE, GROUP, QueueId.POSITION, position)
  table.set(SystemTopic.STATE, GROUP, QueueId.TIME, group.atMs)
  return true
}

/** A recent restore point keeps its position: some consumers may not have been rewound to it yet. */
export function notePowerLoss(table: OffsetTable, atMs: number, position: number): void {
  const lastMs = restorePointIn(table)?.atMs ?? Number.NEGATIVE_INFINITY
  if (atMs - lastMs >= CHECK_ALL_MS) table.set(SystemTopic.STATE, GROUP, QueueId.POSITION, position)
  // A new time is what restarts the checks, also on a host whose clock is behind.
  table.set(SystemTopic.STATE, GROUP, QueueId.TIME, Math.max(atMs, lastMs + 1))
}

export function restorePointIn(table: OffsetTable): RestorePoint | undefined {
  const position = table.get(SystemTopic.STATE, GROUP, QueueId.POSITION)
  if (position < 0) return undefined
  return { position, atMs: table.get(SystemTopic.STATE, GROUP, QueueId.TIME) }
}
