/**
 * Transaction check-back on the leader: sends CHECK_TRANSACTION_STATE (39) to producers. Each round
 * passes once over the open half messages, a bounded number per duty. Decides when and how often a
 * transaction is checked, and when it is abandoned. Invariant: only a check-back that was sent to a
 * producer counts.
 */

import type { MessageView } from '@ringledger/protocol'
import { decodeMessage, PropertyName, ResponseCode, SystemTopic } from '@ringledger/protocol'
import { CorruptLogError, orWhenCorrupt, PENDING, type ReadWait } from '@ringledger/store'
import { addToCount, countIn } from '../../../shared/counts.ts'
import { RequestError } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { MessageAges } from '../../common/messages/message-ages.ts'
import { ageWhenMovedMs } from '../../common/messages/moved-messages.ts'
import { type Missing, readWaiting } from '../../common/messages/read-or-repair.ts'
import { awaitsDeletion, isDiscarded } from '../../common/messages/real-queue.ts'
import type { ProducingContext } from '../context.ts'
import { abandoned, hasAbandonedTopic } from './abandoned.ts'
import {
  CHECK_BYTES_PER_MS,
  MAX_BYTES_AT_ONCE,
  producersToCheck,
  sendCheck,
} from './check-requests.ts'
import type { OnEnded, TransactionCompletions } from './completions.ts'
import { ownImmunityMs, wasReplaced } from './half-message.ts'
import type { OutcomeLog } from './outcome-log.ts'
import { UncheckedTally } from './unchecked.ts'

const MAX_PER_DUTY = 64
/** Backoff after a transaction could not be abandoned. */
const RETRY_MS = 100

export class CheckBack {
  readonly unchecked: UncheckedTally = new UncheckedTally()
  readonly #context: ProducingContext
  readonly #outcomes: OutcomeLog
  readonly #completions: TransactionCompletions
  readonly #halves: QueueView
  readonly #ages: MessageAges
  readonly #wait: ReadWait
  /** End offset of the current round; -1 between rounds. */
  #roundEnd = -1
  #next = 0
  #dueMs: number
  /** Offsets of the half messages that were checked in this duty. */
  #checked: number[] = []
  #sentBytes = 0
  /** Round-robin counter over the producers of a producer group. */
  #turn = 0

  constructor(
    context: ProducingContext,
    outcomes: OutcomeLog,
    completions: TransactionCompletions,
  ) {
    this.#context = context
    this.#wait = context.store.reads.newWait()
    this.#outcomes = outcomes
    this.#completions = completions
    this.#halves = context.store.queues.obtain(SystemTopic.TRANS_HALF, 0)
    this.#ages = new MessageAges(context.clock)
    this.#dueMs = context.clock.monotonicMs() + context.settings.transactionCheckInterval
  }

  get nextMs(): number {
    return this.#wait.isWaiting ? Number.POSITIVE_INFINITY : this.#roundMs
  }

  /** A round is due or in progress. */
  get isChecking(): boolean {
    return this.#roundEnd >= 0 || this.#roundMs <= this.#context.clock.monotonicMs()
  }

  skipTime(durationMs: number): void {
    this.#dueMs -= durationMs
  }

  get #roundMs(): number {
    const hasOpen = this.#outcomes.table.floor < this.#halves.maxOffset
    return hasOpen || this.#roundEnd >= 0 ? this.#dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    if (this.#roundEnd < 0) this.#beginRound()
    const isDone = this.#advance()
    if (this.#checked.length > 0) this.#outcomes.countChecks(this.#checked)
    const pauseMs = isDone ? Math.ceil(this.#sentBytes / CHECK_BYTES_PER_MS) : RETRY_MS
    this.#dueMs = nowMs + pauseMs
    this.#checked = []
    this.#sentBytes = 0
    if (this.#next < this.#roundEnd) return true
    this.#roundEnd = -1
    this.unchecked.endRound()
    this.#dueMs = nowMs + this.#context.settings.transactionCheckInterval
    return true
  }

  /** Processes the next open half messages. Returns false if one must be retried. */
  #advance(): boolean {
    let sizeBytes = 0
    for (let count = 0; count < MAX_PER_DUTY && sizeBytes < MAX_BYTES_AT_ONCE; count++) {
      this.#next = this.#outcomes.table.nextOpen(this.#next, this.#roundEnd)
      if (this.#next >= this.#roundEnd) return true
      const half = this.#completions.isEnding(this.#next) ? 'gone' : this.#read(this.#next)
      if (half === PENDING) return true
      if (half === 'replaced') this.#completions.endLost(this.#next)
      if (typeof half === 'object') {
        if (!this.#check(half)) return false
        sizeBytes += half.totalSize
      }
      this.#next += 1
    }
    return true
  }

  /** The half message, and all that abandoning it reads, if that is due. */
  #read(offset: number): MessageView | Missing | 'replaced' | typeof PENDING {
    const context = this.#context
    return context.store.reads.attempt(this.#wait, () => {
      const half = readWaiting(context, SystemTopic.TRANS_HALF, 0, offset)
      if (typeof half === 'string') return half
      // An earlier leader may have written its copy, but not the op message.
      const mayBeReplaced = offset < this.#outcomes.ownFrom
      if (mayBeReplaced && orWhenCorrupt(false, () => wasReplaced(context, half))) return 'replaced'
      if (this.#isOverdue(half)) this.#completions.preload(half)
      return half
    })
  }

  #ageMs(half: MessageView): number {
    const ageMs = this.#ages.ageMs(half.queueOffset, half.storeTimestampMs, this.#halves.maxOffset)
    return ageMs + ageWhenMovedMs(half)
  }

  #isOverdue(half: MessageView): boolean {
    return this.checksOf(half) >= this.#context.settings.transactionCheckMax
  }

