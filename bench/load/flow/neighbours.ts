/** The end-to-end latency of a quiet tenant beside a heavy one, without and with a quota on that. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { CLUSTER_NAME, type Cluster } from '../../../test/harness/cluster.ts'
import { mqadminAt } from '../../../test/harness/mqadmin.ts'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { TOPIC } from '../resilience/group.ts'
import { writeBacklog } from './backlog.ts'
import { createConsumerGroups } from './consumer-group.ts'
import { measureFlow } from './flow.ts'
import type { NeighbourLoad } from './neighbour.worker.ts'

/** Those without a quota come last, because the disk stays busy after them. */
export const NEIGHBOURS = [
  'nothing',
  '256 senders with a quota',
  'a backlog reader with a quota',
  'a flood with a quota',
  'a backlog reader',
  '256 senders',
] as const
export type Neighbour = (typeof NEIGHBOURS)[number]
export type MeasureBeside = (neighbour: Neighbour, seconds: number) => Promise<MetricsSnapshot>

/** In messages per second. */
export const NEIGHBOUR_QUOTA = 2_000
const LIMITED = 'Limited'
const BACKLOG = { topic: 'Backlog', messages: 200_000, quickMessages: 2_000 }
const QUIET = { messagesPerSecond: 2_000, consumerGroups: 1, warmupSeconds: 1 }
/** On each of four connections. A flood exceeds what a quota delays, and resends what it rejects. */
const WINDOWS = { senders: 64, flood: 2_048 }

export async function prepareNeighbours(
  cluster: Cluster,
  quota: number,
  quick: boolean,
): Promise<MeasureBeside> {
  const address = cluster.addressOf(await cluster.leader())
  const broker = { address, brokerName: cluster.name }
  const messages = quick ? BACKLOG.quickMessages : BACKLOG.messages
  const ends = await writeBacklog(address, BACKLOG.topic, messages, 1)
  const place = { ...broker, topic: BACKLOG.topic, starts: ends.map(() => 0) }
  const readerOf = (group: string) =>
    ({ ...place, kind: 'pull', group, consumers: QUEUES }) as const
  await createConsumerGroups([readerOf('free'), readerOf(LIMITED)])
  const update = (command: string, ...words: string[]) =>
    mqadminAt(cluster, [command, '-c', CLUSTER_NAME, ...words])
  await update('updateTopic', '-t', LIMITED, '-a', `+quota.send.messages=${quota}`)
  await update('updateSubGroup', '-g', LIMITED, '--attributes', `+quota.receive.messages=${quota}`)
  return (neighbour, seconds) => {
    const loads: Record<Neighbour, NeighbourLoad | undefined> = {
      nothing: undefined,
      '256 senders with a quota': { seconds, address, topic: LIMITED, window: WINDOWS.senders },
      'a backlog reader with a quota': { seconds, ends, reader: readerOf(LIMITED) },
      'a flood with a quota': { seconds, address, topic: LIMITED, window: WINDOWS.flood },
      'a backlog reader': { seconds, ends, reader: readerOf('free') },
      '256 senders': { seconds, address, topic: TOPIC, window: WINDOWS.senders },
    }
    return measure(broker, loads[neighbour], seconds)
  }
}

async function measure(
  broker: Parameters<typeof measureFlow>[0],
  load: NeighbourLoad | undefined,
  seconds: number,
): Promise<MetricsSnapshot> {
  const entry = new URL('./neighbour.worker.ts', import.meta.url)
  const worker = load && new Worker(entry, { workerData: load })
  try {
    await (worker && once(worker, 'message'))
    const [{ p50Ms = 0, p99Ms = 0 }, [neighbourPerSecond]] = await Promise.all([
      measureFlow(broker, { ...QUIET, seconds }),
      worker ? once(worker, 'message') : [0],
    ])
    return { p50Ms, p99Ms, neighbourPerSecond }
  } finally {
    await worker?.terminate()
  }
}
