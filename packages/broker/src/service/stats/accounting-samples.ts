/**
 * The metrics of the message accounting. Only the leader reports them, because each replica has its
 * own retention, and only the leader knows the open pops. A number that is 0 has no series.
 */
import { isSystemGroup } from '@ringledger/protocol'
import { type Expiry, unconsumedIn } from '@ringledger/protocol/internal'
import type { MetricSamples } from '../../metrics/samples.ts'
import type { Needs } from '../context/context.ts'
import { earlierExpiry } from './expiry.ts'
import { type StoreTimes, storedAtMs } from './lag-samples.ts'
import { type Account, type AccountingContext, accountsOf } from './message-accounting.ts'

type Context = AccountingContext & Needs<'role'>

/** The steps of the accounting in one turn of the broker thread, unless they take this long. */
const TURN_STEPS = 100
const TURN_MS = 1

/** Call it after `lagSamples`, whose store times it shares. */
export function* accountingSamples(
  context: Context,
  times: StoreTimes,
  samples: MetricSamples,
): Generator<void> {
  const { clock } = context
  const steps = allSamples(context, times, samples)
  while (context.role.serving) {
    const endMs = clock.monotonicMs() + TURN_MS
    for (let step = 0; step < TURN_STEPS && clock.monotonicMs() < endMs; step++) {
      if (steps.next().done === true) return
      if (times.isWaiting) break
    }
    yield
  }
}

function* allSamples(context: Context, times: StoreTimes, samples: MetricSamples): Generator<void> {
  const { store, subscriptionGroups } = context
  for (const group of [...store.state.groups.keys(), ...subscriptionGroups.rejected()]) {
    yield
    if (isSystemGroup(group)) continue
    for (const account of yield* accountsOf(context, group)) {
      const { topic, stranded, expired, skipped, isSubscribed } = account.totals
      yield
      const left = isSubscribed ? 0 : unconsumedIn(account.totals)
      if (left > 0) samples.add('ringledger_consumer_unsubscribed_messages', left, group, topic)
      if (!isSubscribed) continue
      for (const { reason, messages } of stranded) {
        samples.add('ringledger_consumer_stranded_messages', messages, group, topic, reason)
      }
      if (expired > 0) samples.add('ringledger_consumer_expired_messages', expired, group, topic)
      if (skipped > 0) samples.add('ringledger_consumer_skipped_messages', skipped, group, topic)
      const expiry = yield* expiryOf(context, times, group, account)
      if (expiry === undefined) continue
      const { leftMs, retentionMs } = expiry
      samples.add('ringledger_consumer_retention_left_seconds', leftMs / 1_000, group, topic)
      samples.add('ringledger_consumer_retention_seconds', retentionMs / 1_000, group, topic)
    }
  }
}

/** Undefined also if the scrape has used up its reads. */
function* expiryOf(
  context: Context,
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
    expiry = earlierExpiry(context, expiry, queue, storedMs)
    yield
  }
  return expiry
}
