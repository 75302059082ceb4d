/**
 * A subject that the broker thread works on by itself, at certain times or after certain events.
 * `broker-services.ts` lists all of them.
 */
import type { RaftGroupView } from '@ringledger/engine/internal'
import type { MetricSamples } from '../../metrics/samples.ts'
import type { BrokerGroupChanged } from '../../shared/broker-group-changes.ts'
import type { ClusterResponses } from '../../shared/cluster-questions.ts'
import type { RoleName } from '../../shared/core-port-api.ts'
import type { StateRecord } from '../../state/records.ts'

export interface BrokerService {
  /** With 'leader', `duty` and `nextMs` are used only between `start` and `stop`. */
  readonly runsOn: 'every node' | 'leader'
  /** This node begins to serve as the leader; it has applied all that earlier leaders wrote. */
  start?(): void
  /** This node no longer serves. */
  stop?(): void
  /**
   * Does a bounded part of what is due. Called in every round of the thread, at least twice a
   * second. True: there may be more to do, so the next round follows at once.
   */
  duty(nowMs: number): boolean
  /** Monotonic time when `duty` is due; Infinity while only an event can bring it work. */
  readonly nextMs: number

  /**
   * Offered every frame before it is decoded, unless the broker is protected. True: the service has
   * taken it. The bytes are valid during the call only.
   */
  takeFrame?(connectionId: number, frame: Buffer, start: number, end: number): boolean
  /** A state record was applied. */
  onRecord?(record: StateRecord): void
  /** The tables and queues were replaced as a whole. */
  onReplaced?(): void
  /** The connection of a client was closed: nothing may be kept for it. */
  onClosed?(connectionId: number): void
  /** What `BrokerReport.askCluster` asked for. */
  onClusterResponses?(responses: ClusterResponses): void
  /** What `BrokerReport.changeGroups` asked for. */
  onGroupsChanged?(id: number, response: BrokerGroupChanged): void
  /** Figures of this service for metrics, asked for at each scrape; it takes microseconds. */
  measure?(samples: MetricSamples): void
  onRole?(role: RoleName, term: number, leaderId: string): void
  /** Leadership was handed over, or was not, for this reason. */
  onTransferEnded?(done: boolean, reason: string): void
  /** The answer to `CorePort.askMembers`. */
  onMembers?(question: number, rejection: string, view: RaftGroupView): void
}
