/**
 * Ends transactions: writes what becomes of the half message, and behind it the op message. Owns
 * the rules that one transaction is ended once, however often that is asked, and that the op
 * message is written only after the message itself has committed.
 */
import { PropertyName, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { isDeduplicated } from '../../state/configs.ts'
import type { BrokerContext } from '../context/context.ts'
import {
  appendFailure,
  appendMessage,
  encodeAgain,
  type OutgoingMessage,
} from '../messages/put-message.ts'
import { isSameMessage } from '../messages/same-message.ts'
import { wasGivenUp } from './given-up.ts'
import { isCopy, wasCommitted } from './half-message.ts'
import type { OutcomeLog } from './outcome-log.ts'

const MAX_UNDER_WAY = 10_000
const MAX_UNDER_WAY_BYTES = 64 * 1024 * 1024
const MAX_WAITERS = 64
const MAX_LATE = 10_000
/** Pause after an op message that was refused. */
const RETRY_MS = 100

/** Undefined: the transaction has ended, now or before. */
export type OnEnded = (failure: Error | undefined) => void

export class TransactionCompletions {
  readonly #context: BrokerContext
  readonly #outcomes: OutcomeLog
  /** By offset of the half message. */
  readonly #underWay = new Map<number, OnEnded[]>()
  #underWayBytes = 0
  /** Committed after they were given up. */
  readonly #late = new Set<number>()
  /** Given up by this leader, with the log position from which the key index shows that. */
  readonly #givenUp = new Map<number, number>()
  /** Their messages are written, but no op message yet. */
  #owed: number[] = []
  #retryAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  constructor(context: BrokerContext, outcomes: OutcomeLog) {
    this.#context = context
    this.#outcomes = outcomes
  }

  get nextMs(): number {
    return this.#retryAtMs
  }

  isEnding(halfOffset: number): boolean {
    return this.#underWay.has(halfOffset)
  }

  /**
   * Ends a transaction; `result` takes the place of its half message, if anything does. @throws
   * RequestError when nothing was written; then `onEnded` is not called.
   */
  end(half: StoredMessage, result: OutgoingMessage | undefined, onEnded: OnEnded): void {
    const { queueOffset } = half
    const waiters = this.#underWay.get(queueOffset)
    if (waiters !== undefined) {
      if (waiters.length >= MAX_WAITERS) throw appendFailure('BUSY')
      waiters.push((failure) => {
        const isOvertaken = result !== undefined && this.#givenUp.has(queueOffset)
        if (failure === undefined && isOvertaken) this.#endLate(half, result, onEnded)
        else onEnded(failure)
      })
      return
    }
    const isFull = this.#underWayBytes > MAX_UNDER_WAY_BYTES
    if (isFull || this.#underWay.size >= MAX_UNDER_WAY) throw appendFailure('BUSY')
    if (this.#outcomes.table.hasEnded(queueOffset)) {
      if (result === undefined || !this.#isGivenUp(half)) {
        onEnded(undefined)
        return
      }
      this.#write(queueOffset, result, () => this.#finishLate(queueOffset))
      this.#underWay.set(queueOffset, [onEnded])
      return
    }
    const mayBeDone = queueOffset < this.#outcomes.ownFrom || isCopy(half)
    const isDone = mayBeDone && wasCommitted(this.#context, half)
    if (result !== undefined && !isDone) {
      this.#write(queueOffset, result, () => {
        if (this.#givenUp.size >= 2 * MAX_UNDER_WAY)
          this.#givenUp.delete(this.#givenUp.keys().next().value as number)
        if (result.topic === SystemTopic.TRANS_CHECK_MAX_TIME)
          this.#givenUp.set(queueOffset, this.#context.store.appendedPosition)
        this.#writeOp(queueOffset)
      })
    }
    this.#underWay.set(queueOffset, [onEnded])
    if (result === undefined || isDone) this.#writeOp(queueOffset)
  }

  /** Writes op messages that were refused before. */
  duty(nowMs: number): boolean {
    if (nowMs < this.#retryAtMs) return false
    this.#retryAtMs = Number.POSITIVE_INFINITY
    const owed = this.#owed
    this.#owed = []
    for (const offset of owed) this.#writeOp(offset)
    return true
  }

  /** This node leads no more. What was under way may or may not take effect. */
  close(): void {
    this.#isClosed = true
    for (const offset of [...this.#underWay.keys()]) {
      this.#finish(offset, appendFailure('LEADERSHIP_LOST'))
    }
  }

  /** A commit that arrived while the transaction was being given up has had no effect yet. */
  #endLate(half: StoredMessage, result: OutgoingMessage, onEnded: OnEnded): void {
    try {
      this.end(half, result, onEnded)
    } catch (error) {
      onEnded(error as Error)
    }
  }

  /** As with RocketMQ, a producer may still commit what was given up. */
  #isGivenUp(half: StoredMessage): boolean {
    if (this.#late.has(half.queueOffset)) return false
    const indexedAt = this.#givenUp.get(half.queueOffset) ?? 0
    const isGivenUp =
      this.#context.store.dispatchedPosition < indexedAt || wasGivenUp(half, this.#context)
    return isGivenUp && !wasCommitted(this.#context, half)
  }

  #finishLate(halfOffset: number): void {
    // Older ones are in the key index by now.
    if (this.#late.size >= MAX_LATE) this.#late.clear()
    this.#late.add(halfOffset)
    this.#givenUp.delete(halfOffset)
    this.#finish(halfOffset, undefined)
  }

  /**
   * Of a topic that stores a message once, two half messages may be the same: the producer sent it
   * again because it got no answer.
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
    const places = this.#context.lightQueues.place(message)
    const bytes = encodeAgain(this.#context, message)
    appendMessage(this.#context, topic, queueId, bytes, (result) => {
      places?.settle(result.ok)
      this.#underWayBytes -= bytes.length
      onDone?.()
      if (this.#isClosed) return
      if (result.ok) onWritten()
      else this.#finish(halfOffset, appendFailure(result.code))
    })
    places?.take()
    this.#underWayBytes += bytes.length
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
    const waiters = this.#underWay.get(halfOffset) ?? []
    this.#underWay.delete(halfOffset)
    for (const onEnded of waiters) onEnded(failure)
  }
}
