/**
 * Runs a script about the shape of an application. Without a prefetch limit, a consumer runs as
 * many jobs as it has threads and messages. Invariant: while messages are ready, one with default
 * settings runs at least 0.9 of those, after 1 s for up to 256 threads, and else after two jobs.
 */
import { type Random, seededRandom } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { FULL_THROUGHPUT, RING_RESERVE, SHIPPED_GRPC_PERIODS } from '../../broker/limits.ts'
import { APPLICATION, type Scenario } from '../../broker/settings.ts'
import { JobService } from '../../clients/job-service.ts'
import { sendOf } from '../../clients/producer.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'
import type { Step } from '../script.ts'
import { HOUR_MS } from '../setup.ts'

const MIN_SHARE = 0.9
/** docs/operate/grpc.md: "256, plus …" */
const BASE_MESSAGES = 256
const PROMPT_MS = 1_000
/** docs/operate/grpc.md: "one more message per second" */
const TRICKLE_MS = 1_000
/** docs/operate/grpc.md: messages that "may not have arrived … are redelivered after 10 s" */
const FAILOVER_MS = 12_000
const SAMPLE_MS = 100
const QUEUES = 2
const BATCH_MESSAGES = 32
/** For the load of a consumer without a thread pool. */
const NOMINAL_THREADS = 500

/** The factor by which a job's duration differs from the mean. */
const SPREADS: Readonly<Record<string, (random: Random) => number>> = {
  none: () => 1,
  little: (random) => 0.9 + 0.2 * random(),
  wide: (random) => 2 * random(),
  mixed: (random) => (random() < 0.5 ? 0.001 : 1),
}

/** Jobs take as long as real ones, so the broker keeps its real periods and throughput. */
export function forShapes(scenario: Scenario): Scenario {
  const sizes = {
    mappedFileSizeCommitLog: 256 * 1_024,
    mappedFileSizeConsumeQueue: 20_000,
    // The least that a broker accepts. The 64 KiB of other seeds cannot take a wave of jobs.
    logArenaSizeBytes: 1_024 * 1_024,
  }
  const shipped = {
    'service/consuming/pop/records/checkpoint-log.ts MIN_RECORDS_BEHIND': 20_000,
    // The ring of other seeds has 8 KiB, which a full record of acknowledgements never fits into.
    [RING_RESERVE]: 512 * 1_024,
  }
  return {
    ...scenario,
    broker: { ...scenario.broker, ...sizes, cleanResourceInterval: 10_000 },
    limits: { ...scenario.limits, ...FULL_THROUGHPUT, ...SHIPPED_GRPC_PERIODS, ...shipped },
  }
}

export class ShapesSequence {
  readonly #cluster: Cluster
  readonly #broker: Broker
  readonly #setup: Step
  readonly #random: Random
  readonly #threads: number
  readonly #topics: readonly string[]
  readonly #producer: Client
  /** The bodies of the jobs that are not acknowledged, without those that hang. */
  readonly #unfinished = new Set<string>()
  /** A failover may repeat a job. If it hung again, no thread would stay free. */
  readonly #hung = new Set<string>()
  /** The stored messages that no consumer has received. */
  readonly #ready = new Set<string>()
  #service!: JobService
  #sentCount = 0
  #hungCount = 0
  /** Of the jobs since the consumer last had none. */
  #longestJobMs = 0
  #hasFailedOver = false
  #excusedUntilMs = 0
  #shortSinceMs: number | undefined

  constructor(cluster: Cluster, setup: Step) {
    this.#cluster = cluster
    this.#broker = cluster.brokers[0] as Broker
    this.#setup = setup
    this.#random = seededRandom(setup.number('seed', 1))
    this.#threads = setup.number('threads', 20) || Number.POSITIVE_INFINITY
    this.#topics = Array.from({ length: setup.number('topics', 1) }, (_, at) => `T${at}`)
    this.#producer = new Client(cluster, 'producer', APPLICATION)
  }

  async run(steps: readonly Step[]): Promise<void> {
    const cluster = this.#cluster
    const { accessKey, secretKey } = APPLICATION
    await cluster.start()
    if (cluster.hasUsers) {
      await cluster.administer(`createUser -u ${accessKey} -p ${secretKey}`)
      await cluster.administer(`createAcl -s User:${accessKey} -r Topic:*,Group:* -a All -d Allow`)
    }
    for (const topic of this.#topics) {
      await cluster.administer(`updateTopic -t ${topic} -r ${QUEUES} -w ${QUEUES}`)
    }
    const limit = this.#setup.has('unlimited') ? ' --attributes +prefetch.limit=unlimited' : ''
    await cluster.administer(`updateSubGroup -g G${limit}`)
    this.#service = this.#start('first')
    await this.#watch(PROMPT_MS)
    for (const step of steps) await this.#perform(step)
  }

