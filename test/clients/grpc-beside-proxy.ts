/**
 * What the brokers' own gRPC costs beside RocketMQ's proxy in front of the same group: sends per
 * second, messages received and acknowledged per second, and CPU time per message, of proxy and
 * brokers together. Both get the same load, one after the other, after they are warm.
 *
 * `node test/clients/grpc-beside-proxy.ts [--seconds 10] [--warm 60] [--messages 60000] [--only
 * sends|receives]`
 */
import { parseArgs } from 'node:util'
import { processorUs } from '../../bench/load/processor-time.ts'
import { BROKER_NAME, Cluster } from '../harness/cluster.ts'
import {
  ackRequest,
  consumerSettings,
  GrpcLoadClient,
  messagesIn,
  producerSettings,
  receiveRequest,
  sendRequest,
} from '../harness/grpc-load.ts'
import { createTopic } from '../harness/name-server.ts'
import { RocketMqProxy } from '../harness/proxy.ts'

const TOPIC = 'Beside'
const QUEUES = 8
const CONNECTIONS = 4
/** Enough for both to be as busy as they can be: a group responds after a sync. */
const UNANSWERED = 256
const CONSUMERS = 64
const BODY = Buffer.alloc(1_024, 'x')
const RESPONSE_BYTES = 64 * 1_024
const EMPTY_POLL_MS = 1_000
/** Messages that are there at once, and more, so that nobody waits for the last one. */
const PORTION = 20_000
const REST = 480
const BROKERS_WARM_SECONDS = 5
const PROXY_JVM = ['-Xms1g', '-Xmx1g']

interface MetricsSnapshot {
  readonly perSecond: number
  readonly processorUs: number
}

interface Way {
  readonly name: string
  readonly endpoint: string
  readonly pids: readonly number[]
}

function costOf({ pids }: Way): number {
  return pids.reduce((sum, pid) => sum + processorUs(pid), 0)
}

function say(way: Way, what: string, { perSecond, processorUs }: MetricsSnapshot): void {
  const cost = `${processorUs.toFixed(1)} µs of processor each`
  process.stdout.write(`${way.name}: ${Math.round(perSecond)} ${what} a second, ${cost}\n`)
}

/** Sends for so long, each response starting the next message. */
async function send(way: Way, seconds: number): Promise<MetricsSnapshot> {
  const clients = await Promise.all(
    Array.from({ length: CONNECTIONS }, async (_, at) => {
      const client = await GrpcLoadClient.open(way.endpoint, `sender-${at}`)
      client.keep('Telemetry', producerSettings(TOPIC))
      return client
    }),
  )
  const [startMs, startUs] = [performance.now(), costOf(way)]
  const endMs = startMs + seconds * 1_000
  const shouldContinue = (): boolean => performance.now() < endMs
  const counts = await Promise.all(
    clients.flatMap((client, number) =>
      Array.from({ length: UNANSWERED }, (_, lane) => {
        const message = sendRequest(TOPIC, `${number}-${lane}-${startMs}`, BODY)
        return client.repeat('SendMessage', message, shouldContinue)
      }),
    ),
  )
  const sent = counts.reduce((sum, count) => sum + count, 0)
  const metrics = {
    perSecond: (1_000 * sent) / (performance.now() - startMs),
    processorUs: (costOf(way) - startUs) / sent,
  }
  for (const client of clients) client.close()
  return metrics
}

/** The consumers of a group, which has its place in the topic from now on. */
async function join(way: Way, group: string): Promise<GrpcLoadClient[]> {
  return await Promise.all(
    Array.from({ length: CONSUMERS }, async (_, at) => {
      const client = await GrpcLoadClient.open(way.endpoint, `${group}-${at}`)
      client.keep('Telemetry', consumerSettings(TOPIC, group))
      await client.call('Heartbeat', Buffer.alloc(0))
      await client.call('ReceiveMessage', receiveRequest(TOPIC, group, BROKER_NAME, 1_000))
      return client
    }),
  )
}

interface Consumed {
  readonly ms: number
  readonly processorUs: number
}

