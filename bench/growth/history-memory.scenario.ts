/** The leader's memory while a history grows, and while a consumer group reads all of it. */
import { BROKER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { peakResidentBytes, residentBytes } from '../../test/load/process-memory.ts'
import { readBacklog } from '../flow/backlog.ts'
import { createConsumerGroups } from '../flow/consumer-group.ts'
import { type Bucket, withBucket } from '../load/bucket.ts'
import { deleteLogBelow, RETENTION_SETTINGS, writeHistory } from '../load/history-load.ts'
import { withBrokers } from '../resilience/group.ts'
import { BODY_BYTES, QUEUES } from '../scenario/measure-send.ts'
import { type Context, numberParameter, type Scenario } from '../suite/scenario.ts'

const TOPIC = 'History'
const DELAY_MS = 30
const LIMIT_MS = 3_600_000
const MIB = 2 ** 20
/** The limits of all buffers in docs/operate/history.md, and as much again for freed ones. */
const MAX_GROWTH_MIB = 2_048

export const scenario: Scenario = {
  title: 'memory while a history is written and read, by its size, one replica',
  parameters: { mib: '512,5120', readCacheMib: '64' },
  plots: [{ title: 'Memory', x: 'MiB of history', figures: ['peakReadBytes'], logX: true }],
  run: (context) =>
    withBucket({ delayMs: DELAY_MS }, (bucket) => {
      // By default it grows to an eighth of the host's memory, once a consumer group lags.
      const readCacheSizeBytes = String(numberParameter(context, 'readCacheMib') * MIB)
      const settings = { ...bucket.access.settings, ...RETENTION_SETTINGS, readCacheSizeBytes }
      const group = { nodes: 1, queues: 1, ...bucket.access, settings } as const
      return withBrokers(group, (cluster) => measure(cluster, bucket, context))
    }),
}

async function measure(cluster: Cluster, bucket: Bucket, context: Context): Promise<void> {
  const id = await cluster.leader()
  const [address, pid] = [cluster.addressOf(id), cluster.pidOf(id)]
  const startBytes = residentBytes(pid)
  let writtenMib = 0
  for (const mib of context.quick ? [1] : (context.parameters.mib ?? '').split(',').map(Number)) {
    const label = `${mib.toLocaleString('en-US')} MiB`
    const { ends, position } = await writeHistory(address, TOPIC, mib - writtenMib, (count) =>
      context.show(`${label}: ${count} messages`),
    )
    await deleteLogBelow(address, position)
    const peakWrittenBytes = peakResidentBytes(pid)
    context.show(`${label}: reading`)
    const queues = { topic: TOPIC, starts: ends.map(() => 0), consumers: QUEUES }
    const reader = { address, brokerName: BROKER_NAME, kind: 'pull', ...queues } as const
    const readers = [{ ...reader, group: `reader-${mib}` }]
    await createConsumerGroups(readers)
    const { messages, readShare } = await readBacklog({ readers, ends, limitMs: LIMIT_MS })
    writtenMib = (messages * BODY_BYTES) / MIB
    const { packPuts: packs } = await bucket.counts()
    const peakReadBytes = peakResidentBytes(pid)
    const figures = { messages, packs, readShare, startBytes, peakWrittenBytes, peakReadBytes }
    context.point({ group: 'history', at: mib, label, figures })
    const limitMib = MAX_GROWTH_MIB + numberParameter(context, 'readCacheMib')
    if (peakReadBytes - startBytes <= limitMib * MIB) continue
    context.missed([`${label}: at most ${limitMib} MiB more than at the start`])
  }
}
