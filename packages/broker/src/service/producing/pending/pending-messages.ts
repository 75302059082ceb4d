/**
 * Reports the leader's timer, delayed, half and abandoned messages by topic. Invariants: nothing is
 * read until somebody asks; a request gets a count that began after it arrived.
 */

import type { PendingReport } from '@ringledger/protocol'
import { isSystemTopic, jsonBody, RequestCode, SystemTopic } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { requireServing } from '../../common/context/change-responses.ts'
import { type BrokerRequest, type Response, SUCCESS } from '../../common/context/request.ts'
import { callback, SLICE_STEPS, type Steps } from '../../common/context/sliced-requests.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { STORAGE } from '../../common/stats/sample-labels.ts'
import type { AnyHandler, Needs } from '../context.ts'
import { Census, type CensusContext } from './census.ts'

const SLICE_MS = 1
/** A scrape waits for this many duties, and then shows the previous count. */
const SCRAPE_DUTIES = 32

type Waiter = (outcome: PendingReport | Error) => void

export class PendingMessages implements BrokerService {
  readonly runsOn = 'leader'
  readonly handlers: ReadonlyMap<number, AnyHandler> = new Map([
    [RequestCode.GET_PENDING_MESSAGES, this.#report.bind(this)],
  ])
  readonly #context: CensusContext & Needs<'role'>
  #census: Census
  #running: { steps: Generator<undefined, PendingReport>; waiters: Waiter[] } | undefined
  /** Defined if another count is wanted, even without a waiter. */
  #next: Waiter[] | undefined
  #last: PendingReport | undefined

  constructor(context: CensusContext & Needs<'role'>) {
    this.#context = context
    this.#census = new Census(context)
  }

  get nextMs(): number {
    const hasWork = this.#running !== undefined || this.#next !== undefined
    return hasWork && !this.#census.wait.isWaiting ? 0 : Number.POSITIVE_INFINITY
  }

  duty(): boolean {
    if (this.nextMs > 0) return false
    const { clock } = this.#context
    const untilMs = clock.monotonicMs() + SLICE_MS
    try {
      for (let step = 0; step < SLICE_STEPS && this.nextMs === 0; step++) {
        this.#advance()
        if (clock.monotonicMs() >= untilMs) break
      }
    } catch (error) {
      // A failed read fails the requests, as in any other handler.
      this.#reset(error as Error)
    }
    return true
  }

  stop(): void {
    this.#reset(appendFailure('NOT_LEADER'))
  }

  onReplaced(): void {
    this.#reset(appendFailure('BUSY'))
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') this.#census.onTopicChanged(record.config)
    if (record.kind !== 'deleteTopic') return
    if (isSystemTopic(record.topic)) this.onReplaced()
    else this.#census.onTopicDeleted(record.topic)
  }

  *measureInSteps(samples: MetricSamples): Generator<void> {
    const { openWork, role, store, topics } = this.#context
    if (!role.serving) return
    this.#next ??= []
    for (let duty = 0; duty < SCRAPE_DUTIES && this.nextMs === 0; duty++) yield
    const last = this.#last
    const counted = { timer: 0, half: 0 }
    for (const [at, { topic, kind, messages }] of last?.counts.entries() ?? []) {
      if ((at + 1) % SLICE_STEPS === 0) yield
      if (topics.get(topic) === undefined) continue
      samples.add('ringledger_pending_messages', messages, topic, kind)
      if (kind === 'timer') samples.add('rocketmq_timing_messages', messages, ...STORAGE, topic)
      if (kind === 'half') samples.add('rocketmq_half_messages', messages, topic)
      if (kind === 'timer' || kind === 'half') counted[kind] += messages
    }
    // The messages whose topic is not known yet keep the sums right.
    const rest = (total: number, known: number): number =>
      last?.isComplete ? 0 : Math.max(0, total - known)
    const timers = rest(store.timers.size, counted.timer)
    samples.add('rocketmq_timing_messages', timers, ...STORAGE, SystemTopic.TIMER)
    const { openCount } = openWork().transactions
    if (openCount === undefined) return
    samples.add('rocketmq_half_messages', rest(openCount, counted.half), SystemTopic.TRANS_HALF)
  }

  checkInvariants(): void {
    if (this.#running === undefined) this.#census.checkInvariants()
  }

  *#report({ ext }: BrokerRequest): Steps<Response> {
    requireServing(this.#context)
    const outcome = yield* callback<PendingReport | Error>((done) => {
      this.#next ??= []
      this.#next.push(done)
    })
    if (outcome instanceof Error) throw outcome
    const isWanted = ({ topic }: { topic: string }): boolean => !ext.topic || topic === ext.topic
    const counts = outcome.counts.filter(isWanted)
    const unchecked = outcome.unchecked?.filter(isWanted)
    return { ...SUCCESS, body: jsonBody({ ...outcome, counts, unchecked }) }
  }

  #advance(): void {
    if (this.#running === undefined) {
      this.#running = { steps: this.#census.count(), waiters: this.#next ?? [] }
      this.#next = undefined
    }
    const { steps, waiters } = this.#running
    const step = steps.next()
    if (step.done !== true) return
    this.#running = undefined
    this.#last = step.value
    if (this.#census.wasCutShort) this.#next ??= []
    for (const waiter of waiters) waiter(step.value)
  }

  #reset(error: Error): void {
    const waiters = [...(this.#running?.waiters ?? []), ...(this.#next ?? [])]
    this.#census = new Census(this.#context)
    this.#running = undefined
    this.#next = undefined
    this.#last = undefined
    for (const waiter of waiters) waiter(error)
  }
}
