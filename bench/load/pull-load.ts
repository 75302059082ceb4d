/**
 * Reads queues with RocketMQ pulls of 32 messages, one request at a time per queue: either as fast
 * as possible to the end, or continuously while a load is running (with long polls).
 */
import { RemotingClient } from '@ringledger/network'
import { msgQueueId, msgTotalSize, RequestCode, ResponseCode } from '@ringledger/protocol'
import { eventually } from '../../test/harness/eventually.ts'
import { PullConsumer, type PullSource } from './pull-consumer.ts'

export interface PullOptions {
  readonly address: string
  readonly topic: string
  readonly queues: number
  readonly connections: number
  /** Read only this many messages at the end of each queue. Absent: read all. */
  readonly lastOfQueue?: number
  /** For {@link Tail}: the consumers are one group, so each queue has only one reader. */
  readonly isGroup?: boolean
}

export interface PullResult {
  readonly messages: number
  readonly bytes: number
  readonly seconds: number
}

const TIMEOUT_MS = 20_000

/** Reads every queue to its end. @throws Error when a pull is rejected. */
export async function pullAll(options: PullOptions): Promise<PullResult> {
  const { lastOfQueue = Number.POSITIVE_INFINITY } = options
  const starts = (await endsOf(options)).map((end) => Math.max(0, end - lastOfQueue))
  const startedMs = performance.now()
  let messages = 0
  let bytes = 0
  const onMessage = (body: Buffer, at: number): void => {
    messages++
    bytes += msgTotalSize(body, at)
  }
  const consumers: PullConsumer[] = []
  const read = (source: Share): Promise<void> =>
    new Promise((onEnd, onError) => {
      consumers.push(new PullConsumer({ ...source, onMessage, onEnd, onError }))
    })
  try {
    await Promise.all(sharesOf({ ...options, isGroup: true }, starts).map(read))
    return { messages, bytes, seconds: (performance.now() - startedMs) / 1000 }
  } finally {
    for (const consumer of consumers) consumer.stop()
  }
}

/** Resolves when this many messages can be read, which is a moment after they are acknowledged. */
export async function readable(options: PullOptions, messages: number): Promise<void> {
  const isReadable = async (): Promise<true | undefined> => {
    return (await endsOf(options)).reduce((sum, end) => sum + end, 0) >= messages || undefined
  }
  await eventually(isReadable, { what: `${messages} readable messages`, limitMs: TIMEOUT_MS })
}

/**
 * Consumers that read new messages of a topic. Each reads all queues, or they share the queues as
 * one group.
 */
export class Tail {
  /** How many messages each reader of a queue has received. */
  readonly counts: number[] = []
  readonly #consumers: readonly PullConsumer[]
  readonly #firstRead = Promise.withResolvers<void>()
  #failure: unknown

  private constructor(shares: readonly Share[]) {
    const onError = (error: unknown): void => {
      this.#failure ??= error
      this.#firstRead.resolve()
    }
    this.#consumers = shares.map((share) => {
      const readers = share.starts.map((start) =>
        start === undefined ? -1 : this.counts.push(0) - 1,
      )
      const onMessage = (bytes: Buffer, at: number): void => {
        if (this.counts[readers[msgQueueId(bytes, at)]!]!++ === 0) this.#firstRead.resolve()
      }
      return new PullConsumer({ ...share, onMessage, onError })
    })
  }

  /** Starts the consumers. @throws Error when the broker rejects a request. */
  static async start(options: PullOptions): Promise<Tail> {
    return new Tail(sharesOf(options, await endsOf(options)))
  }

  /** Resolves when a consumer has received a message, or has failed. */
  firstRead(): Promise<void> {
    return this.#firstRead.promise
  }

  /** Stops the consumers. @throws Error when one of them had failed. */
  end(): void {
    for (const consumer of this.#consumers) consumer.stop()
    if (this.#failure !== undefined) throw this.#failure
  }
}

/** The offset after the last message of each queue. */
export async function endsOf({ address, topic, queues }: PullOptions): Promise<number[]> {
  const client = new RemotingClient()
  await client.connect(address)
  const endOf = async (_: unknown, queueId: number): Promise<number> => {
    const ext = { topic, queueId: String(queueId) }
    const response = await client.request({ code: RequestCode.GET_MAX_OFFSET, ext }, TIMEOUT_MS)
    if (response.code === ResponseCode.SUCCESS) return Number(response.ext.offset)
    throw new Error(`the end of queue ${queueId}: code ${response.code} ${response.remark ?? ''}`)
  }
  try {
    return await Promise.all(Array.from({ length: queues }, endOf))
  } finally {
    await client.close()
  }
}

/** What one connection reads. */
type Share = Omit<PullSource, 'onMessage' | 'onError'>

function sharesOf(options: PullOptions, allStarts: readonly number[]): Share[] {
  const { address, topic, queues, connections, isGroup = false } = options
  const length = isGroup ? Math.min(connections, queues) : connections
  return Array.from({ length }, (_, consumer) => {
    const isOwn = (queueId: number): boolean => !isGroup || queueId % length === consumer
    const starts = allStarts.map((start, queueId) => (isOwn(queueId) ? start : undefined))
    return { address, topic, group: 'bench', starts, skipsDeleted: true }
  })
}
