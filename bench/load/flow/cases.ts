/**
 * The cases and charts of end-to-end latency and of catch-up reads, for one system or several.
 * Systems run in turn, each alone. A ratio is the median of the rounds' ratios.
 */

import { someOf } from '../../arguments.ts'
import { median, medians } from '../../reports/median.ts'
import {
  type FlowPeer,
  type RunningFlowPeer,
  SHAPES,
  warmSecondsOf,
} from '../../scenarios/peers/peer.ts'
import type { BacklogKind, Context, MetricsSnapshot, Plot } from '../../scenarios/scenario.ts'
import { catchUpLoad } from './catch-up.ts'
import type { FlowLoad } from './flow.ts'

interface Case {
  readonly name: string
  measure(running: RunningFlowPeer): Promise<MetricsSnapshot>
}

/** By case, the results of each system in each round. */
export type CaseResults = Map<string, Map<string, MetricsSnapshot[]>>

interface Shape extends Pick<FlowLoad, 'messagesPerSecond' | 'consumerGroups'> {
  readonly name: string
}

/** The throughput at which the default run reports end-to-end latency. */
export const HEADLINE_PER_SECOND = 5000
const FAN_OUT_PER_SECOND = 2000

const THROUGHPUTS: readonly Shape[] = [1000, HEADLINE_PER_SECOND, 10_000].map((perSecond) => ({
  name: `${perSecond.toLocaleString('en-US')} msg/s`,
  messagesPerSecond: perSecond,
  consumerGroups: 1,
}))
const FAN_OUTS: readonly Shape[] = [1, 4, 16].map((consumerGroups) => ({
  name: `${consumerGroups} consumer group${consumerGroups === 1 ? '' : 's'}`,
  messagesPerSecond: FAN_OUT_PER_SECOND,
  consumerGroups,
}))

/** `--with cases=`: messages per second, `x`, and consumer groups. */
const END_TO_END_SHAPES: ReadonlyMap<string, Shape> = new Map(
  [...THROUGHPUTS, ...FAN_OUTS].map((one) => [
    `${one.messagesPerSecond}x${one.consumerGroups}`,
    one,
  ]),
)
export const END_TO_END_PARAMETERS: Readonly<Record<string, string>> = {
  cases: [...END_TO_END_SHAPES.keys()].join(),
}

const backlogName = (backlog: BacklogKind): string => `${backlog} backlog`

export const END_TO_END_PLOTS: readonly Plot[] = [
  {
    title: 'Latency by throughput',
    x: 'End to end, from the scheduled send to the consumer. 1 KiB messages, three replicas.',
    figures: ['p50Ms', 'p99Ms', 'p999Ms'],
    bars: THROUGHPUTS.map(({ name }) => name),
  },
  {
    title: 'Fan-out',
    x: 'End-to-end latency at 2,000 msg/s. Each consumer group receives every message.',
    figures: ['p50Ms', 'p99Ms', 'p999Ms'],
    bars: FAN_OUTS.map(({ name }) => name),
  },
]

export const CATCH_UP_PLOTS: readonly Plot[] = [
  {
    title: 'Backlog reads',
    x: "End-to-end latency at 2,000 msg/s, alone and beside a backlog's first read.",
    figures: ['aloneP99Ms', 'besideP99Ms', 'backlogPerSecond', 'soloPerSecond'],
    bars: [backlogName('sparse'), backlogName('dense')],
  },
]

const HEADLINE_FLOWS = [THROUGHPUTS[1], FAN_OUTS[2]] as readonly Shape[]

export const HEADLINE_PLOTS: readonly Plot[] = [
  {
    title: 'End-to-end latency',
    x: 'From the scheduled send to the consumer. The 16 consumer groups each receive 2,000 msg/s.',
    figures: ['p50Ms', 'p99Ms'],
    bars: HEADLINE_FLOWS.map(({ name }) => name),
  },
  ...CATCH_UP_PLOTS,
]

export async function measureEndToEnd(peers: readonly FlowPeer[], context: Context): Promise<void> {
  const names = someOf('with cases', context.parameters.cases, [...END_TO_END_SHAPES.keys()])
  const shapes = names.map((name) => END_TO_END_SHAPES.get(name) as Shape)
  const results = await measureCases(peers, [flowCases(shapes, context)], context)
  reportRatios(results, ['p50Ms', 'p99Ms'], context)
}

export async function measureCatchUps(peers: readonly FlowPeer[], context: Context): Promise<void> {
  const results = await measureCases(peers, backlogRuns(context), context)
  for (const [name, bySystem] of results) {
    const [ours = []] = bySystem.values()
    const ratios = ours.map(({ aloneP99Ms = 0, besideP99Ms = 0 }) => aloneP99Ms / besideP99Ms)
    context.ratio(`${name}: live p99, alone / beside the readers`, median(ratios))
  }
  reportRatios(results, ['soloPerSecond', 'backlogPerSecond', 'besideP99Ms'], context)
}

/**
 * Each system starts once, because a JVM may need minutes to warm up. Latency comes first, because
 * the disk stays busy for a while after the sends at full speed.
 */
