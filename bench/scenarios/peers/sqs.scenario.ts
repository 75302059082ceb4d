/**
 * The SQS gateway beside ElasticMQ, which keeps its messages in the memory of one process. The
 * load generator posts JSON itself, because an SDK would cost more CPU time than either server.
 * The batch sizes share the time of `--warm`.
 */
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { OwnProcess } from '../../../test/harness/line-process.ts'
import { addBrokerGroup } from '../../../test/harness/more-groups.ts'
import { startGateway } from '../../../test/harness/sqs-gateway.ts'
import { missingTools } from '../../../test/support/external-tools.ts'
import { freePorts } from '../../../test/support/ports.ts'
import { processorUs } from '../../load/processor-time.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { median, medians } from '../../reports/median.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { elasticMqClassPath } from './programs.ts'

export const CLIENTS = 32
const BODY = 'x'.repeat(1_024)
export const BATCHES = [1, 10] as const
const WAKE_UPS = 31
/** Long enough for a receive to be waiting. */
const SETTLE_MS = 60
export const WAKE_UP_GROUP = 'from a send to a waiting receive'

export interface Server {
  readonly endpoint: string
  readonly process: OwnProcess
}

interface Reply {
  readonly QueueUrl?: string
  readonly Messages?: readonly { readonly ReceiptHandle: string }[]
  readonly Failed?: readonly unknown[]
}

const agent = new Agent({ keepAlive: true })
let queues = 0

export const scenario: Scenario = {
  title: 'the SQS gateway before three replicas, beside ElasticMQ in memory, in turn (--rounds)',
  plots: [],
  async run(context) {
    const hasPeer = !context.quick && missingTools('java', 'mvn') === false
    await withBrokers({ nodes: 3, settings: context.settings, queues: 1 }, (cluster) =>
      measureAll(cluster, hasPeer, context),
    )
  },
}

async function measureAll(cluster: Cluster, hasPeer: boolean, context: Context): Promise<void> {
  const servers = Object.entries<Server>({
    RingLedger: await startGateway(cluster),
    ...(hasPeer && { ElasticMQ: await startElasticMq(cluster.directory) }),
  })
  for (const batch of BATCHES) await compare(servers, batch, context)
  const wakeUp = async (label: string, server: Server, at: number): Promise<void> => {
    const p50Ms = await wakeUpMs(server, context.quick)
    context.point({ group: WAKE_UP_GROUP, at, label, figures: { p50Ms } })
  }
  for (const [at, [name, server]] of servers.entries()) await wakeUp(name, server, at)
  await addBrokerGroup(cluster, 'Second')
  await wakeUp('RingLedger, two broker groups', await startGateway(cluster), servers.length)
  agent.destroy()
}

export function batchGroup(batch: number): string {
  return `sent, received and deleted in batches of ${batch}`
}

async function compare(
  servers: readonly (readonly [string, Server])[],
  batch: number,
  context: Context,
): Promise<void> {
  const rounds = servers.map((): MetricsSnapshot[] => [])
  const warmSeconds = context.warmSeconds / BATCHES.length
  // Round 0 warms the processes up.
  for (let round = context.quick ? 1 : 0; round <= context.rounds; round++) {
    for (const [at, [name, server]] of servers.entries()) {
      context.show(`${name}, batches of ${batch}, round ${round} of ${context.rounds}`)
      const isWarmUp = round === 0
      const seconds = isWarmUp ? Math.max(context.seconds, warmSeconds) : context.seconds
      const figures = await measureBatches(server, batch, seconds)
      if (!isWarmUp) rounds[at]?.push(figures)
    }
  }
  const group = batchGroup(batch)
  for (const [at, [label]] of servers.entries()) {
    context.point({ group, at, label, figures: medians(rounds[at] ?? []) })
  }
}

/** The CPU time is that of the gateway without the brokers, or of all of ElasticMQ. */
export async function measureBatches(
  server: Server,
  batch: number,
  seconds: number,
): Promise<MetricsSnapshot> {
  const { QueueUrl } = await call(server, 'CreateQueue', { QueueName: `load-${queues++}` })
  const sends = Array.from({ length: batch }, (_, at) => ({ Id: `${at}`, MessageBody: BODY }))
  const receive = { QueueUrl, MaxNumberOfMessages: batch, WaitTimeSeconds: 1 }
  const [startMs, startUs] = [performance.now(), processorUs(server.process.pid ?? 0)]
  let deleted = 0
  const work = async (): Promise<void> => {
    while (performance.now() < startMs + 1_000 * seconds) {
      await call(server, 'SendMessageBatch', { QueueUrl, Entries: sends })
      const { Messages = [] } = await call(server, 'ReceiveMessage', receive)
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }))
      if (Entries.length > 0) await call(server, 'DeleteMessageBatch', { QueueUrl, Entries })
      deleted += Entries.length
    }
  }
  await Promise.all(Array.from({ length: CLIENTS }, work))
  return {
    messagesPerSecond: (1_000 * deleted) / (performance.now() - startMs),
    serverProcessorUs: (processorUs(server.process.pid ?? 0) - startUs) / deleted,
  }
}

export async function wakeUpMs(server: Server, quick: boolean): Promise<number> {
  const count = quick ? 1 : WAKE_UPS
  const { QueueUrl } = await call(server, 'CreateQueue', { QueueName: `wake-${queues++}` })
  const timesMs: number[] = []
  while (timesMs.length < count) {
    const receiving = call(server, 'ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20 })
    await delay(SETTLE_MS)
    const startMs = performance.now()
    const sending = call(server, 'SendMessage', { QueueUrl, MessageBody: BODY })
    const { Messages: [message] = [] } = await receiving
    timesMs.push(performance.now() - startMs)
    await sending
    await call(server, 'DeleteMessage', { QueueUrl, ReceiptHandle: message?.ReceiptHandle })
  }
  return median(timesMs)
}

/** @throws Error if the call, or an entry of it, fails */
function call({ endpoint }: Server, action: string, input: object): Promise<Reply> {
  const headers = {
    'content-type': 'application/x-amz-json-1.0',
    'x-amz-target': `AmazonSQS.${action}`,
  }
  return new Promise((resolve, reject) => {
    request(endpoint, { method: 'POST', headers, agent }, (response) => {
      const check = (reply: Reply): void => {
        if (response.statusCode === 200 && !reply.Failed?.length) resolve(reply)
        else reject(new Error(`${action}: ${JSON.stringify(reply)}`))
      }
      if (response.headers['content-length'] === '0') response.resume().on('end', () => check({}))
      else (json(response) as Promise<Reply>).then(check, reject)
    })
      .on('error', reject)
      .end(JSON.stringify(input))
  })
}

/** It ends with the processes of `directory`. */
export async function startElasticMq(directory: string): Promise<Server> {
  const [port] = await freePorts(1)
  const path = join(directory, 'elasticmq.conf')
  const lines = [
    'include classpath("application.conf")',
    `rest-sqs { bind-hostname = "127.0.0.1", bind-port = ${port} }`,
    `node-address { host = "127.0.0.1", port = ${port} }`,
    'rest-stats.enabled = false',
  ]
  writeFileSync(path, `${lines.join('\n')}\n`)
  const server = {
    endpoint: `http://127.0.0.1:${port}`,
    process: new OwnProcess({
      command: 'java',
      args: [`-Dconfig.file=${path}`, '-cp', elasticMqClassPath(), 'org.elasticmq.server.Main'],
      logPath: join(directory, 'elasticmq.log'),
    }),
  }
  await eventually(() => call(server, 'ListQueues', {}), { what: 'ElasticMQ serves' })
  return server
}
