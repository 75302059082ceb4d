/**
 * The proposals that wait for their results. Those of one turn of the event loop are appended as a
 * batch. Invariants: batches are kept in log order; their number and size are bounded.
 */
import { AppendError, abortError } from '../importer/ledger-errors.ts'
import type { Appended, Ledger } from '../shared/ledger.ts'
import type { Progress } from './progress.ts'

export const MAX_PENDING = 16_384
const MAX_PENDING_BYTES: number = 8 * 1024 * 1024
const MAX_BATCH_PROPOSALS = 128
const MAX_BATCH_BYTES: number = 256 * 1024

interface Proposal<Result> {
  readonly body: Uint8Array
  resolve(result: Result): void
  reject(error: unknown): void
}

export interface Batch<Result> {
  readonly proposals: readonly Proposal<Result>[]
  readonly sizeBytes: number
  /** This was committed before the batch was sent, so the batch comes after it. */
  readonly afterIndex: number
  /** Undefined until the batch is acknowledged. */
  appended: readonly Appended[] | undefined
}

export class Proposals<Result> {
  readonly #ledger: Ledger
  readonly #progress: Progress
  readonly #batchLimitBytes: number
  readonly #sent = new Set<Batch<Result>>()
  #unsent: Proposal<Result>[] = []
  #unsentBytes = 0
  #pending = 0
  #pendingBytes = 0

  constructor(ledger: Ledger, progress: Progress, maxBodyBytes: number) {
    this.#ledger = ledger
    this.#progress = progress
    // A command that is too large gets a batch of its own, so that it fails alone.
    this.#batchLimitBytes = Math.min(MAX_BATCH_BYTES, maxBodyBytes)
  }

  get oldest(): Batch<Result> | undefined {
    return this.#sent.values().next().value
  }

  /** @throws AppendError BUSY, ABORTED */
  add(body: Uint8Array, signal: AbortSignal | undefined): Promise<Result> {
    if (signal?.aborted) throw aborted(signal, false)
    if (this.#pending >= MAX_PENDING || this.#pendingBytes >= MAX_PENDING_BYTES) {
      const text = `${this.#pending} proposals are in flight: wait until some have resolved`
      throw new AppendError('BUSY', text, false)
    }
    const isFull = this.#unsent.length === MAX_BATCH_PROPOSALS
    if (isFull || this.#unsentBytes + body.length > this.#batchLimitBytes) this.send()
    if (this.#unsent.length === 0) process.nextTick(this.send)
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#unsent.push({ body, resolve, reject })
    this.#unsentBytes += body.length
    this.#pending += 1
    this.#pendingBytes += body.length
    if (signal === undefined) return promise
    const onAbort = (): void => reject(aborted(signal, true))
    signal.addEventListener('abort', onAbort)
    return promise.finally(() => signal.removeEventListener('abort', onAbort))
  }

  readonly send = (): void => {
    if (this.#unsent.length === 0) return
    const batch = this.#takeUnsent()
    this.#ledger.appendBatch(batch.proposals.map(({ body }) => body)).then(
      (appended) => {
        batch.appended = appended
        this.#progress.notify()
      },
      (error: unknown) => {
        this.#reject(batch, error)
        this.#progress.notify()
      },
    )
  }

  remove(batch: Batch<Result>): void {
    if (!this.#sent.delete(batch)) return
    this.#pending -= batch.proposals.length
    this.#pendingBytes -= batch.sizeBytes
  }

  rejectAll(errorOf: (mayCommit: boolean) => AppendError): void {
    for (const batch of this.#sent) this.#reject(batch, errorOf(true))
    this.#reject(this.#takeUnsent(), errorOf(false))
  }

  #takeUnsent(): Batch<Result> {
    const batch = {
      proposals: this.#unsent,
      sizeBytes: this.#unsentBytes,
      afterIndex: this.#progress.committedIndex,
      appended: undefined,
    }
    this.#sent.add(batch)
    this.#unsent = []
    this.#unsentBytes = 0
    return batch
  }

  #reject(batch: Batch<Result>, error: unknown): void {
    this.remove(batch)
    for (const { reject } of batch.proposals) reject(error)
  }
}

function aborted(signal: AbortSignal, mayCommit: boolean): AppendError {
  return abortError('the proposal was aborted by its signal', signal, mayCommit)
}
