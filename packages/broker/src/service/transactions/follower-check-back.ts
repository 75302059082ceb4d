/**
 * A follower asks the producers that are connected to it, and that the leader cannot reach, how
 * their open transactions ended. Their answers go to the leader, which alone counts how often was
 * asked, and gives transactions up. Owns the rule that a follower writes nothing.
 */
import { PropertyName, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import type { StateRecord } from '../../state/records.ts'
import { CorruptLogError } from '../../store/log/log-files.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext } from '../context/context.ts'
import { MessageAges } from '../messages/message-ages.ts'
import { ownImmunityMs } from './half-message.ts'
import { OutcomeLog } from './outcome-log.ts'
import {
  ASKED_BYTES_PER_MS,
  askProducer,
  halfAt,
  MAX_BYTES_AT_ONCE,
  producersToAsk,
} from './producer-questions.ts'

const MAX_PER_DUTY = 64

interface Round {
  readonly outcomes: OutcomeLog
  next: number
}

export class FollowerCheckBack implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: BrokerContext
  /** Connections of producers that know no other node. */
  readonly #producers: ReadonlySet<number>
  #round: Round | undefined
  #ages: MessageAges
  #dueMs = 0
  /** Producers of a topic take turns. */
  #turn = 0

  constructor(context: BrokerContext, producers: ReadonlySet<number>) {
    this.#context = context
    this.#producers = producers
    this.#ages = new MessageAges(context.clock)
  }

  get nextMs(): number {
    return this.#isNeeded ? this.#dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (!this.#isNeeded) {
      this.#round = undefined
      return false
    }
    if (nowMs < this.#dueMs) return false
    this.#round ??= this.#begin()
    if (this.#round !== undefined && this.#goOn(this.#round, nowMs)) return true
    this.#round = undefined
    this.#dueMs = nowMs + this.#context.settings.transactionCheckInterval
    return true
  }

  /** The tables of another log were taken over. */
  onReplaced(): void {
    this.#round = undefined
    this.#ages = new MessageAges(this.#context.clock)
  }

  /** Offsets of the half topic begin again when it is deleted. */
  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic' && record.topic === SystemTopic.TRANS_HALF) this.onReplaced()
  }

  get #isNeeded(): boolean {
    const { role } = this.#context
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
  #goOn(round: Round, nowMs: number): boolean {
    const { outcomes } = round
    if (!outcomes.isRead) {
      outcomes.duty(nowMs)
      if (!outcomes.isRead) this.#dueMs = Math.max(nowMs, outcomes.nextMs)
      return true
    }
    // What came later is younger than the time after which producers are asked.
    const end = outcomes.ownFrom
    let sizeBytes = 0
    let askedBytes = 0
    for (let count = 0; count < MAX_PER_DUTY && sizeBytes < MAX_BYTES_AT_ONCE; count++) {
      round.next = outcomes.table.nextOpen(round.next, end)
      if (round.next >= end) return false
      try {
        const half = halfAt(this.#context, round.next)
        if (half !== undefined) askedBytes += this.#look(half, outcomes.table.checksOf(round.next))
        sizeBytes += half?.totalSize ?? 0
      } catch (error) {
        if (!(error instanceof CorruptLogError)) throw error
      }
      round.next += 1
    }
    this.#dueMs = nowMs + Math.ceil(askedBytes / ASKED_BYTES_PER_MS)
    return true
  }

  /** Returns how many bytes its producer got. */
  #look(half: StoredMessage, checksHere: number): number {
    const { settings, store } = this.#context
    const { properties, queueOffset, storeTimestampMs } = half
    const waitMs = ownImmunityMs(half) ?? settings.transactionTimeOut
    const endOffset = store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    if (this.#ages.ageMs(queueOffset, storeTimestampMs, endOffset) <= waitMs) return 0
    const connectionId = this.#producerOf(half)
    if (connectionId === undefined) return 0
    const before = Number(properties.get(PropertyName.TRANSACTION_CHECK_TIMES) ?? 0) || 0
    return askProducer(this.#context, connectionId, half, before + checksHere + 1)
  }

  #producerOf(half: StoredMessage): number | undefined {
    const all = producersToAsk(half, this.#context)
    const producers = all.filter((connectionId) => this.#producers.has(connectionId))
    this.#turn += 1
    return producers[this.#turn % producers.length]
  }
}
