/** What a node sees of the simulated world. The world knows its nodes; they know only this. */
import type { PeerMessage, TimeoutNow } from '@ringledger/consensus'
import type { Counts } from './counts.ts'
import type { Ending } from './ending.ts'
import type { Handovers } from './handovers.ts'
import type { History } from './history.ts'
import type { SimNetwork } from './network.ts'
import type { Scheduler } from './scheduler.ts'
import type { SimSettings } from './settings.ts'
import type { Trace } from './trace.ts'
import type { WitnessChecks } from './witness-checks.ts'

/** Is told how the process of a node ended, and decides when the node starts again. */
export interface Supervisor {
  /** The disk stopped the process in the middle of a call. */
  onStoppedInCall(node: number, ending: Ending): void
  /** The process left the group because of its disk. */
  onFailStop(node: number): void
  /** An orderly end is done. */
  onClosed(node: number): void
  onFailedStart(node: number, error: unknown): void
}

export interface Environment {
  readonly settings: SimSettings
  readonly names: readonly string[]
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly counts: Counts
  readonly network: SimNetwork
  readonly history: History
  readonly witnessChecks: WitnessChecks
  readonly handovers: Handovers
  readonly nemesis: Supervisor
  /** Asynchronous work is pending: the microtasks run before the next slot. */
  settleSoon(): void
  /** Ends the run; for code that runs asynchronously, where nobody would see an error thrown. */
  fail(promise: string): void
  nextBody(): { number: number; fill: number }
  /** A leader tells another node to campaign. */
  onHandover(message: TimeoutNow): void
  onArrival(message: PeerMessage): void
}
