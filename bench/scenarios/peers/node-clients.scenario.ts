/**
 * The CPU time that Node.js clients spend on a message of 1 KiB: `ringledger/messaging` and
 * Apache's gRPC client on one replica, and nats.js on one JetStream server, in turns.
 * Throughputs are not comparable, because that server syncs nothing before it acknowledges.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { createConsumerGroups } from '../../load/flow/consumer-group.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { metricText } from '../../reports/figures-table.ts'
import { table } from '../../reports/publish/figures.ts'
import { withSeparateSection } from '../../reports/publish/separate-sections.ts'
import { fillTemplate } from '../../reports/publish/template.ts'
import { type Machine, machine } from '../../reports/report.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { figuresOfChild, mediansOf } from './child-figures.ts'
import { startSingleNats } from './nats.ts'
import type { Job } from './node-clients/measure.ts'
import { nodeModules } from './programs.ts'

const PAGE = new URL('../../../docs/performance.md', import.meta.url)
const PROGRAM = new URL('./node-clients/measure.ts', import.meta.url)
const QUEUES = 4
const BODY_BYTES = 1024
const IN_FLIGHT = [256, 1] as const
const QUICK_MESSAGES = 600
/** With as many messages for each of `IN_FLIGHT` as take a few seconds. */
const CLIENTS = [
  { client: 'messaging', label: 'ringledger/messaging', messages: [150_000, 6_000] },
  { client: 'keyed', label: 'the same with 1,000 keys', messages: [150_000, 6_000] },
  { client: 'nats', label: 'nats.js 3.5.0', messages: [60_000, 6_000] },
  { client: 'apache', label: 'rocketmq-client-nodejs 1.0.8', messages: [9_000, 1_500] },
] as const
const GOALS_US: MetricsSnapshot = { sendProcessorUs: 12, consumeProcessorUs: 10 }
const TIMES = Object.keys(GOALS_US)

type Client = (typeof CLIENTS)[number]
/** By client, and in the order of `IN_FLIGHT`. */
type Results = ReadonlyMap<Client['client'], readonly MetricsSnapshot[]>

export const scenario: Scenario = {
  title: "CPU time of ringledger/messaging, nats.js and Apache's Node.js client (--rounds)",
  plots: [],
  parameters: { check: 'false', publish: 'false' },
  async run(context) {
    const { check, publish } = context.parameters
    if (publish === 'true' && (context.quick || Object.keys(context.settings).length > 0)) {
      throw new Error('--with publish=true cannot be used with --quick or --set')
    }
    const host = machine()
    const options = { nodes: 1, settings: context.settings, queues: QUEUES } as const
    const results = await withBrokers(options, (cluster) => measureAll(cluster, context))
    for (const [at, inFlight] of IN_FLIGHT.entries()) {
      for (const { client, label } of CLIENTS) {
        const figures = results.get(client)?.[at] ?? {}
        context.point({ group: `${inFlight} in flight`, at: inFlight, label, figures })
      }
    }
    if (publish === 'true') writeSection(results, host, context)
    if (check === 'true') context.missed(missedGoals(results))
  },
}

async function measureAll(cluster: Cluster, context: Context): Promise<Results> {
  const addresses = {
    messaging: cluster.nameServer,
    keyed: cluster.nameServer,
    nats: await startSingleNats(cluster.directory),
    apache: cluster.addressOf(await cluster.leader()),
  }
  const rounds = CLIENTS.map((): MetricsSnapshot[][] => [])
  for (let round = 1; round <= context.rounds; round++) {
    for (const [at, { client, label, messages }] of CLIENTS.entries()) {
      context.show(`${label}, round ${round} of ${context.rounds}`)
      const topic = `${client}${round}`
      const phases = IN_FLIGHT.map((inFlight, phase) => ({
        inFlight,
        messages: context.quick ? QUICK_MESSAGES : (messages[phase] as number),
        group: `${topic}-${inFlight}`,
      }))
      const target = { address: addresses[client], topic, modules: nodeModules('node-clients') }
      rounds[at]?.push(await measure(cluster, { ...target, client, bodyBytes: BODY_BYTES, phases }))
    }
  }
  return new Map(CLIENTS.map(({ client }, at) => [client, mediansOf(rounds[at] ?? [])]))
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

function writeSection(results: Results, host: Machine, { rounds }: Context): void {
  const head = IN_FLIGHT.flatMap((count) => [`send, ${count}`, `consume, ${count}`])
  const rows = CLIENTS.map(({ client, label }) => [
    label,
    ...(results.get(client) ?? []).flatMap((one) => TIMES.map((us) => metricText(us, one[us]))),
  ])
  const values = { ...host, rounds, load: host.load.toFixed(1) }
  const body = fillTemplate('node-clients', { ...values, table: table(['client', ...head], rows) })
  writeFileSync(PAGE, withSeparateSection(readFileSync(PAGE, 'utf8'), 'Node.js clients', body))
}
