/** Everything that the replicated tables hold, as it goes into files and snapshots. */
import type { AccessContent } from './access-tables.ts'
import type { ConsumerGroupConfig, DataVersion, TopicConfig } from './configs.ts'

export interface StateContent extends AccessContent {
  /** Records that end here or below are in it. */
  appliedPosition: number
  term: number
  /** Where the leader of that term takes clients; empty when it is not known. */
  leaderAddress: string
  /** The position that the newest whole snapshot in the log describes; 0 when none is known. */
  snapshotPosition: number
  topicsVersion: DataVersion
  groupsVersion: DataVersion
  offsetsVersion: DataVersion
  delayVersion: DataVersion
  topics: Iterable<TopicConfig>
  groups: Iterable<ConsumerGroupConfig>
  offsets: Iterable<[topic: string, group: string, queueId: number, offset: number]>
  delayOffsets: Iterable<[level: number, offset: number]>
  /** The tables that the brokers before this group left are in the log. */
  takenOver: boolean
}
