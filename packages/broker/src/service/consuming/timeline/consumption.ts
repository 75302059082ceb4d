/**
 * One consumer group's part of a timeline. A consumer offset that has passed a message proves
 * nothing by itself: a pop, a send-back, a filter, a reset and retention move it too. Invariant: a
 * message is reported as consumed only if each of those is ruled out.
 */

import type { DeliveryStatus, GroupOutcome, Outcome, UnknownReason } from '@ringledger/protocol'
import { SystemTopic } from '@ringledger/protocol'
import { isCarried } from '@ringledger/store/state'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { isLiteQueue } from '../../common/topics/lite-names.ts'
import { isRemovedAt } from '../../common/topics/removed-messages.ts'
import type { Needs } from '../context.ts'
import { type Ownership, ownershipOf } from '../derived/reports.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'
import type { Subscription } from '../groups/members/subscription.ts'
import { withNames } from '../pop/order/blocked-keys.ts'
import { messageGroupOf } from '../pop/order/message-key.ts'
import { type Copy, inLogOrder } from './copies.ts'
import type { PopHistory, QueuedCopy } from './pop-history.ts'
import { dueMsOf, type LoggedEvent, unknown } from './production.ts'

/** A copy in a queue from which the consumer group receives messages. */
export interface Delivery extends QueuedCopy {
  readonly copy: Copy
  readonly isRetry: boolean
  /** False if that queue was deleted. */
  readonly isQueued: boolean
}

/** What the leader's tables say about a delivery at one moment. */
export interface Progress {
  readonly stage: 'waiting' | 'pulled' | 'popped' | 'timed out' | 'passed' | 'replaying'
  /** When a pop times out. */
  readonly dueMs?: number | undefined
  /** Retention or a purge hides it from consumers. */
  readonly isRemoved: boolean
  readonly isPurged: boolean
  /** Retention has deleted it during the search. A history keeps it, but not its later copies. */
  readonly isBelowLog: boolean
  /** The consumer offset may have passed it without a consumer. */
  readonly gap: UnknownReason | undefined
  /** The consumer group is known to pop from the queue, so only a pop record proves a delivery. */
  readonly isPopping: boolean
  /** Whether it passes the consumer group's filter, or why that is not known. */
  readonly isWanted: boolean | UnknownReason
  readonly ownership: Ownership
}

export interface Observed extends Delivery {
  readonly progress: Progress
  readonly history: PopHistory
}

export interface ConsumerGroupFacts {
  readonly group: string
  readonly deliveries: readonly Observed[]
  /** Copies in the schedule topic, on their way to the retry topic. */
  readonly sentBack: readonly { readonly copy: Copy; readonly isPending: boolean }[]
  readonly deadLetters: readonly Copy[]
  /** The dead letters that were resent or discarded. */
  readonly handled: ReadonlySet<Copy>
  readonly doubt: UnknownReason | undefined
}

export type ConsumptionContext = Needs<'clock' | 'consumers' | 'offsets' | 'openWork' | 'store'>

/** Checkpoints below `firstRecord` in the revive topic belong to a topic that was deleted. */
export function progressOf(
  context: ConsumptionContext,
  delivery: Delivery,
  firstRecord: number,
): Progress {
  const { topic, group, queueId, offset } = delivery
  const { consumers, store } = context
  const gap = store.state.offsetGapAt(topic, group, queueId, offset)
  const stage = stageOf(context, delivery, firstRecord)
  const ownership = delivery.isRetry ? 'own' : ownershipOf(store.state, group, delivery.copy)
  const isLane = store.state.derived.baselineOf(group) !== undefined
  const isForeign =
    ownership === 'foreign' || (ownership === 'unknown' && isLane && stage.stage !== 'passed')
  return {
    ...stage,
    ownership,
    isRemoved: offset < store.queues.minOffset(topic, queueId),
    isBelowLog: delivery.physicalOffset < store.logFirstPosition,
    isPurged: isRemovedAt(context, topic, queueId, offset),
    gap: gap && (gap === 'reset' ? 'OFFSET_RESET' : 'BEFORE_KNOWN_OFFSETS'),
    isPopping: isLiteQueue(topic) || consumers.of(group).pops(topic),
    isWanted: !isForeign && isWanted(context, delivery),
  }
}