  async #perform(step: Step): Promise<void> {
    this.#cluster.say('>>>', [step.verb, ...step.words].join(' '))
    const threads = Math.min(this.#threads, NOMINAL_THREADS)
    const count = Math.floor((threads * step.number('percent', 100)) / 100)
    const spread = SPREADS[step.option('spread', 'none')] as (random: Random) => number
    const jobMs = (): number => Math.ceil(step.number('ms', 1) * spread(this.#random))
    switch (step.verb) {
      case 'burst':
        return await this.#send(Math.max(1, count), jobMs)
      case 'steady':
        return await this.#sendSteadily(Math.max(1, count), step.number('ms', 1), jobMs)
      case 'hang': {
        // Some threads stay free, or the other jobs would take too long.
        const hung = Math.max(0, Math.min(count, Math.floor(0.9 * threads) - this.#hungCount))
        this.#hungCount += hung
        return await this.#send(hung, () => Number.POSITIVE_INFINITY)
      }
      case 'wait':
        return await this.#watch(Number(step.word(0)))
      case 'idle':
        await this.#finish()
        this.#cluster.age(step.number('hours', 1) * HOUR_MS)
        return await this.#watch(15_000)
      case 'failover':
        await this.#broker.failOver(step.word(0))
        this.#hasFailedOver = true
        this.#excusedUntilMs = this.#cluster.loop.nowMs + FAILOVER_MS
        return
      case 'finish':
        return await this.#finish()
      case 'join':
        return await this.#join()
      default:
        throw new Error(`no step ${step.verb}`)
    }
  }

  #start(name: string): JobService {
    return new JobService(this.#cluster, this.#broker, name, {
      ...{ group: 'G', topics: this.#topics, threads: this.#threads },
      jobMsOf: (body) => {
        if (this.#hung.has(body)) return 1
        if (body.endsWith('Infinity')) this.#hung.add(body)
        return Number(body.split(' ')[1])
      },
      onReceived: (body) => this.#ready.delete(body),
      onAcknowledged: (body) => this.#unfinished.delete(body),
    })
  }

  async #send(count: number, jobMs: () => number): Promise<void> {
    if (this.#unfinished.size + this.#hungCount === 0) this.#longestJobMs = 0
    for (let left = count; left > 0; left -= BATCH_MESSAGES) {
      const drafts = Array.from({ length: Math.min(left, BATCH_MESSAGES) }, () => {
        const [name, durationMs] = [`m${++this.#sentCount}`, jobMs()]
        const body = `${name} ${durationMs}`
        if (Number.isFinite(durationMs)) {
          this.#longestJobMs = Math.max(this.#longestJobMs, durationMs)
          this.#unfinished.add(body)
        }
        this.#ready.add(body)
        return { body, properties: { UNIQ_KEY: name } }
      })
      const at = Math.floor(this.#random() * this.#topics.length * QUEUES)
      const topic = this.#topics[Math.floor(at / QUEUES)] as string
      const request = sendOf(topic, drafts, { e: at % QUEUES, g: this.#cluster.loop.wallMs() })
      const { code, remark } = await this.#producer.ask(this.#broker.address, request)
      ensure(code === ResponseCode.SUCCESS, `a send fails: ${remark}`)
    }
  }

  /** For four jobs' time, at the throughput that keeps `running` threads busy. */
  async #sendSteadily(running: number, meanMs: number, jobMs: () => number): Promise<void> {
    const { loop } = this.#cluster
    for (let [startMs, sent] = [loop.nowMs, 0]; sent < 4 * running; await this.#watch(SAMPLE_MS)) {
      const due = Math.ceil(((loop.nowMs - startMs) / meanMs) * running)
      await this.#send(due - sent, jobMs)
      sent = due
    }
  }

  /** Until all jobs have ended that do not hang. */
  async #finish(): Promise<void> {
    const { loop } = this.#cluster
    const freeThreads = Math.min(this.#threads, NOMINAL_THREADS) - this.#hungCount
    const rounds = this.#unfinished.size / freeThreads + 1
    // After a failover, each job may run twice.
    const endMs = loop.nowMs + 2 * rounds * this.#longestJobMs + this.#allowedMs + 60_000
    while (this.#unfinished.size > 0) {
      ensure(loop.nowMs < endMs, `${this.#unfinished.size} jobs are never acknowledged`)
      await this.#watch(SAMPLE_MS)
    }
  }

  /** A second consumer gets what the first one does not need. It ends the script. */
  async #join(): Promise<void> {
    const isLimited = Number.isFinite(this.#threads) && !this.#setup.has('unlimited')
    // Both make the first consumer's limit larger.
    if (!isLimited || this.#hungCount > 0 || this.#hasFailedOver) return
    await this.#watch(20_000)
    // The batches of several topics may overtake each other.
    const most = BASE_MESSAGES + this.#threads + this.#topics.length * BATCH_MESSAGES
    await this.#send(most + 20, () => 60_000)
    await this.#watch(PROMPT_MS)
    const second = this.#start('second')
    await this.#cluster.loop.pass(PROMPT_MS)
    const count = second.runningCount + second.queuedCount
    ensure(count >= 20, `a consumer that joins gets ${count} of ${most + 20} messages`)
  }

  /** How long the consumer may run too few jobs. */
  get #allowedMs(): number {
    if (this.#threads <= BASE_MESSAGES || !Number.isFinite(this.#threads)) return PROMPT_MS
    if (this.#setup.has('unlimited')) return PROMPT_MS
    // Two jobs that hang are no bound at all, so the trickle's is used.
    const trickled = this.#hungCount < BASE_MESSAGES ? 0 : this.#hungCount - BASE_MESSAGES + 2
    return Math.max(PROMPT_MS, 2 * this.#longestJobMs) + trickled * TRICKLE_MS
  }

  async #watch(durationMs: number): Promise<void> {
    const { loop } = this.#cluster
    for (const endMs = loop.nowMs + durationMs; loop.nowMs < endMs;) {
      await loop.pass(SAMPLE_MS)
      const { runningCount, queuedCount } = this.#service
      const possible = Math.min(this.#threads, runningCount + queuedCount + this.#ready.size)
      const isShort = runningCount < MIN_SHARE * possible && loop.nowMs >= this.#excusedUntilMs
      this.#shortSinceMs = isShort ? (this.#shortSinceMs ?? loop.nowMs) : undefined
      const shortMs = Math.round(loop.nowMs - (this.#shortSinceMs ?? loop.nowMs))
      ensure(
        shortMs < this.#allowedMs,
        `after ${shortMs} ms, ${runningCount} jobs run instead of ${possible}`,
      )
    }
  }
}
