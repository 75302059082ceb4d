/**
 * Measures three replicas that are sized for 2 GiB under stalled consumers, slow consumers and
 * producers of 4 MiB, while a quiet tenant sends and receives small messages. All use both
 * protocols, at the leader, at a follower, and at the other follower's group address.
 *
 *   node test/load/client-memory.ts [--consumers 2000] [--producers 500] [--seconds 45]
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { Worker } from 'node:worker_threads'
import { RemotingClient } from '@ringledger/network'
import { RequestCode } from '@ringledger/protocol'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import type { CrowdData, CrowdResult } from './crowd.worker.ts'
import { PacedGrpcClient, PacedRemotingClient, stayIdle } from './paced-clients.ts'
import { peakResidentBytes } from './process-memory.ts'

const MIB = 1024 * 1024
const MAX_RESIDENT_BYTES = 1_536 * MIB
const MAX_P99_MS = 1_000
const QUEUES = 4
const GROUPS = 101
const BODY_BYTES = 4 * MIB
const QUIET_PAUSE_MS = 100
const REQUEST_MS = 60_000
const PLACES = ['leader', 'follower', 'group address']
const PROTOCOLS = { remoting: PacedRemotingClient, gRPC: PacedGrpcClient }

export interface QuietResult {
  readonly name: string
  /** Sorted. Each includes the repetitions of a request that has failed. */
  readonly sendMs: number[]
  readonly receiveMs: number[]
  failures: number
  isDisconnected: boolean
}

export interface MemoryResult {
  readonly crowd: CrowdResult
  readonly quiet: readonly QuietResult[]
  /** In the order of `PLACES`. */
  readonly peakBytes: readonly number[]
  readonly hasSameLeader: boolean
  /** The greatest replication lag of the follower. A pull there waits for it. */
  readonly followerLagBytes: number
}

/** The replicas see this limit as they would in a container, and derive their sizes from it. */
export function sizedFor(limitMib: number, settings: Record<string, string> = {}): ClusterOptions {
  const limit = `data:text/javascript,process.constrainedMemory=()=>${limitMib * MIB}`
  return {
    nodes: 3,
    groupAddress: 'balanced',
    // The replicas share their CPUs and their disk with each other, and with all clients.
    settings: { electionTimeoutMs: '4000', ...settings },
    environment: () => ({ NODE_OPTIONS: `--import=${limit} --max-old-space-size=${limitMib / 2}` }),
  }
}

export async function crowdReplicas(
  cluster: Cluster,
  size: Pick<CrowdData, 'consumers' | 'producers' | 'seconds'>,
): Promise<MemoryResult> {
  const leader = await cluster.leader()
  const [follower = '', other = ''] = cluster.ids.filter((id) => id !== leader)
  const addresses = [leader, follower].map((id) => cluster.addressOf(id))
  addresses.push(`127.0.0.1:${cluster.groupPortOf(other)}`)
  await prepare(cluster.addressOf(leader))
  const workerData = { ...size, addresses, groups: GROUPS, queues: QUEUES, bodyBytes: BODY_BYTES }
  const worker = new Worker(new URL('./crowd.worker.ts', import.meta.url), { workerData })
  await once(worker, 'message')
  const end = new AbortController()
  const tenants = addresses.flatMap((address, place) =>
    Object.keys(PROTOCOLS).map((protocol) => runQuietly(address, place, protocol, end.signal)),
  )
  const lag = greatestLagBytes(cluster.addressOf(leader), follower, end.signal)
  try {
    const [crowd] = await once(worker, 'message').finally(() => end.abort())
    const quiet = await Promise.all(tenants)
    const peakBytes = [leader, follower, other].map((id) => peakResidentBytes(cluster.pidOf(id)))
    const hasSameLeader = (await cluster.leader()) === leader
    return { crowd, quiet, peakBytes, hasSameLeader, followerLagBytes: await lag }
  } finally {
    await worker.terminate()
  }
}

async function greatestLagBytes(leader: string, id: string, end: AbortSignal): Promise<number> {
  const admin = new RemotingClient({ connectTimeoutMs: REQUEST_MS })
  await admin.connect(leader)
  let lagBytes = 0
  for (; !end.aborted; await stayIdle(5 * QUIET_PAUSE_MS)) {
    const { code, body } = await admin.request({ code: RequestCode.GET_MEMBERS }, REQUEST_MS)
    const members = code === 0 ? JSON.parse(body.toString()).members : []
    lagBytes = Math.max(lagBytes, members.find((one) => one.id === id)?.behindBytes ?? 0)
  }
  await admin.close()
  return lagBytes
}

