/**
 * The unfinished messages that a consumer group's offsets have passed: open pops and retries. A
 * reset or a clone reports them, and a reset can drop them. Invariants: a dropped message counts as
 * skipped; no retry of another topic is dropped; a repetition completes an interrupted drop.
 */
import { retryTopicOf } from '@ringledger/protocol'
import { withWaitingRemoved } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { applied, requireServing } from '../../common/context/change-responses.ts'
import { changeError } from '../../common/context/failures.ts'
import { callback, type Steps } from '../../common/context/sliced-requests.ts'
import type { ChangeFailure } from '../../common/context/state-changes.ts'
import { queuesOf } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { nextOffset, openPopsIn, refreshLag, topicLag } from '../backlog/consumer-lag.ts'
import { addOtherMissed } from '../backlog/message-accounting.ts'
import { accountedTopicOf, consumedTopics, type Source } from '../backlog/sources.ts'
import { requireKnownPops } from '../backlog/unconsumed.ts'
import type { ConsumingContext } from '../context.ts'

type Ext = Record<string, string>
export type ResetEntries = [queueId: number, offset: number][]

/** The later ones drop what was moving between a consumer and a retry topic during the first. */
const PASSES = 3
/** Enough to count the delayed retries, unless the disk stalls. */
const MAX_COUNTING_STEPS = 10_000

/** The response fields with their numbers. */
export function* leftBehind(
  group: string,
  sources: readonly Source[],
  context: ConsumingContext,
): Steps<Ext> {
  const isCounted = refreshLag(context)
  const pullRetryTopic = retryTopicOf(group)
  let popped = 0
  // A redelivery between two steps moves a message to a retry topic, so those come last.
  for (const { name, kind } of sources) {
    if (kind !== 'topic') continue
    popped += passedPopsOf(context, name, group)
    yield
  }
  for (const { name, kind } of sources) {
    if (kind !== 'retry' || name === pullRetryTopic) continue
    popped += topicLag(context, name, group).messages
    yield
  }
  const pullRetries = topicLag(context, pullRetryTopic, group).messages
  return {
    popRetries: String(popped),
    pullRetries: String(pullRetries),
    isCounted: String(isCounted),
  }
}

/** Like `leftBehind`, but what the reset has put into the backlog of a retry topic is not left. */
export function* leftByReset(topic: string, group: string, context: ConsumingContext): Steps<Ext> {
  const retries = yield* popRetrySources(topic, group, context)
  const left = yield* leftBehind(group, [{ name: topic, kind: 'topic' }, ...retries], context)
  if (topic !== retryTopicOf(group)) return left
  return { ...left, pullRetries: String(context.openWork().delayedRetries.totalOf(topic)) }
}

export function* resetOffsets(
  topic: string,
  group: string,
  entries: ResetEntries,
  context: ConsumingContext,
): Steps<number> {
  requireServing(context)
  const { offsets } = context
  let skipped = 0
  for (const entry of entries) skipped += offsets.missed.skippedBy(topic, group, ...entry)
  const failure = yield* callback<ChangeFailure>((done) => {
    const rejection = offsets.reset(topic, group, entries, done, true)
    if (rejection !== undefined) done(rejection)
  })
  if (failure !== undefined) throw changeError(failure)
  return skipped
}

