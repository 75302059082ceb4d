/** Compares two things that are measured in turn, so that other work on the machine hits both. */
import type { Cluster } from '../../../test/harness/cluster.ts'
import { processorUs } from '../../load/processor-time.ts'
import { median } from '../../reports/median.ts'
import type { Context, MetricsSnapshot } from '../scenario.ts'
import { closedResults, measureClosed, type Target } from './measure-send.ts'

export const WINDOW = 64

/** A throughput, or several results by name, of which higher is better. */
type Measure = (pair: number) => Promise<number | MetricsSnapshot>

/** Reports the results of {@link pairRatios}. */
export async function comparePairs(
  context: Context,
  measures: Readonly<Record<string, Measure>>,
): Promise<void> {
  const [first, second] = Object.keys(measures)
  for (const [metric, ratio] of await pairRatios(context, measures)) {
    context.ratio(`${second} / ${first}, ${metric}`, ratio)
  }
}

/**
 * Measures both once a round, and gives the median of the ratios, the second by the first. Every
 * second round begins with the other one. Round 0 warms the brokers up and does not count.
 */
export async function pairRatios(
  context: Context,
  measures: Readonly<Record<string, Measure>>,
): Promise<Map<string, number>> {
  const [first, second] = Object.keys(measures)
  if (first === undefined || second === undefined) throw new Error('a pair has two measures')
  const ratios = new Map<string, number[]>()
  for (let pair = 0; pair <= context.rounds; pair++) {
    const results: Record<string, MetricsSnapshot> = {}
    for (const name of pair % 2 === 1 ? [first, second] : [second, first]) {
      context.show(`${name}, pair ${pair} of ${context.rounds}`)
      const result = (await measures[name]?.(pair)) ?? 0
      results[name] = typeof result === 'number' ? { median: result } : result
    }
    if (pair === 0) continue
    for (const [metric, value] of Object.entries(results[second] ?? {})) {
      ratios.set(metric, [...(ratios.get(metric) ?? []), value / (results[first]?.[metric] ?? 1)])
    }
  }
  return new Map([...ratios].map(([metric, all]) => [metric, median(all)]))
}

/** The throughput at 4 x 64, and what a message costs all replicas together. */
export async function measureRound(
  cluster: Cluster,
  to: Target,
  group: string,
  pair: number,
  context: Context,
): Promise<number> {
  const figures = await measureWithNodes(cluster, to, WINDOW, context)
  if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
  return figures.acknowledgedPerSecond ?? 0
}

/** A closed loop, with the CPU time that all replicas together take for a message. */
export async function measureWithNodes(
  cluster: Cluster,
  to: Target,
  window: number,
  context: Context,
): Promise<MetricsSnapshot> {
  const processor = () => cluster.ids.reduce((sum, id) => sum + processorUs(cluster.pidOf(id)), 0)
  const before = processor()
  const result = await measureClosed(to, window, context)
  return {
    ...closedResults(result),
    nodesProcessorUs: (processor() - before) / result.acknowledged,
  }
}
