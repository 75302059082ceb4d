/**
 * What clients cost that speak gRPC and get no messages: the memory of the broker to which they are
 * connected, and the response times of another client's sends. They are consumers of 100 groups,
 * and each of them waits in a long poll, and says every ten seconds that it is there.
 *
 * `node bench/scenarios/campaigns/grpc-idle.ts [--clients 9900] [--seconds 15]`
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { BROKER_NAME, Cluster } from '../../../test/harness/cluster.ts'
import {
  consumerSettings,
  GrpcLoadClient,
  receiveRequest,
} from '../../../test/harness/grpc-load.ts'
import { createTopic } from '../../../test/harness/name-server.ts'
import { residentBytes } from '../../../test/load/process-memory.ts'
import { sendTemplates } from '../../load/resilience/send-connection.ts'
import { sendLoad } from '../../load/send-load.ts'

const TOPIC = 'Quiet'
const OTHER_TOPIC = 'Busy'
const QUEUES = 8
const GROUPS = 100
const OPENED_AT_ONCE = 100
const HEARTBEAT_MS = 10_000
const POLL_MS = 20_000
const RATE = 1_000
const MIB = 1_024 * 1_024
const NOTHING = Buffer.alloc(0)

/** Runs in a process of its own, until that is killed. */
async function idle(endpoint: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += OPENED_AT_ONCE) {
    const numbers = Array.from({ length: Math.min(OPENED_AT_ONCE, count - from) }, (_, at) => {
      return from + at
    })
    await Promise.all(
      numbers.map(async (number) => {
        const group = `idle-${number % GROUPS}`
        const client = await GrpcLoadClient.open(endpoint, `idle-${number}`)
        client.keep('Telemetry', consumerSettings(TOPIC, group))
        await client.call('Heartbeat', NOTHING)
        // Clients on machines of their own do not speak in step.
        const phase = Math.random()
        setTimeout(() => {
          setInterval(() => void client.call('Heartbeat', NOTHING), HEARTBEAT_MS)
        }, phase * HEARTBEAT_MS)
        const poll = (pollMs: number): void => {
          const request = receiveRequest(TOPIC, group, BROKER_NAME, Math.round(pollMs))
          void client.call('ReceiveMessage', request).then(() => poll(POLL_MS))
        }
        poll(phase * POLL_MS)
      }),
    )
  }
  process.stdout.write('connected\n')
}

async function measure(clients: number, seconds: number): Promise<void> {
  const cluster = await Cluster.start({ nodes: 1 })
  try {
    const [id = ''] = cluster.ids
    const address = cluster.addressOf(id)
    for (const topic of [TOPIC, OTHER_TOPIC]) {
      await createTopic(address, cluster.nameServer, topic, QUEUES)
    }
    const templates = sendTemplates(OTHER_TOPIC, 1_024, QUEUES)
    const memory = (): number => residentBytes(cluster.pidOf(id))
    const look = async (what: string): Promise<void> => {
      const load = { address, templates, connections: 4, rate: RATE, warmupSeconds: 3, seconds }
      const { latency } = await sendLoad(load)
      const bytes = memory()
      const times = `p50 ${latency.p50Ms.toFixed(2)} ms, p99 ${latency.p99Ms.toFixed(2)} ms`
      process.stdout.write(
        `${what}: ${Math.round(bytes / MIB)} MiB; ${times} at ${RATE} a second\n`,
      )
    }
    await look('nobody, first')
    await look('nobody')
    // The load itself makes the broker touch more of its log's memory.
    const before = memory()
    const args = [import.meta.filename, '--idle', address, '--clients', String(clients)]
    const others = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    await once(others.stdout, 'data')
    const more = (memory() - before) / MIB
    process.stdout.write(`more for ${clients} clients: ${Math.round(more)} MiB\n`)
    await look(`${clients} idle clients`)
    await look(`${clients} idle clients`)
    const later = (memory() - before) / MIB
    process.stdout.write(`more after that load: ${Math.round(later)} MiB\n`)
    others.kill('SIGKILL')
    await look('nobody again')
  } finally {
    await cluster.stop()
  }
}

const { values } = parseArgs({
  options: {
    // A broker takes 10,000 connections, and others need some.
    clients: { type: 'string', default: '9900' },
    seconds: { type: 'string', default: '15' },
    idle: { type: 'string' },
  },
})
if (values.idle !== undefined) await idle(values.idle, Number(values.clients))
else await measure(Number(values.clients), Number(values.seconds))
