/**
 * Pops messages, passes them to the application, and keeps them hidden until it has finished them.
 * Invariants:
 * - A message is acknowledged only after its success or its dead letter.
 * - An ordered message starts only after its predecessor has been finished in that way.
 * - A message that is given back has not used an attempt.
 * - At most its concurrency and prefetch run or could start, and one more for each broker group.
 *   Messages that wait in an ordered queue do not count, so that one queue cannot stop the others.
 */
import { performance } from 'node:perf_hooks'
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers'
import { PropertyName } from '@ringledger/protocol'
import { type CloseOptions, MessagingError } from './api.ts'
import { type ConsumerSettings, closeTimeoutMs } from './consumer-options.ts'
import { asError, isTransient, textOf, wrapped } from './errors.ts'
import { idOf } from './message.ts'
import { RetryAfter, Unrecoverable } from './outcomes.ts'
import { MAX_POP_MESSAGES, type Popped, Source } from './pop.ts'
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

const TICK_MS = 100
/** Handlers start for so long in one turn of the event loop. Then acknowledgements get theirs. */
const TURN_MS = 20
/** About 5 s of retries. A failover is not worth a report. */
const REPORTED_FAILURES = 20
/** A broker that ends its long polls early must not cause a busy loop. */
const SHORTEST_POLL_MS = 20
const UNANSWERED = 'the consumer of its last attempt has stopped or did not respond'

export class PopConsumer {
  readonly ready: Promise<void>
  readonly closed: Promise<void>
  isClosing = false
  readonly #route: Route
  readonly #sink: Sink
  readonly #settings: ConsumerSettings
  readonly #readiness = Promise.withResolvers<void>()
  readonly #sources = new Map<string, Source>()
  readonly #jobs = new Set<Job>()
  /** Ordered jobs that wait here for their retry, because their broker lacks `suspendsOrdered`. */
  readonly #parked = new Set<Job>()
  readonly #requests = new Set<Promise<unknown>>()
  /** Running jobs whose handlers have called `close`, and may wait for it. */
  readonly #closers = new Map<Job, () => void>()
  readonly #timer: NodeJS.Timeout
  #ready: Job[] = []
  #running = 0
  #asked = 0
  #hasPopped = false
  #isScheduled = false
  #isDispatching = false
  #isPaused = false
  #turnEndMs: number | undefined
  #failure: MessagingError | undefined
  #end: () => void = () => {}

