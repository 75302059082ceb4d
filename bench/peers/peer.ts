/**
 * Measures several systems in rounds, one after another, each alone on the machine. They are
 * compared within each round, and the result is the median of these ratios. A ratio of medians
 * would depend on other work of the machine.
 */

import type { CatchUpLoad } from '../flow/catch-up.ts'
import type { FlowLoad } from '../flow/flow.ts'
import { median } from '../suite/median.ts'
import type { ConsumerKind, Context, MetricsSnapshot } from '../suite/scenario.ts'

/** The shape of a load, the same for every system. */
export interface Shape {
  readonly name: string
  readonly connections: number
  readonly window: number
  readonly bodyBytes: number
  /** Messages in each request. Default: 1. */
  readonly batchMessages?: number
}

export const SHAPES: readonly Shape[] = [
  { name: '4 × 64', connections: 4, window: 64, bodyBytes: 1024 },
  { name: '4 × 256', connections: 4, window: 256, bodyBytes: 1024 },
  { name: 'one in flight', connections: 1, window: 1, bodyBytes: 1024 },
]

export const BATCHES: Shape = {
  name: 'batches of 64',
  connections: 4,
  window: 4,
  bodyBytes: 1024,
  batchMessages: 64,
}

export interface RunningPeer {
  /** Runs a load that is not measured, so that a JIT compiler has compiled the code. */
  warm(seconds: number): Promise<void>
  send(shape: Shape, seconds: number): Promise<MetricsSnapshot>
  /** Reads the newest messages back, 32 per request. Undefined when the protocol has no pulls. */
  pull: (() => Promise<MetricsSnapshot>) | undefined
  /** Where systems that speak RocketMQ's protocol take messages, for loads of a special kind. */
  readonly remoting?: { readonly address: string; readonly topic: string }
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

/** A metric to compare. `inverse` is true if lower is better. */
export interface ComparedMetric {
  readonly shape: string
  readonly figure: string
  readonly inverse: boolean
}

const PULL = 'pull'
const SHORT_WARM_SECONDS = 3

const COMPARED_METRICS: readonly ComparedMetric[] = [
  { shape: '4 × 64', figure: 'acknowledgedPerSecond', inverse: false },
  { shape: '4 × 64', figure: 'p99Ms', inverse: true },
  { shape: '4 × 256', figure: 'acknowledgedPerSecond', inverse: false },
  { shape: 'one in flight', figure: 'p50Ms', inverse: true },
  { shape: BATCHES.name, figure: 'acknowledgedPerSecond', inverse: false },
  { shape: PULL, figure: 'readPerSecond', inverse: false },
]

/** The results of each round, by system and shape. */
export type Rounds = ReadonlyMap<string, ReadonlyMap<string, readonly MetricsSnapshot[]>>

/** Measures all systems. The first one is compared with each of the others. */
export async function measurePeers(
  peers: readonly Peer[],
  context: Context,
  shapes: readonly Shape[] = SHAPES,
): Promise<void> {
  const rounds = new Map<string, Map<string, MetricsSnapshot[]>>()
  for (let round = 0; round < context.rounds; round++) {
    for (const [at, peer] of peers.entries()) {
      const place = `round ${round + 1} of ${context.rounds}, ${peer.name}`
      const measured = await measureOnce(peer, place, context, shapes)
      const byShape = rounds.get(peer.name) ?? new Map<string, MetricsSnapshot[]>()
      for (const [shape, figures] of measured) {
        byShape.set(shape, [...(byShape.get(shape) ?? []), figures])
        context.point({ group: shape, at: at + 1, label: `${round + 1}: ${peer.name}`, figures })
      }
      rounds.set(peer.name, byShape)
    }
  }
  const [ours, ...others] = peers.map(({ name }) => name)
  for (const other of others) {
    for (const [name, value] of ratiosOf(rounds, ours ?? '', other)) context.ratio(name, value)
  }
}

export function warmSecondsOf({ warmShare }: Peer, { warmSeconds }: Context): number {
  return Math.max(Math.min(warmSeconds, SHORT_WARM_SECONDS), warmSeconds * warmShare)
}

async function measureOnce(
  peer: Peer,
  place: string,
  context: Context,
  shapes: readonly Shape[],
): Promise<Map<string, MetricsSnapshot>> {
  const measured = new Map<string, MetricsSnapshot>()
  context.show(`${place}: starting`)
  const running = await peer.start()
  try {
    const warmSeconds = warmSecondsOf(peer, context)
    context.show(`${place}: warming up for ${warmSeconds} s`)
    if (warmSeconds > 0) await running.warm(warmSeconds)
    for (const shape of shapes) {
      context.show(`${place}: ${shape.name}`)
      measured.set(shape.name, await running.send(shape, context.seconds))
    }
    if (running.pull !== undefined) {
      context.show(`${place}: reading back`)
      measured.set(PULL, await running.pull())
    }
    return measured
  } finally {
    await running.stop()
  }
}

/** The ratios of the first system to another one. In all of them higher is better. */
export function ratiosOf(rounds: Rounds, ours: string, other: string): Map<string, number> {
  const ratios = new Map<string, number>()
  for (const { shape, figure: metric, inverse } of COMPARED_METRICS) {
    const [a, b] = [rounds.get(ours)?.get(shape) ?? [], rounds.get(other)?.get(shape) ?? []]
    const ratiosOfRounds = a.flatMap((figures, round) => {
      const [own, theirs] = [figures[metric], b[round]?.[metric]]
      if (own === undefined || theirs === undefined) return []
      return [inverse ? theirs / own : own / theirs]
    })
    if (ratiosOfRounds.length === 0) continue
    const what = inverse ? `${metric}, ${other} / ${ours}` : `${metric}, ${ours} / ${other}`
    ratios.set(`${shape}: ${what}`, median(ratiosOfRounds))
  }
  return ratios
}
