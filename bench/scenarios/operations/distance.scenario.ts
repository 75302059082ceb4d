/**
 * Latency and throughput when the replicas are far apart. Each round-trip time gets a new broker
 * group, because a TCP connection remembers its shortest round trip.
 */
import { addressOf, Lab, noLab } from '../../../test/gray/lab.ts'
import { measureLatencies } from '../../../test/gray/latencies.ts'
import { median } from '../../reports/median.ts'
import { measureClosed, QUEUES, target } from '../cluster/measure-send.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'

const POPS_PER_CONSUMER = 50
/** Messages in flight on each of four connections. */
const WINDOWS = { narrow: 64, wide: 1024 }
export const ROUND_TRIPS_MS: readonly number[] = [2, 30, 60]

type Effort = Pick<Context, 'quick' | 'seconds' | 'settings'>

export const scenario: Scenario = {
  title: 'latency of sends and pops, and throughput, by the round-trip time between replicas',
  plots: [],
  parameters: { roundTripsMs: ROUND_TRIPS_MS.join() },
  run: async (context) => {
    const { roundTripsMs = '' } = context.parameters
    const times = roundTripsMs.split(',').map(Number)
    if (!times.every((timeMs) => timeMs > 0 && Number.isFinite(timeMs))) {
      throw new Error(`--with roundTripsMs=${roundTripsMs}: it must list numbers above zero`)
    }
    for (const roundTripMs of times) {
      const label = `${roundTripMs} ms`
      context.show(label)
      const figures = await measureDistance(roundTripMs, context)
      context.point({ group: 'round trip', at: roundTripMs, label, figures })
    }
  },
}

export async function measureDistance(
  roundTripMs: number,
  context: Effort,
): Promise<MetricsSnapshot> {
  const problem = noLab()
  if (problem !== false) throw new Error(problem)
  const lab = await Lab.start({ links: { roundTripMs }, settings: context.settings })
  return await measure(lab, roundTripMs, context).finally(() => lab.stop())
}

async function measure(lab: Lab, roundTripMs: number, context: Effort): Promise<MetricsSnapshot> {
  await lab.createTopic('Latency', 1)
  await lab.createTopic('Throughput', QUEUES)
  const address = addressOf(await lab.leader())
  const term = lab.term()
  // Latency comes first, because the disk stays busy for a while after the sends.
  const { send, pop, ack } = await measureLatencies(address, 'Latency', {
    messages: context.quick ? 3 : POPS_PER_CONSUMER,
    paceMs: Math.ceil(roundTripMs / 8),
  })
  const rates: Record<string, number> = {}
  for (const [name, window] of Object.entries(WINDOWS)) {
    const result = await measureClosed(target(address, 'Throughput'), window, context)
    rates[`${name}PerSecond`] = result.acknowledgedPerSecond
    if (result.failures.size > 0) throw new Error(`sends failed: ${[...result.failures]}`)
  }
  if (lab.term() !== term) throw new Error(`there was an election:\n${lab.logs()}`)
  return { sendMs: median(send), popMs: median(pop), ackMs: median(ack), ...rates }
}
