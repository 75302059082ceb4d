/**
 * Appends all that an iterable gives. Invariants: the entries go to the log in the order in which
 * they were taken; more is taken only when there is room; an error tells how many entries, from the
 * first one on, are in the log.
 */
import type { Appended, AppendedAll } from '../shared/ledger.ts'
import { kindOf, wrongBody } from './arguments.ts'
import { AppendError, abortError } from './ledger-errors.ts'

export interface AppendAllDependencies {
  /** Resolves when there is room for a batch. */
  ready(): Promise<void>
  /** Resolves with the place of the last one. */
  append(bodies: readonly Uint8Array[]): Promise<Appended>
}

/** Enough that a batch costs little, and little enough that many are on their way at a time. */
const BATCH_BYTES: number = 256 * 1024
const BATCH_ENTRIES = 2_048

export async function appendAll(
  parts: AppendAllDependencies,
  bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): Promise<AppendedAll> {
  const run = new AppendRun(parts)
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
  readonly #parts: AppendAllDependencies
  #batch: Uint8Array[] = []
  #batchBytes = 0
  #taken = 0
  readonly #underWay = new Set<Promise<void>>()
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

  constructor(parts: AppendAllDependencies) {
    this.#parts = parts
  }

  async all(bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<AppendedAll> {
    const taking = this.#takeAll(bodies).catch((error) => this.#fail(error))
    // A source that gives nothing, or a group without a majority, must not hold back `stop`.
    await Promise.race([taking.then(() => Promise.all(this.#underWay)), this.#stopped])
    return this.#result()
  }

  /** Ends the run at once. What is under way may still commit. */
  stop(error: AppendError): void {
    this.#mayCommit ||= this.#underWay.size > 0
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
      // Also when the source fails: what it gave before is appended.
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
      // The source may pause: what it gave must not wait for more.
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
    await this.#parts.ready()
    this.#throwIfEnded()
    const done = this.#parts.append(batch).then(
      (last) => this.#onAppended(batch.length, last),
      (error) => {
        this.#hasGap = true
        this.#fail(error)
      },
    )
    this.#underWay.add(done)
    void done.then(() => this.#underWay.delete(done))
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
