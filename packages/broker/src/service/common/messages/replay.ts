/**
 * Reads stored messages in bounded steps, to rebuild state after a start or a failover. Invariant:
 * it stays at an unreadable message for as long as its policy waits for the repair.
 */
import { PENDING, type ReadWait } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { type QueuePosition, type RepairPolicy, readOrRepair } from './read-or-repair.ts'

/** Retry interval for an unreadable message, while the broker group repairs it. */
const RETRY_MS = 100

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
