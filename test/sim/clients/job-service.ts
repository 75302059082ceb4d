/**
 * An application on a gRPC push consumer, which follows the leader of one broker group. Like the
 * official clients, it polls each topic without a pause, and starts the messages in order.
 * It checks no promise of the brokers: its callers do.
 */
import { framed, type Proto } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import { APPLICATION } from '../broker/settings.ts'
import type { Broker, Cluster } from '../model/cluster.ts'
import { ClientType } from './grpc-client.ts'
import { type Call, GrpcConsumer } from './grpc-consumer.ts'
import { Client } from './script-client.ts'

const BATCH_MESSAGES = 32
const POLL_MS = 20_000
const RETRY_MS = 200
const HEARTBEAT_MS = 5_000

export interface Shape {
  readonly group: string
  readonly topics: readonly string[]
  /** Infinity: it has no thread pool, like the Node.js client. */
  readonly threads: number
  /** Infinity: the job hangs. */
  jobMsOf(body: string): number
  onReceived?(body: string): void
  /** Also if the consumer cannot learn whether its acknowledgement was stored. */
  onAcknowledged?(body: string): void
}

export class JobService {
  readonly name: string
  runningCount = 0
  readonly #cluster: Cluster
  readonly #broker: Broker
  readonly #shape: Shape
  readonly #client: Client
  readonly #queued: (() => Promise<void>)[] = []
  #isStopped = false

  constructor(cluster: Cluster, broker: Broker, name: string, shape: Shape) {
    this.name = name
    this.#cluster = cluster
    this.#broker = broker
    this.#shape = shape
    this.#client = new Client(cluster, name, APPLICATION)
    const hasPool = Number.isFinite(shape.threads)
    this.#client.headers = { 'x-mq-language': hasPool ? 'JAVA' : 'HTTP' }
    for (const topic of shape.topics) void this.#poll(topic)
    void this.#sendHeartbeats()
  }

  /** The messages that wait for a thread. */
  get queuedCount(): number {
    return this.#queued.length
  }

  /** As in a crash. */
  stop(): Promise<void> {
    this.#isStopped = true
    return this.#client.close()
  }

  readonly #call: Call = async (method, request, response) => {
    if (this.#isStopped || this.#broker.leader === undefined) return []
    return await this.#client.call(this.#broker.address, method, request, response)
  }

  async #poll(topic: string): Promise<void> {
    const consumer = new GrpcConsumer(this.#call, this.#shape.group, topic)
    const wanted = { batchSize: BATCH_MESSAGES, invisibleMs: 0, pollMs: POLL_MS, isPush: true }
    while (!this.#isStopped) {
      const { isServed, messages } = await consumer.receive({ ...wanted, queue: this.#broker.name })
      for (const message of messages) {
        this.#shape.onReceived?.(`${message.body}`)
        this.#queued.push(() => this.#work(consumer, message))
      }
      this.#startJobs()
      if (!isServed) await this.#cluster.loop.pass(RETRY_MS)
    }
  }

  async #sendHeartbeats(): Promise<void> {
    const group = { name: this.#shape.group }
    const request = framed('HeartbeatRequest', { group, clientType: ClientType.PUSH })
    for (; !this.#isStopped; await this.#cluster.loop.pass(HEARTBEAT_MS)) {
      await this.#call('Heartbeat', request, 'Response')
    }
  }

  #startJobs(): void {
    while (!this.#isStopped && this.runningCount < this.#shape.threads && this.#queued.length > 0) {
      void this.#queued.shift()?.()
    }
  }

  async #work(consumer: GrpcConsumer, message: Proto<'Message'>): Promise<void> {
    const { loop } = this.#cluster
    const jobMs = this.#shape.jobMsOf(`${message.body}`)
    this.runningCount += 1
    if (!Number.isFinite(jobMs)) return
    await loop.pass(jobMs)
    this.runningCount -= 1
    // The acknowledgement leaves before those of later jobs, but no thread waits for it.
    void this.#acknowledge(consumer, message)
    this.#startJobs()
  }

  /**
   * docs/operate/failover.md: "A request in flight can fail, and may still have been stored". Once
   * the receipt has expired, the repetition of a stored acknowledgement fails like a late one.
   */
  async #acknowledge(consumer: GrpcConsumer, message: Proto<'Message'>): Promise<void> {
    for (let mayBeStored = false; !this.#isStopped; await this.#cluster.loop.pass(RETRY_MS)) {
      const isSent = this.#broker.leader !== undefined
      const code = await consumer.ack(message)
      const isInvalid = code === GrpcCode.INVALID_RECEIPT_HANDLE
      if (this.#isStopped || (isInvalid && !mayBeStored)) return
      if (isInvalid || code === GrpcCode.OK) return this.#shape.onAcknowledged?.(`${message.body}`)
      mayBeStored ||= isSent
    }
  }
}
