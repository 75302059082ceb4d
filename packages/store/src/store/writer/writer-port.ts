/**
 * The shared memory between the store and its writer thread, with both ends. A job crosses the
 * ring as the chunks of its payload, followed by its JSON. Invariant: the text of a failure is
 * written before the count that announces it.
 */
import { LedgerError } from '@ringledger/base'
import { DiskError, isNoSpace } from '@ringledger/io/readers'
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'
import type { Job, UrgentJob, WriterLink, WriterProgress } from './jobs.ts'
import type { StoreWriter } from './store-writer.ts'
import { FailureKind, Word, type WriterShared } from './writer-memory.ts'

const CHUNK_BYTES = 32 * 1024
/** The store learns of a long run of jobs at least this often. */
const JOBS_PER_NOTICE = 256

const Frame = { CHUNK: 0, JOB: 1, URGENT: 2 } as const

/** The store's end. */
export class WriterClient implements WriterLink, WriterProgress {
  readonly isInline = false
  readonly progress: WriterProgress = this
  readonly #ring: SpscRing
  readonly #bell: Doorbell
  readonly #words: Int32Array
  readonly #text: Buffer
  #startThread: (() => void) | undefined
  /** How much of the current job's payload is in the ring. */
  #sent = { parts: 0, bytes: 0 }
  /** The ring's free bytes when a frame did not fit. */
  #lackedAtBytes = Number.POSITIVE_INFINITY
  #failure: { count: number; error: LedgerError } | undefined

  /** The thread is started with the first job. */
  constructor(shared: WriterShared, startThread: () => void) {
    this.#ring = new SpscRing(shared.jobs)
    this.#bell = new Doorbell(shared.bell)
    this.#words = new Int32Array(shared.words)
    this.#text = Buffer.from(shared.failureText)
    this.#startThread = startThread
  }

  get jobCount(): number {
    return Atomics.load(this.#words, Word.JOBS)
  }

  get syncCount(): number {
    return Atomics.load(this.#words, Word.SYNCS)
  }

  get failureCount(): number {
    return Atomics.load(this.#words, Word.FAILURES)
  }

  get failure(): LedgerError | undefined {
    const count = this.failureCount
    const kind = Atomics.load(this.#words, Word.FAILURE_KIND)
    if (kind === FailureKind.NONE) return undefined
    const known = this.#failure
    const isFull = kind === FailureKind.NO_SPACE
    if (known?.count === count && isNoSpace(known.error) === isFull) return known.error
    const message = this.#text.toString('utf8', 0, Atomics.load(this.#words, Word.TEXT_BYTES))
    const error = isFull
      ? Object.assign(new DiskError('write', '', 'ENOSPC', ''), { message })
      : new LedgerError('DISK_FAILED', message)
    this.#failure = { count, error }
    return error
  }

  get hasNewCapacity(): boolean {
    return this.#lackedAtBytes < Infinity && this.#ring.freeBytes > this.#lackedAtBytes
  }

  send(job: Job, payload: readonly Uint8Array[]): boolean {
    const sent = this.#sent
    for (; sent.parts < payload.length; sent.parts++, sent.bytes = 0) {
      const part = payload[sent.parts] as Uint8Array
      while (sent.bytes < part.length) {
        const chunk = part.subarray(sent.bytes, sent.bytes + CHUNK_BYTES)
        const at = this.#claim(chunk.length, Frame.CHUNK)
        if (at < 0) return false
        this.#ring.bytes.set(chunk, at)
        this.#ring.commit()
        sent.bytes += chunk.length
      }
    }
    if (!this.#sendJson(job, Frame.JOB)) return false
    sent.parts = 0
    return true
  }

  sendUrgent(job: UrgentJob): boolean {
    return this.#sendJson(job, Frame.URGENT)
  }

  flush(): void {
    if (!this.#ring.publish()) return
    this.#bell.ring()
    this.#startThread?.()
    this.#startThread = undefined
  }

  #sendJson(job: Job | UrgentJob, type: number): boolean {
    const text = JSON.stringify(job)
    const at = this.#claim(Buffer.byteLength(text), type)
    if (at < 0) return false
    this.#ring.bytes.write(text, at)
    this.#ring.commit()
    return true
  }

  #claim(sizeBytes: number, type: number): number {
    const { freeBytes } = this.#ring
    const at = this.#ring.claim(sizeBytes, type)
    this.#lackedAtBytes = at < 0 ? freeBytes : Number.POSITIVE_INFINITY
    return at
  }
}

/** The writer's end. It empties the ring at each step; the store bounds what it sends. */
export class WriterServer {
  readonly #writer: StoreWriter
  readonly #ring: SpscRing
  readonly #storeBell: Doorbell
  readonly #words: Int32Array
  readonly #text: Buffer
  readonly #pendingRemovals: Int32Array
  #chunks: Buffer[] = []
  #noticedJobCount = 0

  constructor(shared: WriterShared, writer: StoreWriter) {
    this.#writer = writer
    this.#pendingRemovals = new Int32Array(shared.pendingRemovals)
    this.#ring = new SpscRing(shared.jobs)
    this.#storeBell = new Doorbell(shared.storeBell)
    this.#words = new Int32Array(shared.words)
    this.#text = Buffer.from(shared.failureText)
  }

  readonly hasJobs = (): boolean => this.#ring.pending

  /** False if there was nothing to do. */
  step(): boolean {
    const writer = this.#writer
    this.#ring.drain(this.#onFrame)
    if (this.#ring.takeStarved()) this.#storeBell.ring()
    const hasWorked = writer.step()
    Atomics.store(this.#pendingRemovals, 0, writer.pendingRemovals)
    Atomics.store(this.#words, Word.JOBS, writer.jobCount)
    const hasSynced =
      Atomics.exchange(this.#words, Word.SYNCS, writer.syncCount) !== writer.syncCount
    const hasNews = this.#publishFailure() || hasSynced
    const unnoticed = (writer.jobCount - this.#noticedJobCount) | 0
    if (hasNews || unnoticed >= (writer.hasJobs && hasWorked ? JOBS_PER_NOTICE : 1)) {
      this.#noticedJobCount = writer.jobCount
      this.#storeBell.ring()
    }
    return hasWorked
  }

  /** True if it is new, or has ended. */
  #publishFailure(): boolean {
    const { failure, failureCount } = this.#writer
    const words = this.#words
    if (failure === undefined) {
      return Atomics.exchange(words, Word.FAILURE_KIND, FailureKind.NONE) !== FailureKind.NONE
    }
    if (Atomics.load(words, Word.FAILURES) === failureCount) return false
    Atomics.store(words, Word.TEXT_BYTES, this.#text.write(failure.message))
    const kind = isNoSpace(failure) ? FailureKind.NO_SPACE : FailureKind.FATAL
    Atomics.store(words, Word.FAILURE_KIND, kind)
    Atomics.store(words, Word.FAILURES, failureCount)
    return true
  }

  readonly #onFrame = (type: number, at: number, sizeBytes: number): void => {
    const { bytes } = this.#ring
    if (type === Frame.CHUNK) {
      this.#chunks.push(Buffer.from(bytes.subarray(at, at + sizeBytes)))
      return
    }
    const job: unknown = JSON.parse(bytes.toString('utf8', at, at + sizeBytes))
    if (type === Frame.URGENT) {
      this.#writer.addUrgent(job as UrgentJob)
      return
    }
    this.#writer.add(job as Job, joined(this.#chunks))
    this.#chunks = []
  }
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts)
}
