/**
 * Appends all values of an iterable. Invariants: entries are appended in iteration order; the
 * iterable is consumed only while there is capacity; an error reports how many leading entries are
 * in the log.
 */
import type { Appended, AppendedAll } from '../shared/ledger.ts'
import { kindOf, wrongBody } from './arguments.ts'
import { AppendError, abortError } from './ledger-errors.ts'

export interface AppendAllDependencies {
  /** Resolves when there is capacity for a batch. */
  ready(): Promise<void>
  /** Resolves with the location of the last entry. */
  append(bodies: readonly Uint8Array[]): Promise<Appended>
}

/** Large enough to amortize the cost of a batch, and small enough to keep many in flight. */
const BATCH_BYTES: number = 256 * 1024
const BATCH_ENTRIES = 2_048

export async function appendAll(
  dependencies: AppendAllDependencies,
  bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): Promise<AppendedAll> {
  const run = new AppendRun(dependencies)
  if (signal === undefined) return await run.all(bodies)
  const stop = (): void => run.stop(abortError('the import was aborted by its signal', signal))
  if (signal.aborted) stop()
  signal.addEventListener('abort', stop, { once: true })
  try {
    return await run.all(bodies)
  } finally {
    signal.removeEventListener('abort', stop)
  }
}

class AppendRun {
  readonly #dependencies: AppendAllDependencies
  #batch: Uint8Array[] = []
  #batchBytes = 0
  #taken = 0
  readonly #inFlight = new Set<Promise<void>>()
  /** Entries in the log, from the first one on. */
  #count = 0
  #last: Appended | undefined
  #failure: { readonly error: unknown } | undefined
  /** A batch failed, so those after it no longer count. */
  #hasGap = false
  #mayCommit = false
  #onStopped: () => void = () => {}
  readonly #stopped = new Promise<void>((resolve) => {
    this.#onStopped = resolve
  })

  constructor(dependencies: AppendAllDependencies) {
    this.#dependencies = dependencies
  }

  async all(bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<AppendedAll> {
    const taking = this.#takeAll(bodies).catch((error) => this.#fail(error))
    // A stalled source, or a Raft group without a majority, must not delay `stop`.
    await Promise.race([taking.then(() => Promise.all(this.#inFlight)), this.#stopped])
    return this.#result()
  }

  /** Stops the run immediately. Entries in flight may still commit. */
  stop(error: AppendError): void {
    this.#mayCommit ||= this.#inFlight.size > 0
    this.#fail(error)
    this.#onStopped()
  }

  async #takeAll(bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
    const isAsync = Symbol.asyncIterator in Object(bodies)
    if (!isAsync && !(Symbol.iterator in Object(bodies))) {
      const text = `bodies must be an iterable, such as an array, not ${kindOf(bodies)}`
      throw new AppendError('BAD_REQUEST', text, false)
    }
    try {
      if (isAsync) await this.#takeAsync(bodies as AsyncIterable<Uint8Array>)
      else await this.#take(bodies as Iterable<Uint8Array>)
    } finally {
      // Even if the source fails, the values that it yielded before are appended.
      if (this.#failure === undefined) await this.#send()
    }
  }

  async #take(bodies: Iterable<Uint8Array>): Promise<void> {
    for (const body of bodies) {
      if (this.#isFullWith(body)) await this.#send()
      this.#throwIfEnded()
      this.#add(body)
    }
  }

  async #takeAsync(bodies: AsyncIterable<Uint8Array>): Promise<void> {
    let sending: Promise<void> | undefined
    for await (const body of bodies) {
      await sending
      if (this.#isFullWith(body)) await this.#send()
      this.#throwIfEnded()
      this.#add(body)
      // The source may pause, so values already yielded must not wait for more.
      if (this.#batch.length > 1) continue
      setImmediate(() => {
        sending = this.#send().catch((error) => this.#fail(error))
      })
    }
    await sending
  }

  async #send(): Promise<void> {
    const batch = this.#batch
    if (batch.length === 0) return
    this.#batch = []
    this.#batchBytes = 0
    await this.#dependencies.ready()
    this.#throwIfEnded()
    const done = this.#dependencies.append(batch).then(
      (last) => this.#onAppended(batch.length, last),
      (error) => {
        this.#hasGap = true
        this.#fail(error)
      },
    )
    this.#inFlight.add(done)
    void done.then(() => this.#inFlight.delete(done))
  }

  #fail(error: unknown): void {
    if (error instanceof AppendError && error.mayCommit) this.#mayCommit = true
    this.#failure ??= { error }
  }

  /** @throws the first error, with the count */
  #result(): AppendedAll {
    if (this.#failure === undefined) return { count: this.#count, last: this.#last }
    const { error } = this.#failure
    if (!(error instanceof AppendError)) throw error
    const { code, message, leaderId, cause, name } = error
    const text = `${message} (${this.#count} entries are in the log)`
    const more = { appended: this.#count, ...(cause === undefined ? {} : { cause }) }
    const counted = new AppendError(code, text, this.#mayCommit, leaderId, more)
    throw Object.defineProperty(counted, 'name', { value: name, configurable: true })
  }

  #onAppended(count: number, last: Appended): void {
    if (this.#hasGap) {
      this.#mayCommit = true
      return
    }
    this.#count += count
    this.#last = last
  }

  #isFullWith(body: Uint8Array): boolean {
    const { length } = this.#batch
    return length >= BATCH_ENTRIES || (length > 0 && this.#batchBytes + body.length > BATCH_BYTES)
  }

  #add(body: Uint8Array): void {
    const wrong = wrongBody(body, `entry ${this.#taken}`)
    if (wrong !== undefined) throw wrong
    this.#taken += 1
    this.#batch.push(body)
    this.#batchBytes += body.length
  }

  #throwIfEnded(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }
}
