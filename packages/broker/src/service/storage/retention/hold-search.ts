/**
 * On the leader, repeatedly searches for the oldest unfinished message, and replicates its segment
 * as the kept position. Invariants: a position follows the offsets that allow it in the log; a
 * search that an offset reset has overtaken is discarded.
 */

import { shellWord } from '@ringledger/base'
import { sqsRetentionMsOf } from '@ringledger/protocol'
import { isPlain, keepsUnconsumed } from '@ringledger/settings'
import {
  isKeptPositionMaintained,
  keptPositionIn,
  keptPositionRecord,
  type StateRecord,
} from '@ringledger/store/state'
import { RequestError } from '../../common/context/request.ts'
import { callback, type SlicedRequests, type Steps } from '../../common/context/sliced-requests.ts'
import type { ChangeFailure } from '../../common/context/state-changes.ts'
import type { TermScope, TermService } from '../../common/context/term.ts'
import type { Needs, StorageContext } from '../context.ts'
import type { FoundHolds, Hold } from './hold-report.ts'
import type { Holder, OnHold } from './holds.ts'
import { type HoldOf, searchHolds } from './oldest-messages.ts'

/** The oldest holders that a search remembers. */
const MAX_HOLDERS = 5
/** A step takes a few microseconds, so searches take about 1% of the thread's time at most. */
const PAUSE_MS_PER_STEP = 0.5
/** The part of that pause that is left after an operator's change. */
const SHORT_PAUSE_SHARE = 0.05
/** A new leader cannot search until it has replayed the open pops. */
const RETRY_MS = 1_000
const CHANGES_HOLDS: ReadonlySet<StateRecord['kind']> = new Set([
  'deleteGroup',
  'deleteOffsets',
  'deleteTopic',
  'resetOffset',
])

export class HoldSearch implements TermService {
  readonly #context: StorageContext
  readonly #sliced: SlicedRequests
  readonly #scope: TermScope
  #dueMs = 0
  #earliestMs = 0
  #isRunning = false
  #isChanged = false
  #resetCount = 0

  constructor(context: StorageContext, sliced: SlicedRequests, scope: TermScope) {
    this.#context = context
    this.#sliced = sliced
    this.#scope = scope
  }

  get nextMs(): number {
    if (this.#isRunning || !keepsUnconsumed(this.#context.settings)) return Number.POSITIVE_INFINITY
    return this.#isChanged ? Math.min(this.#earliestMs, this.#dueMs) : this.#dueMs
  }

  onRecord({ kind }: StateRecord): void {
    this.#isChanged ||= CHANGES_HOLDS.has(kind)
    if (kind === 'resetOffset') this.#resetCount += 1
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const { retention, settings } = this.#context
    this.#isChanged = false
    this.#dueMs = nowMs + settings.cleanResourceInterval
    if (retention.segmentsBelow(0).isAll) return false
    this.#isRunning = true
    this.#sliced.run(this.#run())
    return true
  }

  *#run(): Steps<undefined> {
    const { clock } = this.#context
    let stepCount = 0
    try {
      for (const step of this.#searchAndPublish()) {
        stepCount += 1
        yield step
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      this.#dueMs = Math.min(this.#dueMs, clock.monotonicMs() + RETRY_MS)
    } finally {
      const [nowMs, pauseMs] = [clock.monotonicMs(), stepCount * PAUSE_MS_PER_STEP]
      this.#dueMs = Math.max(this.#dueMs, nowMs + pauseMs)
      this.#earliestMs = nowMs + pauseMs * SHORT_PAUSE_SHARE
      this.#isRunning = false
    }
  }

  *#searchAndPublish(): Steps {
    const resetCount = this.#resetCount
    const isCurrent = (): boolean => !this.#scope.isOver && this.#resetCount === resetCount
    const found = yield* this.#search()
    if (!isCurrent()) return
    const { retention, store } = this.#context
    const isLower = found.keptPosition <= keptPositionIn(store.state)
    if (isLower) retention.onFound(found)
    yield* this.#publish(found.keptPosition, isCurrent)
    // Also if nothing could be written: a leader without a free byte must still free its disk.
    if (!isLower && isCurrent()) retention.onFound(found)
  }

