/**
 * What the group address costs, against the leader's own address in turn: where the replicas share
 * its port as in the quick start, and where a follower forwards every byte. A latency is reported
 * as its inverse, so that a ratio above 1 is better for every result.
 */
import type { Cluster } from '../../../test/harness/cluster.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { measureClosed, measureRate, QUEUES, target } from './measure-send.ts'
import { comparePairs } from './pairs.ts'

const GROUP = { nodes: 3, settings: {}, queues: QUEUES } as const
const WINDOW = 64
const RATE = 2_000

export const scenario: Scenario = {
  title: "the group address against the leader's own address, in pairs (--rounds)",
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers({ ...GROUP, groupAddress: 'shared' }, (cluster) =>
      compare(cluster, 'shared port', cluster.groupAddress, context),
    )
    await withBrokers({ ...GROUP, groupAddress: 'balanced' }, async (cluster) => {
      const leader = await cluster.leader()
      const follower = cluster.ids.find((id) => id !== leader) ?? leader
      await compare(cluster, 'follower', `127.0.0.1:${cluster.groupPortOf(follower)}`, context)
    })
  },
}

async function compare(
  cluster: Cluster,
  name: string,
  address: string,
  context: Context,
): Promise<void> {
  const own = cluster.addressOf(await cluster.leader())
  await comparePairs(context, {
    leader: (pair) => measure(own, `leader, beside ${name}`, pair, context),
    [name]: (pair) => measure(address, name, pair, context),
  })
}

async function measure(
  address: string,
  group: string,
  pair: number,
  context: Context,
): Promise<MetricsSnapshot> {
  const to = target(address, TOPIC)
  const { acknowledgedPerSecond } = await measureClosed(to, WINDOW, context)
  const { p50Ms, p99Ms } = (await measureRate(to, RATE, context)).latency
  const figures = { acknowledgedPerSecond, p50Ms, p99Ms }
  if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
  return { throughput: acknowledgedPerSecond, 'inverse of p50 latency': 1 / p50Ms }
}