/** Creates topics and consumer groups, and a backlog. */
async function prepare(address: string): Promise<void> {
  const admin = new RemotingClient()
  await admin.connect(address)
  const ask = async (code: number, ext: Record<string, string>, content?: object) => {
    const body = Buffer.from(JSON.stringify(content) ?? '')
    const response = await admin.request({ code, ext, body }, REQUEST_MS)
    assert.equal(response.code, 0, response.remark)
  }
  const quiet = PLACES.flatMap((_, at) => Object.keys(PROTOCOLS).map((one) => `Quiet-${one}-${at}`))
  const queues = { readQueueNums: `${QUEUES}`, writeQueueNums: `${QUEUES}`, perm: '6' }
  for (const topic of ['Large', 'Medium', ...quiet]) {
    await ask(RequestCode.UPDATE_AND_CREATE_TOPIC, { topic, ...queues })
  }
  const groups = ['quiet', ...Array.from({ length: GROUPS }, (_, at) => `crowd-${at}`)]
  const create = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
  await Promise.all(groups.map((groupName) => ask(create, {}, { groupName })))
  await admin.close()
  const producer = new PacedRemotingClient({ address, pace: 'fast', isTls: false })
  const store = (topic: string, at: number, body: Buffer) =>
    eventually(async () => (await producer.send(topic, at % QUEUES, body)) || undefined, {
      what: `a message in ${topic}`,
    })
  const body = randomBytes(BODY_BYTES)
  for (let at = 0; at < 2 * QUEUES; at++) await store('Large', at, body)
  const medium = body.subarray(0, 32 * 1024)
  await Promise.all(Array.from({ length: 128 }, (_, at) => store('Medium', at, medium)))
  // The first consumer makes the leader start its reader thread.
  await producer.receive('Large', 0, 'quiet')
  producer.close()
}

async function runQuietly(address: string, place: number, protocol: string, end: AbortSignal) {
  const client = new PROTOCOLS[protocol]({ address, pace: 'fast', isTls: false })
  const topic = `Quiet-${protocol}-${place}`
  const body = randomBytes(1_024)
  const name = `${protocol} at the ${PLACES[place]}`
  const result: QuietResult = {
    name,
    sendMs: [],
    receiveMs: [],
    failures: 0,
    isDisconnected: false,
  }
  const measure = async (request: () => Promise<boolean>): Promise<number> => {
    const startMs = performance.now()
    while (!(await request()) && !client.isClosed && !end.aborted) {
      result.failures++
      await stayIdle(QUIET_PAUSE_MS)
    }
    return performance.now() - startMs
  }
  while (!end.aborted && !client.isClosed) {
    result.sendMs.push(await measure(() => client.send(topic, 0, body)))
    // The send may have been given up.
    if (end.aborted) break
    result.receiveMs.push(await measure(() => client.receive(topic, 0, 'quiet')))
    await stayIdle(QUIET_PAUSE_MS)
  }
  result.isDisconnected = client.isClosed
  client.close()
  for (const times of [result.sendMs, result.receiveMs]) times.sort((a, b) => a - b)
  return result
}

function percentileMs(sortedMs: readonly number[], ratio: number): number {
  return Math.round(sortedMs[Math.ceil(sortedMs.length * ratio) - 1] ?? Number.NaN)
}

/** Of clients that make progress. */
export function disconnectedIn({ crowd, quiet }: MemoryResult): number {
  return crowd.disconnected.length + quiet.filter(({ isDisconnected }) => isDisconnected).length
}

export function reportOf(result: MemoryResult): string {
  const { crowd, quiet, peakBytes, hasSameLeader } = result
  const times = (sortedMs: number[]) => [0.5, 0.99, 1].map((at) => percentileMs(sortedMs, at))
  const allMs = quiet.flatMap(({ sendMs, receiveMs }) => [...sendMs, ...receiveMs])
  const peaks = peakBytes.map((bytes, at) => `${PLACES[at]} ${Math.round(bytes / MIB)} MiB`)
  return [
    `peak resident memory: ${peaks.join(', ')}`,
    `large sends: ${crowd.stored} stored, ${crowd.rejected} rejected or timed out`,
    `responses that slow consumers have read: ${crowd.slowResponses}`,
    `disconnected clients that made progress: ${disconnectedIn(result)}`,
    ...crowd.disconnected.slice(0, 10).map((client) => `  ${client}`),
    `the leader has ${hasSameLeader ? 'stayed' : 'changed'}`,
    `greatest replication lag of the follower: ${Math.round(result.followerLagBytes / MIB)} MiB`,
    `quiet tenant, p50/p99/max in ms: ${times(allMs.sort((a, b) => a - b)).join('/')}`,
    ...quiet.map(
      ({ name, sendMs, receiveMs, failures }) =>
        `  ${name}: send ${times(sendMs).join('/')}, receive ${times(receiveMs).join('/')}; ` +
        `${sendMs.length} messages, ${failures} requests repeated`,
    ),
  ].join('\n')
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      consumers: { type: 'string', default: '2000' },
      producers: { type: 'string', default: '500' },
      seconds: { type: 'string', default: '45' },
      threads: { type: 'string', default: 'auto' },
    },
  })
  const cluster = await Cluster.start(sizedFor(2_048, { threads: values.threads }))
  try {
    const result = await crowdReplicas(cluster, {
      consumers: Number(values.consumers),
      producers: Number(values.producers),
      seconds: Number(values.seconds),
    })
    const series = result.quiet.flatMap(({ sendMs, receiveMs }) => [sendMs, receiveMs])
    const hasPassed =
      result.peakBytes.every((bytes) => bytes < MAX_RESIDENT_BYTES) &&
      disconnectedIn(result) === 0 &&
      series.every((sortedMs) => percentileMs(sortedMs, 0.99) < MAX_P99_MS)
    if (!hasPassed) process.stderr.write(cluster.logs())
    process.stdout.write(`${reportOf(result)}\n${hasPassed ? 'passed' : 'FAILED'}\n`)
    process.exitCode = hasPassed ? 0 : 1
  } finally {
    await cluster.stop()
  }
}

if (import.meta.main) await main()
