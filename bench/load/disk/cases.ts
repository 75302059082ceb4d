/** Loads that show whether live traffic waits for the leader's disk. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { RequestCode } from '@ringledger/protocol'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { withClient } from '../../../test/harness/queue-reads.ts'
import { accepted } from '../../../test/load/load.ts'
import { BODY_BYTES, QUEUES } from '../../scenarios/cluster/measure-send.ts'
import { type Context, type MetricsSnapshot, numberParameter } from '../../scenarios/scenario.ts'
import { type BacklogRead, type BacklogResult, writeBacklog } from '../flow/backlog.ts'
import { type Broker, createConsumerGroups } from '../flow/consumer-group.ts'
import { Flow, type FlowOptions, measureFlow } from '../flow/flow.ts'
import { endsOf, readable } from '../pull-load.ts'
import { pause, TOPIC } from '../resilience/group.ts'
import { keyedTemplates, type SendTemplate, sendTemplates } from '../resilience/send-connection.ts'
import { type SendLoadOptions, type SendResult, sendLoad } from '../send-load.ts'
import { threadCosts } from '../thread-times.ts'
import { createTopics } from '../topics.ts'
import type { EmulatedDisk } from './emulated-disk.ts'

export interface Leader extends Broker {
  readonly cluster: Cluster
  readonly id: string
  readonly disk: EmulatedDisk
}

export interface DiskCase {
  readonly nodes: 1 | 3
  readonly isAsync?: boolean
  readonly hasSlowReads?: boolean
  /** Two such loads at a time would overload a small host. */
  readonly takesTurns?: boolean
  /** It takes too long for several rounds. */
  readonly runsOnce?: boolean
  /** Warms up. The result measures one round. */
  prepare(leader: Leader, context: Context): Promise<() => Promise<MetricsSnapshot>>
}

const STALL_MS = 1200
/** Longer than any pause that a case causes. */
const DRAIN_MS = 300_000
const WIDE_PER_SECOND = 2000
const READERS = 8
const BACKLOG_MESSAGES = 400_000
/** Nearly as much log as a broker dispatches between two checkpoints. */
const REPLAYED_MESSAGES = 50_000
const QUICK_MESSAGES = 2000
const QUICK_TOPICS = 10

function live(messagesPerSecond: number, seconds: number): FlowOptions {
  const times = { warmupSeconds: 0.4, seconds, drainMs: DRAIN_MS }
  return { messagesPerSecond, consumerGroups: 1, hasKeys: true, ...times }
}

/** A closed loop, unless `load` has a rate. */
function send(
  { address }: Leader,
  templates: readonly SendTemplate[],
  load: Partial<SendLoadOptions>,
): Promise<SendResult> {
  const shape = { connections: 4, window: 64, warmupSeconds: 0, seconds: DRAIN_MS / 1000 }
  return sendLoad({ address, templates, drainMs: DRAIN_MS, ...shape, ...load })
}

function rejectedIn({ failures, unanswered }: SendResult): number {
  return [...failures.values()].reduce((sum, count) => sum + count, unanswered)
}

/** Creates many queues, each with a message. The result sends to them in turn. */
async function manyQueues(leader: Leader, context: Context) {
  const count = context.quick ? QUICK_TOPICS : numberParameter(context, 'topics')
  const topics = Array.from({ length: count }, (_, at) => `Wide${at}`)
  await createTopics(leader.address, topics, QUEUES)
  const templates = topics.flatMap((topic) => keyedTemplates(topic, BODY_BYTES, QUEUES))
  const sendFor = (seconds: number): Promise<SendResult> =>
    send(leader, templates, { connections: 1, window: 8192, rate: WIDE_PER_SECOND, seconds })
  const lapSeconds = templates.length / WIDE_PER_SECOND
  await sendFor(lapSeconds)
  return { sendFor, sendToEach: () => sendFor(lapSeconds) }
}

/** Runs `event` once the flow is warm. */
async function during<Result>(
  leader: Leader,
  options: FlowOptions,
  event: () => Promise<Result>,
): Promise<{ flow: Flow; result: Result }> {
  const flow = await Flow.start(leader, options)
  const warm = pause(flow.measuredFromMs - performance.now())
  const [result] = await Promise.all([warm.then(event), flow.finished])
  return { flow, result }
}

function longestWaits(flow: Flow): MetricsSnapshot {
  const { failed = 0 } = flow.checks()
  return { deliveryMaxMs: flow.delivery().maxMs, endToEndMaxMs: flow.latency().maxMs, failed }
}

const queues: DiskCase['prepare'] = async (leader, context) => {
  const { cluster, id, disk } = leader
  const wide = await manyQueues(leader, context)
  const seconds = context.quick ? context.seconds : numberParameter(context, 'queueSeconds')
  disk.slowSyncs()
  return async () => {
    const before = disk.servingCalls()
    let figures: MetricsSnapshot = {}
    const { brokerUs = 0, allUs = 0 } = await threadCosts(cluster.pidOf(id), async () => {
      const { flow, result } = await during(leader, live(300, seconds), () => wide.sendFor(seconds))
      figures = { deliveryP99Ms: flow.delivery().p99Ms, failed: rejectedIn(result) }
      return result.acknowledged + flow.latency().count
    })
    const { count, totalMs } = disk.servingCalls()
    const calls = { fileCalls: count - before.count, fileCallsMs: totalMs - before.totalMs }
    return { ...calls, brokerUs, allUs, ...figures }
  }
}

