/**
 * The cost of authentication: broker groups without and with it, in turn. The load signs its
 * messages before it begins.
 */
import type { Credentials } from '@ringledger/protocol'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { Context, Scenario } from '../scenario.ts'
import { BODY_BYTES, QUEUES, target } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const CREDENTIALS = { accessKey: 'bench', secretKey: 'bench-secret' }
const GROUP = { nodes: 3, settings: {}, queues: QUEUES } as const

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 without and with signatures, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    await withBrokers(GROUP, (open) =>
      withBrokers({ ...GROUP, credentials: CREDENTIALS }, (signed) =>
        comparePairs(context, {
          open: (pair) => measure(open, undefined, pair, context),
          signed: (pair) => measure(signed, CREDENTIALS, pair, context),
        }),
      ),
    )
  },
}

async function measure(
  cluster: Cluster,
  credentials: Credentials | undefined,
  pair: number,
  context: Context,
): Promise<number> {
  const address = cluster.addressOf(await cluster.leader())
  const to = target(address, TOPIC, BODY_BYTES, credentials)
  const group = credentials === undefined ? 'open' : 'signed'
  return await measureRound(cluster, to, group, pair, context)
}
