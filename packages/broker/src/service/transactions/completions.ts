/**
 * Completes transactions: writes the committed or abandoned message, if any, and then the op
 * message. Invariants: a transaction is completed once, however often that is requested; the op
 * message is written only after the message itself has committed.
 */
import { PropertyName, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import { isDeduplicated } from '@ringledger/store/state'
import type { AppendResult } from '../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import {
  appendFailure,
  appendMessage,
  encodeAgain,
  type OutgoingMessage,
} from '../messages/put-message.ts'
import { isSameMessage } from '../messages/same-message.ts'
import { wasAbandoned } from './abandoned.ts'
import { isCopy, wasCommitted } from './half-message.ts'
import type { OutcomeLog } from './outcome-log.ts'

const MAX_IN_FLIGHT = 10_000
const MAX_IN_FLIGHT_BYTES = 64 * 1024 * 1024
const MAX_WAITERS = 64
const MAX_LATE = 10_000
/** Backoff after a rejected op message. */
const RETRY_MS = 100

/** Undefined: the transaction has ended, now or before. */
export type OnEnded = (failure: Error | undefined) => void

type TransactionCompletionsContext = Needs<
  'clock' | 'deduplicator' | 'lightQueues' | 'port' | 'store' | 'storeHost' | 'topics'
>