export async function measureHeadline(peers: readonly FlowPeer[], context: Context): Promise<void> {
  const cases = [...flowCases(HEADLINE_FLOWS, context), ...sendCases(SHAPES.toReversed(), context)]
  const results = await measureCases(peers, [cases.concat(...backlogRuns(context))], context)
  const throughputs = ['acknowledgedPerSecond', 'soloPerSecond', 'backlogPerSecond']
  reportRatios(results, [...throughputs, 'p50Ms', 'p99Ms', 'besideP99Ms'], context)
}

/** The first latency and the first throughput of {@link measureHeadline}. */
export async function measureLatencyAndSends(
  peers: readonly FlowPeer[],
  context: Context,
): Promise<void> {
  const cases = [
    ...flowCases(HEADLINE_FLOWS.slice(0, 1), context),
    ...sendCases(SHAPES.slice(0, 1), context),
  ]
  const results = await measureCases(peers, [cases], context)
  reportRatios(results, ['acknowledgedPerSecond', 'p50Ms', 'p99Ms'], context)
}

function flowCases(shapes: readonly Shape[], { quick, seconds, consumer }: Context): Case[] {
  const times = { warmupSeconds: quick ? 0.2 : 1, seconds }
  return shapes.map((shape) => ({
    name: shape.name,
    measure: (running) => running.flow({ ...shape, ...times }, consumer),
  }))
}

function sendCases(shapes: typeof SHAPES, { seconds }: Context): Case[] {
  return shapes.map((shape) => ({
    name: shape.name,
    measure: (running) => running.send(shape, seconds),
  }))
}

function backlogRuns(context: Context): Case[][] {
  return context.backlogs.map((backlog) => [
    {
      name: backlogName(backlog),
      measure: (running: RunningFlowPeer) => running.catchUp(catchUpLoad(backlog, context)),
    },
  ])
}

/** The cases of a run share one start of the system. An overloaded peer may fail one. */
async function measureCases(
  peers: readonly FlowPeer[],
  runs: readonly (readonly Case[])[],
  context: Context,
): Promise<CaseResults> {
  const results: CaseResults = new Map()
  const isComparison = peers.length > 1
  const turns = runs.flatMap((cases) => peers.map((peer) => ({ peer, cases })))
  for (let round = 1; round <= (isComparison ? context.rounds : 1); round++) {
    for (const { peer, cases } of turns) {
      const group = `round ${round}, ${peer.name}`
      context.show(`${group}: starting`)
      const running = await peer.start()
      const skipIfPeer =
        (step: string) =>
        (error: unknown): undefined => {
          if (peer === peers[0]) throw error
          process.stderr.write(`${group} failed in ${step}: ${String(error)}\n`)
        }
      try {
        if (isComparison) await warm(peer, running, context).catch(skipIfPeer('the warm-up'))
        for (const { name, measure } of cases) {
          context.show(`${group}: ${name}`)
          const figures = await measure(running).catch(skipIfPeer(name))
          if (figures === undefined) continue
          const bySystem = results.get(name) ?? new Map<string, MetricsSnapshot[]>()
          bySystem.set(peer.name, [...(bySystem.get(peer.name) ?? []), figures])
          results.set(name, bySystem)
          if (isComparison) context.point({ group, at: round, label: name, figures })
        }
      } finally {
        await running.stop()
      }
    }
  }
  for (const [group, bySystem] of results) {
    for (const [at, [label, rounds]] of [...bySystem].entries()) {
      context.point({ group, at, label, figures: medians(rounds) })
    }
  }
  return results
}

async function warm(peer: FlowPeer, running: RunningFlowPeer, context: Context): Promise<void> {
  const seconds = warmSecondsOf(peer, context)
  if (seconds === 0) return
  context.show(`${peer.name}: warming up for ${seconds} s`)
  await warmFor(running, seconds)
}

/** Warms up the paths of sends, batched reads and long polls. */
export async function warmFor(running: RunningFlowPeer, seconds: number): Promise<void> {
  await running.warm(seconds / 2)
  await running.pull?.()
  const load = { messagesPerSecond: FAN_OUT_PER_SECOND, consumerGroups: 4, warmupSeconds: 0 }
  await running.flow({ ...load, seconds: seconds / 2 }, 'pull')
}

/** Compares the first system with each other one. Latencies are inverted: higher is better. */
export function reportRatios(
  results: CaseResults,
  metrics: readonly string[],
  context: Pick<Context, 'ratio'>,
): void {
  for (const [name, bySystem] of results) {
    const [first, ...others] = bySystem
    if (first === undefined) continue
    for (const other of others) {
      for (const metric of metrics) {
        const [above, below] = metric.endsWith('Ms') ? [other, first] : [first, other]
        const ratios = above[1].map((round, at) => {
          return (round[metric] ?? Number.NaN) / (below[1][at]?.[metric] ?? Number.NaN)
        })
        if (ratios.some(Number.isNaN)) continue
        context.ratio(`${name}: ${metric}, ${above[0]} / ${below[0]}`, median(ratios))
      }
    }
  }
}