const deletion: DiskCase['prepare'] = async (leader, context) => {
  const wide = await manyQueues(leader, context)
  await send(leader, keyedTemplates(TOPIC, BODY_BYTES, QUEUES), { messages: QUICK_MESSAGES })
  leader.disk.slowSyncs()
  const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: TOPIC } }
  return async () => {
    await wide.sendToEach()
    const { flow } = await during(leader, live(300, context.seconds), () =>
      withClient(leader.address, (client) => client.request(request, DRAIN_MS).then(accepted)),
    )
    return longestWaits(flow)
  }
}

const stall: DiskCase['prepare'] = async (leader, { quick }) => {
  if (!quick) await measureFlow(leader, live(1000, 2))
  return async () => {
    const load = { ...live(300, (2 * STALL_MS) / 1000), warmupSeconds: 1 }
    return longestWaits((await during(leader, load, () => leader.disk.stall(STALL_MS))).flow)
  }
}

function latency(perSecond: number, warmSeconds: number, isSlow: boolean): DiskCase['prepare'] {
  return async (leader, { quick, seconds }) => {
    if (isSlow) leader.disk.slowSyncs()
    const load = (seconds: number): FlowOptions => ({
      ...live(perSecond, seconds),
      hasKeys: isSlow,
    })
    if (!quick) await measureFlow(leader, load(warmSeconds))
    return async () => {
      const { p50Ms = 0, p99Ms = 0, failed = 0 } = await measureFlow(leader, load(seconds))
      return { p50Ms, p99Ms, failed }
    }
  }
}

const asyncStall: DiskCase['prepare'] = async (leader, { quick }) => {
  // Large enough to fill the arena during the stall, also on a slow host.
  const templates = sendTemplates(TOPIC, 4 * BODY_BYTES, QUEUES)
  if (!quick) await send(leader, templates, { seconds: 1 })
  return async () => {
    const [result] = await Promise.all([
      send(leader, templates, { seconds: STALL_MS / 1000 + 0.5 }),
      pause(100).then(() => leader.disk.stall(STALL_MS)),
    ])
    return { rejected: rejectedIn(result), sendMaxMs: result.latency.maxMs }
  }
}

const backlog: DiskCase['prepare'] = async (leader, { quick, seconds }) => {
  const { address, brokerName } = leader
  const topic = 'Backlog'
  const ends = await writeBacklog(address, topic, quick ? QUICK_MESSAGES : BACKLOG_MESSAGES, 1)
  const readers = Array.from({ length: READERS }, (_, at) => {
    const place = { topic, group: `reader-${at}`, starts: ends.map(() => 0) }
    return { address, brokerName, kind: 'pull' as const, consumers: QUEUES, ...place }
  })
  await createConsumerGroups(readers)
  const measure = async (): Promise<MetricsSnapshot> => {
    const worker = new Worker(new URL('../flow/backlog.worker.ts', import.meta.url))
    const read = async (limitMs: number): Promise<BacklogResult & { toMs: number }> => {
      worker.postMessage({ readers, ends, limitMs } satisfies BacklogRead)
      return { ...(await once(worker, 'message'))[0], toMs: performance.now() }
    }
    try {
      // Loads and compiles the readers' code.
      await read(200)
      const { flow, result } = await during(leader, live(500, seconds), () => read(seconds * 1000))
      return {
        deliveryP50Ms: flow.delivery(flow.measuredFromMs, result.toMs).p50Ms,
        endToEndP99Ms: flow.latency(flow.measuredFromMs, result.toMs).p99Ms,
        backlogPerSecond: result.messages / result.seconds,
      }
    } finally {
      await worker.terminate()
    }
  }
  if (!quick) await measure()
  return measure
}

function restart(hasManyQueues: boolean): DiskCase['prepare'] {
  return async (leader, context) => {
    const { cluster, id, address } = leader
    const wide = hasManyQueues ? await manyQueues(leader, context) : undefined
    const templates = keyedTemplates(TOPIC, BODY_BYTES, QUEUES)
    const source = { address, topic: TOPIC, queues: QUEUES, connections: 1 }
    return async () => {
      // After a clean stop, each round has the same amount of log since the last checkpoint.
      await cluster.kill(id, 'SIGTERM')
      await cluster.restart(id)
      const before = (await endsOf(source)).reduce((sum, end) => sum + end, 0)
      await wide?.sendToEach()
      const messages = context.quick ? QUICK_MESSAGES : REPLAYED_MESSAGES
      const { acknowledged } = await send(leader, templates, { messages })
      await cluster.kill(id, 'SIGKILL')
      const startMs = performance.now()
      await cluster.boot(id)
      await readable(source, before + acknowledged)
      return { restartMs: performance.now() - startMs }
    }
  }
}

export const DISK_CASES: Readonly<Record<string, DiskCase>> = {
  queues: { nodes: 1, hasSlowReads: true, runsOnce: true, prepare: queues },
  deletion: { nodes: 1, hasSlowReads: true, runsOnce: true, prepare: deletion },
  stall: { nodes: 3, prepare: stall },
  'async-disk': { nodes: 1, isAsync: true, hasSlowReads: true, prepare: latency(500, 5, true) },
  'async-stall': { nodes: 1, isAsync: true, takesTurns: true, prepare: asyncStall },
  'async-replicas': {
    nodes: 3,
    isAsync: true,
    takesTurns: true,
    prepare: latency(5000, 12, false),
  },
  backlog: { nodes: 1, hasSlowReads: true, takesTurns: true, prepare: backlog },
  restart: { nodes: 1, takesTurns: true, prepare: restart(false) },
  'restart-queues': { nodes: 1, takesTurns: true, runsOnce: true, prepare: restart(true) },
}
