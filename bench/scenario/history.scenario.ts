/**
 * One consumer group reads a new backlog from the local log, and another one reads it from the
 * bucket after retention has deleted it. Invariant: both reads are the first of their kind.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { RequestCode } from '@ringledger/protocol'
import { BROKER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { ask, runtimeInfo } from '../../test/harness/name-server.ts'
import { accepted } from '../../test/load/load.ts'
import { processorSeconds, residentBytes } from '../../test/load/process-memory.ts'
import { type BacklogResult, writeBacklog } from '../flow/backlog.ts'
import { createConsumerGroups } from '../flow/consumer-group.ts'
import { Bucket } from '../load/bucket.ts'
import { fill } from '../load/fill.ts'
import { HISTORY_ATTRIBUTE, historyTemplates, untilIdle } from '../load/history-load.ts'
import { endsOf, readable } from '../load/pull-load.ts'
import { createTopics } from '../load/topics.ts'
import { withBrokers } from '../resilience/group.ts'
import { median } from '../suite/median.ts'
import { type Context, numberParameter, type Scenario } from '../suite/scenario.ts'
import { BODY_BYTES, QUEUES } from './measure-send.ts'

const SEGMENT_BYTES = 32 * 2 ** 20
/** Retention keeps the newest segments. */
const FILLER_MESSAGES = (3 * SEGMENT_BYTES) / BODY_BYTES
const INTERVAL_MS = 500
const LIMIT_MS = 120_000
const SETTINGS = {
  mappedFileSizeCommitLog: String(SEGMENT_BYTES),
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  cleanResourceInterval: String(INTERVAL_MS),
  backupIntervalMs: String(INTERVAL_MS),
}

export const scenario: Scenario = {
  title: 'a backlog read from the local log and from a bucket, one replica (--rounds, --consumer)',
  parameters: { mib: '512', delayMs: '30' },
  plots: [{ title: 'Throughput', x: 'pair', figures: ['readPerSecond'] }],
  run: async (context) => {
    const bucket = new Bucket(numberParameter(context, 'delayMs'))
    // On the bucket's thread the readers would delay its responses.
    const worker = new Worker(new URL('../flow/backlog.worker.ts', import.meta.url))
    const run = async (cluster: Cluster): Promise<void> => {
      const ratios = []
      // Pair 0 warms the broker up.
      for (let pair = 0; pair <= context.rounds; pair++) {
        ratios.push(await measurePair({ cluster, bucket, worker }, pair, context))
      }
      context.ratio('bucket / local log, median', median(ratios.slice(1)))
    }
    await bucket
      .serve((group) => {
        const settings = { ...group.settings, ...SETTINGS, ...context.settings }
        return withBrokers({ ...group, settings }, run)
      })
      .finally(() => worker.terminate())
  },
}

async function measurePair(
  { cluster, bucket, worker }: { cluster: Cluster; bucket: Bucket; worker: Worker },
  pair: number,
  context: Context,
): Promise<number> {
  const id = await cluster.leader()
  const [address, pid, topic] = [cluster.addressOf(id), cluster.pidOf(id), `History${pair}`]
  const mib = context.quick || pair === 0 ? 1 : numberParameter(context, 'mib')
  await createTopics(address, [topic], QUEUES, HISTORY_ATTRIBUTE)
  const templates = historyTemplates([topic], QUEUES)
  const sent = await fill(address, templates, (mib * 2 ** 20) / BODY_BYTES, (count) =>
    context.show(`pair ${pair} of ${context.rounds}, ${count} messages`),
  )
  const source = { address, topic, queues: QUEUES, connections: 1 }
  await readable(source, sent)
  const ends = await endsOf(source)
  const logEnd = Number((await runtimeInfo(address)).commitLogMaxOffset)
  await writeBacklog(address, 'Later', FILLER_MESSAGES, 1)
  const read = async (group: string): Promise<number> => {
    const queues = { topic, starts: ends.map(() => 0), consumers: QUEUES }
    const reader = { address, brokerName: BROKER_NAME, kind: context.consumer, ...queues }
    const readers = [{ ...reader, group: `${topic}-${group.replace(' ', '-')}` }]
    await createConsumerGroups(readers)
    await untilIdle(pid, INTERVAL_MS)
    const before = { ...bucket.counts, seconds: processorSeconds(pid) }
    worker.postMessage({ readers, ends, limitMs: LIMIT_MS })
    const [{ messages, seconds }] = (await once(worker, 'message')) as [BacklogResult]
    const figures = {
      readPerSecond: messages / seconds,
      messages,
      processorUs: ((processorSeconds(pid) - before.seconds) * 1e6) / messages,
      gets: bucket.counts.gets - before.gets,
      downloadedBytes: bucket.counts.readBytes - before.readBytes,
      residentBytes: residentBytes(pid),
    }
    const isFromBucket = figures.gets > 0
    if (isFromBucket !== (group === 'bucket')) throw new Error(`${group}: ${figures.gets} GETs`)
    if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
    return figures.readPerSecond
  }
  const local = await read('local log')
  await deleteLogBelow(address, logEnd)
  return (await read('bucket')) / local
}

async function deleteLogBelow(address: string, position: number): Promise<void> {
  const retain = async (hours: number): Promise<void> => {
    const body = Buffer.from(`fileReservedTime=${hours}`)
    accepted(await ask(address, { code: RequestCode.UPDATE_BROKER_CONFIG, body }))
  }
  const isDeleted = async (): Promise<true | undefined> =>
    Number((await runtimeInfo(address)).commitLogMinOffset) >= position || undefined
  await retain(0)
  await eventually(isDeleted, { what: 'the deletion of the backlog', limitMs: LIMIT_MS })
  await retain(1)
}
