/**
 * The stored messages on which the leader's background work throws: their backoff, their names,
 * and giving them up (docs/design/failure-containment.md). Invariant: a message is pending
 * because its service has written nothing for it, never because of this table, so the next leader
 * finds it again and nothing is lost with the table.
 */

import type { Clock, EventLog } from '@ringledger/base'
import { type Guard, indivisible } from '@ringledger/base'
import {
  BACKGROUND_WORK,
  type BackgroundWork,
  type MessageView,
  offsetMessageIdOfHost,
  ResponseCode,
  type StatusValues,
  type StuckMessage,
} from '@ringledger/protocol'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../context/broker-service.ts'
import { invalid, RequestError } from '../context/request.ts'

const FIRST_BACKOFF_MS = 1_000
const MAX_BACKOFF_MS = 60_000
/** Further ones are repeated at the longest backoff. */
const MAX_NAMED = 1_000
const MAX_SERIES = 10
const GIVE_UP_WAIT_MS = 10_000

/** What only the message's service knows. */
export interface PendingWork {
  /** False once the message's end has committed, for whatever reason. */
  isPending(): boolean
  /** Begins to write the message's end, without reading it. False: that is not possible now. */
  giveUp(): boolean
  /** That end has committed. */
  onGivenUp?(): void
}

interface Entry {
  readonly message: StuckMessage
  readonly pending: PendingWork
  readonly retryAtMs: number
}

interface GivingUp {
  readonly entries: readonly Entry[]
  readonly untilMs: number
  done(ended: StuckMessage[]): void
}

interface Context {
  readonly clock: Clock
  readonly guard: Guard
  readonly log: EventLog
  readonly storeHost: Buffer
}

