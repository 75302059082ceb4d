/**
 * Pops messages, passes them to the application, and keeps them hidden until it has finished them.
 * Invariants:
 * - A message is acknowledged only after its success or its dead letter.
 * - An ordered message starts only after its predecessor has been finished in that way.
 * - At most twice its concurrency run or could start, and one more for each broker group. Messages
 *   that wait in an ordered queue do not count, so that one queue cannot stop the others.
 */
import { randomUUID } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers'
import { groupNameProblem, PropertyName } from '@ringledger/protocol'
import { type CloseOptions, type ConsumeOptions, MessagingError } from './api.ts'
import { asError, check, checkNames, integer, isTransient, wrapped } from './errors.ts'
import { checkTag, idOf } from './message.ts'
import { MAX_POP_MESSAGES, type Popped, Source, type Subscription } from './pop.ts'
import type { Route } from './route.ts'

/** One attempt at a message. */
export interface Job {
  readonly popped: Popped
  /** `blocked`: it waits for a predecessor, or for its retry. */
  state: 'blocked' | 'ready' | 'running' | 'over'
  /** The successor in its order. */
  next: Job | undefined
  /** The monotonic time at which it times out, or is retried. */
  dueMs: number
  controller: AbortController | undefined
}

export interface Sink {
  isReady(): boolean
  /** Leads to `succeed` or `fail`. What it throws is a failure. */
  start(job: Job): void
}

const OPTIONS = 'group concurrency tags sql from invisibleMs timeoutMs'.split(' ')
const TICK_MS = 100
/** About 5 s of retries. A failover is not worth a report. */
const REPORTED_FAILURES = 20
/** A broker that ends its long polls early must not cause a busy loop. */
const SHORTEST_POLL_MS = 20

export class PopConsumer {
  readonly closed: Promise<void>
  isClosing = false
  readonly #route: Route
  readonly #sink: Sink
  readonly #subscription: Subscription
  readonly #tags: readonly string[] | undefined
  readonly #concurrency: number
  readonly #timeoutMs: number
  readonly #sources = new Map<string, Source>()
  readonly #jobs = new Set<Job>()
  /** Ordered jobs that wait for their retry. */
  readonly #parked = new Set<Job>()
  readonly #requests = new Set<Promise<unknown>>()
  readonly #timer: NodeJS.Timeout
  #ready: Job[] = []
  #running = 0
  #asked = 0
  #hasPopped = false
  #isScheduled = false
  #isDispatching = false
  #failure: MessagingError | undefined
  #end: () => void = () => {}

  constructor(route: Route, options: ConsumeOptions, sink: Sink) {
    this.#subscription = subscriptionOf(options)
    this.#concurrency = integer('concurrency', options.concurrency ?? 16, 1, 100_000)
    this.#timeoutMs = integer('timeoutMs', options.timeoutMs ?? 900_000, 1)
    this.#tags = options.tags?.slice()
    this.#route = route
    this.#sink = sink
    this.closed = new Promise((resolve, reject) => {
      this.#end = () => (this.#failure === undefined ? resolve() : reject(this.#failure))
    })
    this.#timer = setInterval(() => this.#tick(), TICK_MS)
    this.#findRoute()
  }

