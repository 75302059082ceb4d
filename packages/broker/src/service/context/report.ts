import type { DebugSink, LogSink } from '@ringledger/base'
import type { SamplePiece } from '../../metrics/samples.ts'
import type { BrokerGroupChange } from '../../shared/broker-group-changes.ts'
import type { ClusterQuestions } from '../../shared/cluster-questions.ts'

/**
 * What the broker thread reports to the main thread, which registers the node at name servers and
 * writes the log.
 */
export interface BrokerReport {
  /**
   * These topics were created, changed or deleted; called at most once per duty. The first call has
   * all topics.
   */
  topicsChanged(names: ReadonlySet<string>): void
  /** This node leads `term` and takes writes. */
  serving(term: number): void
  /**
   * A part of the figures that `MetricsCollector.request` asked for; all of them have taken
   * `workMs` so far.
   */
  metrics(piece: SamplePiece, isLast: boolean, workMs: number): void
  /** The answers come to `BrokerService.onClusterResponses`. */
  askCluster(questions: ClusterQuestions): void
  /** The answer comes to `BrokerService.onGroupsChanged`, with this id. */
  changeGroups(id: number, change: BrokerGroupChange): void
  log: LogSink
  /** Absent: no debug output. */
  debugLog?: DebugSink
}
