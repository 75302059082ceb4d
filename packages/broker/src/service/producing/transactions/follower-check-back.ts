/**
 * Transaction check-back on a follower, for producers that are connected only to it. Their
 * responses are forwarded to the leader, which alone counts checks and abandons transactions.
 * Invariant: a follower writes nothing.
 */

import type { MessageView } from '@ringledger/protocol'
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import { followerBrokerId } from '@ringledger/settings'
import { CorruptLogError, PENDING, type ReadWait } from '@ringledger/store'
import type { StateRecord } from '@ringledger/store/state'
import { addToCount, countIn } from '../../../shared/counts.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { MessageAges } from '../../common/messages/message-ages.ts'
import { ageWhenMovedMs } from '../../common/messages/moved-messages.ts'
import { isDiscarded } from '../../common/messages/real-queue.ts'
import type { ProducingContext } from '../context.ts'
import {
  CHECK_BYTES_PER_MS,
  halfAt,
  MAX_BYTES_AT_ONCE,
  producersToCheck,
  sendCheck,
} from './check-requests.ts'
import { ownImmunityMs } from './half-message.ts'
import { OutcomeLog } from './outcome-log.ts'

const MAX_PER_DUTY = 64
/** The leader has the first one. */
const PHASES = 8

interface Round {
  readonly outcomes: OutcomeLog
  next: number
}

export class FollowerCheckBack implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: ProducingContext
  /** Connections of producers that know no other replica. */
  readonly #producers: ReadonlySet<number>
  readonly #wait: ReadWait
  /**
   * A failover starts the rounds of all replicas, so each is shifted. Check-backs that arrive on
   * two streams at once can block all worker threads of the Java client permanently.
   */
  readonly #phase: number
  #round: Round | undefined
  #ages: MessageAges
  #dueMs = 0
  /** Round-robin counter over the producers. */
  #turn = 0

  constructor(context: ProducingContext, producers: ReadonlySet<number>) {
    this.#context = context
    this.#wait = context.store.reads.newWait()
    this.#producers = producers
    this.#phase = ((followerBrokerId(context.settings.dLegerSelfId) - 1) % (PHASES - 1)) + 1
    this.#ages = new MessageAges(context.clock)
  }

  get nextMs(): number {
    const isWaiting = this.#wait.isWaiting || this.#round?.outcomes.isWaiting
    return this.#isNeeded && !isWaiting ? this.#dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (!this.#isNeeded) {
      this.#round = undefined
      this.#dueMs = nowMs + (this.#context.settings.transactionCheckInterval * this.#phase) / PHASES
      return false
    }
    if (nowMs < this.nextMs) return false
    this.#round ??= this.#begin()
    if (this.#round !== undefined && this.#advance(this.#round, nowMs)) return true
    this.#round = undefined
    this.#dueMs = nowMs + this.#context.settings.transactionCheckInterval
    return true
  }

  /** The tables were replaced with those of another log. */
  onReplaced(): void {
    this.#round = undefined
    this.#ages = new MessageAges(this.#context.clock)
  }

  /** Offsets of the half topic begin again when it is deleted. */
  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic' && record.topic === SystemTopic.TRANS_HALF) this.onReplaced()
  }

  get #isNeeded(): boolean {
    const { role, settings } = this.#context
    if (settings.pauseConsumption) return false
    return this.#producers.size > 0 && role.role === 'follower' && role.leaderId !== ''
  }

  #begin(): Round | undefined {
    const halves = this.#context.store.queues.find(SystemTopic.TRANS_HALF, 0)
    if (halves === undefined) return undefined
    const outcomes = new OutcomeLog(this.#context)
    const next = Math.max(outcomes.table.floor, halves.minOffset)
    return { outcomes, next }
  }

  /** False: the round is over. */
  #advance(round: Round, nowMs: number): boolean {
    const { outcomes } = round
    if (!outcomes.isRead) {
      outcomes.duty(nowMs)
      if (!outcomes.isRead && !outcomes.isWaiting) this.#dueMs = Math.max(nowMs, outcomes.nextMs)
      return true
    }
    // Later half messages are too young to be checked.
    const end = outcomes.ownFrom
    let sizeBytes = 0
    let sentBytes = 0
    for (let count = 0; count < MAX_PER_DUTY && sizeBytes < MAX_BYTES_AT_ONCE; count++) {
      round.next = outcomes.table.nextOpen(round.next, end)
      if (round.next >= end) return false
      try {
        const { reads } = this.#context.store
        const half = reads.attempt(this.#wait, () => halfAt(this.#context, round.next))
        if (half === PENDING) break
        if (half !== undefined) sentBytes += this.#check(half, outcomes.table.checksOf(round.next))
        sizeBytes += half?.totalSize ?? 0
      } catch (error) {
        if (!(error instanceof CorruptLogError)) throw error
      }
      round.next += 1
    }
    this.#dueMs = nowMs + Math.ceil(sentBytes / CHECK_BYTES_PER_MS)
    return true
  }

  /** Returns the number of bytes sent to the producer. */
  #check(half: MessageView, checksHere: number): number {
    const { settings, store } = this.#context
    const { properties, queueOffset, storeTimestampMs } = half
    const waitMs = ownImmunityMs(half) ?? settings.transactionTimeOut
    const endOffset = store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    const ageMs = this.#ages.ageMs(queueOffset, storeTimestampMs, endOffset)
    if (ageMs + ageWhenMovedMs(half) <= waitMs) return 0
    if (isDiscarded(half, this.#context)) return 0
    const connectionId = this.#producerOf(half)
    if (connectionId === undefined) return 0
    const before = countIn(properties.get(PropertyName.TRANSACTION_CHECK_TIMES))
    try {
      return sendCheck(this.#context, connectionId, half, addToCount(before, checksHere + 1))
    } catch (error) {
      // The next round repeats it. The leader keeps the transaction, and can give it up.
      const fields = { topic: SystemTopic.TRANS_HALF, queueId: 0, queueOffset }
      const work = `the check-back of half message ${queueOffset}`
      this.#context.guard.contain(error, work, fields, 'message.stuck')
      return 0
    }
  }

  #producerOf(half: MessageView): number | undefined {
    const producers = producersToCheck(half, this.#context, this.#producers)
    this.#turn += 1
    return producers[this.#turn % producers.length]
  }
}