/** Returns their number. The topic's own offsets stay. @throws RequestError */
export function* dropPassed(
  topic: string,
  group: string,
  context: ConsumingContext,
): Steps<number> {
  const { scope } = context.role
  const pullRetryTopic = retryTopicOf(group)
  const ownsPullRetries = yield* hasNoOtherTopic(topic, group, context)
  let dropped = ownsPullRetries ? yield* dropDelayed(group, scope, context) : 0
  for (let pass = 0; pass < PASSES; pass++) {
    yield* syncPops(scope, context)
    const names = (yield* popRetrySources(topic, group, context)).map(({ name }) => name)
    requireKnownPops(context, scope)
    dropped += dropPops([topic, ...names], group, context)
    if (ownsPullRetries && topic !== pullRetryTopic) names.push(pullRetryTopic)
    for (const name of names) {
      const ends = queuesOf(context.store.queues, name)
        .filter((queue) => nextOffset(context, queue, group) < queue.maxOffset)
        .map(({ queueId, maxOffset }): [number, number] => [queueId, maxOffset])
      if (ends.length > 0) dropped += yield* resetOffsets(name, group, ends, context)
    }
  }
  yield* syncPops(scope, context)
  const { clock, offsets } = context
  const failure = yield* callback<ChangeFailure>((done) => offsets.sync(done, clock.monotonicMs()))
  if (failure !== undefined) throw changeError(failure)
  return dropped
}

function dropPops(names: readonly string[], group: string, context: ConsumingContext): number {
  const skipped = names.reduce((sum, name) => sum + passedPopsOf(context, name, group), 0)
  context.openWork().pop.abandon((queue) => queue.group === group && names.includes(queue.topic))
  const topic = accountedTopicOf(context, names[0] as string, group)
  if (skipped > 0) addOtherMissed(context, topic, group, { expired: 0, skipped })
  return skipped
}

/** They wait in queues that all topics share, so their delivery leaves them out. */
export function* removeWaiting(topic: string, context: ConsumingContext): Steps<boolean> {
  const { changes, store, topics } = context
  const config = changes.latestTopic(topic, topics.get(topic))
  if (config === undefined || changes.isBeingDeleted(topic)) return false
  const attributes = withWaitingRemoved(config.attributes, store.dispatchedPosition)
  yield* applied([{ ...config, attributes }], (one) => ({ kind: 'topic', config: one }), context)
  return true
}

function* dropDelayed(group: string, scope: TermScope, context: ConsumingContext): Steps<number> {
  const topic = retryTopicOf(group)
  for (let step = 0; step < MAX_COUNTING_STEPS && !refreshLag(context); step++) yield
  requireKnownPops(context, scope)
  const skipped = context.openWork().delayedRetries.totalOf(topic)
  if (skipped === 0 && refreshLag(context)) return 0
  if (!(yield* removeWaiting(topic, context))) return 0
  addOtherMissed(context, topic, group, { expired: 0, skipped })
  return skipped
}

/** One retry topic has the pull retries of all topics. Whoever names it means all of them. */
function* hasNoOtherTopic(topic: string, group: string, context: ConsumingContext): Steps<boolean> {
  if (topic === retryTopicOf(group)) return true
  const consumed = yield* consumedTopics(context, group, { skipsUnreadLiteTopics: true })
  const subscribed = context.consumers.of(group).subscriptions.keys()
  const names = [...consumed.map((one) => one.topic), ...subscribed]
  return names.every((name) => name === topic || name === retryTopicOf(group))
}

function* popRetrySources(
  topic: string,
  group: string,
  context: ConsumingContext,
): Steps<Source[]> {
  const selection = { topics: [topic], skipsUnreadLiteTopics: true }
  const [consumed] = yield* consumedTopics(context, group, selection)
  return consumed?.sources.filter(({ name, kind }) => kind === 'retry' && name !== topic) ?? []
}

function passedPopsOf(context: ConsumingContext, topic: string, group: string): number {
  let count = 0
  context.store.queues.forEachQueueOf(topic, (queue) => {
    const place = { topic, group, queueId: queue.queueId }
    count += openPopsIn(context, place, queue.keptMinOffset, nextOffset(context, queue, group))
  })
  return count
}

/** Continues when the pops, changes of time and redeliveries in flight have their results. */
function* syncPops(scope: TermScope, context: ConsumingContext): Steps {
  requireKnownPops(context, scope)
  const result = yield* callback<AppendResult>((done) => context.openWork().pop.sync(done))
  if (!result.ok) throw appendFailure(result.code)
  requireKnownPops(context, scope)
}
