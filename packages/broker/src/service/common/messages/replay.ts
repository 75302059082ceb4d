/**
 * Reads stored messages in bounded steps, to rebuild state after a start or a failover. Invariant:
 * it stays at an unreadable message for as long as its policy waits for the repair.
 */
import { PENDING, type ReadWait } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { isOfQueue } from './read-message.ts'
import { type QueuePosition, type RepairPolicy, readOrRepair } from './read-or-repair.ts'

/** Retry interval for an unreadable message, while the broker group repairs it. */
const RETRY_MS = 100
const RUN_BYTES = 64 * 1024

export type ReplayContext = Needs<'clock' | 'log' | 'store'>

export interface ReplayCursor {
  /** Disables read-ahead. */
  readonly isBackward?: boolean
  isAtEnd(): boolean
  /** The message to read; undefined if the cursor turns out to be at its end. Runs as an attempt. */
  current(): QueuePosition | undefined
  advance(): void
}

/** The offsets of one queue, without `end`. */
export function forward(topic: string, queueId: number, from: number, end: number): ReplayCursor {
  let queueOffset = from
  return {
    isAtEnd: () => queueOffset >= end,
    current: () => ({ topic, queueId, queueOffset }),
    advance: () => queueOffset++,
  }
}

export class Replay {
  readonly #context: ReplayContext
  readonly #cursor: ReplayCursor
  readonly #policy: RepairPolicy
  readonly #wait: ReadWait
  #retryAtMs = 0

  constructor(context: ReplayContext, cursor: ReplayCursor, policy: RepairPolicy) {
    this.#context = context
    this.#cursor = cursor
    this.#policy = policy
    this.#wait = context.store.reads.newWait()
  }

  get isRead(): boolean {
    return this.#cursor.isAtEnd()
  }

  /** For the disk. */
  get isWaiting(): boolean {
    return this.#wait.isWaiting
  }

  /** Monotonic time at which `readMore` can continue. */
  get nextReadMs(): number {
    return this.isWaiting ? Number.POSITIVE_INFINITY : this.#retryAtMs
  }

  /**
   * Like `readMore`, for a forward cursor and many small messages. One attempt takes all that are
   * in memory and intact, and leaves every other case to `readMore`.
   */
  readRun(limit: number, visit: (queueOffset: number, bytes: Buffer) => void): boolean {
    const isDue = !this.isRead && this.#context.clock.monotonicMs() >= this.nextReadMs
    const at = isDue ? this.#cursor.current() : undefined
    const run = at === undefined ? [] : messagesInMemory(this.#context, at, limit)
    if (at === undefined || run.length === 0) return this.readMore(1, visit)
    for (let index = 0; index < run.length && !this.isRead; index++) {
      visit(at.queueOffset + index, run[index] as Buffer)
      this.#cursor.advance()
    }
    return true
  }

  /** Reads up to `limit` messages. False: the next one cannot be read now. */
  readMore(limit: number, visit: (queueOffset: number, bytes: Buffer) => void): boolean {
    const context = this.#context
    const cursor = this.#cursor
    if (context.clock.monotonicMs() < this.#retryAtMs) return false
    const readAhead = cursor.isBackward ? false : ''
    let count = 0
    for (; count < limit && !cursor.isAtEnd(); count++) {
      const read = context.store.reads.attempt(this.#wait, () => {
        const at = cursor.current()
        return at && { at, bytes: readOrRepair(context, at, this.#policy, readAhead) }
      })
      if (read === PENDING || read === undefined) break
      if (read.bytes === 'unreadable') {
        this.#retryAtMs = context.clock.monotonicMs() + RETRY_MS
        break
      }
      if (read.bytes !== 'gone') visit(read.at.queueOffset, read.bytes)
      cursor.advance()
    }
    return count > 0
  }
}

/** Consecutive messages from `at` on, verified. */
function messagesInMemory({ store }: ReplayContext, at: QueuePosition, limit: number): Buffer[] {
  const { queues, reader, reads, logFirstPosition } = store
  const queue = queues.find(at.topic, at.queueId)
  const run: Buffer[] = []
  if (queue === undefined) return run
  const bytes = Buffer.allocUnsafe(RUN_BYTES)
  let end = 0
  let isCold = false
  const take = (queueOffset: number, physicalOffset: number, sizeBytes: number): boolean => {
    if (queueOffset !== at.queueOffset + run.length || physicalOffset < logFirstPosition)
      return false
    if (!reader.read(physicalOffset, sizeBytes, bytes, end)) return false
    if (!isOfQueue(bytes, end, queue, queueOffset)) return false
    isCold ||= reader.isCold(physicalOffset, sizeBytes)
    run.push(bytes.subarray(end, end + sizeBytes))
    end += sizeBytes
    return true
  }
  try {
    reads.prefetch(() => queue.read(at.queueOffset, limit, take))
  } catch {
    // `readMore` gets the same error at this message, and applies the policy.
  }
  if (isCold) store.readAhead.advance(queue, '', at.queueOffset, at.queueOffset + run.length)
  return run
}
