/**
 * Completes transactions: writes the committed or abandoned message, if any, and the op message.
 * Invariants: a transaction is completed once, however often that is requested; the op message
 * follows the message in one batch, so it never commits without it.
 */

import { assert, interrupted, setNewest } from '@ringledger/base'
import type { MessageCopy, MessageView } from '@ringledger/protocol'
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import { isDeduplicated } from '@ringledger/store/state'
import { OffsetMap } from '../../../shared/collections/offset-map.ts'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { TermScope } from '../../common/context/term.ts'
import { BatchedWrites } from '../../common/messages/batched-writes.ts'
import { appendFailure, encodeCopy } from '../../common/messages/put-message.ts'
import { isSameMessage, type MessageContent } from '../../common/messages/same-message.ts'
import type { Needs } from '../context.ts'
import { wasAbandoned } from './abandoned.ts'
import { isCopy, wasCommitted } from './half-message.ts'
import { EndedOps } from './op-messages.ts'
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

/** A transaction that is being completed. */
interface Ending {
  readonly halfOffset: number
  readonly onEnded: OnEnded
  /** Later requests for the same transaction. */
  others?: OnEnded[]
  /** What is written before the op message. `late`: a commit of an abandoned transaction. */
  writes: 'nothing' | 'commit' | 'abandoned' | 'late'
  /** Releases its claim in a topic with deduplication. */
  release?: () => void
}

export class TransactionCompletions {
  /** The end of the log when an abandoned transaction was last committed. */
  lateCommitPosition = 0
  /** The late commits that were begun. */
  lateCommits = 0
  /** The offsets of the half messages whose copies are in flight. Nothing else may end them. */
  readonly moving: Set<number> = new Set()
  readonly #context: TransactionCompletionsContext
  readonly #outcomes: OutcomeLog
  /** By offset of the half message. */
  readonly #inFlight = new OffsetMap<Ending>()
  readonly #writes: BatchedWrites<Ending>
  readonly #ops: EndedOps
  /** Transactions that were committed after being abandoned. */
  readonly #late = new Set<number>()
  /**
   * Transactions abandoned by this leader, with the log position from which the key index shows it.
   */
  readonly #abandoned = new Map<number, number>()
  /** They need only an op message, which was rejected. */
  #owed: Ending[] = []
  #retryAtMs = Number.POSITIVE_INFINITY
  readonly #scope: TermScope

  constructor(context: TransactionCompletionsContext, outcomes: OutcomeLog, scope: TermScope) {
    this.#scope = scope
    this.#context = context
    this.#outcomes = outcomes
    this.#writes = new BatchedWrites(context.port, (...done) => this.#written(done[0], done[1]))
    this.#ops = new EndedOps(context)
  }

  get nextMs(): number {
    return this.#retryAtMs
  }

  get hasCapacity(): boolean {
    return this.#writes.sizeBytes <= MAX_IN_FLIGHT_BYTES && this.#inFlight.size < MAX_IN_FLIGHT
  }

  isEnding(halfOffset: number): boolean {
    return this.#inFlight.has(halfOffset) || this.moving.has(halfOffset)
  }