  /** Resolves when the consumer has ended, for whatever reason. */
  async close(options: CloseOptions = {}): Promise<void> {
    const timer = setTimeout(() => {
      const error = new MessagingError('CLOSED', 'the consumer has closed before it was finished')
      for (const job of this.#jobs) this.#interrupt(job, error)
    }, closeTimeoutMs(options))
    this.#stop()
    await this.closed.catch(() => {})
    clearTimeout(timer)
  }

  succeed(job: Job): Promise<unknown> {
    if (job.state !== 'running') return tooLate(job)
    this.#remove(job)
    const done = this.#track(job.popped.source.acknowledge(job.popped))
    this.#release(job.next)
    return done
  }

  fail(
    job: Job,
    delayMs: number = job.popped.source.delayMsAfter(job.popped.attempt),
  ): Promise<unknown> {
    if (job.state !== 'running') return tooLate(job)
    const { popped, next } = job
    this.#remove(job)
    if (popped.attempt >= popped.source.maxAttempts) return this.#track(this.#giveUp(job))
    if (next === undefined || this.isClosing) {
      this.#giveBack(next)
      return this.#track(popped.source.hide(popped, delayMs))
    }
    // A redelivery would count an attempt for all the messages behind it.
    popped.attempt += 1
    const again = this.#add(popped, performance.now() + delayMs)
    again.next = next
    this.#parked.add(again)
    return Promise.resolve()
  }

  /** For an exception of the application. */
  failWith(job: Job, thrown: unknown): void {
    if (job.state !== 'running') return
    const { stored, attempt } = job.popped
    const what = `attempt ${attempt} at the message ${idOf(stored)} of ${this.#route.topic} failed`
    this.#route.servers.report(wrapped('HANDLER_FAILED', what, thrown))
    this.fail(job)
  }

  /** Starts the messages that may start. */
  dispatch(): void {
    if (this.#isDispatching) return
    this.#isDispatching = true
    while (this.#running < this.#concurrency && this.#ready.length > 0 && this.#sink.isReady()) {
      const job = this.#ready.shift() as Job
      const { stored, attempt, source, hiddenUntilMs } = job.popped
      const nowMs = performance.now()
      if (nowMs >= hiddenUntilMs) this.#lose(job)
      if (job.state !== 'ready') continue
      job.state = 'running'
      job.dueMs = nowMs + this.#timeoutMs
      this.#running += 1
      try {
        // Apache's broker compares only the hashes of tags.
        if (this.#tags?.includes(stored.properties.get(PropertyName.TAGS) ?? '') === false) {
          this.succeed(job)
        } else if (attempt > source.maxAttempts) this.fail(job)
        else this.#sink.start(job)
      } catch (error) {
        this.failWith(job, error)
      }
    }
    this.#isDispatching = false
  }

  async #findRoute(): Promise<void> {
    const route = this.#route
    await route.refresh()
    for (let failures = 1; route.groups.size === 0 && !this.isClosing; failures++) {
      if (route.failure !== undefined) this.#onFailure(route.failure, failures)
      await route.recover(failures)
    }
    this.#schedule()
  }

  /** Pops once per turn of the event loop, so that finished messages make room together. */
  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.dispatch()
      if (!this.isClosing) this.#fill()
      else if (this.#jobs.size + this.#requests.size === 0) {
        clearInterval(this.#timer)
        for (const source of this.#sources.values()) source.leave()
        this.#sources.clear()
        this.#end()
      }
    })
  }

