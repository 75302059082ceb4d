/**
 * End-to-end latency of a topic with a history, in three broker groups in turn: one whose bucket
 * hangs throughout while consumers wait for its history, one whose bucket responds, and one
 * without a bucket. Invariant: there is a result only if none of those consumers got a message.
 */
import { ResponseCode } from '@ringledger/protocol'
import { BROKER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { pullRequest } from '../../test/harness/pull-request.ts'
import { withClient } from '../../test/harness/queue-reads.ts'
import { measureFlow } from '../flow/flow.ts'
import { type Bucket, withBucket } from '../load/bucket.ts'
import {
  deleteLogBelow,
  HISTORY_ATTRIBUTE,
  RETENTION_SETTINGS,
  writeHistory,
} from '../load/history-load.ts'
import { processorUs } from '../load/processor-time.ts'
import { pause, withBrokers } from '../resilience/group.ts'
import { median } from '../suite/median.ts'
import { type Context, numberParameter, type Scenario } from '../suite/scenario.ts'
import { QUEUES } from './measure-send.ts'

const TOPIC = 'History'
const READERS = 64
const RETRY_MS = 1_000
const TIMEOUT_MS = 30_000
/** The last upload of one broker group falls into the warm-up of the next. */
const INTERVAL_MS = 1_000
const VARIANTS = ['no bucket', 'responding', 'hanging'] as const

export const scenario: Scenario = {
  title: 'end-to-end latency without a bucket, with one, and with one that hangs (--rounds)',
  parameters: { rate: '2000' },
  plots: [{ title: 'End-to-end latency', x: 'round', figures: ['p99Ms'] }],
  run: (context) =>
    withBrokers({ nodes: 3, queues: 1, settings: RETENTION_SETTINGS }, (without) =>
      withHistory(context, (responding) =>
        withHistory(context, async (hanging, bucket, ends) => {
          await bucket.hang()
          const address = hanging.addressOf(await hanging.leader())
          const clusters = [without, responding, hanging]
          await besideReaders(address, ends, () => compare(clusters, bucket, context))
        }),
      ),
    ),
}

/** Starts a broker group that has `TOPIC` only in its bucket. */
function withHistory(
  context: Context,
  run: (cluster: Cluster, bucket: Bucket, ends: readonly number[]) => Promise<void>,
): Promise<void> {
  return withBucket({}, (bucket) => {
    const own = { ...RETENTION_SETTINGS, backupIntervalMs: String(INTERVAL_MS) }
    const settings = { ...bucket.access.settings, ...own }
    return withBrokers({ nodes: 3, queues: 1, ...bucket.access, settings }, async (cluster) => {
      const address = cluster.addressOf(await cluster.leader())
      const show = (): void => context.show('writing a history')
      const { ends, position } = await writeHistory(address, TOPIC, 1, show)
      await deleteLogBelow(address, position)
      await run(cluster, bucket, ends)
    })
  })
}

/** Each reader is at another offset, so that they share no lookup. */
function besideReaders(
  address: string,
  ends: readonly number[],
  run: () => Promise<void>,
): Promise<void> {
  return withClient(address, async (client) => {
    let isOver = false
    const read = async (reader: number): Promise<void> => {
      const queueId = reader % QUEUES
      const queueOffset = Math.floor(((ends[queueId] ?? 0) * reader) / READERS)
      const place = { group: 'history', topic: TOPIC, queueId, queueOffset, maxMessages: 32 }
      for (; !isOver; await pause(RETRY_MS)) {
        const { code, remark } = await client.request(pullRequest(place), TIMEOUT_MS)
        if (code === ResponseCode.SERVICE_NOT_AVAILABLE) continue
        throw new Error(`a pull from a bucket that hangs has returned code ${code} ${remark}`)
      }
    }
    const readers = Array.from({ length: READERS }, (_, reader) => read(reader))
    await Promise.race([run(), ...readers]).finally(() => {
      isOver = true
    })
  })
}

/** The rounds take the broker groups in all orders. Round 0 warms them up. */
async function compare(clusters: Cluster[], bucket: Bucket, context: Context): Promise<void> {
  const messagesPerSecond = numberParameter(context, 'rate')
  const load = { messagesPerSecond, consumerGroups: 1, warmupSeconds: INTERVAL_MS / 1000 }
  const rounds: number[][] = []
  for (let round = 0; round <= context.rounds; round++) {
    const p99sMs: number[] = []
    for (let turn = 0; turn < VARIANTS.length; turn++) {
      const at = (round + turn * (1 + (round % 2))) % VARIANTS.length
      const [group, cluster] = [VARIANTS[at] as string, clusters[at] as Cluster]
      context.show(`${group}, round ${round} of ${context.rounds}`)
      const id = await cluster.leader()
      const beforeUs = processorUs(cluster.pidOf(id))
      const broker = { address: cluster.addressOf(id), brokerName: BROKER_NAME }
      const attributes = group === 'no bucket' ? '' : HISTORY_ATTRIBUTE
      const flow = await measureFlow(broker, { ...load, seconds: context.seconds, attributes })
      const leaderProcessorMs = (processorUs(cluster.pidOf(id)) - beforeUs) / 1000
      const { hanging: hangingRequests } = await bucket.counts()
      const figures = { ...flow, leaderProcessorMs, hangingRequests }
      if (round > 0) context.point({ group, at: round, label: `${round}`, figures })
      p99sMs[at] = flow.p99Ms as number
    }
    if (round > 0) rounds.push(p99sMs)
  }
  for (const at of [0, 1]) {
    const ratios = rounds.map((p99sMs) => (p99sMs[at] as number) / (p99sMs[2] as number))
    context.ratio(`p99, ${VARIANTS[at]} / hanging, median`, median(ratios))
  }
}