  #beginRound(): void {
    this.#outcomes.beginAt(this.#halves.minOffset)
    this.#next = this.#outcomes.table.floor
    this.#roundEnd = this.#halves.maxOffset
  }

  /** Returns false if the half message must be retried. */
  #check(half: MessageView): boolean {
    const { settings, stuck } = this.#context
    const checks = this.checksOf(half)
    if (isDiscarded(half, this.#context)) {
      this.#completions.endLost(half.queueOffset)
      return true
    }
    if (this.#isOverdue(half)) return this.#tryToAbandon(half, `after ${checks} checks`)
    const ageMs = this.#ageMs(half) + this.#context.skipped.sinceStoredMs(half.physicalOffset)
    if (ageMs <= (ownImmunityMs(half) ?? settings.transactionTimeOut)) return true
    if (stuck.isInBackoff('checkBack', half)) return true
    let isSent: boolean
    try {
      isSent = this.#sendCheck(half, checks + 1)
    } catch (error) {
      // It does not count as a check, so the transaction stays open.
      this.#onFailure(error, 'checkBack', half)
      return true
    }
    stuck.onSuccess('checkBack', half)
    if (isSent) this.#checked.push(half.queueOffset)
    else if (ageMs > settings.transactionCheckMax * settings.transactionCheckInterval) {
      this.unchecked.add(half, ageMs)
    }
    return true
  }

  #onFailure(error: unknown, work: 'abandonment' | 'checkBack', half: MessageView): void {
    const { queueOffset } = half
    this.#context.stuck.onFailure(error, work, half, {
      isPending: () => !this.#outcomes.table.hasEnded(queueOffset),
      giveUp: () => {
        if (this.#completions.isEnding(queueOffset)) return false
        this.#completions.endLost(queueOffset)
        return true
      },
    })
  }

  checksOf({ properties, queueOffset }: MessageView): number {
    const before = countIn(properties.get(PropertyName.TRANSACTION_CHECK_TIMES))
    return addToCount(before, this.#outcomes.table.checksOf(queueOffset))
  }

  /** False: no producer is connected. */
  #sendCheck(half: MessageView, checks: number): boolean {
    const connectionId = this.#producerOf(half)
    if (connectionId === undefined) return false
    this.#sentBytes += sendCheck(this.#context, connectionId, half, checks)
    return true
  }

  #producerOf(half: MessageView): number | undefined {
    const producers = producersToCheck(half, this.#context)
    this.#turn += 1
    return producers[this.#turn % producers.length] ?? this.#senderOf(half)
  }

  /** A test may advance the time before a remoting producer has sent its first heartbeat. */
  #senderOf({ bytes, physicalOffset, properties }: MessageView): number | undefined {
    const { access, connections, skipped } = this.#context
    if (access !== undefined || skipped.sinceStoredMs(physicalOffset) === 0) return undefined
    // A gRPC producer, whose producer group is its topic, registers before it sends.
    const group = properties.get(PropertyName.PRODUCER_GROUP)
    if (group === properties.get(PropertyName.REAL_TOPIC)) return undefined
    const { bornHost } = decodeMessage(bytes, 0)
    return [...connections.ids()].find((id) => connections.hostOf(id).equals(bornHost))
  }

  mayAbandon(half: MessageView): boolean {
    const { queueOffset } = half
    if (this.#outcomes.table.hasEnded(queueOffset)) return false
    if (this.#completions.isEnding(queueOffset)) return false
    return !isDiscarded(half, this.#context) && !awaitsDeletion(half, this.#context)
  }

  /** Call `preload` first. @throws RequestError when nothing was written */
  abandon(half: MessageView, reason: string, onEnded?: OnEnded): void {
    const key = half.properties.get(PropertyName.UNIQ_KEY) ?? `at position ${half.physicalOffset}`
    this.#completions.end(half, abandoned(half, this.checksOf(half)), (failure) => {
      onEnded?.(failure)
      if (failure !== undefined) return
      this.#context.log(
        `abandoned the transaction of message ${key} ${reason}; moved the message to ${SystemTopic.TRANS_CHECK_MAX_TIME}`,
        'transaction.abandoned',
        { messageId: key, topic: half.properties.get(PropertyName.REAL_TOPIC) },
      )
    })
  }

  /** Returns false if the half message must be retried. */
  #tryToAbandon(half: MessageView, reason: string): boolean {
    // If the creation fails, it is tried again.
    if (!hasAbandonedTopic(this.#context, () => {})) return false
    const { stuck } = this.#context
    if (stuck.isInBackoff('abandonment', half) || !this.mayAbandon(half)) return true
    try {
      this.abandon(half, reason)
      stuck.onSuccess('abandonment', half)
      return true
    } catch (error) {
      if (error instanceof RequestError && error.code !== ResponseCode.MESSAGE_ILLEGAL) return false
      // An earlier outcome is unreadable for now. The next round retries.
      if (error instanceof CorruptLogError) return true
      this.#onFailure(error, 'abandonment', half)
      return true
    }
  }
}
