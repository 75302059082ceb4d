/** The forms in which an application gets a consumer's messages: handlers, and an iterator. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import type { Consumer, Delivery, ProcessTrace, Received } from './api.ts'
import { type Job, PopConsumer } from './consumer.ts'
import type { ConsumerSettings } from './consumer-options.ts'
import { check, checkNames, integer } from './errors.ts'
import { type Codec, Decoded } from './message.ts'
import { MAX_RETRY_DELAY_MS } from './outcomes.ts'
import type { Route } from './route.ts'
import { soon } from './soon.ts'

const PROCESS = tracingChannel('ringledger.messaging.process')

class Delivered<Value> extends Decoded<Value> implements Delivery<Value> {
  readonly attempt: number
  readonly isLastAttempt: boolean
  readonly #job: Job

  constructor(job: Job, codec: Codec<Value>) {
    super(job.popped.stored, codec)
    this.attempt = job.popped.attempt
    this.isLastAttempt = this.attempt >= job.popped.source.maxAttempts
    this.#job = job
  }

  get signal(): AbortSignal {
    this.#job.controller ??= new AbortController()
    return this.#job.controller.signal
  }
}

/** The handler in whose asynchronous context the code runs. */
const caller = new AsyncLocalStorage<{ consumer: PopConsumer; jobs: readonly Job[] }>()

/** A handler cannot wait for its own end, so for it, closing is over when the others have ended. */
export function closedForCaller(closed: Promise<void>): Promise<void> {
  const own = caller.getStore()
  return own ? Promise.race([closed, own.consumer.outlasting(own.jobs)]) : closed
}

type Call<Input, Result> = (
  consumer: PopConsumer,
  jobs: readonly Job[],
  input: Input,
  trace?: ProcessTrace,
) => Result

/** Each call gets a copy of the asynchronous context of `consume`, and settles its jobs. */
function callerOf<Input>(handler: (input: Input) => unknown): Call<Input, Promise<void>> {
  check(typeof handler === 'function', 'a consumer needs options and a handler')
  const first = new AsyncResource('ringledger.messaging.consume')
  const enter: Call<Input, unknown> = (consumer, jobs, input, trace) => {
    // The scope restores the context, so `run` would copy it once more for nothing.
    caller.enterWith({ consumer, jobs })
    return trace ? PROCESS.tracePromise(async () => handler(input), trace) : handler(input)
  }
  return async (consumer, jobs, input, trace) => {
    try {
      await first.runInAsyncScope(enter, undefined, consumer, jobs, input, trace)
    } catch (error) {
      for (const job of jobs) consumer.failWith(job, error)
      return
    }
    for (const job of jobs) consumer.succeed(job)
  }
}

export function consume<Value>(
  route: Route,
  codec: Codec<Value>,
  settings: ConsumerSettings,
  handler: (message: Delivery<Value>) => unknown,
): Consumer {
  const call = callerOf(handler)
  const [{ topic }, group] = [route, settings.subscription.consumerGroup]
  const consumer: PopConsumer = new PopConsumer(route, settings, {
    isReady: () => true,
    start(job) {
      const message = new Delivered(job, codec)
      call(consumer, [job], message, PROCESS.hasSubscribers ? { topic, group, message } : undefined)
    },
  })
  return faceOf(consumer)
}

/** A batch has the messages that one dispatch starts, so never two of which one must follow the other. */
export function consumeBatches<Value>(
  route: Route,
  codec: Codec<Value>,
  settings: ConsumerSettings,
  batchSize: number,
  handler: (messages: readonly Delivery<Value>[]) => unknown,
): Consumer {
  const call = callerOf(handler)
  const running = new Set<readonly Job[]>()
  let [jobs, messages]: [Job[], Delivery<Value>[]] = [[], []]
  const flush = (): void => {
    const [batch, input] = [jobs, messages]
    ;[jobs, messages] = [[], []]
    if (batch.length === 0) return
    running.add(batch)
    call(consumer, batch, input)
  }
  const consumer: PopConsumer = new PopConsumer(route, settings, {
    isReady() {
      // A batch has ended with its jobs, even if its handler hangs.
      for (const batch of running) if (batch.every(isOver)) running.delete(batch)
      return running.size * batchSize < settings.concurrency
    },
    start(job) {
      messages.push(new Delivered(job, codec))
      if (jobs.push(job) === batchSize) flush()
      else if (jobs.length === 1) soon(flush)
    },
  })
  return faceOf(consumer)
}

function isOver({ state }: Job): boolean {
  return state === 'over'
}

export function receive<Value>(
  route: Route,
  codec: Codec<Value>,
  settings: ConsumerSettings,
): Consumer & AsyncIterable<Received<Value>> {
  const readers: ((message: Received<Value> | undefined) => void)[] = []
  const consumer: PopConsumer = new PopConsumer(route, settings, {
    isReady: () => readers.length > 0,
    start(job) {
      const ack = (): Promise<void> => quiet(consumer.succeed(job))
      const retry: Received<Value>['retry'] = (given = {}) => {
        checkNames(given, ['delayMs'])
        if (given.delayMs !== undefined) integer('delayMs', given.delayMs, 0, MAX_RETRY_DELAY_MS)
        return quiet(consumer.fail(job, given.delayMs))
      }
      const fail = (error: unknown): Promise<void> => quiet(consumer.failWith(job, error))
      const message = Object.assign(new Delivered(job, codec), { ack, retry, fail })
      readers.shift()?.(message)
    },
  })
  let hasEnded = false
  const ended = consumer.closed.finally(() => {
    hasEnded = true
    for (const reader of readers.splice(0)) reader(undefined)
  })
  // The loop reports the failure.
  ended.catch(() => {})
  async function* messages(): AsyncGenerator<Received<Value>> {
    try {
      while (!hasEnded) {
        const message = await new Promise<Received<Value> | undefined>((resolve) => {
          readers.push(resolve)
          consumer.dispatch()
        })
        if (message !== undefined) yield message
      }
      await ended
    } finally {
      consumer.failRunning()
      await consumer.close()
    }
  }
  return { ...faceOf(consumer), [Symbol.asyncIterator]: messages }
}

function faceOf(consumer: PopConsumer): Consumer {
  const { ready, closed } = consumer
  return {
    ready,
    closed,
    close: (options) => closedForCaller(consumer.close(options)),
    pause: () => consumer.setPaused(true),
    resume: () => consumer.setPaused(false),
    [Symbol.asyncDispose]: () => closedForCaller(consumer.close()),
  }
}

/** The consumer reports a failure, so the application need not. */
function quiet(request: Promise<unknown>): Promise<void> {
  const done = request.then(() => {})
  done.catch(() => {})
  return done
}