  /** For an attempt: reads all that `end` may read, so that it does not wait for the disk. */
  preload(half: MessageView): void {
    if (this.isEnding(half.queueOffset)) return
    const hasEnded = this.#outcomes.table.hasEnded(half.queueOffset)
    orWhenCorrupt(false, () => (hasEnded ? this.#isAbandoned(half) : this.isDone(half)))
  }

  /**
   * Completes a transaction; `result`, if any, replaces its half message.
   * @throws RequestError when nothing was written; then `onEnded` is not called.
   */
  end(half: MessageView, result: MessageCopy | undefined, onEnded: OnEnded): void {
    const { queueOffset } = half
    if (this.moving.has(queueOffset)) throw appendFailure('BUSY')
    const known = this.#inFlight.get(queueOffset)
    if (known !== undefined) {
      this.#join(known, result, onEnded)
      return
    }
    if (!this.hasCapacity) throw appendFailure('BUSY')
    const hasEnded = this.#outcomes.table.hasEnded(queueOffset)
    if (hasEnded && (result === undefined || !this.#isAbandoned(half))) {
      onEnded(undefined)
      return
    }
    const ending: Ending = { halfOffset: queueOffset, onEnded, writes: 'nothing' }
    const message = !hasEnded && this.isDone(half) ? undefined : result
    this.#inFlight.set(queueOffset, ending)
    if (message === undefined) {
      this.#writeOp(ending)
      return
    }
    const isAbandoned = message.topic === SystemTopic.TRANS_CHECK_MAX_TIME
    ending.writes = hasEnded ? 'late' : isAbandoned ? 'abandoned' : 'commit'
    if (hasEnded) this.lateCommits += 1
    try {
      this.#write(ending, message)
    } catch (error) {
      this.#inFlight.delete(queueOffset)
      throw error
    }
  }

  /** Ends a transaction whose half message cannot be read. */
  endLost(halfOffset: number): void {
    if (this.isEnding(halfOffset)) return
    const ending: Ending = { halfOffset, onEnded: () => {}, writes: 'nothing' }
    this.#inFlight.set(halfOffset, ending)
    this.#writeOp(ending)
  }

  /** Retries rejected op messages. */
  duty(nowMs: number): boolean {
    if (nowMs < this.#retryAtMs) return false
    this.#retryAtMs = Number.POSITIVE_INFINITY
    const owed = this.#owed
    this.#owed = []
    for (const ending of owed) this.#writeOp(ending)
    return true
  }

  /** Leadership was lost. Writes in flight may or may not take effect. */
  close(): void {
    const failure = appendFailure('LEADERSHIP_LOST')
    for (const ending of this.#inFlight.values()) this.#finish(ending, failure)
  }

  checkInvariants(): void {
    for (const { halfOffset, writes } of this.#inFlight.values()) {
      const isRepeated = writes !== 'late' && this.#abandoned.has(halfOffset)
      assert(!isRepeated, 'only a late commit follows the abandonment of a transaction')
      assert(!this.#late.has(halfOffset), 'an abandoned transaction is committed once')
    }
    assert(this.#owed.length === 0 || Number.isFinite(this.#retryAtMs), 'owed outcomes are retried')
  }

  #join(ending: Ending, result: MessageCopy | undefined, onEnded: OnEnded): void {
    ending.others ??= []
    if (ending.others.length + 1 >= MAX_WAITERS) throw appendFailure('BUSY')
    result?.keep()
    ending.others.push((failure) => {
      const isOvertaken = result !== undefined && this.#abandoned.has(ending.halfOffset)
      if (failure === undefined && isOvertaken) this.#endLate(result.original, result, onEnded)
      else onEnded(failure)
    })
  }

  /** A commit that arrived while the transaction was being abandoned has had no effect yet. */
  #endLate(half: MessageView, result: MessageCopy, onEnded: OnEnded): void {
    const fail = (error: unknown): void => onEnded(error as Error)
    const use = (): void => {
      if (this.#scope.isOver) throw appendFailure('LEADERSHIP_LOST')
      this.end(half, result, onEnded)
    }
    try {
      this.#context.store.reads.load({ read: () => this.preload(half), use, fail })
    } catch (error) {
      fail(error)
    }
  }

  /** An earlier leader may have written the message, but not the op message. */
  isDone(half: MessageView): boolean {
    const mayBeDone = half.queueOffset < this.#outcomes.ownFrom || isCopy(half)
    return mayBeDone && wasCommitted(this.#context, half)
  }

  /** As in RocketMQ, a producer may still commit an abandoned transaction. */
  #isAbandoned(half: MessageView): boolean {
    if (this.#late.has(half.queueOffset)) return false
    const indexedAt = this.#abandoned.get(half.queueOffset) ?? 0
    const isAbandoned =
      this.#context.store.dispatchedPosition < indexedAt || wasAbandoned(half, this.#context)
    return isAbandoned && !wasCommitted(this.#context, half)
  }

  /**
   * In a topic with deduplication, two half messages may be the same message, which the producer
   * resent after a lost response.
   */
  #write(ending: Ending, message: MessageCopy): void {
    const { topic, properties } = message
    const { topics, deduplicator } = this.#context
    const key = isDeduplicated(topics.get(topic))
      ? properties.get(PropertyName.UNIQ_KEY)
      : undefined
    if (key === undefined) {
      this.#append(ending, message)
      return
    }
    message.keep()
    const claimed = {
      topic,
      key,
      repeats: (stored: MessageContent) => isSameMessage(message, stored),
    }
    deduplicator.claim(claimed, {
      write: () => {
        this.#append(ending, message)
        ending.release = () => deduplicator.release(claimed)
      },
      onStored: () => this.#writeOp(ending),
      onFailure: () => this.#finish(ending, appendFailure('BUSY')),
    })
  }

  /** @throws RequestError when nothing was written */
  #append(ending: Ending, message: MessageCopy): void {
    const { lightQueues, topics } = this.#context
    const slot = topics.slotOf(message.topic, message.queueId)
    const opSlot = topics.slotOf(SystemTopic.TRANS_OP_HALF, 0)
    if (slot < 0 || opSlot < 0) throw appendFailure('CLOSED')
    const lightOffsets = lightQueues.place(message)
    const bytes = encodeCopy(this.#context, message)
    if (!this.#writes.add(ending, slot, bytes, lightOffsets)) throw appendFailure('BUSY')
    try {
      this.#writes.extend(opSlot, this.#ops.encode(ending.halfOffset))
    } catch (error) {
      throw interrupted('the end of a transaction', error)
    }
  }

  #writeOp(ending: Ending): void {
    if (this.#scope.isOver) return
    const slot = this.#context.topics.slotOf(SystemTopic.TRANS_OP_HALF, 0)
    const op = this.#ops.encode(ending.halfOffset)
    if (slot < 0 || !this.#writes.add(ending, slot, op)) this.#writeLater(ending)
  }

  #writeLater(ending: Ending): void {
    this.#owed.push(ending)
    this.#retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
  }

  #written(endings: readonly Ending[], result: AppendResult): void {
    for (const ending of endings) ending.release?.()
    if (this.#scope.isOver) return
    if (result.ok) {
      this.#outcomes.onEnded(
        endings.map(({ halfOffset }) => halfOffset),
        result.queueOffset,
      )
    }
    const failure = result.ok ? undefined : appendFailure(result.code)
    for (const ending of endings) {
      if (result.ok) this.#remember(ending)
      if (!result.ok && ending.writes === 'nothing') this.#writeLater(ending)
      else this.#finish(ending, failure)
    }
  }

  /** What the key index does not show yet. */
  #remember({ halfOffset, writes }: Ending): void {
    if (writes === 'abandoned') {
      setNewest(
        this.#abandoned,
        halfOffset,
        this.#context.store.appendedPosition,
        2 * MAX_IN_FLIGHT,
      )
    } else if (writes === 'late') {
      // Older ones are in the key index by now.
      if (this.#late.size >= MAX_LATE) this.#late.clear()
      this.#late.add(halfOffset)
      this.lateCommitPosition = this.#context.store.appendedPosition
      this.#abandoned.delete(halfOffset)
    }
  }

  #finish(ending: Ending, failure: Error | undefined): void {
    if (this.#inFlight.get(ending.halfOffset) !== ending) return
    this.#inFlight.delete(ending.halfOffset)
    ending.onEnded(failure)
    if (ending.others !== undefined) for (const onEnded of ending.others) onEnded(failure)
  }
}