export class TransactionCompletions {
  readonly #context: TransactionCompletionsContext
  readonly #outcomes: OutcomeLog
  /** By offset of the half message. */
  readonly #inFlight = new Map<number, OnEnded[]>()
  #inFlightBytes = 0
  /** Transactions that were committed after being abandoned. */
  readonly #late = new Set<number>()
  /**
   * Transactions abandoned by this leader, with the log position from which the key index shows it.
   */
  readonly #abandoned = new Map<number, number>()
  /** Their messages are written, but no op message yet. */
  #owed: number[] = []
  #retryAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  constructor(context: TransactionCompletionsContext, outcomes: OutcomeLog) {
    this.#context = context
    this.#outcomes = outcomes
  }

  get nextMs(): number {
    return this.#retryAtMs
  }

  isEnding(halfOffset: number): boolean {
    return this.#inFlight.has(halfOffset)
  }

  /** For an attempt: reads all that `end` may read, so that it does not wait for the disk. */
  preload(half: StoredMessage): void {
    if (this.isEnding(half.queueOffset)) return
    const hasEnded = this.#outcomes.table.hasEnded(half.queueOffset)
    orWhenCorrupt(false, () => (hasEnded ? this.#isAbandoned(half) : this.#isDone(half)))
  }

  /**
   * Completes a transaction; `result`, if any, replaces its half message.
   * @throws RequestError when nothing was written; then `onEnded` is not called.
   */
  end(half: StoredMessage, result: OutgoingMessage | undefined, onEnded: OnEnded): void {
    const { queueOffset } = half
    const waiters = this.#inFlight.get(queueOffset)
    if (waiters !== undefined) {
      if (waiters.length >= MAX_WAITERS) throw appendFailure('BUSY')
      waiters.push((failure) => {
        const isOvertaken = result !== undefined && this.#abandoned.has(queueOffset)
        if (failure === undefined && isOvertaken) this.#endLate(half, result, onEnded)
        else onEnded(failure)
      })
      return
    }
    const isFull = this.#inFlightBytes > MAX_IN_FLIGHT_BYTES
    if (isFull || this.#inFlight.size >= MAX_IN_FLIGHT) throw appendFailure('BUSY')
    if (this.#outcomes.table.hasEnded(queueOffset)) {
      if (result === undefined || !this.#isAbandoned(half)) {
        onEnded(undefined)
        return
      }
      this.#write(queueOffset, result, () => this.#finishLate(queueOffset))
      this.#inFlight.set(queueOffset, [onEnded])
      return
    }
    const isDone = this.#isDone(half)
    if (result !== undefined && !isDone) {
      this.#write(queueOffset, result, () => {
        if (this.#abandoned.size >= 2 * MAX_IN_FLIGHT)
          this.#abandoned.delete(this.#abandoned.keys().next().value as number)
        if (result.topic === SystemTopic.TRANS_CHECK_MAX_TIME)
          this.#abandoned.set(queueOffset, this.#context.store.appendedPosition)
        this.#writeOp(queueOffset)
      })
    }
    this.#inFlight.set(queueOffset, [onEnded])
    if (result === undefined || isDone) this.#writeOp(queueOffset)
  }

  /** Retries rejected op messages. */
  duty(nowMs: number): boolean {
    if (nowMs < this.#retryAtMs) return false
    this.#retryAtMs = Number.POSITIVE_INFINITY
    const owed = this.#owed
    this.#owed = []
    for (const offset of owed) this.#writeOp(offset)
    return true
  }

  /** Leadership was lost. Writes in flight may or may not take effect. */
  close(): void {
    this.#isClosed = true
    for (const offset of [...this.#inFlight.keys()]) {
      this.#finish(offset, appendFailure('LEADERSHIP_LOST'))
    }
  }

  /** A commit that arrived while the transaction was being abandoned has had no effect yet. */
  #endLate(half: StoredMessage, result: OutgoingMessage, onEnded: OnEnded): void {
    const fail = (error: unknown): void => onEnded(error as Error)
    const use = (): void => {
      if (this.#isClosed) throw appendFailure('LEADERSHIP_LOST')
      this.end(half, result, onEnded)
    }
    try {
      this.#context.store.reads.load({ read: () => this.preload(half), use, fail })
    } catch (error) {
      fail(error)
    }
  }

  /** An earlier leader may have written the message, but not the op message. */
  #isDone(half: StoredMessage): boolean {
    const mayBeDone = half.queueOffset < this.#outcomes.ownFrom || isCopy(half)
    return mayBeDone && wasCommitted(this.#context, half)
  }

  /** As in RocketMQ, a producer may still commit an abandoned transaction. */
  #isAbandoned(half: StoredMessage): boolean {
    if (this.#late.has(half.queueOffset)) return false
    const indexedAt = this.#abandoned.get(half.queueOffset) ?? 0
    const isAbandoned =
      this.#context.store.dispatchedPosition < indexedAt || wasAbandoned(half, this.#context)
    return isAbandoned && !wasCommitted(this.#context, half)
  }

  #finishLate(halfOffset: number): void {
    // Older ones are in the key index by now.
    if (this.#late.size >= MAX_LATE) this.#late.clear()
    this.#late.add(halfOffset)
    this.#abandoned.delete(halfOffset)
    this.#finish(halfOffset, undefined)
  }

  /**
   * In a topic with deduplication, two half messages may be the same message, which the producer
   * resent after a lost response.
   */
  #write(halfOffset: number, message: OutgoingMessage, onWritten: () => void): void {
    const { topic, properties } = message
    const key = properties.get(PropertyName.UNIQ_KEY)
    const { topics, deduplicator } = this.#context
    if (key === undefined || !isDeduplicated(topics.get(topic))) {
      this.#append(halfOffset, message, onWritten)
      return
    }
    const claimed = {
      topic,
      key,
      repeats: (stored: StoredMessage) => isSameMessage(message, stored),
    }
    deduplicator.claim(claimed, {
      write: () =>
        this.#append(halfOffset, message, onWritten, () => deduplicator.release(claimed)),
      onStored: onWritten,
      onFailure: () => this.#finish(halfOffset, appendFailure('BUSY')),
    })
  }

  #append(
    halfOffset: number,
    message: OutgoingMessage,
    onWritten: () => void,
    onDone?: () => void,
  ): void {
    const { topic, queueId } = message
    const lightOffsets = this.#context.lightQueues.place(message)
    const bytes = encodeAgain(this.#context, message)
    appendMessage(this.#context, topic, queueId, bytes, (result) => {
      lightOffsets?.settle(result.ok)
      this.#inFlightBytes -= bytes.length
      onDone?.()
      if (this.#isClosed) return
      if (result.ok) onWritten()
      else this.#finish(halfOffset, appendFailure(result.code))
    })
    lightOffsets?.take()
    this.#inFlightBytes += bytes.length
  }

  #writeOp(halfOffset: number): void {
    const onDone = (result: AppendResult): void => {
      if (this.#isClosed) return
      if (result.ok) this.#finish(halfOffset, undefined)
      else this.#writeLater(halfOffset)
    }
    if (!this.#outcomes.end(halfOffset, onDone)) this.#writeLater(halfOffset)
  }

  #writeLater(halfOffset: number): void {
    this.#owed.push(halfOffset)
    this.#retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
  }

  #finish(halfOffset: number, failure: Error | undefined): void {
    const waiters = this.#inFlight.get(halfOffset) ?? []
    this.#inFlight.delete(halfOffset)
    for (const onEnded of waiters) onEnded(failure)
  }
}