function stageOf(
  { clock, consumers, offsets, openWork }: ConsumptionContext,
  delivery: Delivery,
  firstRecord: number,
): Pick<Progress, 'stage' | 'dueMs'> {
  const { topic, group, queueId, offset } = delivery
  const checkpoints = openWork().pop.checkpoints
  if (checkpoints === undefined) return { stage: 'replaying' }
  const window = checkpoints.windowOf(delivery)
  const head = window?.headAt(offset)
  const state = head?.stateAt(clock.monotonicMs())
  let deadlineMs = head && state ? head.deadlineMs : Number.NEGATIVE_INFINITY
  let isMarked = window?.isFinished(offset) === true
  checkpoints.forEach(delivery, (checkpoint) => {
    const bit = checkpoint.startOffset > offset ? 0 : checkpoint.bitOf(offset)
    if (bit === 0 || checkpoint.firstRecord < firstRecord) return
    if (((checkpoint.order?.carriedMask ?? 0) & bit) !== 0) return
    if ((checkpoint.openMask & bit) === 0) isMarked = true
    else deadlineMs = Math.max(deadlineMs, checkpoint.deadlineMs)
  })
  if (deadlineMs > Number.NEGATIVE_INFINITY) {
    const leftMs = deadlineMs - clock.monotonicMs()
    return {
      stage: leftMs > 0 && (state ?? 'inflight') === 'inflight' ? 'popped' : 'timed out',
      dueMs: Math.round(clock.wallMs() + leftMs),
    }
  }
  if (isMarked || offsets.query(topic, group, queueId) > offset) return { stage: 'passed' }
  const isPulled =
    consumers.registered(group) !== undefined &&
    offsets.pullOffset(topic, group, queueId) > offset &&
    !offsets.hasPendingReset(topic, group, queueId)
  return { stage: isPulled ? 'pulled' : 'waiting' }
}

/** Every subscription counts that the consumer group had since the copy was stored. */
function isWanted(
  { clock, consumers }: ConsumptionContext,
  { topic, group, queueId, offset, copy, isRetry }: Delivery,
): Progress['isWanted'] {
  if (isRetry || isLiteQueue(topic)) return true
  if (offset < consumers.history.firstOffset(group, topic, queueId)) return 'NO_SUBSCRIPTION'
  const nowMs = clock.monotonicMs()
  const storedAtMs = nowMs - Math.max(0, clock.wallMs() - copy.storeTimestampMs)
  const subscriptions = consumers.of(group).subscriptionsSince(topic, storedAtMs)
  const verdicts = new Set(subscriptions.map((one) => passesSubscription(one, copy)))
  if (verdicts.has(true) !== verdicts.has(false)) return verdicts.has(true)
  return verdicts.has(true) ? 'FILTER_CHANGED' : 'NO_SUBSCRIPTION'
}

/** Undefined for an invalid filter, with which nothing is delivered or skipped. */
function passesSubscription({ filter, selector }: Subscription, copy: Copy): boolean | undefined {
  return filter?.problem === undefined ? selector.matchesProperties(copy.properties) : undefined
}

type Verdict = Outcome<DeliveryStatus> & Pick<GroupOutcome, 'attempt' | 'copyMs'>

/** A copy that will still be delivered decides over those that are finished. */
const UNFINISHED: readonly DeliveryStatus[] = ['IN_FLIGHT', 'RETRY_PENDING', 'WAITING']
const UNDELIVERED: readonly DeliveryStatus[] = [
  'FILTERED',
  'WAITING',
  'EXPIRED',
  'PURGED',
  'UNKNOWN',
]

export function groupOutcome(
  { consumers, store }: ConsumptionContext,
  facts: ConsumerGroupFacts,
): GroupOutcome {
  const { group } = facts
  const { consumeType, messageModel } = consumers.of(group).mode ?? {}
  const { derived } = store.state
  if (messageModel === BROADCASTING || derived.broadcasting.has(group)) {
    return { group, ...unknown('BROADCASTING'), consumeType }
  }
  const verdict = decide(facts)
  const isInDoubt = mayHaveChangedSides(facts, verdict, derived.baselineOf(group) !== undefined)
  return { group, ...(isInDoubt ? unknown('CANARY_LANE') : verdict), consumeType }
}

