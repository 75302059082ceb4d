/**
 * The cost of the continuous backup: broker groups without and with it, in turn. The bucket is on
 * loopback, so the leader does all of its work but TLS.
 *
 * `history=true` also packs the topic, and with `md5=true` the bucket confirms no CRC-32.
 */
import type { Cluster } from '../../../test/harness/cluster.ts'
import { type Bucket, withBucket } from '../../load/bucket.ts'
import {
  backupLagBytes,
  HISTORY_ATTRIBUTE,
  historyTemplates,
  untilBackedUp,
  untilIdle,
} from '../../load/history-load.ts'
import { processorUs } from '../../load/processor-time.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { createTopics } from '../../load/topics.ts'
import type { Context, Scenario } from '../scenario.ts'
import { CONNECTIONS, closedResults, measureClosed, QUEUES } from './measure-send.ts'
import { comparePairs, WINDOW } from './pairs.ts'

const GROUP = { nodes: 3, settings: {}, queues: QUEUES } as const
const TOPIC = 'Orders'
/** With the default, most of a short round would be uploaded after its end. */
const INTERVAL_MS = 250

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 without and with a continuous backup, in pairs (--rounds)',
  parameters: { history: 'false', md5: 'false' },
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: (context) =>
    withBucket({ needsMd5: context.parameters.md5 === 'true' }, (bucket) => {
      const settings = { ...bucket.access.settings, backupIntervalMs: String(INTERVAL_MS) }
      return withBrokers(GROUP, (without) =>
        withBrokers({ ...GROUP, ...bucket.access, settings }, async (backedUp) => {
          const hasHistory = context.parameters.history === 'true'
          const name = hasHistory ? 'backup and history' : 'backup'
          await comparePairs(context, {
            'no backup': await measurer(without, bucket, 'no backup', false, context),
            [name]: await measurer(backedUp, bucket, name, hasHistory, context),
          })
        }),
      )
    }),
}

async function measurer(
  cluster: Cluster,
  bucket: Bucket,
  group: string,
  hasHistory: boolean,
  context: Context,
): Promise<(pair: number) => Promise<number>> {
  const id = await cluster.leader()
  const address = cluster.addressOf(id)
  await createTopics(address, [TOPIC], QUEUES, hasHistory ? HISTORY_ATTRIBUTE : '')
  const to = { address, templates: historyTemplates([TOPIC], QUEUES), connections: CONNECTIONS }
  const nodesUs = () => cluster.ids.reduce((sum, one) => sum + processorUs(cluster.pidOf(one)), 0)
  const bucketUs = async () => (await bucket.counts()).processorUs
  return async (pair) => {
    const before = { nodesUs: nodesUs(), bucketUs: await bucketUs() }
    const result = await measureClosed(to, WINDOW, context)
    // An upload that fell behind would flatter the throughput.
    const lagBytes = await backupLagBytes(address)
    // The rest of the upload must not slow down the other broker group.
    await untilBackedUp(address)
    if (hasHistory) await untilIdle(cluster.pidOf(id), 0)
    const figures = {
      ...closedResults(result),
      nodesProcessorUs: (nodesUs() - before.nodesUs) / result.acknowledged,
      bucketProcessorUs: ((await bucketUs()) - before.bucketUs) / result.acknowledged,
      lagBytes,
    }
    if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
    return result.acknowledgedPerSecond
  }
}
