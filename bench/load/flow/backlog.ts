/**
 * Writes a backlog, and reads it with any number of consumer groups. Invariant: a read has a result
 * only if no consumer group skipped a message.
 */
import { eventually } from '../../../test/harness/eventually.ts'
import { BODY_BYTES, QUEUES } from '../../scenarios/cluster/measure-send.ts'
import { endsOf, readable } from '../pull-load.ts'
import { SendConnection, type SendTemplate, sendTemplates } from '../resilience/send-connection.ts'
import { createTopics } from '../topics.ts'
import { BacklogProgress } from './backlog-progress.ts'
import { consume, type Subscription } from './consumer-group.ts'

export interface BacklogRead {
  readonly readers: readonly Subscription[]
  /** The end of each queue. */
  readonly ends: readonly number[]
  /** The measurement stops here if the backlog is not read completely by then. */
  readonly limitMs: number
  /** How long to wait after that for messages in flight. */
  readonly drainMs?: number
}

export interface BacklogResult {
  /** Received by all readers together within `seconds`. */
  readonly messages: number
  readonly seconds: number
  /** The part of the backlog that was read. */
  readonly readShare: number
  readonly duplicates: number
}

const FILLER_TOPIC = 'Filler'
const WINDOW = 512
const TIMEOUT_MS = 30_000

/** One template in `oneIn` is for `topic`, the others for another topic. All queues get a turn. */
export function backlogTemplates(topic: string, oneIn: number): SendTemplate[] {
  const filler = sendTemplates(FILLER_TOPIC, BODY_BYTES, QUEUES)
  return sendTemplates(topic, BODY_BYTES, QUEUES).flatMap((template, queueId) => [
    template,
    ...Array.from({ length: oneIn - 1 }, (_, at) => filler[(queueId + at) % QUEUES] ?? template),
  ])
}

/** Writes `messages` messages, one in `oneIn` of them to `topic`. Returns its queues' ends. */
export async function writeBacklog(
  address: string,
  topic: string,
  messages: number,
  oneIn: number,
): Promise<number[]> {
  await createTopics(address, [topic, FILLER_TOPIC], QUEUES)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const stalled = setTimeout(() => reject(new Error('the broker stopped responding')), TIMEOUT_MS)
  const count = { sent: 0, acknowledged: 0, rejected: 0, ofTopic: 0 }
  const onResponse = (number: number, code: number, remark: string): void => {
    if (number % WINDOW === 0) stalled.refresh()
    if (code === 0) count.acknowledged++
    if (code === 0 && number % oneIn === 0) count.ofTopic++
    // Apache RocketMQ rejects some sends under load. Further ones replace them.
    if (code !== 0 && ++count.rejected > messages) {
      reject(new Error(`the broker rejects the backlog: code ${code} ${remark}`))
    } else if (count.acknowledged === messages) resolve()
    else if (count.sent < messages + count.rejected) connection.send(count.sent++)
  }
  const onClosed = (): void => reject(new Error(`${address} closed a connection`))
  let connection: SendConnection
  try {
    const templates = backlogTemplates(topic, oneIn)
    connection = await SendConnection.open(address, templates, { onResponse, onClosed }, TIMEOUT_MS)
    while (count.sent < Math.min(WINDOW, messages)) connection.send(count.sent++)
    await promise.finally(() => connection.close())
  } finally {
    clearTimeout(stalled)
  }
  const source = { address, topic, queues: QUEUES, connections: 1 }
  await readable(source, count.ofTopic)
  return await endsOf(source)
}

/** @throws Error when a consumer fails or a message does not arrive */
export async function readBacklog(read: BacklogRead): Promise<BacklogResult> {
  const { readers, ends, limitMs, drainMs = TIMEOUT_MS } = read
  const all = readers.map(({ starts }) => new BacklogProgress(starts, ends))
  const total = all.reduce((sum, progress) => sum + progress.total, 0)
  const over = Promise.withResolvers<void>()
  const failure = Promise.withResolvers<never>()
  const count = { received: 0, duplicates: 0 }
  const startMs = performance.now()
  const timer = setTimeout(over.resolve, limitMs)
  const stops = readers.map((reader, at) =>
    consume(reader, {
      onMessage: (queueId, offset) => {
        if (!all[at]?.add(queueId, offset)) count.duplicates++
        else if (++count.received === total) over.resolve()
      },
      onError: failure.reject,
    }),
  )
  try {
    await Promise.race([over.promise, failure.promise])
    const [messages, seconds] = [count.received, (performance.now() - startMs) / 1000]
    // Gaps must close, and an unfinished read must continue: otherwise messages are lost.
    const highest = all.map((progress) => progress.highest())
    const isIntact = (): boolean =>
      count.received >= Math.min(total, messages + 1) &&
      all.every((progress, at) => progress.hasAllBelow(highest[at] ?? []))
    const what = `the missing backlog messages (${messages} of ${total} had arrived)`
    const intact = eventually(async () => isIntact() || undefined, { what, limitMs: drainMs })
    await Promise.race([intact, failure.promise])
    return { messages, seconds, readShare: messages / total, duplicates: count.duplicates }
  } finally {
    clearTimeout(timer)
    for (const stop of stops) stop()
  }
}