  constructor(route: Route, settings: ConsumerSettings, sink: Sink) {
    this.#settings = settings
    this.ready = this.#readiness.promise
    // `closed` reports the failure.
    this.ready.catch(() => {})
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
      for (const job of this.#runningJobs()) {
        this.#giveBack(job)
        this.#abandon(job, unfinished())
      }
    }, closeTimeoutMs(options))
    this.#stop()
    await this.closed.catch(() => {})
    clearTimeout(timer)
  }

  /** The application has left these messages, perhaps because they made it throw. */
  failRunning(): void {
    this.#stop()
    for (const job of this.#runningJobs()) this.#interrupt(job, unfinished())
  }

  /** While it closes: resolves if these jobs outlast all others, except those that wait here too. */
  outlasting(jobs: readonly Job[]): Promise<void> {
    return new Promise((resolve) => {
      for (const job of jobs.filter(({ state }) => state === 'running')) {
        const earlier = this.#closers.get(job)
        this.#closers.set(job, () => resolve(earlier?.()))
      }
    })
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    if (isPaused) this.#giveBackWaiting()
    this.#schedule()
  }

  succeed(job: Job): Promise<unknown> {
    if (job.state !== 'running') return tooLate(job)
    this.#remove(job)
    const done = this.#track(job.popped.source.acknowledge(job.popped))
    this.#release(job.next)
    return done
  }

  fail(job: Job, delayMs?: number, reason?: string): Promise<unknown> {
    if (job.state !== 'running') return tooLate(job)
    const { attempt, source } = job.popped
    if (attempt >= source.maxAttempts) return this.#track(this.#giveUp(job, reason))
    return this.#retry(job, delayMs ?? source.delayMsAfter(attempt), true)
  }

  /** For an exception of the application. */
  failWith(job: Job, thrown: unknown): Promise<unknown> {
    if (job.state !== 'running') return tooLate(job)
    if (thrown instanceof RetryAfter) return this.#retry(job, thrown.delayMs, false)
    const { stored, attempt } = job.popped
    const what = `attempt ${attempt} at the message ${idOf(stored)} of ${this.#route.topic} failed`
    this.#report(job, wrapped('HANDLER_FAILED', what, thrown))
    if (thrown instanceof Unrecoverable) return this.#track(this.#giveUp(job, thrown.message))
    return this.fail(job, undefined, textOf(thrown))
  }

  /** Starts the messages that may start. */
  dispatch(): void {
    if (this.#isDispatching) return
    this.#isDispatching = true
    const { concurrency, tags, timeoutMs } = this.#settings
    while (this.#running < concurrency && this.#ready.length > 0 && this.#sink.isReady()) {
      const nowMs = performance.now()
      this.#schedule()
      this.#turnEndMs ??= nowMs + TURN_MS
      if (nowMs > this.#turnEndMs) break
      const job = this.#ready.shift() as Job
      const { stored, attempt, source, hiddenUntilMs } = job.popped
      if (nowMs >= hiddenUntilMs) this.#lose(job)
      if (job.state !== 'ready') continue
      job.state = 'running'
      job.dueMs = nowMs + timeoutMs
      this.#running += 1
      try {
        // Apache's broker compares only the hashes of tags.
        if (tags?.includes(stored.properties.get(PropertyName.TAGS) ?? '') === false) {
          this.succeed(job)
        } else if (attempt > source.maxAttempts) this.fail(job, undefined, UNANSWERED)
        else this.#sink.start(job)
      } catch (error) {
        this.failWith(job, error)
      }
    }
    this.#isDispatching = false
  }

  #retry(job: Job, delayMs: number, isAttempt: boolean): Promise<unknown> {
    const { popped, next } = job
    const { source } = popped
    this.#remove(job)
    // Such a broker would count an attempt for each message that it delivers again.
    const isMiscounted = !source.suspendsOrdered && source.orderLevel !== undefined
    if (isMiscounted && !this.#isHalted && (next !== undefined || !isAttempt)) {
      if (isAttempt) popped.attempt += 1
      const again = this.#add(popped, performance.now() + delayMs)
      again.next = next
      this.#parked.add(again)
      return Promise.resolve()
    }
    this.#giveBack(next)
    return this.#track(source.hide(popped, delayMs, { failed: true, suspend: !isAttempt }))
  }

  get #isHalted(): boolean {
    return this.isClosing || this.#isPaused
  }

  #runningJobs(): Job[] {
    return [...this.#jobs].filter(({ state }) => state === 'running')
  }

  #report({ popped: { stored, attempt } }: Job, error: MessagingError): void {
    const { servers, topic } = this.#route
    const group = this.#settings.subscription.consumerGroup
    servers.report(Object.assign(error, { topic, group, messageId: idOf(stored), attempt }))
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
      this.#turnEndMs = undefined
      this.dispatch()
      if (!this.#isHalted) this.#fill()
      else if (this.isClosing && this.#jobs.size + this.#requests.size === 0) {
        clearInterval(this.#timer)
        for (const source of this.#sources.values()) source.leave()
        this.#sources.clear()
        this.#readiness.reject(
          this.#failure ?? new MessagingError('CLOSED', 'the consumer is closed'),
        )
        this.#end()
      }
    })
  }

  #fill(): void {
    const { groups } = this.#route
    const { concurrency, order, prefetch, subscription } = this.#settings
    for (const [name, { isReadable }] of groups) {
      if (!isReadable || this.#sources.has(name)) continue
      this.#sources.set(name, new Source(this.#route, name, subscription, order))
    }
    let free = concurrency + prefetch - this.#running - this.#ready.length - this.#asked
    const least = Math.min(MAX_POP_MESSAGES, Math.max(1, prefetch))
    const sources = [...this.#sources.values()].filter(
      (one) => groups.get(one.brokerName)?.isReadable,
    )
    if (sources.length > 0 && sources.every(({ hasPopped }) => hasPopped)) this.#readiness.resolve()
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
    const [waits, startMs] = [source.hasPopped && !source.hasBacklog, performance.now()]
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
      // It has waited for its predecessor, however often its broker has counted it.
      if (last && !source.suspendsOrdered) popped.attempt = 1
    }
    for (const job of heads) this.#release(job)
  }

  #add(popped: Popped, dueMs: number): Job {
    const job: Job = { popped, state: 'blocked', next: undefined, dueMs, controller: undefined }
    this.#jobs.add(job)
    return job
  }

  #release(job: Job | undefined): void {
    if (this.#isHalted) this.#giveBack(job)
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
    this.#closers.delete(job)
    this.#schedule()
  }

  async #giveUp(job: Job, reason: string | undefined): Promise<void> {
    const { popped, next } = job
    this.#remove(job)
    try {
      await popped.source.writeDeadLetter(popped, reason)
      const done = popped.source.acknowledge(popped)
      this.#release(next)
      await done
    } catch (error) {
      if (next?.state === 'blocked') this.#lose(next)
      throw error
    }
  }

  /** Makes a chain of messages visible again. */
  #giveBack(first: Job | undefined): void {
    for (const job of chainOf(first).filter(({ state }) => state !== 'over')) {
      this.#remove(job)
      this.#track(job.popped.source.hide(job.popped, 0, { suspend: true }))
    }
  }

  /** Another consumer may have the message by now, and so its successors must not start. */
  #lose(first: Job, cause?: unknown): void {
    for (const job of chainOf(first)) {
      const wasRunning = job.state === 'running'
      this.#remove(job)
      if (!wasRunning) continue
      const text = `the message ${idOf(job.popped.stored)} could not be kept hidden, and will be redelivered`
      this.#abandon(job, new MessagingError('TIMEOUT', text, { cause }))
    }
  }

  /** Its handler still runs, but no longer has the message. */
  #abandon(job: Job, reason: MessagingError): void {
    abort(job, reason)
    this.#report(job, reason)
  }

  #interrupt(job: Job, reason: MessagingError): void {
    if (job.state !== 'running') return
    this.failWith(job, reason)
    abort(job, reason)
  }

  #tick(): void {
    const nowMs = performance.now()
    const { subscription, timeoutMs } = this.#settings
    const { invisibleTime } = subscription
    for (const job of this.#jobs) {
      const { popped } = job
      if (nowMs >= popped.hiddenUntilMs) this.#lose(job)
      else if (job.state === 'running' && nowMs >= job.dueMs) {
        this.#interrupt(job, new MessagingError('TIMEOUT', `it took more than ${timeoutMs} ms`))
      } else if (this.#parked.has(job) && nowMs >= job.dueMs) this.#release(job)
      else if (
        popped.renewal === undefined &&
        popped.hiddenUntilMs - nowMs < (2 * invisibleTime) / 3
      ) {
        popped.renewal = this.#renew(job)
      }
    }
    if (this.#closers.size === this.#running)
      for (const resolve of this.#closers.values()) resolve()
    this.#schedule()
  }

  async #renew(job: Job): Promise<void> {
    const { popped } = job
    await popped.source.hide(popped, this.#settings.subscription.invisibleTime).catch((error) => {
      if (job.state !== 'over' && !isTransient(asError(error))) this.#lose(job, error)
    })
    popped.renewal = undefined
  }

  #stop(): void {
    this.isClosing = true
    this.#giveBackWaiting()
    this.#schedule()
  }

  #giveBackWaiting(): void {
    for (const job of this.#ready.splice(0).concat([...this.#parked])) this.#giveBack(job)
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

function unfinished(): MessagingError {
  return new MessagingError('CLOSED', 'the consumer has closed before the message was finished')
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
