/**
 * Explains the messages that a consumer group has not consumed: they are waiting, stranded, expired
 * or skipped (docs/reference/accounting.md). Like the lag, this follows from offsets and tables.
 * Invariant: an unconsumed message that is stored is either waiting or stranded, for one reason.
 */

import type { StrandedReason, TopicAccounting } from '@ringledger/protocol'
import { isReadable, isRetryTopic, retryTopicOf } from '@ringledger/protocol'
import type { Count } from '@ringledger/store/state'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { boundTopicOf, namesIn } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'
import { isLeftInLane } from '../groups/lane-recipient.ts'
import { hasOtherUser } from '../groups/retry-owners.ts'
import { nextOffset, openPopsIn } from './consumer-lag.ts'
import { expiredPopsOf } from './expired-pops.ts'
import {
  accountedTopicOf,
  type ConsumedTopic,
  consumedTopics,
  readersOf,
  type SourceContext,
} from './sources.ts'

export type AccountingContext = SourceContext &
  Needs<'calls' | 'settings' | 'subscriptionGroups' | 'topics'>

type Missed = Pick<TopicAccounting, 'expired' | 'skipped'>

/** The queues that one step visits. */
const STEP_QUEUES = 16

/** The first message of a queue that the consumer offset has not passed. */
export interface NextMessage {
  readonly queue: QueueView
  readonly offset: number
}

export interface Account {
  readonly totals: TopicAccounting
  readonly nextMessages: NextMessage[]
}

/**
 * One account for each topic of the consumer group, and one for its pull retry topic. Broadcasting
 * consumers keep their offsets themselves, so they have none. Call `refreshLag` first.
 * With `wanted`, only those topics. They count even if the consumer group has never been here,
 * because it consumes them on another broker group.
 */
export function* accountsOf(
  context: AccountingContext,
  group: string,
  wanted?: readonly string[],
): Generator<undefined, Account[]> {
  if (context.consumers.of(group).keepsOwnOffsets) return []
  const { subscriptionGroups } = context
  const isUnused = subscriptionGroups.isMissing(group) && !subscriptionGroups.isRejected(group)
  if (isUnused && wanted === undefined) return []
  const accounts: Account[] = []
  for (const consumed of yield* consumedTopics(context, group, { topics: wanted })) {
    accounts.push(yield* accountOf(context, group, consumed))
  }
  return accounts
}

export function* accountOf(
  context: AccountingContext,
  group: string,
  { topic, isSubscribed, sources }: ConsumedTopic,
): Generator<undefined, Account> {
  const { store } = context
  const isLite = topic === boundTopicOf(store.state.groups.get(group))
  const totals: TopicAccounting = {
    ...{ topic, waiting: 0, stranded: [], expired: 0, newlyExpired: 0, skipped: 0 },
    isUpperBound: !isLite && mayFilter(context, group, topic),
    isSubscribed,
  }
  Object.assign(totals, otherMissed(context, topic, group))
  const account: Account = { totals, nextMessages: [] }
  for (const { name, kind } of sources) {
    const isShared = isRetryTopic(name) && hasOtherUser(context, name, group)
    const isForeign = kind === 'foreign'
    if (isForeign && !context.offsets.missed.isCounting(name, group)) continue
    // Until the consumer offset has passed a gap, its messages also count as waiting.
    totals.isUpperBound ||= isShared || store.state.history.topics.get(name)?.hasGap === true
    const queues = queuesOf(store.queues, name)
    for (const [at, queue] of queues.entries()) {
      if (!queue.deleted && !isForeign) addUnconsumed(context, group, queue, account)
      if (!queue.deleted) addMissed(context, group, queue, totals)
      if (at % STEP_QUEUES === STEP_QUEUES - 1) yield
    }
    const delayed = name === topic ? context.openWork().delayedRetries.totalOf(name) : 0
    // The broker writes them to a readable queue, if there is one.
    add(totals, delayed, obstacleOf(context, group, topic, 0), 0)
  }
  yield
  return account
}

function addUnconsumed(
  context: AccountingContext,
  group: string,
  queue: QueueView,
  { totals, nextMessages }: Account,
): void {
  const { topic: name, queueId, maxOffset } = queue
  const offset = nextOffset(context, queue, group)
  const backlog = context.offsets.missed.unfinishedIn(queue, group, offset, maxOffset)
  const popped = openPopsIn(context, { topic: name, group, queueId }, queue.keptMinOffset, offset)
  if (backlog + popped === 0) return
  if (backlog > 0) nextMessages.push({ queue, offset })
  // The consumer group may yet start at the end of the queue.
  totals.isUpperBound ||=
    !isRetryTopic(name) && context.offsets.firstUnconsumed(name, group, queueId) < 0
  const { topic } = totals
  // Pops read retries through their topic, whatever the configuration of the retry topic is.
  const retryObstacle = obstacleOf(context, group, topic, 0)
  if (name === topic) add(totals, backlog, obstacleOf(context, group, topic, queueId), queueId)
  else if (isRetryTopic(name)) add(totals, backlog, retryObstacle, 0)
  else add(totals, backlog, obstacleOf(context, group, topic, -1), 0)
  add(totals, popped, retryObstacle, 0)
}