/** Offsets also pass what a lane hands back, and what the other side has owned. */
function mayHaveChangedSides(
  { deliveries }: ConsumerGroupFacts,
  { status, reason }: Verdict,
  isLane: boolean,
): boolean {
  if (status !== 'CONSUMED' && reason !== 'NOT_POPPED') return false
  // A baseline consumes its retries itself.
  if (!isLane && deliveries.some(({ isRetry }) => isRetry)) return false
  return deliveries.some(({ progress }) => ['returned', 'unknown'].includes(progress.ownership))
}

/** Names the earlier message for which an ordered one waits. */
export function* withBlocker(
  context: ConsumptionContext,
  { deliveries }: ConsumerGroupFacts,
  outcome: GroupOutcome,
): Steps<GroupOutcome> {
  const waiting = deliveries.findLast(({ progress }) => progress.stage === 'waiting')
  if (outcome.status !== 'WAITING' || waiting === undefined) return outcome
  const name = messageGroupOf(waiting.copy.properties)
  const blocker = context.openWork().pop.checkpoints?.blockerOf(waiting, waiting.offset, name)
  return blocker ? { ...outcome, blockedBy: yield* withNames(context, blocker) } : outcome
}

function decide(facts: ConsumerGroupFacts): Verdict {
  const verdicts = [
    ...facts.deliveries.map((one) => verdictOn(one.copy, attemptOf(one), ofDelivery(one, facts))),
    ...facts.sentBack.map(({ copy, isPending }) => {
      const pending = { status: 'RETRY_PENDING', dueMs: dueMsOf(copy) } as const
      return verdictOn(copy, copy.reconsumeTimes + 1, isPending ? pending : unknown('NO_SUCCESSOR'))
    }),
    // The copy of a dead letter that was resent follows it, and decides instead.
    ...facts.deadLetters.map((copy) => {
      return verdictOn(copy, undefined, {
        status: facts.handled.has(copy) ? 'DISCARDED' : 'DEAD_LETTERED',
      })
    }),
  ].sort(inLogOrder)
  for (const status of UNFINISHED) {
    const found = verdicts.findLast(({ verdict }) => verdict.status === status)
    if (found !== undefined) return found.verdict
  }
  if (facts.doubt !== undefined) return unknown(facts.doubt)
  // Each retry and dead letter follows its cause in the log, so the last copy has had neither.
  const last = verdicts.findLast(({ verdict }) => verdict.status !== 'FILTERED') ?? verdicts.at(-1)
  return last?.verdict ?? unknown('REMOVED')
}

function verdictOn(
  { physicalOffset, storeTimestampMs }: Copy,
  attempt: number | undefined,
  outcome: Outcome<DeliveryStatus>,
): { physicalOffset: number; verdict: Verdict } {
  const isDelivered = !UNDELIVERED.includes(outcome.status)
  const verdict = { ...outcome, attempt: isDelivered ? attempt : undefined }
  return { physicalOffset, verdict: { ...verdict, copyMs: storeTimestampMs } }
}

/** An ordered message is redelivered from its own queue, and its checkpoints count the attempts. */
function attemptOf(delivery: Observed): number | undefined {
  const { copy, history, progress } = delivery
  const isOpen = progress.stage === 'popped' || progress.stage === 'timed out'
  if (isOpen && !history.isComplete && copy.reconsumeTimes === 0) return undefined
  const next = progress.stage === 'timed out' || awaitsOrderedRetry(delivery) ? 1 : 0
  return copy.reconsumeTimes + 1 + (history.pops.at(-1)?.count ?? 0) + next
}

/** Its ordered pop timed out, and the next pop of the queue took fewer messages. */
function awaitsOrderedRetry({ history, progress }: Observed): boolean {
  const isUnfinished = history.isComplete && history.done === undefined
  return progress.stage === 'waiting' && isUnfinished && history.pops.at(-1)?.isOrdered === true
}

function ofDelivery(delivery: Observed, facts: ConsumerGroupFacts): Outcome<DeliveryStatus> {
  const { stage, dueMs, isRemoved, isPurged, isWanted } = delivery.progress
  if (!delivery.isQueued) return unknown('REMOVED')
  if (stage === 'replaying') return unknown('CHANGING')
  if (stage === 'popped') return { status: 'IN_FLIGHT', dueMs }
  if (stage === 'timed out') return { status: 'RETRY_PENDING', dueMs }
  if (stage === 'passed') return ofPassed(delivery)
  if (isRemoved && stage === 'waiting') return { status: isPurged ? 'PURGED' : 'EXPIRED' }
  if (isRemoved) return unknown(isPurged ? 'TOPIC_PURGED' : 'REMOVED')
  if (awaitsOrderedRetry(delivery)) return { status: 'RETRY_PENDING' }
  if (isWanted === false) return { status: 'FILTERED' }
  if (stage === 'waiting') return { status: delivery.isRetry ? 'RETRY_PENDING' : 'WAITING' }
  // The consumer commits its offset some seconds after a send-back.
  if (hasSuccessor(facts, delivery.physicalOffset)) return unknown('CHANGING')
  return isWanted === true ? { status: 'IN_FLIGHT' } : { status: 'WAITING' }
}

