/**
 * Scans for a consumer whose consumer group has several filters for a topic. Invariant: a scan
 * stops at a message that its own filter rejects and another live consumer's accepts. Where all
 * consumers agree there is no contest, and nothing here runs per message.
 */
import { PropertyName, ResponseCode } from '@ringledger/protocol'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'
import { propertyNamed } from '../filters/expression.ts'
import { storedProperty } from '../filters/message-filter.ts'
import { Selector } from '../filters/selector.ts'
import type { TopicFilters } from '../groups/members/live-filters.ts'
import {
  EVERYTHING,
  isSameFilter,
  type Subscription,
  takesAll,
} from '../groups/members/subscription.ts'
import type { Claimant } from '../groups/members/waiting-queues.ts'
import { findMessages, type WantedMessages } from './find-messages.ts'
import { copyFound } from './found-messages.ts'
import type { PullLimits, PullScan } from './pull-scan.ts'

/** With more filters, a scan reads every message instead of combining them. */
const MAX_COMBINED = 16
const RETRY_TOPIC = propertyNamed(PropertyName.RETRY_TOPIC)

export interface Contest {
  /** Accepts at least the messages that any of the consumers wants. */
  readonly selector: Selector
  /** Undefined if this consumer wants the message, or none does. */
  claimantOf(bytes: Buffer, messageAt: number): Claimant | undefined
}

type Consumers = Needs<'consumers' | 'offsets'>

const combined = new WeakMap<TopicFilters, { version: number; selector: Selector }>()
/** Larger messages get a buffer of their own. */
const usualMessage = Buffer.allocUnsafeSlow(64 * 1024)

/** Whether a consumer of the consumer group has another filter for the topic, or may have. */
export function hasRivals(
  { consumers, offsets }: Consumers,
  group: string,
  own: Subscription,
): boolean {
  for (const { subscription } of consumers.filters.of(group, own.topic)?.filters.values() ?? []) {
    if (!isSameFilter(subscription, own)) return true
  }
  return offsets.filterMarks.mayMissFilters(group, own)
}

/** Call it anew for each scan, because consumers come and go while a request waits. */
export function contestOf(
  context: Consumers,
  group: string,
  own: Subscription,
): Contest | undefined {
  if (takesAll(own) || !hasRivals(context, group, own)) return undefined
  const live = context.consumers.filters.of(group, own.topic)
  const unknown = context.offsets.filterMarks.mayMissFilters(group, own)
    ? { key: '', subscription: own }
    : undefined
  return {
    selector: unknown || live === undefined ? EVERYTHING.selector : selectorOfAll(live, own),
    claimantOf: (bytes, at) => {
      if (own.selector.matches(bytes, at)) return undefined
      const filters = live?.filters.values()
      return filters?.find((one) => one.subscription.selector.matches(bytes, at)) ?? unknown
    },
  }
}

/** For POP's retries of the contested topic. One that no filter accepts any more is delivered. */
export function forRetries({ claimantOf }: Contest): Contest {
  return { selector: EVERYTHING.selector, claimantOf }
}

/** For the pull retry topic, which has the retries of all topics of the consumer group. */
export function pullRetryContestOf(
  context: Consumers,
  group: string,
  subscriptions: Iterable<Subscription>,
): Contest | undefined {
  const contests = new Map<string | undefined, Contest>()
  for (const own of subscriptions) {
    const contest = contestOf(context, group, own)
    if (contest !== undefined) contests.set(own.topic, contest)
  }
  if (contests.size === 0) return undefined
  return {
    selector: EVERYTHING.selector,
    claimantOf: (bytes, at) =>
      contests.get(storedProperty(bytes, at, RETRY_TOPIC))?.claimantOf(bytes, at),
  }
}

function selectorOfAll(live: TopicFilters, own: Subscription): Selector {
  if (live.filters.size > MAX_COMBINED) return EVERYTHING.selector
  const all = Array.from(live.filters.values(), ({ subscription }) => subscription)
  const selectors = all.map(({ selector }) => selector)
  // A consumer that assigns queues to itself declares no filter.
  if (!all.some((one) => isSameFilter(one, own)))
    return Selector.anyOf([...selectors, own.selector])
  const known = combined.get(live)
  if (known?.version === live.version) return known.selector
  const selector = Selector.anyOf(selectors)
  combined.set(live, { version: live.version, selector })
  return selector
}

/** Like `findMessages`. If the scan stops for another consumer, it has a `claimant`. */
export function findOwnMessages(
  scan: PullScan,
  queue: QueueView | undefined,
  wanted: WantedMessages,
  contest: Contest | undefined,
  limits: PullLimits,
  context: Needs<'clock' | 'log' | 'random' | 'store'>,
  mayWait = true,
): number {
  if (contest === undefined) return findMessages(scan, queue, wanted, limits, context, mayWait)
  const subscription = { ...wanted.subscription, selector: contest.selector }
  const delayMs = findMessages(scan, queue, { ...wanted, subscription }, limits, context, mayWait)
  if (delayMs === 0 && queue !== undefined && scan.count > 0) {
    keepOwn(scan, queue, wanted, contest, context)
  }
  return delayMs
}

function keepOwn(
  scan: PullScan,
  queue: QueueView,
  { pull, subscription: { selector } }: WantedMessages,
  contest: Contest,
  context: Needs<'log' | 'store'>,
): void {
  const { count } = scan
  let next = scan.nextBeginOffset
  scan.count = scan.unitCount = scan.totalBytes = 0
  for (let at = 0; at < count && scan.claimant === undefined; at++) {
    const sizeBytes = scan.sizesBytes[at] as number
    const bytes = sizeBytes <= usualMessage.length ? usualMessage : Buffer.allocUnsafe(sizeBytes)
    // An unreadable message stays, so that the corruption is reported and repaired.
    const isRead = copyFound(context, queue, scan, at, bytes, 0)
    scan.claimant = isRead ? contest.claimantOf(bytes, 0) : undefined
    if (scan.claimant !== undefined) {
      next = scan.queueOffsets[at] as number
      scan.corruptOffset = -1
    } else if (!isRead || selector.matches(bytes, 0)) scan.keep(scan, at)
  }
  context.store.reads.abortIfMissed()
  if (scan.count > 0) scan.end(ResponseCode.SUCCESS, 'FOUND', next)
  else if (next > pull.queueOffset) {
    scan.end(ResponseCode.PULL_RETRY_IMMEDIATELY, 'NO_MATCHED_MESSAGE', next)
  } else scan.end(ResponseCode.PULL_NOT_FOUND, 'LEFT_TO_OTHER_SUBSCRIPTION', pull.queueOffset)
}