  *#search(): Steps<FoundHolds> {
    const context = this.#context
    const { retention } = context
    const oldest: { position: number; holder: Holder }[] = []
    let consumedPosition = Number.POSITIVE_INFINITY
    const hold = (position: number, holder: Holder): void => {
      if (holder.kind === 'consumerGroup') consumedPosition = Math.min(consumedPosition, position)
      if (position >= (oldest[MAX_HOLDERS - 1]?.position ?? Number.POSITIVE_INFINITY)) return
      const known = oldest.find((one) => isSame(one.holder, holder))
      if (known === undefined) oldest.push({ position, holder })
      else known.position = Math.min(known.position, position)
      oldest.sort((left, right) => left.position - right.position).splice(MAX_HOLDERS)
    }
    const holdOf: HoldOf = ({ queue, group, keptOffset }) => {
      // The bucket keeps the messages of a history.
      if (keptOffset === undefined || keptOffset >= queue.historyFirstOffset) return undefined
      const topic = context.consuming.accountedTopicOf(queue.topic, group)
      return { offset: keptOffset, holder: { kind: 'consumerGroup', group, topic } }
    }
    const options = { isWanted: () => true, skipsUnread: true }
    const movable: { position: number; holder: Holder }[] = []
    const sort: OnHold = (position, holder) => {
      // The waiting messages of an SQS queue with a period move like dead letters.
      const isQueue = sqsRetentionMsOf(context.store.state.groups.get(holder.group)) !== undefined
      if (holder.kind === 'consumerGroup' && !isQueue) hold(position, holder)
      else movable.push({ position, holder })
    }
    const searchedTo = yield* searchHolds(context, holdOf, sort, options)
    for (const mover of retention.movers) yield* mover.forEachHold(sort)
    const startOf = (position: number): number =>
      retention.segmentsBelow(Math.min(position, searchedTo)).endPosition
    // From a consumer group's segment on, pending messages only wait for their move. Nobody should
    // give them up, because that would free nothing.
    const consumedStart = startOf(consumedPosition)
    for (const { position, holder } of movable) if (position < consumedStart) hold(position, holder)
    const holds = oldest.map(({ position, holder }): Hold => {
      return { ...holder, position: startOf(position), command: commandOf(context, holder) }
    })
    return {
      keptPosition: startOf(oldest[0]?.position ?? searchedTo),
      consumedPosition: consumedStart,
      holds,
    }
  }

  *#publish(position: number, isCurrent: () => boolean): Steps {
    const { changes, clock, offsets, settings, store } = this.#context
    const { state } = store
    if (isPlain(settings)) return
    if (position === keptPositionIn(state) && isKeptPositionMaintained(state)) return
    // The next leader would otherwise take the consumed messages for expired ones.
    changes.urgeOffsets()
    offsets.flushWithPositions(clock.monotonicMs())
    yield* callback<ChangeFailure>((done) => offsets.sync(done, clock.monotonicMs()))
    if (!isCurrent()) return
    yield* callback<ChangeFailure>((done) => {
      const rejection = changes.propose(
        keptPositionRecord(store.dispatchedPosition, position),
        done,
      )
      if (rejection !== undefined) done(rejection)
    })
  }
}

function commandOf(
  { consuming, settings }: Needs<'consuming' | 'settings'>,
  { kind, group, topic }: Holder,
): string {
  switch (kind) {
    case 'consumerGroup':
      return consuming.releaseCommandOf(topic, group)
    case 'deadLetters':
      return `mqadmin discardDeadLetters -g ${shellWord(group)} --yes`
    case 'abandonedTransactions':
      return `mqadmin abandonedTransactions -c ${shellWord(settings.brokerClusterName)} --discard --yes`
    case 'openTransactions':
      return ''
  }
}

function isSame(left: Holder, right: Holder): boolean {
  return left.kind === right.kind && left.group === right.group && left.topic === right.topic
}
