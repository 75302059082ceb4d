/** What the benchmarks need of each system that they compare. */

import type { CatchUpLoad } from '../../load/flow/catch-up.ts'
import type { FlowLoad } from '../../load/flow/flow.ts'
import type { ConsumerKind, Context, MetricsSnapshot } from '../scenario.ts'

/** The shape of a load, the same for every system. */
export interface Shape {
  readonly name: string
  readonly connections: number
  readonly window: number
  readonly bodyBytes: number
}

export const SHAPES: readonly Shape[] = [
  { name: '4 × 64', connections: 4, window: 64, bodyBytes: 1024 },
  { name: '4 × 256', connections: 4, window: 256, bodyBytes: 1024 },
  { name: 'one in flight', connections: 1, window: 1, bodyBytes: 1024 },
]

export interface RunningPeer {
  /** Runs a load that is not measured, so that a JIT compiler has compiled the code. */
  warm(seconds: number): Promise<void>
  send(shape: Shape, seconds: number): Promise<MetricsSnapshot>
  /** Reads the newest messages back, 32 per request. Absent if the protocol has no pulls. */
  pull?(): Promise<unknown>
  stop(): Promise<void>
}

export interface Peer {
  readonly name: string
  /** Which part of `--warm` its JIT compiler needs: 1 for a JVM, 0 for compiled programs. */
  readonly warmShare: number
  start(): Promise<RunningPeer>
}

export interface RunningFlowPeer extends RunningPeer {
  flow(load: FlowLoad, kind: ConsumerKind): Promise<MetricsSnapshot>
  catchUp(load: CatchUpLoad): Promise<MetricsSnapshot>
}

/** A system whose consumers are measured too. */
export interface FlowPeer extends Peer {
  start(): Promise<RunningFlowPeer>
}

const SHORT_WARM_SECONDS = 3

export function warmSecondsOf({ warmShare }: Peer, { warmSeconds }: Context): number {
  return Math.max(Math.min(warmSeconds, SHORT_WARM_SECONDS), warmSeconds * warmShare)
}
