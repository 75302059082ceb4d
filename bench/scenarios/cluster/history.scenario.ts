/**
 * One consumer group reads a new backlog from the local log, and another one reads it from the
 * bucket after retention has deleted it. Invariant: both reads are the first of their kind.
 */
import { BROKER_NAME, type Cluster } from '../../../test/harness/cluster.ts'
import { processorSeconds, residentBytes } from '../../../test/load/process-memory.ts'
import { type Bucket, withBucket } from '../../load/bucket.ts'
import { readBacklog } from '../../load/flow/backlog.ts'
import { createConsumerGroups } from '../../load/flow/consumer-group.ts'
import {
  deleteLogBelow,
  RETENTION_SETTINGS,
  untilIdle,
  writeHistory,
} from '../../load/history-load.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { median } from '../../reports/median.ts'
import { type Context, numberParameter, type Scenario } from '../scenario.ts'
import { QUEUES } from './measure-send.ts'

const INTERVAL_MS = 500
const LIMIT_MS = 120_000

export const scenario: Scenario = {
  title: 'a backlog read from the local log and from a bucket, one replica (--rounds, --consumer)',
  parameters: { mib: '512', delayMs: '30' },
  plots: [{ title: 'Throughput', x: 'pair', figures: ['readPerSecond'] }],
  run: (context) =>
    withBucket({ delayMs: numberParameter(context, 'delayMs') }, (bucket) => {
      const own = { ...RETENTION_SETTINGS, backupIntervalMs: String(INTERVAL_MS) }
      const settings = { ...bucket.access.settings, ...own, ...context.settings }
      return withBrokers({ nodes: 1, queues: 1, ...bucket.access, settings }, async (cluster) => {
        const ratios = []
        // Pair 0 warms the broker up.
        for (let pair = 0; pair <= context.rounds; pair++) {
          ratios.push(await measurePair(cluster, bucket, pair, context))
        }
        context.ratio('bucket / local log, median', median(ratios.slice(1)))
      })
    }),
}

async function measurePair(
  cluster: Cluster,
  bucket: Bucket,
  pair: number,
  context: Context,
): Promise<number> {
  const id = await cluster.leader()
  const [address, pid, topic] = [cluster.addressOf(id), cluster.pidOf(id), `History${pair}`]
  const mib = context.quick || pair === 0 ? 1 : numberParameter(context, 'mib')
  const { ends, position } = await writeHistory(address, topic, mib, (count) =>
    context.show(`pair ${pair} of ${context.rounds}, ${count} messages`),
  )
  const read = async (group: string): Promise<number> => {
    const queues = { topic, starts: ends.map(() => 0), consumers: QUEUES }
    const reader = { address, brokerName: BROKER_NAME, kind: context.consumer, ...queues }
    const readers = [{ ...reader, group: `${topic}-${group.replace(' ', '-')}` }]
    await createConsumerGroups(readers)
    await untilIdle(pid, INTERVAL_MS)
    const before = { ...(await bucket.counts()), seconds: processorSeconds(pid) }
    const { messages, seconds } = await readBacklog({ readers, ends, limitMs: LIMIT_MS })
    const counts = await bucket.counts()
    const figures = {
      readPerSecond: messages / seconds,
      messages,
      processorUs: ((processorSeconds(pid) - before.seconds) * 1e6) / messages,
      bucketProcessorUs: (counts.processorUs - before.processorUs) / messages,
      gets: counts.gets - before.gets,
      downloadedBytes: counts.readBytes - before.readBytes,
      residentBytes: residentBytes(pid),
    }
    const isFromBucket = figures.gets > 0
    if (isFromBucket !== (group === 'bucket')) throw new Error(`${group}: ${figures.gets} GETs`)
    if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
    return figures.readPerSecond
  }
  const local = await read('local log')
  await deleteLogBelow(address, position)
  return (await read('bucket')) / local
}
