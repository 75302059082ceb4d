/**
 * The stalled and slow consumers and the large producers of `client-memory.ts`. They have their own
 * thread, so that they do not delay the measurements of the quiet tenant.
 */
import { randomBytes } from 'node:crypto'
import { parentPort, workerData } from 'node:worker_threads'
import {
  type Pace,
  type PacedClient,
  PacedGrpcClient,
  PacedRemotingClient,
  stayIdle,
} from './paced-clients.ts'

export interface CrowdData {
  readonly addresses: readonly string[]
  readonly consumers: number
  readonly producers: number
  readonly seconds: number
  readonly groups: number
  readonly queues: number
  readonly bodyBytes: number
}

export interface CrowdResult {
  stored: number
  rejected: number
  slowResponses: number
  /** A description of each client that was disconnected although it had not stalled. */
  disconnected: string[]
}

const RETRY_MS = 1_000
const HEARTBEAT_MS = 30_000
const CLIENTS_AT_ONCE = 20
const START_EVERY_MS = 100

const { addresses, consumers, producers, seconds, groups, queues, bodyBytes }: CrowdData =
  workerData
const body = randomBytes(bodyBytes)
const result: CrowdResult = { stored: 0, rejected: 0, slowResponses: 0, disconnected: [] }

/** The periods have no common factor, so every combination occurs. */
function open(number: number, pace: Pace): PacedClient {
  const address = addresses[number % addresses.length] as string
  const Client = number % 2 === 0 ? PacedRemotingClient : PacedGrpcClient
  const isTls = number % 7 === 0
  const onDisconnect = (port: number | undefined, readBytes: number): void => {
    if (pace === 'stalled') return
    const name = `${pace} ${Client.name}${isTls ? ' with TLS' : ''} from port ${port} to ${address}`
    result.disconnected.push(`${name}, after reading ${readBytes} bytes`)
  }
  return new Client({ address, pace, isTls, onDisconnect })
}

async function consume(client: PacedClient, number: number, queueId: number): Promise<void> {
  const topic = number % 5 === 0 ? 'Medium' : 'Large'
  while (!client.isClosed) {
    if (await client.receive(topic, queueId, `crowd-${number % groups}`)) result.slowResponses++
    else await stayIdle(RETRY_MS)
  }
}

/** Stores one message, and repeats a rejected send until the time is up. */
async function produce(client: PacedClient, number: number): Promise<void> {
  while (!(await client.send('Large', number % queues, body))) {
    result.rejected++
    if (client.isClosed || performance.now() >= endMs) return
    await stayIdle(RETRY_MS)
  }
  result.stored++
}

async function connectAll(count: number, paceOf: (number: number) => Pace): Promise<PacedClient[]> {
  const clients: PacedClient[] = []
  const connectSome = async (): Promise<void> => {
    while (clients.length < count) {
      const client = open(clients.length, paceOf(clients.length))
      clients.push(client)
      await client.greet()
      setInterval(() => void client.greet(), HEARTBEAT_MS)
    }
  }
  await Promise.all(Array.from({ length: CLIENTS_AT_ONCE }, connectSome))
  return clients
}

const consuming = await connectAll(consumers, (number) => (number % 4 < 2 ? 'stalled' : 'slow'))
const producing = await connectAll(producers, () => 'fast')
parentPort?.postMessage('connected')
const endMs = performance.now() + seconds * 1_000
for (const [number, client] of consuming.entries()) {
  for (let queueId = 0; queueId < queues; queueId++) void consume(client, number, queueId)
  if (number % CLIENTS_AT_ONCE === 0) await stayIdle(START_EVERY_MS)
}
await Promise.all(producing.map(produce))
await stayIdle(Math.max(0, endMs - performance.now()))
parentPort?.postMessage(result)