  #fill(): void {
    const { groups } = this.#route
    for (const [name, { isReadable }] of groups) {
      if (!isReadable || this.#sources.has(name)) continue
      this.#sources.set(name, new Source(this.#route, name, this.#subscription))
    }
    let free = 2 * this.#concurrency - this.#running - this.#ready.length - this.#asked
    const least = Math.min(MAX_POP_MESSAGES, this.#concurrency)
    const sources = [...this.#sources.values()].filter(
      (one) => groups.get(one.brokerName)?.isReadable,
    )
    for (const source of sources) {
      // An idle broker group must not keep the capacity that a busy one needs.
      if (sources.length > 1 && !source.hasBacklog) {
        if (source.pops === 0 && free + this.#asked > 0) this.#track(this.#pop(source, 1, 0))
        continue
      }
      while (free >= least && (source.hasBacklog || source.pops === 0)) {
        const count = Math.min(free, MAX_POP_MESSAGES)
        free -= count
        this.#track(this.#pop(source, count, count))
        // It is the last to get capacity next time.
        this.#sources.delete(source.brokerName)
        this.#sources.set(source.brokerName, source)
      }
    }
  }

  async #pop(source: Source, count: number, reserved: number): Promise<void> {
    const [waits, startMs] = [!source.hasBacklog, performance.now()]
    source.pops += 1
    this.#asked += reserved
    let error: MessagingError | undefined
    const messages = await source.pop(count, waits).catch((thrown) => {
      error = asError(thrown)
      return []
    })
    this.#asked -= reserved
    if (error !== undefined) {
      source.hasBacklog = false
      source.failures += 1
      // An operator can pause a consumer group.
      if (source.config.consumeEnable !== false) this.#onFailure(error, source.failures)
      if (!this.isClosing) await this.#route.recover(source.failures, error)
    } else {
      source.failures = 0
      this.#hasPopped = true
      this.#accept(source, messages)
      const isEarly =
        waits && messages.length === 0 && performance.now() - startMs < SHORTEST_POLL_MS
      if (isEarly) await this.#route.servers.backOff(8)
    }
    source.pops -= 1
  }

  /** Once it has run, a consumer outlasts every failure. */
  #onFailure(error: MessagingError, failures: number): void {
    if (this.isClosing) return
    if (!isTransient(error) && !this.#hasPopped) {
      this.#failure = error
      this.#stop()
    } else if (failures % REPORTED_FAILURES === (isTransient(error) ? 0 : 1)) {
      this.#route.servers.report(error)
    }
  }

  #accept(source: Source, messages: readonly Popped[]): void {
    const { orderLevel } = source
    const lastOfChains = new Map<string, Job>()
    const heads: Job[] = []
    for (const popped of messages) {
      const job = this.#add(popped, 0)
      const key =
        orderLevel === 'key' ? popped.stored.properties.get(PropertyName.SHARDING_KEY) : ''
      const chain = orderLevel && `${popped.receipt.r} ${popped.receipt.q} ${key}`
      const last = chain && lastOfChains.get(chain)
      if (chain) lastOfChains.set(chain, job)
      if (last) last.next = job
      else heads.push(job)
    }
    for (const job of heads) this.#release(job)
  }

  #add(popped: Popped, dueMs: number): Job {
    const job: Job = { popped, state: 'blocked', next: undefined, dueMs, controller: undefined }
    this.#jobs.add(job)
    return job
  }

  #release(job: Job | undefined): void {
    if (this.isClosing) this.#giveBack(job)
    else if (job?.state === 'blocked') {
      job.state = 'ready'
      this.#parked.delete(job)
      this.#ready.push(job)
    }
    this.dispatch()
  }

  #remove(job: Job): void {
    if (job.state === 'running') this.#running -= 1
    job.state = 'over'
    this.#jobs.delete(job)
    this.#parked.delete(job)
    this.#schedule()
  }

  async #giveUp({ popped, next }: Job): Promise<void> {
    try {
      await popped.source.writeDeadLetter(popped)
      const done = popped.source.acknowledge(popped)
      this.#release(next)
      await done
    } catch (error) {
      if (next?.state === 'blocked') this.#lose(next)
      throw error
    }
  }

  /** Makes a chain of messages that have not started visible again. */
  #giveBack(first: Job | undefined): void {
    for (const job of chainOf(first).filter(({ state }) => state !== 'over')) {
      this.#remove(job)
      this.#track(job.popped.source.hide(job.popped, 0, true))
    }
  }

  /** Another consumer may have the message by now, and so its successors must not start. */
  #lose(first: Job, cause?: unknown): void {
    for (const job of chainOf(first)) {
      const wasRunning = job.state === 'running'
      this.#remove(job)
      if (!wasRunning) continue
      const text = `the message ${idOf(job.popped.stored)} could not be kept hidden, and will be redelivered`
      abort(job, new MessagingError('TIMEOUT', text, { cause }))
      this.#route.servers.report(job.controller?.signal.reason)
    }
  }

  #interrupt(job: Job, reason: MessagingError): void {
    if (job.state !== 'running') return
    this.failWith(job, reason)
    abort(job, reason)
  }

  #tick(): void {
    const nowMs = performance.now()
    const { invisibleTime } = this.#subscription
    for (const job of this.#jobs) {
      const { popped } = job
      if (nowMs >= popped.hiddenUntilMs) this.#lose(job)
      else if (job.state === 'running' && nowMs >= job.dueMs) {
        this.#interrupt(
          job,
          new MessagingError('TIMEOUT', `it took more than ${this.#timeoutMs} ms`),
        )
      } else if (this.#parked.has(job) && nowMs >= job.dueMs) this.#release(job)
      else if (
        popped.renewal === undefined &&
        popped.hiddenUntilMs - nowMs < (2 * invisibleTime) / 3
      ) {
        popped.renewal = this.#renew(job)
      }
    }
    this.#schedule()
  }

  async #renew(job: Job): Promise<void> {
    const { popped } = job
    await popped.source.hide(popped, this.#subscription.invisibleTime).catch((error) => {
      if (job.state !== 'over' && !isTransient(asError(error))) this.#lose(job, error)
    })
    popped.renewal = undefined
  }

  #stop(): void {
    this.isClosing = true
    for (const job of this.#ready.splice(0).concat([...this.#parked])) this.#giveBack(job)
    this.#schedule()
  }

  /** The consumer ends only after it. The acknowledgements of a batch share their promise. */
  #track(request: Promise<unknown>): Promise<unknown> {
    if (this.#requests.has(request)) return request
    this.#requests.add(request)
    const report = (thrown: unknown): void => {
      const { code, message, responseCode } = asError(thrown)
      const text = `messages of ${this.#route.topic} may be redelivered: ${message}`
      this.#route.servers.report(new MessagingError(code, text, { responseCode }))
    }
    request.catch(report).then(() => {
      this.#requests.delete(request)
      this.#schedule()
    })
    return request
  }
}

