/**
 * Stores timer messages that are all due in the same second, and measures how long they take to
 * become visible, and the latency of a live topic meanwhile. Invariant: there is a result only if
 * all were stored before that second, none came early, and each came once.
 */
import { PropertyName } from '@ringledger/protocol'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { Flow } from '../flow/flow.ts'
import { pause } from '../resilience/group.ts'
import { threadCosts } from '../thread-times.ts'
import type { KindBroker } from './broker.ts'
import { measureCell } from './cells.ts'
import { sendRemoting } from './remoting-sends.ts'
import type { SendKind } from './send-kinds.ts'
import { newTopic, untilVisible } from './visible.ts'

export const DUE_TIMERS = 1_000_000
export const QUICK_TIMERS = 5000
const LIVE = { messagesPerSecond: 2000, consumerGroups: 1, warmupSeconds: 1, seconds: 900 }
/** The live topic runs alone for this long, including its warm-up. */
const ALONE_MS = 4000
/** The last check that none is visible, ahead of the second. */
const EARLY_MS = 500
const SECOND_MS = 1000
const DAY_MS = 86_400_000
/** The due time is set before the sends, from the throughput of a sample. */
const SAMPLE_MESSAGES = 50_000
const TIME_MARGIN = 1.5
/** A broker may sort all of them before it delivers the first. */
const STALL_MS = 60_000
const ATTEMPTS = 2
const STORE_LIMIT_SECONDS = 3600
/** Coprime to 1,000, so that the messages are not sent in the order of their due times. */
const STRIDE_MS = 387

export async function measureDueTimers(
  broker: KindBroker,
  count: number,
): Promise<MetricsSnapshot> {
  await measureCell(broker, { kind: 'timer', protocol: 'remoting' }, (3 * count) / DUE_TIMERS)
  const { topic, durationMs, fromMs } = await storeInTime(broker, count)
  await pause(fromMs - ALONE_MS - performance.now())
  const flow = await Flow.start(broker, LIVE)
  const [due] = await Promise.all([
    watch(broker, topic, count, fromMs).finally(() => flow.endEarly()),
    flow.finished,
  ])
  const during = flow.latency(fromMs, due.atMs)
  return {
    storedPerSecond: (count * 1000) / durationMs,
    visibleSeconds: (due.atMs - fromMs) / 1000,
    allUs: due.allUs,
    aloneP99Ms: flow.latency(flow.measuredFromMs, fromMs).p99Ms,
    besideP50Ms: during.p50Ms,
    besideP99Ms: during.p99Ms,
    ...flow.checks(),
  }
}

/** `fromMs` is the start of their second, as a value of `performance.now()`. */
async function storeInTime(broker: KindBroker, count: number) {
  const sampled = Math.min(count, SAMPLE_MESSAGES)
  const sample = await store(broker, sampled, Date.now() + DAY_MS)
  let expectedMs = (sample.durationMs * count) / sampled
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const neededMs = expectedMs * TIME_MARGIN + ALONE_MS + SECOND_MS
    const dueMs = Math.ceil((Date.now() + neededMs) / SECOND_MS) * SECOND_MS
    const { topic, durationMs } = await store(broker, count, dueMs)
    const leftMs = dueMs - Date.now()
    if (leftMs >= ALONE_MS) return { topic, durationMs, fromMs: performance.now() + leftMs }
    await untilVisible(broker, topic, count)
    expectedMs = durationMs
  }
  throw new Error(
    'the sends slowed down, and ended too close to the due time: is the machine busy?',
  )
}

async function store(broker: KindBroker, messages: number, dueMs: number) {
  const topic = await newTopic(broker, 'DELAY')
  const kind: SendKind = {
    type: 'DELAY',
    variants: SECOND_MS,
    properties: (_id, at) => ({
      [PropertyName.TIMER_DELIVER_MS]: dueMs + ((at * STRIDE_MS) % SECOND_MS),
    }),
  }
  const startMs = performance.now()
  const limit = { seconds: STORE_LIMIT_SECONDS, messages }
  const { acknowledged } = await sendRemoting(broker, topic, kind, limit)
  if (acknowledged < messages)
    throw new Error(`only ${acknowledged} of ${messages} timers were stored`)
  return { topic, durationMs: performance.now() - startMs }
}

async function watch(broker: KindBroker, topic: string, count: number, fromMs: number) {
  await pause(fromMs - EARLY_MS - performance.now())
  const early = await untilVisible(broker, topic, 0)
  if (early.messages > 0 && early.atMs < fromMs)
    throw new Error(`${early.messages} timers came early`)
  let visible = early
  const { allUs = Number.NaN } = await threadCosts(broker.pid, async () => {
    visible = await untilVisible(broker, topic, count, QUEUES, STALL_MS)
    return count
  })
  if (visible.messages !== count)
    throw new Error(`${visible.messages} of ${count} timers are visible`)
  return { atMs: visible.atMs, allUs }
}
