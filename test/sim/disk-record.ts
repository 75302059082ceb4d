/**
 * What the checks know of a disk at one moment. It goes with a backup, and it stands for a disk
 * that was replaced or a log that was reset: a leader may still count what those had synced.
 */
import type { NodeLog } from './node-log.ts'

export interface DiskRecord {
  readonly log: NodeLog
  readonly syncedEnd: number
  readonly savedTerm: number
  readonly savedVote: string | null
}

export function hasSynced(
  { log, syncedEnd }: Pick<DiskRecord, 'log' | 'syncedEnd'>,
  index: number,
  chain: number,
): boolean {
  return log.last >= index && log.chainOf(index) === chain && syncedEnd >= log.endOf(index)
}

/** As far as later votes let one tell. */
export function mayHaveVotedFor(record: DiskRecord, name: string, term: number): boolean {
  return record.savedTerm > term || (record.savedTerm === term && record.savedVote === name)
}