export function closeTimeoutMs(options: CloseOptions): number {
  checkNames(options, ['timeoutMs'])
  return integer('timeoutMs', options.timeoutMs ?? 30_000, 0)
}

function subscriptionOf(options: ConsumeOptions): Subscription {
  checkNames(options, OPTIONS)
  const { group, tags, sql, from = 'first', invisibleMs = 15_000 } = options
  const problem = groupNameProblem(typeof group === 'string' ? group : '')
  check(problem === undefined, problem ?? '')
  check(tags === undefined || sql === undefined, 'use either tags or sql')
  check(tags === undefined || (Array.isArray(tags) && tags.length > 0), 'tags must list a tag')
  check(sql === undefined || (typeof sql === 'string' && sql.trim() !== ''), 'sql must be a filter')
  check(from === 'first' || from === 'last', "from must be 'first' or 'last'")
  return {
    consumerGroup: group,
    clientId: `${process.pid}@${randomUUID()}`,
    expType: sql === undefined ? 'TAG' : 'SQL92',
    exp: sql ?? tags?.map(checkTag).join('||') ?? '*',
    initMode: from === 'first' ? 0 : 1,
    invisibleTime: integer('invisibleMs', invisibleMs, 1_000, 12 * 3_600_000),
  }
}

function chainOf(first: Job | undefined): Job[] {
  const chain: Job[] = []
  for (let job = first; job !== undefined; job = job.next) chain.push(job)
  return chain
}

function abort(job: Job, reason: MessagingError): void {
  job.controller ??= new AbortController()
  job.controller.abort(reason)
}

function tooLate({ controller }: Job): Promise<never> {
  const twice = new MessagingError('BAD_REQUEST', 'the message is already acknowledged or retried')
  const refused = Promise.reject(controller?.signal.reason ?? twice)
  refused.catch(() => {})
  return refused
}
