/** The end-to-end latency of a quiet tenant beside a heavy one, without and with a quota on that. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { CLUSTER_NAME, type Cluster } from '../../test/harness/cluster.ts'
import { mqadminAt } from '../../test/harness/mqadmin.ts'
import { writeBacklog } from '../flow/backlog.ts'
import { createConsumerGroups } from '../flow/consumer-group.ts'
import { measureFlow } from '../flow/flow.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { median, medians } from '../suite/median.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'
import { QUEUES } from './measure-send.ts'
import type { NeighbourLoad } from './neighbour.worker.ts'

const ALONE = 'alone'
const LIMITED = 'Limited'
const BACKLOG = { topic: 'Backlog', messages: 200_000, quickMessages: 2_000 }
const QUIET = { messagesPerSecond: 2_000, consumerGroups: 1, warmupSeconds: 1 }
/** On each of four connections. A flood exceeds what a quota delays, and resends what it rejects. */
const WINDOWS = { senders: 64, flood: 2_048 }

export const scenario: Scenario = {
  title:
    'a quiet tenant at 2,000 msg/s beside heavy senders or a backlog reader, with and without a quota',
  plots: [],
  parameters: { quota: '2000' },
  run: (context) =>
    withBrokers({ nodes: 3, settings: context.settings, queues: QUEUES }, async (cluster) => {
      const loads = await prepare(cluster, context)
      const rounds = new Map(
        Array.from(loads.keys(), (name): [string, MetricsSnapshot[]] => [name, []]),
      )
      await measure(cluster, undefined, context)
      for (let round = 1; round <= context.rounds; round++) {
        for (const [name, load] of round % 2 === 1 ? loads : [...loads].toReversed()) {
          context.show(`round ${round}: ${name}`)
          rounds.get(name)?.push(await measure(cluster, load, context))
        }
      }
      const alone = rounds.get(ALONE) ?? []
      for (const [at, [label, all]] of [...rounds].entries()) {
        context.point({ group: 'the quiet tenant', at, label, figures: medians(all) })
        const ratios = all.map(({ p99Ms = 0 }, round) => (alone[round]?.p99Ms ?? 0) / p99Ms)
        if (label !== ALONE) context.ratio(`p99, alone / beside ${label}`, median(ratios))
      }
    }),
}

async function prepare(
  cluster: Cluster,
  context: Context,
): Promise<Map<string, NeighbourLoad | undefined>> {
  const { seconds, quick } = context
  const quota = numberParameter(context, 'quota')
  const address = cluster.addressOf(await cluster.leader())
  const ends = await writeBacklog(
    address,
    BACKLOG.topic,
    quick ? BACKLOG.quickMessages : BACKLOG.messages,
    1,
  )
  const place = {
    address,
    brokerName: cluster.name,
    topic: BACKLOG.topic,
    starts: ends.map(() => 0),
  }
  const readerOf = (group: string) =>
    ({ ...place, kind: 'pull', group, consumers: QUEUES }) as const
  await createConsumerGroups([readerOf('free'), readerOf(LIMITED)])
  const update = (command: string, ...words: string[]) =>
    mqadminAt(cluster, [command, '-c', CLUSTER_NAME, ...words])
  await update('updateTopic', '-t', LIMITED, '-a', `+quota.send.messages=${quota}`)
  await update('updateSubGroup', '-g', LIMITED, '--attributes', `+quota.receive.messages=${quota}`)
  return new Map<string, NeighbourLoad | undefined>([
    [ALONE, undefined],
    ['256 senders with a quota', { seconds, address, topic: LIMITED, window: WINDOWS.senders }],
    ['a backlog reader with a quota', { seconds, ends, reader: readerOf(LIMITED) }],
    ['a flood with a quota', { seconds, address, topic: LIMITED, window: WINDOWS.flood }],
    ['a backlog reader', { seconds, ends, reader: readerOf('free') }],
    ['256 senders', { seconds, address, topic: TOPIC, window: WINDOWS.senders }],
  ])
}

async function measure(
  cluster: Cluster,
  load: NeighbourLoad | undefined,
  { seconds }: Context,
): Promise<MetricsSnapshot> {
  const broker = { address: cluster.addressOf(await cluster.leader()), brokerName: cluster.name }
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