function ofPassed({ history, progress }: Observed): Outcome<DeliveryStatus> {
  const { gap, isRemoved, isPurged, isPopping, isWanted } = progress
  // A retry copy would decide instead. There is none if that leader had deleted the message.
  if (history.done?.hasTimedOut) return unknown('REMOVED')
  if (history.done !== undefined) return { status: 'ACKNOWLEDGED' }
  const pop = history.pops.at(-1)
  // The record of its acknowledgement is not in the log yet.
  if (history.isComplete && pop?.isOrdered === false) return unknown('CHANGING')
  if (isRemoved || progress.isBelowLog) return unknown(isPurged ? 'TOPIC_PURGED' : 'REMOVED')
  if (history.isUnreadable) return unknown('UNREADABLE')
  if (history.wasSkipped && history.isComplete && pop === undefined) return { status: 'FILTERED' }
  if (gap !== undefined) return unknown(gap)
  if (isWanted === false && pop === undefined) return { status: 'FILTERED' }
  // An earlier leader that had deleted the message has moved the offset without a record.
  if ((history.isPopped || isPopping) && history.isComplete) return unknown('NOT_POPPED')
  return typeof isWanted === 'string' && pop === undefined
    ? unknown(isWanted)
    : { status: 'CONSUMED' }
}

/** Whether a retry or a dead letter lies between two physical offsets. */
function hasSuccessor(
  { deliveries, sentBack, deadLetters }: ConsumerGroupFacts,
  from: number,
  to: number = Number.POSITIVE_INFINITY,
): boolean {
  const retries = [...deliveries.filter(({ isRetry }) => isRetry), ...sentBack]
  return [...retries.map(({ copy }) => copy), ...deadLetters].some(
    ({ physicalOffset }) => physicalOffset > from && physicalOffset < to,
  )
}

export function consumptionEvents(facts: ConsumerGroupFacts): LoggedEvent[] {
  const { group, deliveries, sentBack, deadLetters } = facts
  const events: LoggedEvent[] = []
  const addCopy = (kind: LoggedEvent['kind'], copy: Copy, attempt?: number): void => {
    const { storeTimestampMs: timeMs, physicalOffset } = copy
    const dueMs = copy.topic === SystemTopic.SCHEDULE || isCarried(copy) ? dueMsOf(copy) : undefined
    events.push({ kind, timeMs, physicalOffset, group, attempt, dueMs })
  }
  for (const [at, { copy }] of sentBack.entries()) {
    const isSame = (other: { copy: Copy }): boolean =>
      other.copy.reconsumeTimes === copy.reconsumeTimes
    if (isCarried(copy) && sentBack.slice(0, at).some(isSame)) continue
    addCopy('SENT_BACK', copy, copy.reconsumeTimes + 1)
  }
  for (const copy of deadLetters) addCopy('DEAD_LETTERED', copy)
  for (const { copy, isRetry, history } of deliveries) {
    const first = copy.reconsumeTimes + 1
    if (isRetry) addCopy('REQUEUED', copy, first)
    for (const { isChange, timeMs, physicalOffset, dueMs, count } of history.pops) {
      const kind = isChange ? 'TIMEOUT_CHANGED' : 'POPPED'
      events.push({ kind, timeMs, physicalOffset, group, attempt: first + count, dueMs })
    }
    if (history.done?.hasTimedOut !== false || facts.doubt !== undefined) continue
    // The same record ends a pop that failed, after its copy was written.
    const { timeMs, physicalOffset, pop } = history.done
    const poppedAt = (history.pops[0] ?? pop).physicalOffset
    if (hasSuccessor(facts, poppedAt, physicalOffset)) continue
    events.push({ kind: 'ACKNOWLEDGED', timeMs, physicalOffset, group, attempt: first + pop.count })
  }
  return events
}
