/**
 * Asks producers how their open transactions ended (39), in rounds. Each round goes once through
 * the open half messages, a bounded number at a time. Owns the rules of when and how often a
 * producer is asked, and when a transaction is given up.
 */
import { PropertyName, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import { CorruptLogError } from '../../store/log/log-files.ts'
import type { BrokerContext } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import type { QueueView } from '../context/store-view.ts'
import { MessageAges } from '../messages/message-ages.ts'
import { readWaiting } from '../messages/waiting-message.ts'
import type { TransactionCompletions } from './completions.ts'
import { givenUp, hasGivenUpTopic } from './given-up.ts'
import { ownImmunityMs } from './half-message.ts'
import type { OutcomeLog } from './outcome-log.ts'
import {
  ASKED_BYTES_PER_MS,
  askProducer,
  halfAt,
  MAX_BYTES_AT_ONCE,
  producersToAsk,
} from './producer-questions.ts'

const MAX_PER_DUTY = 64
/** Pause after a message that could not be given up. */
const RETRY_MS = 100
const HOUR_MS = 3_600_000

/** Transactions that are given up because retention wants to delete their half messages. */
interface Eviction {
  readonly belowPosition: number
  next: number
  dueMs: number
}

export class CheckBack {
  readonly #context: BrokerContext
  readonly #outcomes: OutcomeLog
  readonly #endings: TransactionCompletions
  readonly #halves: QueueView
  readonly #ages: MessageAges
  /** The round that is under way ends there; -1 between rounds. */
  #roundEnd = -1
  #next = 0
  #dueMs: number
  /** Asked in this duty. */
  #asked: number[] = []
  #askedBytes = 0
  /** Producers of a group take turns. */
  #turn = 0
  #eviction: Eviction | undefined

  constructor(context: BrokerContext, outcomes: OutcomeLog, endings: TransactionCompletions) {
    this.#context = context
    this.#outcomes = outcomes
    this.#endings = endings
    this.#halves = context.store.queues.obtain(SystemTopic.TRANS_HALF, 0)
    this.#ages = new MessageAges(context.clock)
    this.#dueMs = context.clock.monotonicMs() + context.settings.transactionCheckInterval
  }

  get nextMs(): number {
    return Math.min(this.#eviction?.dueMs ?? Number.POSITIVE_INFINITY, this.#roundMs)
  }

  get #roundMs(): number {
    const hasOpen = this.#outcomes.table.floor < this.#halves.maxOffset
    return hasOpen || this.#roundEnd >= 0 ? this.#dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const belowPosition = this.#context.retention.takeGiveUpPosition()
    if (belowPosition > 0) {
      this.#outcomes.beginAt(this.#halves.minOffset)
      this.#outcomes.saveLater()
      this.#eviction = { belowPosition, next: 0, dueMs: nowMs }
    }
    if (this.#eviction !== undefined && nowMs >= this.#eviction.dueMs) {
      this.#evict(this.#eviction, nowMs)
      return true
    }
    if (nowMs < this.#roundMs) return false
    if (this.#roundEnd < 0) this.#beginRound()
    const isDone = this.#goOn()
    if (this.#asked.length > 0) this.#outcomes.countChecks(this.#asked)
    const pauseMs = isDone ? Math.ceil(this.#askedBytes / ASKED_BYTES_PER_MS) : RETRY_MS
    this.#dueMs = nowMs + pauseMs
    this.#asked = []
    this.#askedBytes = 0
    if (this.#next < this.#roundEnd) return true
    this.#roundEnd = -1
    this.#dueMs = nowMs + this.#context.settings.transactionCheckInterval
    return true
  }

  /** What fails here is tried again after the next round of retention. */
  #evict(eviction: Eviction, nowMs: number): void {
    const { table } = this.#outcomes
    const { maxOffset } = this.#halves
    let sizeBytes = 0
    for (let count = 0; count < MAX_PER_DUTY && sizeBytes < MAX_BYTES_AT_ONCE; count++) {
      const offset = table.nextOpen(eviction.next, maxOffset)
      const half =
        offset < maxOffset
          ? readWaiting(this.#context, SystemTopic.TRANS_HALF, 0, offset)
          : undefined
      const isRead = typeof half === 'object'
      if (half === undefined || (isRead && half.physicalOffset >= eviction.belowPosition)) {
        this.#eviction = undefined
        return
      }
      if (isRead && !this.#endings.isEnding(offset)) {
        if (!this.#giveUp(half, 'because retention is deleting its log segment')) {
          eviction.dueMs = nowMs + RETRY_MS
          return
        }
        sizeBytes += half.totalSize
      }
      // Nobody can repair it, and it would keep the log for ever.
      if (half === 'gone') this.#outcomes.end(offset, () => {})
      eviction.next = offset + 1
    }
  }

  /** Looks at the next open half messages. False: one of them has to be looked at again. */
  #goOn(): boolean {
    let sizeBytes = 0
    for (let count = 0; count < MAX_PER_DUTY && sizeBytes < MAX_BYTES_AT_ONCE; count++) {
      this.#next = this.#outcomes.table.nextOpen(this.#next, this.#roundEnd)
      if (this.#next >= this.#roundEnd) return true
      const half = this.#endings.isEnding(this.#next)
        ? undefined
        : halfAt(this.#context, this.#next)
      if (half !== undefined && !this.#look(half)) return false
      sizeBytes += half?.totalSize ?? 0
      this.#next += 1
    }
    return true
  }

  #beginRound(): void {
    this.#outcomes.beginAt(this.#halves.minOffset)
    this.#next = this.#outcomes.table.floor
    this.#roundEnd = this.#halves.maxOffset
  }

  /** False: it has to be looked at again. */
  #look(half: StoredMessage): boolean {
    const { settings } = this.#context
    const ageMs = this.#ages.ageMs(half.queueOffset, half.storeTimestampMs, this.#halves.maxOffset)
    const checks = this.#checksOf(half)
    const isExpired = ageMs > settings.fileReservedTime * HOUR_MS
    if (isExpired || checks >= settings.transactionCheckMax) {
      return this.#giveUp(half, `after ${checks} checks`)
    }
    if (ageMs <= (ownImmunityMs(half) ?? settings.transactionTimeOut)) return true
    this.#ask(half, checks + 1)
    this.#asked.push(half.queueOffset)
    return true
  }

  #checksOf({ properties, queueOffset }: StoredMessage): number {
    const before = Number(properties.get(PropertyName.TRANSACTION_CHECK_TIMES) ?? 0) || 0
    return before + this.#outcomes.table.checksOf(queueOffset)
  }

  /** It counts as asked even if no producer is there, as with RocketMQ. */
  #ask(half: StoredMessage, checks: number): void {
    const connectionId = this.#producerOf(half)
    if (connectionId === undefined) return
    this.#askedBytes += askProducer(this.#context, connectionId, half, checks)
  }

  #producerOf(half: StoredMessage): number | undefined {
    const producers = producersToAsk(half, this.#context)
    this.#turn += 1
    return producers[this.#turn % producers.length]
  }

  #giveUp(half: StoredMessage, reason: string): boolean {
    if (!hasGivenUpTopic(this.#context)) return false
    const { log } = this.#context
    const key = half.properties.get(PropertyName.UNIQ_KEY)
    try {
      this.#endings.end(half, givenUp(half, this.#checksOf(half)), (failure) => {
        if (failure !== undefined) return
        log(
          `abandoned the transaction of message ${key} ${reason}; moved the message to ${SystemTopic.TRANS_CHECK_MAX_TIME}`,
          'transaction.abandoned',
          { messageId: key, topic: half.properties.get(PropertyName.REAL_TOPIC) },
        )
      })
      return true
    } catch (error) {
      if (error instanceof RequestError) return false
      // Whether it ended before cannot be read now. The next round asks again.
      if (error instanceof CorruptLogError) return true
      throw error
    }
  }
}