/** Receives and acknowledges so many messages. */
async function consume(
  way: Way,
  group: string,
  clients: readonly GrpcLoadClient[],
  wanted: number,
): Promise<Consumed> {
  const [startMs, startUs] = [performance.now(), costOf(way)]
  const request = receiveRequest(TOPIC, group, BROKER_NAME, EMPTY_POLL_MS)
  let done = 0
  let consumed: Consumed | undefined
  await Promise.all(
    clients.map(async (client) => {
      const buffer = Buffer.allocUnsafeSlow(RESPONSE_BYTES)
      while (consumed === undefined) {
        const messages = messagesIn(await client.call('ReceiveMessage', request, buffer))
        if (messages.length === 0) continue
        await client.call('AckMessage', ackRequest(TOPIC, group, messages), buffer)
        done += messages.length
        if (done < wanted) continue
        // Others may wait in vain for a while, which is no part of it.
        consumed ??= { ms: performance.now() - startMs, processorUs: costOf(way) - startUs }
      }
    }),
  )
  return consumed as Consumed
}

/** In portions that the brokers have in memory, as for consumers that keep up. */
async function receive(way: Way, broker: Way, messages: number): Promise<MetricsSnapshot> {
  const group = `group-${way.name}`
  const clients = await join(way, group)
  const portions = Math.ceil(messages / PORTION)
  const all: Consumed[] = []
  for (let portion = 0; portion < 2 * portions; portion++) {
    await fill(broker, PORTION + REST)
    all.push(await consume(way, group, clients, PORTION))
  }
  for (const client of clients) client.close()
  const measured = all.slice(portions)
  const sum = (value: (one: Consumed) => number): number => {
    return measured.reduce((total, one) => total + value(one), 0)
  }
  const count = portions * PORTION
  return {
    perSecond: (1_000 * count) / sum(({ ms }) => ms),
    processorUs: sum(({ processorUs }) => processorUs) / count,
  }
}

function compare(what: string, their: MetricsSnapshot, our: MetricsSnapshot): void {
  const [rate, cost] = [our.perSecond / their.perSecond, their.processorUs / our.processorUs]
  process.stdout.write(
    `${what}: ${rate.toFixed(1)} times the rate, 1/${cost.toFixed(1)} of the processor time\n`,
  )
}

interface Options {
  readonly seconds: number
  readonly warmSeconds: number
  readonly messages: number
  readonly only: string | undefined
}

async function measure({ seconds, warmSeconds, messages, only }: Options): Promise<void> {
  const cluster = await Cluster.start({ nodes: 3 })
  let proxy: RocketMqProxy | undefined
  try {
    const leader = cluster.addressOf(await cluster.leader())
    await createTopic(leader, cluster.nameServer, TOPIC, QUEUES, '+message.type=NORMAL')
    proxy = await RocketMqProxy.start(cluster, PROXY_JVM)
    const brokers = cluster.ids.map((id) => cluster.pidOf(id))
    const theirs = { name: 'proxy', endpoint: proxy.endpoint, pids: [proxy.pid, ...brokers] }
    const ours = { name: 'brokers', endpoint: leader, pids: brokers }
    const both = async (
      what: string,
      run: (way: Way) => Promise<MetricsSnapshot>,
    ): Promise<void> => {
      const metrics: MetricsSnapshot[] = []
      for (const way of [theirs, ours]) {
        metrics.push(await run(way))
        say(way, what, metrics.at(-1) as MetricsSnapshot)
      }
      compare(what, ...(metrics as [MetricsSnapshot, MetricsSnapshot]))
    }
    if (only !== 'receives') {
      await both('messages sent', async (way) => {
        await send(way, way === theirs ? warmSeconds : BROKERS_WARM_SECONDS)
        return await send(way, seconds)
      })
    }
    if (only !== 'sends') {
      await both('messages received and acknowledged', (way) => receive(way, ours, messages))
    }
  } finally {
    await proxy?.end()
    await cluster.stop()
  }
}

async function fill(way: Way, messages: number): Promise<void> {
  const client = await GrpcLoadClient.open(way.endpoint, 'filler')
  const each = Math.ceil(messages / UNANSWERED)
  await Promise.all(
    Array.from({ length: UNANSWERED }, async (_, lane) => {
      for (let at = 0; at < each; at++) {
        await client.call('SendMessage', sendRequest(TOPIC, `fill-${lane}-${at}`, BODY))
      }
    }),
  )
  client.close()
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    warm: { type: 'string', default: '60' },
    messages: { type: 'string', default: '60000' },
    only: { type: 'string' },
  },
})
await measure({
  seconds: Number(values.seconds),
  warmSeconds: Number(values.warm),
  messages: Number(values.messages),
  only: values.only,
})