export class StuckMessages implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: Context
  /** By id, the oldest first. */
  readonly #entries = new Map<string, Entry>()
  #unnamedUntilMs = 0
  #prunedAtMs = Number.NEGATIVE_INFINITY
  #givingUp: GivingUp | undefined
  #givenUpCount = 0

  constructor(context: Context) {
    this.#context = context
  }

  /**
   * For the `catch` around the work on one message, which must have changed nothing yet. Returns
   * the monotonic time at which to repeat it. @throws InvariantError if `error` is one
   */
  onFailure(
    error: unknown,
    work: BackgroundWork,
    { topic, queueId, queueOffset, physicalOffset }: MessageView,
    pending: PendingWork,
    group = '',
  ): number {
    const { clock, guard, storeHost } = this.#context
    const id = idOf(work, physicalOffset, group)
    const offsetMessageId = offsetMessageIdOfHost(storeHost, physicalOffset)
    const what = `the ${BACKGROUND_WORK[work]} of message ${id} (${topic}, queue ${queueId}, offset ${queueOffset})`
    const fields = { topic, queueId, queueOffset, messageId: offsetMessageId }
    const text = guard.contain(error, what, fields, 'message.stuck')
    const nowMs = clock.monotonicMs()
    const known = this.#entries.get(id)
    if (known === undefined && !this.#hasCapacity(nowMs)) {
      this.#unnamedUntilMs = nowMs + 2 * MAX_BACKOFF_MS
      return nowMs + MAX_BACKOFF_MS
    }
    const failures = (known?.message.failures ?? 0) + 1
    const retryAtMs = nowMs + Math.min(FIRST_BACKOFF_MS * 2 ** (failures - 1), MAX_BACKOFF_MS)
    const place = { topic, queueId, queueOffset, offsetMessageId }
    const message = { id, work, ...place, group, failures, error: text }
    this.#entries.set(id, { message, pending, retryAtMs })
    return retryAtMs
  }

  /** Before the result of the work is written, so that no message is given up meanwhile. */
  onSuccess(work: BackgroundWork, message: MessageView, group = ''): void {
    if (this.#entries.size > 0) this.#entries.delete(idOf(work, message.physicalOffset, group))
  }

  /** For work that meets its messages in rounds. */
  isInBackoff(work: BackgroundWork, message: MessageView): boolean {
    if (this.#entries.size === 0) return false
    const entry = this.#entries.get(idOf(work, message.physicalOffset, ''))
    return entry !== undefined && this.#context.clock.monotonicMs() < entry.retryAtMs
  }

  mayBeStuck(work: BackgroundWork, message: MessageView): boolean {
    return !this.isComplete || this.#entries.has(idOf(work, message.physicalOffset, ''))
  }

  get nextMs(): number {
    return this.#givingUp?.untilMs ?? Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const waiting = this.#givingUp
    if (waiting === undefined) return false
    const ended = waiting.entries.filter(({ pending }) => !pending.isPending())
    if (ended.length < waiting.entries.length && nowMs < waiting.untilMs) return false
    this.#givingUp = undefined
    for (const entry of ended) this.#onGivenUp(entry)
    waiting.done(ended.map(({ message }) => message))
    return true
  }

  stop(): void {
    this.#entries.clear()
    this.#unnamedUntilMs = 0
    this.#givingUp?.done([])
    this.#givingUp = undefined
  }

  get status(): StatusValues {
    const stuck = this.list()
    const [first] = stuck
    if (first === undefined) return {}
    return {
      stuckMessages: stuck.length,
      stuckMessagesAreAll: this.isComplete,
      firstStuckMessageId: first.id,
      firstStuckMessageError: first.error,
    }
  }

  measure(samples: MetricSamples): void {
    const stuck = this.list()
    samples.add('ringledger_stuck_messages', stuck.length)
    samples.add('ringledger_stuck_messages_given_up_total', this.#givenUpCount)
    for (const { failures, id, topic } of stuck.slice(0, MAX_SERIES)) {
      samples.add('ringledger_stuck_message_failures', failures, id, topic)
    }
  }

  get isComplete(): boolean {
    return this.#context.clock.monotonicMs() >= this.#unnamedUntilMs
  }

  #hasCapacity(nowMs: number): boolean {
    if (this.#entries.size >= MAX_NAMED && nowMs >= this.#prunedAtMs + FIRST_BACKOFF_MS) {
      this.#prunedAtMs = nowMs
      this.list()
    }
    return this.#entries.size < MAX_NAMED
  }

  /** Forgets those that were acknowledged, recalled or deleted meanwhile. */
  list(): StuckMessage[] {
    for (const [id, { pending }] of this.#entries)
      if (!pending.isPending()) this.#entries.delete(id)
    return Array.from(this.#entries.values(), ({ message }) => message)
  }

  /** Calls back with those whose end has committed in time. @throws RequestError */
  giveUp(ids: ReadonlySet<string>, done: GivingUp['done']): void {
    if (this.#givingUp !== undefined) {
      throw new RequestError(ResponseCode.SYSTEM_BUSY, 'other messages are being given up')
    }
    this.list()
    const wanted = Array.from(ids, (id) => {
      const entry = this.#entries.get(id)
      if (entry === undefined) throw invalid(`no stuck message has the id ${id}`)
      return entry
    })
    const entries = indivisible('giving up messages', () =>
      wanted.filter(({ pending }) => pending.giveUp()),
    )
    this.#givingUp = { entries, untilMs: this.#context.clock.monotonicMs() + GIVE_UP_WAIT_MS, done }
  }

  #onGivenUp({ message, pending }: Entry): void {
    const { id, topic, queueId, queueOffset, offsetMessageId } = message
    this.#givenUpCount += 1
    pending.onGivenUp?.()
    const fields = { topic, queueId, queueOffset, messageId: offsetMessageId }
    this.#context.log(`gave up the stuck message ${id} of ${topic}`, 'message.given_up', fields)
  }
}

function idOf(work: BackgroundWork, physicalOffset: number, group: string): string {
  return group === '' ? `${work}:${physicalOffset}` : `${work}:${physicalOffset}:${group}`
}