function addMissed(
  context: AccountingContext,
  group: string,
  queue: QueueView,
  totals: TopicAccounting,
): void {
  const { expired, skipped } = context.offsets.missed.of(queue, group)
  const { topic, queueId } = queue
  totals.expired += expired + expiredPopsOf(context, { topic, group, queueId })
  totals.skipped += skipped
  // No consumer can move the offset of the others.
  const isOpen =
    obstacleOf(context, group, totals.topic, topic === totals.topic ? queueId : -1) === undefined
  if (expired > 0 && isOpen)
    totals.newlyExpired += context.offsets.missed.newlyExpired(queue, group)
}

function otherMissed({ offsets }: Needs<'offsets'>, topic: string, group: string): Missed {
  return {
    expired: offsets.count(topic, group, 'otherExpired', 0),
    skipped: offsets.count(topic, group, 'otherSkipped', 0),
  }
}

/** Leader only. Adds messages to a topic's account that none of its queues shows. */
export function addOtherMissed(
  context: Needs<'clock' | 'offsets' | 'role' | 'store'>,
  topic: string,
  group: string,
  { expired, skipped }: Missed,
): void {
  const { topics, groups } = context.store.state
  if (!context.role.serving || !topics.has(topic) || !groups.has(group)) return
  const known = otherMissed(context, topic, group)
  const rows: Count[] = []
  if (expired > 0) rows.push(['otherExpired', 0, known.expired + expired])
  if (skipped > 0) rows.push(['otherSkipped', 0, known.skipped + skipped])
  context.offsets.updateCounts(topic, group, rows, context.clock.monotonicMs())
}

/** An operator has given up a stuck message of this queue. */
export function countGivenUp(
  context: Needs<'clock' | 'offsets' | 'role' | 'store'>,
  { topic, group }: { readonly topic: string; readonly group: string },
): void {
  addOtherMissed(context, accountedTopicOf(context, topic, group), group, {
    expired: 0,
    skipped: 1,
  })
}

/**
 * Call it before the deletion of a lite topic or a POP retry topic, and its result afterwards. That
 * keeps the deleted topic's counts in the account of its topic, with its unconsumed messages.
 */
export function carryCounts(
  context: Needs<'clock' | 'offsets' | 'openWork' | 'role' | 'store'>,
  name: string,
  cause: keyof Missed,
): () => void {
  const { offsets, store } = context
  const isPart = isRetryTopic(name) || namesIn(name) !== undefined
  const queue = isPart ? store.queues.find(name, 0) : undefined
  const carried: [topic: string, group: string, missed: Missed][] = []
  for (const group of queue === undefined ? [] : readersOf(context, name)) {
    const topic = accountedTopicOf(context, name, group)
    if (queue === undefined || topic === name || !offsets.missed.isCounting(name, group)) continue
    const place = { topic: name, group, queueId: 0 }
    const missed = offsets.missed.of(queue, group)
    missed.expired += expiredPopsOf(context, place)
    missed[cause] += offsets.missed.skippedBy(name, group, 0, queue.maxOffset)
    missed[cause] += openPopsIn(context, place, queue.keptMinOffset, offsets.query(name, group, 0))
    carried.push([topic, group, missed])
  }
  return () => {
    for (const one of carried) addOtherMissed(context, ...one)
  }
}

function add(
  totals: TopicAccounting,
  messages: number,
  reason: StrandedReason | undefined,
  queueId: number,
): void {
  if (reason === undefined) totals.waiting += messages
  if (reason === undefined || messages === 0) return
  const known = totals.stranded.find((one) => one.reason === reason)
  const stranded = known ?? { reason, messages: 0 }
  if (known === undefined) totals.stranded.push(stranded)
  stranded.messages += messages
  if (reason !== 'QUEUE_NOT_READABLE') return
  stranded.readQueueNums = Math.max(stranded.readQueueNums ?? 0, queueId + 1)
}

/** Why the broker rejects the consumer group's pulls and pops of this queue. */
function obstacleOf(
  context: AccountingContext,
  group: string,
  topic: string,
  queueId: number,
): StrandedReason | undefined {
  const { settings, store, subscriptionGroups } = context
  const baseline = store.state.derived.baselineOf(group)
  if (!isReadable(settings.brokerPermission)) return 'BROKER_NOT_READABLE'
  if (subscriptionGroups.isMissing(group)) return 'CONSUMER_GROUP_MISSING'
  // A disabled lane hands its messages back.
  const isDisabled = store.state.groups.get(group)?.consumeEnable === false
  if (isDisabled && baseline === undefined) return 'CONSUMPTION_DISABLED'
  // A light queue has no configuration.
  const config = store.state.topics.get(topic)
  if (config === undefined) return undefined
  if (!isReadable(config.perm)) return 'TOPIC_NOT_READABLE'
  if (queueId >= config.readQueueNums) return 'QUEUE_NOT_READABLE'
  const isLeft = baseline !== undefined && isLeftInLane(context, group, baseline, topic)
  return isLeft ? 'LANE_NOT_HANDED_BACK' : undefined
}

/** The log records no filters, so a consumer group that this replica never saw may have one. */
export function mayFilter(
  context: Needs<'consumers' | 'store'>,
  group: string,
  topic: string,
): boolean {
  if (topic === retryTopicOf(group)) return false
  const { derived } = context.store.state
  if (derived.baselineOf(group) !== undefined || derived.lanesIn(group, topic)) return true
  const seen = context.consumers.of(group).subscriptionsSince(topic, 0)
  return (
    seen.length === 0 || seen.some(({ filter, tags }) => filter !== undefined || tags.length > 0)
  )
}
