/** The metrics of consumer lag and of the message accounting, in one pass over their sources. */

import { type Expiry, isSystemGroup, unconsumedIn } from '@ringledger/protocol'
import type { MetricSamples } from '../../../metrics/samples.ts'
import { isDeletedGroup } from './deleted-groups.ts'
import { earlierExpiry } from './expiry.ts'
import { lagSamples, type StoreTimes, storedAtMs } from './lag-samples.ts'
import { type Account, type AccountingContext, accountOf } from './message-accounting.ts'
import { type ConsumedTopic, consumedTopics, knownGroups } from './sources.ts'

/** The steps in one turn of the broker thread, unless they take this long. */
const TURN_STEPS = 100
const TURN_MS = 1
/** Steps of about a millisecond that one scrape waits for the count of delayed retries. */
const MAX_COUNT_STEPS = 50

export function* backlogSamples(
  context: AccountingContext,
  times: StoreTimes,
  samples: MetricSamples,
): Generator<void> {
  const { clock, role } = context
  // Only the leader reports, so that a sum is the lag. Without one, alerts still need a value.
  if (role.role !== 'leader' && role.leaderId !== '') return
  times.begin()
  for (let step = 0; step < MAX_COUNT_STEPS; step++) {
    if (context.openWork().delayedRetries.refresh()) break
    yield
  }
  const steps = allSamples(context, times, samples)
  for (;;) {
    const endMs = clock.monotonicMs() + TURN_MS
    for (let step = 0; step < TURN_STEPS && clock.monotonicMs() < endMs; step++) {
      if (steps.next().done === true) return
      if (times.isWaiting) break
    }
    yield
  }
}

function* allSamples(
  context: AccountingContext,
  times: StoreTimes,
  samples: MetricSamples,
): Generator<void> {
  const { role, store, subscriptionGroups } = context
  const groups = yield* knownGroups(context)
  for (const group of subscriptionGroups.rejected()) groups.add(group)
  for (const group of groups) {
    yield
    const hasLag = !isDeletedGroup(context, group)
    const isInUse = store.state.groups.has(group) || subscriptionGroups.isRejected(group)
    const hasAccounts = isInUse && !isSystemGroup(group)
    if (context.consumers.of(group).keepsOwnOffsets || !(hasLag || hasAccounts)) continue
    for (const consumed of yield* consumedTopics(context, group)) {
      if (hasLag) yield* lagSamples(context, times, samples, group, consumed)
      if (hasAccounts && role.serving)
        yield* accountingSamples(context, times, samples, group, consumed)
    }
  }
}

/**
 * Only the leader reports these, because each replica has its own retention, and only the leader
 * knows the open pops. A number that is 0 has no series.
 */
function* accountingSamples(
  context: AccountingContext,
  times: StoreTimes,
  samples: MetricSamples,
  group: string,
  consumed: ConsumedTopic,
): Generator<void> {
  const account = yield* accountOf(context, group, consumed)
  const { topic, stranded, expired, skipped, isSubscribed } = account.totals
  const left = isSubscribed ? 0 : unconsumedIn(account.totals)
  if (left > 0) samples.add('ringledger_consumer_unsubscribed_messages', left, group, topic)
  if (!isSubscribed) return
  for (const { reason, messages } of stranded) {
    samples.add('ringledger_consumer_stranded_messages', messages, group, topic, reason)
  }
  if (expired > 0) samples.add('ringledger_consumer_expired_messages', expired, group, topic)
  if (skipped > 0) samples.add('ringledger_consumer_skipped_messages', skipped, group, topic)
  const expiry = yield* expiryOf(context, times, group, account)
  if (expiry === undefined) return
  const { leftMs, retentionMs } = expiry
  samples.add('ringledger_consumer_retention_left_seconds', leftMs / 1_000, group, topic)
  samples.add('ringledger_consumer_retention_seconds', retentionMs / 1_000, group, topic)
}

/** Undefined also if the scrape has used up its reads. */
function* expiryOf(
  context: AccountingContext,
  times: StoreTimes,
  group: string,
  { nextMessages }: Account,
): Generator<void, Expiry | undefined> {
  let expiry: Expiry | undefined
  for (const { queue, offset } of nextMessages) {
    const storedMs = yield* times.load(() =>
      queue.deleted ? -1 : storedAtMs(context, times, queue, group, 'next', offset),
    )
    if (storedMs === undefined) return undefined
    expiry = earlierExpiry(context, expiry, queue, group, storedMs)
    yield
  }
  return expiry
}
