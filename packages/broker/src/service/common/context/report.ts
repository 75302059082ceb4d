import type { DebugSink, LogSink } from '@ringledger/base'
import type { HistoryProgress, LogProgress } from '@ringledger/tier'
import type { SamplePiece } from '../../../metrics/samples.ts'
import type { ClusterQuestions } from '../../../shared/cluster-questions.ts'
import type { Replacement } from '../../../shared/entry-repairs.ts'
import type { Ask } from '../../../shared/wiring.ts'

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
  readonly ask: Ask
  /** Like `ask`, but every service gets the responses, in `onClusterResponses`. */
  askCluster(questions: ClusterQuestions): void
  /** For the tier thread, if there is one. Undefined: this replica no longer leads. */
  backup?(progress: LogProgress | undefined): void
  history?(progress: HistoryProgress | undefined): void
  /** The result comes to `EntryRepair.onReport`. */
  replaceEntry?(position: number, replacement: Replacement): void
  log: LogSink
  /** Absent: no debug output. */
  debugLog?: DebugSink
}
