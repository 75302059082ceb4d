/** The cost of a witness: three data replicas, and two with a witness, in turn. Linux only. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { residentBytes } from '../../../test/load/process-memory.ts'
import { processorUs } from '../../load/processor-time.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { Context, Scenario } from '../scenario.ts'
import { measureClosed, QUEUES, target } from './measure-send.ts'
import { comparePairs, WINDOW } from './pairs.ts'

const THIRD = 'n2'
const GROUP = { nodes: 3, settings: { preferredLeaderId: 'n0' }, queues: QUEUES } as const
const WITH_WITNESS = { ...GROUP, settings: { ...GROUP.settings, dLegerWitnesses: THIRD } }

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64, and the cost of a follower and a witness, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers(GROUP, (full) =>
      withBrokers(WITH_WITNESS, (witnessed) =>
        comparePairs(context, {
          follower: (pair) => measure(full, 'follower', pair, context),
          witness: (pair) => measure(witnessed, 'witness', pair, context),
        }),
      ),
    )
  },
}

async function measure(
  cluster: Cluster,
  role: 'follower' | 'witness',
  pair: number,
  context: Context,
): Promise<Record<string, number>> {
  await cluster.leads('n0')
  const pid = cluster.pidOf(THIRD)
  const beforeUs = processorUs(pid)
  const result = await measureClosed(target(cluster.addressOf('n0'), TOPIC), WINDOW, context)
  const { acknowledged, acknowledgedPerSecond } = result
  const thirdUs = (processorUs(pid) - beforeUs) / acknowledged
  const log = join(cluster.storeOf(THIRD), `${role === 'witness' ? role : 'dledger'}-${THIRD}`)
  const segments = readdirSync(join(log, 'data')).length
  const figures = { acknowledgedPerSecond, thirdUs, residentBytes: residentBytes(pid), segments }
  if (pair > 0) context.point({ group: role, at: pair, label: `${pair}`, figures })
  return { throughput: acknowledgedPerSecond, 'messages per CPU second of n2': 1e6 / thirdUs }
}
