/** The content of the replicated tables, as written to files and snapshots. */
import type { AccessContent } from './access-tables.ts'
import type { ConsumerGroupConfig, DataVersion, TopicConfig } from './configs.ts'
import type { HistoryRow } from './history-rows.ts'
import type { DeletionRow } from './topic-deletions.ts'
import type { GrowthRow } from './topic-growths.ts'

export type OpenSnapshot = readonly [position: number, term: number, nextPart: number]

export interface StateContent extends AccessContent {
  /** Records that end here or below are in it. */
  appliedPosition: number
  term: number
  /** The client address of that term's leader; empty if unknown. */
  leaderAddress: string
  /** The position of the newest complete snapshot in the log; 0 if none is known. */
  snapshotPosition: number
  /** A snapshot of which only the first parts are applied. */
  openSnapshot?: OpenSnapshot | undefined
  topicsVersion: DataVersion
  groupsVersion: DataVersion
  offsetsVersion: DataVersion
  delayVersion: DataVersion
  historyVersion: DataVersion
  /** Unlike the other rows, these do not follow later changes. */
  history: Iterable<HistoryRow>
  topics: Iterable<TopicConfig>
  groups: Iterable<ConsumerGroupConfig>
  offsets: Iterable<[topic: string, group: string, queueId: number, offset: number]>
  delayOffsets: Iterable<[level: number, offset: number]>
  deletions?: Iterable<DeletionRow>
  /** Only in the files: their times differ between replicas. */
  growths?: Iterable<GrowthRow>
  /** The migrated brokers' tables are in the log. */
  takenOver: boolean
}
