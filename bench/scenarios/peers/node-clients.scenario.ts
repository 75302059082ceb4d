/**
 * The CPU time that Node.js clients spend on a message of 1 KiB: `ringledger/messaging` and
 * Apache's gRPC client on one replica, and nats.js on one JetStream server, in turns.
 * Throughputs are not comparable, because that server syncs nothing before it acknowledges.
 */
import type { Cluster } from '../../../test/harness/cluster.ts'
import { createConsumerGroups } from '../../load/flow/consumer-group.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { figuresOfChild, mediansOf } from './child-figures.ts'
import { startSingleNats } from './nats.ts'
import type { Job } from './node-clients/measure.ts'
import { nodeModules } from './programs.ts'

const PROGRAM = new URL('./node-clients/measure.ts', import.meta.url)
const QUEUES = 4
const BODY_BYTES = 1024
export const IN_FLIGHT = [256, 1] as const
const QUICK_MESSAGES = 600
/** With as many messages for each of `IN_FLIGHT` as take a few seconds. */
export const CLIENTS = [
  { client: 'messaging', label: 'ringledger/messaging', messages: [150_000, 6_000] },
  { client: 'keyed', label: 'the same with 1,000 keys', messages: [150_000, 6_000] },
  { client: 'nats', label: 'nats.js 3.5.0', messages: [60_000, 6_000] },
  { client: 'apache', label: 'rocketmq-client-nodejs 1.0.8', messages: [9_000, 1_500] },
] as const
const GOALS_US: MetricsSnapshot = { sendProcessorUs: 12, consumeProcessorUs: 10 }
const TIMES = Object.keys(GOALS_US)

type Client = (typeof CLIENTS)[number]
/** The results are in the order of `IN_FLIGHT`. */
export type MeasureClient = (client: Client) => Promise<MetricsSnapshot[]>
/** By client, and in the order of `IN_FLIGHT`. */
type Results = ReadonlyMap<Client['client'], readonly MetricsSnapshot[]>

export const scenario: Scenario = {
  title: "CPU time of ringledger/messaging, nats.js and Apache's Node.js client (--rounds)",
  plots: [],
  parameters: { check: 'false' },
  async run(context) {
    const options = { nodes: 1, settings: context.settings, queues: QUEUES } as const
    const results = await withBrokers(options, (cluster) => measureAll(cluster, context))
    for (const [at, inFlight] of IN_FLIGHT.entries()) {
      for (const { client, label } of CLIENTS) {
        const figures = results.get(client)?.[at] ?? {}
        context.point({ group: `${inFlight} in flight`, at: inFlight, label, figures })
      }
    }
    if (context.parameters.check === 'true') context.missed(missedGoals(results))
  },
}

async function measureAll(cluster: Cluster, context: Context): Promise<Results> {
  const measureClient = await prepareClients(cluster, context.quick)
  const rounds = CLIENTS.map((): MetricsSnapshot[][] => [])
  for (let round = 1; round <= context.rounds; round++) {
    for (const [at, client] of CLIENTS.entries()) {
      context.show(`${client.label}, round ${round} of ${context.rounds}`)
      rounds[at]?.push(await measureClient(client))
    }
  }
  return new Map(CLIENTS.map(({ client }, at) => [client, mediansOf(rounds[at] ?? [])]))
}

/** Starts a NATS server, which ends with the cluster. */
export async function prepareClients(cluster: Cluster, quick: boolean): Promise<MeasureClient> {
  const addresses = {
    messaging: cluster.nameServer,
    keyed: cluster.nameServer,
    nats: await startSingleNats(cluster.directory),
    apache: cluster.addressOf(await cluster.leader()),
  }
  let topics = 0
  return ({ client, messages }) => {
    const topic = `${client}${++topics}`
    const phases = IN_FLIGHT.map((inFlight, phase) => ({
      inFlight,
      messages: quick ? QUICK_MESSAGES : (messages[phase] as number),
      group: `${topic}-${inFlight}`,
    }))
    const target = { address: addresses[client], topic, modules: nodeModules('node-clients') }
    return measure(cluster, { ...target, client, bodyBytes: BODY_BYTES, phases })
  }
}

async function measure(cluster: Cluster, job: Job): Promise<MetricsSnapshot[]> {
  await cluster.createTopic(job.topic, QUEUES)
  const broker = { address: cluster.addressOf(await cluster.leader()), brokerName: cluster.name }
  const start = { kind: 'pop', topic: job.topic, starts: Array(QUEUES).fill(0) } as const
  await createConsumerGroups(
    job.phases.map(({ group }) => ({ ...broker, ...start, group, consumers: 1 })),
  )
  return await figuresOfChild(PROGRAM, job, cluster.directory)
}

/** With one in flight, the goal is nats.js. */
function missedGoals(results: Results): string[] {
  const goals = [GOALS_US, results.get('nats')?.[1]]
  return (['messaging', 'keyed'] as const).flatMap((client) =>
    IN_FLIGHT.flatMap((inFlight, at) =>
      TIMES.flatMap((name) => {
        const [us = Number.NaN, goalUs = Number.NaN] = [
          results.get(client)?.[at]?.[name],
          goals[at]?.[name],
        ]
        if (us <= goalUs) return []
        return `${client}, ${inFlight} in flight: ${name} is ${us.toFixed(1)}, the goal is ${goalUs.toFixed(1)}`
      }),
    ),
  )
}
