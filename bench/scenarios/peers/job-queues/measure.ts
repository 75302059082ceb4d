/**
 * Runs the loads on one job queue, with producers and worker in this process. It takes a `Run` as
 * JSON, and prints one line of JSON for each load. It fails unless every job succeeds exactly once.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../../test/harness/eventually.ts'
import { LatencyRecorder } from '../../../load/latency.ts'
import { Schedule } from '../../../load/schedule.ts'
import type { MetricsSnapshot } from '../../scenario.ts'
import { type JobQueue, type Payload, QUEUES, type Target } from './queues.ts'

export interface Load {
  /** Of its queue. */
  readonly name: string
  /** Producers that each wait for their job's confirmation, and also the worker's concurrency. */
  readonly inFlight: number
  readonly delayMs?: number
  /** One job in so many fails at its first attempt. */
  readonly failsEvery?: number
  /** Set if its latency is measured, which does not depend on `inFlight`. */
  readonly kind?: string
}

export interface Run extends Target {
  readonly system: keyof typeof QUEUES
  readonly loads: readonly Load[]
  readonly seconds: number
}

const TEXT = 'x'.repeat(1_000)
/** Producers pause while more due jobs have not succeeded, or they would starve the worker. */
const BACKLOG = { least: 200, perProducer: 20 }
const SAMPLE_MS = 10
/** The light load under which latency is measured. */
const LATENCY_JOBS_PER_SECOND = 200

class Measurement {
  readonly #load: Load
  readonly #open = new Set<number>()
  #added = 0
  #latency: LatencyRecorder | undefined
  #hasRepeated = false

  constructor(load: Load) {
    this.#load = load
  }

  get #succeeded(): number {
    return this.#added - this.#open.size
  }

  handle({ number, dueMs }: Payload, isRetry: boolean): void {
    const { failsEvery } = this.#load
    if (failsEvery && number % failsEvery === 0 && !isRetry) throw new Error('not now')
    if (!this.#open.delete(number)) this.#hasRepeated = true
    this.#latency?.record(dueMs, performance.now())
  }

  async jobsPerSecond(queue: JobQueue, warmMs: number, seconds: number): Promise<number> {
    const { inFlight, delayMs = 0 } = this.#load
    const mostBacklog = BACKLOG.least + BACKLOG.perProducer * inFlight
    const samples: { atMs: number; added: number }[] = []
    let [due, isOver, sampled] = [0, false, Promise.withResolvers<void>()]
    const sampler = setInterval(() => {
      const atMs = performance.now()
      samples.push({ atMs, added: this.#added })
      due = samples.findLast((one) => one.atMs <= atMs - delayMs)?.added ?? 0
      sampled.resolve()
      sampled = Promise.withResolvers()
    }, SAMPLE_MS)
    const produce = async (): Promise<void> => {
      while (!isOver) {
        if (due - this.#succeeded > mostBacklog) await sampled.promise
        else await this.#add(queue, performance.now())
      }
    }
    const producers = Promise.all(Array.from({ length: inFlight }, produce))
    await sleep(warmMs + delayMs)
    const [added, succeeded, startMs] = [this.#added, this.#succeeded, performance.now()]
    await sleep(1_000 * seconds)
    // A backlog that grows or shrinks would flatter one of the two counts.
    const jobs = Math.min(this.#added - added, this.#succeeded - succeeded)
    const perSecond = (1_000 * jobs) / (performance.now() - startMs)
    isOver = true
    await producers
    clearInterval(sampler)
    await this.#drained()
    return perSecond
  }

  /** From the time at which a job is due to the start of its successful attempt. */
  async latency(queue: JobQueue, seconds: number): Promise<MetricsSnapshot> {
    const schedule = new Schedule(LATENCY_JOBS_PER_SECOND, seconds, performance.now())
    const adds: Promise<unknown>[] = []
    this.#latency = new LatencyRecorder()
    while (adds.length < schedule.total) {
      const intendedMs = schedule.intendedMs(adds.length)
      if (intendedMs > performance.now()) await sleep(intendedMs - performance.now())
      adds.push(this.#add(queue, performance.now()))
    }
    await Promise.all(adds)
    await this.#drained()
    const { p50Ms, p99Ms } = this.#latency.summary()
    return { p50Ms, p99Ms }
  }

  #add(queue: JobQueue, nowMs: number): Promise<unknown> {
    const { delayMs = 0 } = this.#load
    const number = this.#added++
    this.#open.add(number)
    return queue.add({ number, dueMs: nowMs + delayMs, text: TEXT }, delayMs)
  }

  async #drained(): Promise<void> {
    const what = `the last jobs of ${this.#load.name}`
    await eventually(async () => this.#open.size === 0 || undefined, { what, pauseMs: SAMPLE_MS })
    if (this.#hasRepeated) throw new Error(`a job of ${this.#load.name} has succeeded twice`)
  }
}

const run = JSON.parse(process.argv[2] ?? '') as Run
for (const [at, load] of run.loads.entries()) {
  const measurement = new Measurement(load)
  const handle = (job: Payload, isRetry: boolean): void => measurement.handle(job, isRetry)
  const queue = await QUEUES[run.system](run, { ...load, handle })
  // The first load also pays for the compiler.
  const warmMs = 1_000 * run.seconds * (at === 0 ? 2 : 1 / 4)
  const jobsPerSecond = await measurement.jobsPerSecond(queue, warmMs, run.seconds)
  const latency = load.kind && (await measurement.latency(queue, run.seconds / 2))
  await queue.close()
  process.stdout.write(`${JSON.stringify({ jobsPerSecond, ...latency })}\n`)
}
