/**
 * The proposals that wait for their results. Those of one turn of the event loop form a batch,
 * which is one entry. Invariants: batches are kept in log order; their number and size are bounded.
 */
import { AppendError, abortError } from '../importer/ledger-errors.ts'
import type { Appended, Ledger } from '../shared/ledger.ts'
import type { CommandFormat, Encoded } from './command-format.ts'
import type { Progress } from './progress.ts'

export const MAX_PENDING = 16_384
const MAX_PENDING_BYTES: number = 8 * 1024 * 1024
const MAX_BATCH_BYTES: number = 32 * 1024

interface Proposal<Result> {
  readonly command: Encoded
  resolve(result: Result): void
  reject(error: unknown): void
}

export interface Batch<Result> {
  readonly proposals: readonly Proposal<Result>[]
  readonly body: Uint8Array
  readonly sizeBytes: number
  /** This was committed before the batch was sent, so the batch comes after it. */
  readonly afterIndex: number
  /** Undefined until the batch is acknowledged. */
  appended: Appended | undefined
}

export class Proposals<Result> {
  readonly #ledger: Ledger
  readonly #progress: Progress
  readonly #join: CommandFormat<unknown>['join']
  readonly #batchLimitBytes: number
  readonly #sent = new Set<Batch<Result>>()
  #unsent: Proposal<Result>[] = []
  #unsentBytes = 0
  #pending = 0
  #pendingBytes = 0

  constructor(
    ledger: Ledger,
    progress: Progress,
    join: CommandFormat<unknown>['join'],
    maxBodyBytes: number,
  ) {
    this.#join = join
    this.#ledger = ledger
    this.#progress = progress
    // A command that is too large gets a batch of its own, so that it fails alone.
    this.#batchLimitBytes = Math.min(MAX_BATCH_BYTES, maxBodyBytes)
  }

  get oldest(): Batch<Result> | undefined {
    return this.#sent.values().next().value
  }

  /** @throws AppendError BUSY, ABORTED */
  add(command: Encoded, signal: AbortSignal | undefined): Promise<Result> {
    if (signal?.aborted) throw aborted(signal, false)
    if (this.#pending >= MAX_PENDING || this.#pendingBytes >= MAX_PENDING_BYTES) {
      const text = `${this.#pending} proposals are in flight: wait until some have resolved`
      throw new AppendError('BUSY', text, false)
    }
    const sizeBytes = Buffer.byteLength(command) + 1
    if (this.#unsentBytes + sizeBytes > this.#batchLimitBytes) this.send()
    if (this.#unsent.length === 0) process.nextTick(this.send)
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#unsent.push({ command, resolve, reject })
    this.#unsentBytes += sizeBytes
    this.#pending += 1
    this.#pendingBytes += sizeBytes
    if (signal === undefined) return promise
    const onAbort = (): void => reject(aborted(signal, true))
    signal.addEventListener('abort', onAbort)
    return promise.finally(() => signal.removeEventListener('abort', onAbort))
  }

  readonly send = (): void => {
    if (this.#unsent.length === 0) return
    const batch = this.#takeUnsent()
    this.#ledger.append(batch.body).then(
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
      body: this.#join(this.#unsent.map(({ command }) => command)),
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
