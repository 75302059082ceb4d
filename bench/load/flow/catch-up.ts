/**
 * Measures a live topic alone, then beside consumer groups that read a backlog, and then the read
 * of a second backlog without the live topic. Invariant: no earlier read has cached a backlog.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { NO_PROC, peakResidentBytes, residentBytes } from '../../../test/load/process-memory.ts'
import { BODY_BYTES, QUEUES } from '../../scenarios/cluster/measure-send.ts'
import type {
  BacklogKind,
  ConsumerKind,
  Context,
  MetricsSnapshot,
} from '../../scenarios/scenario.ts'
import { pause } from '../resilience/group.ts'
import { type BacklogRead, type BacklogResult, writeBacklog } from './backlog.ts'
import { startOffsets } from './backlog-progress.ts'
import { type Broker, createConsumerGroups } from './consumer-group.ts'
import { Flow, type FlowLoad } from './flow.ts'

export interface CatchUpLoad {
  /** `seconds` is the duration of each of the two phases. */
  readonly live: FlowLoad
  readonly logMessages: number
  /** One message in this many belongs to the backlog. */
  readonly oneIn: number
  readonly kind: ConsumerKind
  readonly readers: number
  /** Leaves out the second backlog. */
  readonly skipsSolo?: boolean
}

interface BacklogShape extends Pick<CatchUpLoad, 'logMessages' | 'oneIn' | 'kind' | 'readers'> {
  readonly topic: string
  readonly limitMs: number
}

const ONE_IN: Readonly<Record<BacklogKind, number>> = { sparse: 40, dense: 1 }
const LIVE_PER_SECOND = 2000
const QUICK_MESSAGES = 4000
/** Up to this many readers have a POP or gRPC consumer per queue; further ones have one. */
const FEW_READERS = 8
/** Compiles the read path of broker and readers, with messages that are still in memory. */
const WARM_UP = { logMessages: 10_000, oneIn: 1, readers: 4, limitMs: 1000 }

let runs = 0

export function catchUpLoad(
  backlog: BacklogKind,
  context: Pick<Context, 'quick' | 'seconds' | 'logMib' | 'consumer' | 'readers'>,
): CatchUpLoad {
  const { quick, seconds, logMib, consumer: kind, readers } = context
  const warmupSeconds = quick ? 0.2 : 2
  return {
    live: { messagesPerSecond: LIVE_PER_SECOND, consumerGroups: 1, warmupSeconds, seconds },
    logMessages: quick ? QUICK_MESSAGES : Math.round((logMib * 2 ** 20) / BODY_BYTES),
    oneIn: ONE_IN[backlog],
    kind,
    readers,
  }
}

/** `pid` is the leader's process. */
export async function measureCatchUp(
  broker: Broker,
  pid: number,
  load: CatchUpLoad,
): Promise<MetricsSnapshot> {
  const { live, kind } = load
  const phaseMs = live.seconds * 1000
  const worker = new Worker(new URL('./backlog.worker.ts', import.meta.url))
  const read = async (job: BacklogRead): Promise<BacklogResult> => {
    worker.postMessage(job)
    return ((await once(worker, 'message')) as [BacklogResult])[0]
  }
  try {
    // One broker may be measured several times.
    const run = runs++
    const topic = (name: string): string => `${name}${run}`
    await read(await prepare(broker, { ...WARM_UP, topic: topic('WarmUp'), kind }))
    const job = await prepare(broker, { ...load, topic: topic('Backlog'), limitMs: phaseMs })
    const flow = await Flow.start(broker, { ...live, kind, seconds: 2 * live.seconds })
    const beside = async (): Promise<BacklogResult & { fromMs: number; beforeBytes: number }> => {
      await pause(flow.measuredFromMs + phaseMs - performance.now())
      const beforeBytes = NO_PROC ? Number.NaN : residentBytes(pid)
      return { fromMs: performance.now(), beforeBytes, ...(await read(job)) }
    }
    const [backlog] = await Promise.all([beside(), flow.finished])
    const { fromMs, messages, seconds } = backlog
    // Equally long, because one rare stall decides a p99, and a longer interval catches more.
    const readMs = Math.max(1, seconds * 1000)
    const alone = flow.latency(Math.max(flow.measuredFromMs, fromMs - readMs), fromMs)
    const during = flow.latency(fromMs, fromMs + readMs)
    const checks = flow.checks()
    const peakBytes = NO_PROC ? Number.NaN : peakResidentBytes(pid)
    const solo = load.skipsSolo
      ? undefined
      : await read(await prepare(broker, { ...load, topic: topic('Solo'), limitMs: phaseMs }))
    return {
      aloneP50Ms: alone.p50Ms,
      aloneP99Ms: alone.p99Ms,
      besideP50Ms: during.p50Ms,
      besideP99Ms: during.p99Ms,
      phaseP99Ms: flow.latency(fromMs).p99Ms,
      backlogPerSecond: messages / seconds,
      backlogSeconds: seconds,
      soloPerSecond: solo === undefined ? Number.NaN : solo.messages / solo.seconds,
      readShare: backlog.readShare,
      residentBytes: backlog.beforeBytes,
      peakResidentBytes: peakBytes,
      ...checks,
      duplicates: (checks.duplicates ?? 0) + backlog.duplicates,
    }
  } finally {
    await worker.terminate()
  }
}

async function prepare({ address, brokerName }: Broker, shape: BacklogShape): Promise<BacklogRead> {
  const { topic, kind, logMessages, oneIn, limitMs } = shape
  const ends = await writeBacklog(address, topic, logMessages, oneIn)
  const consumers = shape.readers <= FEW_READERS ? QUEUES : 1
  const readers = Array.from({ length: shape.readers }, (_, at) => {
    const starts = startOffsets(ends, at, shape.readers)
    return { address, brokerName, kind, topic, group: `${topic}-${at}`, starts, consumers }
  })
  await createConsumerGroups(readers)
  return { readers, ends, limitMs }
}
