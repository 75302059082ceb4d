/**
 * The interface of the broker thread's background services, which run on deadlines or events.
 * `broker-services.ts` lists all of them, and `term.ts` holds their state for one term.
 */

import type { RaftGroupView } from '@ringledger/engine/internal'
import type { StateRecord } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { ClusterResponses } from '../../../shared/cluster-questions.ts'
import type { RoleName } from '../../../shared/core-port-api.ts'

export interface BrokerService {
  /** With 'leader', `duty` and `nextMs` are used only between `start` and `stop`. */
  readonly runsOn: 'every node' | 'leader'
  /** This replica starts serving as leader, and has applied all entries of earlier leaders. */
  start?(): void
  /** This replica no longer serves. */
  stop?(): void
  /**
   * Does a bounded part of what is due. Called at `nextMs`, after every event other than a pull or
   * a pop, within 10 ms of a new message, and at least twice a second. True: there may be more to
   * do, so the next round follows at once.
   */
  duty(nowMs: number): boolean
  /** Monotonic time when `duty` is due; Infinity while only an event can bring it work. */
  readonly nextMs: number

  /**
   * Fast path: offered every frame before decoding; with authentication only if `checksGrants` is
   * set. Returns true if the service handles the frame. The bytes are valid only during the call.
   */
  takeFrame?(connectionId: number, frame: Buffer, start: number, end: number): boolean
  /** `takeFrame` takes only requests that a grant admits (`access/grants.ts`). */
  readonly checksGrants?: true
  /** A state record was applied. */
  onRecord?(record: StateRecord): void
  /** The tables and queues were replaced as a whole. `hasGap`: `onRecord` has missed records. */
  onReplaced?(hasGap: boolean): void
  /** This replica is about to reset the connection, and its client will open another one. */
  onEndLongPolls?(connectionId: number): void
  /** The connection of a client was closed: nothing may be kept for it. */
  onClosed?(connectionId: number): void
  /** The result of `BrokerReport.askCluster`. */
  onClusterResponses?(responses: ClusterResponses): void
  /** Adds this service's metrics. Called at each scrape, and must take only microseconds. */
  measure?(samples: MetricSamples): void
  /** The same for metrics that walk a table. Yields after about 1 ms. */
  measureInSteps?(samples: MetricSamples): Generator<void>
  /**
   * Asserts the invariants of the service's tables. The simulations call it between rounds, on
   * followers too. It may walk the tables, but it changes nothing and reads nothing from disk.
   */
  checkInvariants?(): void
  onRole?(role: RoleName, term: number, leaderId: string): void
  /** A leadership transfer completed, or failed for this reason. */
  onTransferEnded?(done: boolean, reason: string): void
  /** The response to `CorePort.askMembers`. */
  onMembers?(question: number, rejection: string, view: RaftGroupView): void
}
