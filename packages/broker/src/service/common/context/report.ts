import type { DebugSink, LogSink } from '@ringledger/base'
import type { EntrySearch, HistoryProgress, LogProgress } from '@ringledger/tier'
import type { LookupRequest } from '@ringledger/tier/history'
import type { SamplePiece } from '../../../metrics/samples.ts'
import type { BrokerGroupChange } from '../../../shared/broker-group-changes.ts'
import type { ClusterQuestions } from '../../../shared/cluster-questions.ts'
import type { Replacement } from '../../../shared/entry-repairs.ts'

/**
 * The broker thread's reports to the main thread, which registers the replica with name servers and
 * writes log lines.
 */
export interface BrokerReport {
  /**
   * These topics were created, changed or deleted; called at most once per duty. The first call has
   * all topics.
   */
  topicsChanged(names: ReadonlySet<string>): void
  /** This replica leads `term` and takes writes. */
  serving(term: number): void
  /** A piece of the metrics from `MetricsCollector.request`. `workMs` is the total time so far. */
  metrics(piece: SamplePiece, isLast: boolean, workMs: number): void
  /** The responses come to `BrokerService.onClusterResponses`. */
  askCluster(questions: ClusterQuestions): void
  /** The response comes to `BrokerService.onGroupsChanged`, with this id. */
  changeGroups(id: number, change: BrokerGroupChange): void
  /** For the tier thread, if there is one. Undefined: this replica no longer leads. */
  backup?(progress: LogProgress | undefined): void
  history?(progress: HistoryProgress | undefined): void
  /** The result comes to `BrokerService.onLookedUp`, unless the broker has no bucket. */
  lookUp?(id: number, request: LookupRequest): void
  /** The result comes to `BucketProbe.onProbed`, unless the broker has no bucket. */
  probeBucket?(): void
  /** The results of these two come to `EntryRepair.onReport`. */
  findEntry?(search: EntrySearch): void
  replaceEntry?(position: number, replacement: Replacement): void
  log: LogSink
  /** Absent: no debug output. */
  debugLog?: DebugSink
}
