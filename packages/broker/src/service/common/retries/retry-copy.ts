/**
 * How a retry or dead letter differs from its original, by the reason for the copy. Invariants: the
 * copy keeps the message's id, and its properties tell its owner (`topics/retry-owners.ts`).
 * `packages/broker/testdata/retries` has the resulting bytes.
 */

import type { MessageCopy, MessageView } from '@ringledger/protocol'
import {
  isDlqTopic,
  isRetryTopic,
  MessageSysFlag,
  PropertyName as Name,
  offsetMessageIdOfHost,
  retryTopicOf,
} from '@ringledger/protocol'
import { addToCount, countIn } from '../../../shared/counts.ts'
import type { Needs } from '../context/context.ts'
import { sentMsOf } from '../messages/moved-messages.ts'
import { encodeCopy, tryEncodeCopy } from '../messages/put-message.ts'
import type { RetryTarget } from './retry-writer.ts'

/** How the invisible time of a popped message ended. */
type PopOutcome = 'failed' | 'timedOut' | 'suspended'
/** `moved`: the consumer group changed between pull and POP. `handedBack`: by a closed lane. */
type Move = 'moved' | 'movedDead' | 'handedBack'
/** `resent`: from the consumer group's dead letters. */
type RetryReason = 'sentBack' | 'sentBackDead' | PopOutcome | Move | 'resent'

export interface RetryCause {
  readonly reason: RetryReason
  /** The topic in which the consumer group failed. A push consumer restores the name from it. */
  readonly failedTopic?: string | undefined
  readonly delayLevel?: number
  readonly popTime?: string
  /** In an SQS queue, pops before the first attempt do not count as the first receive. */
  readonly isOfQueue?: boolean
}

/** A property and its value. Undefined leaves it as it is. */
type Stamp = readonly [
  name: string,
  value: (copy: MessageCopy, cause: RetryCause, target: RetryTarget) => string | undefined,
]

interface Rule {
  attempts(original: MessageView): number
  readonly clearedFlags: number
  readonly dropped: readonly string[]
  /** In their stored order. */
  readonly stamps: readonly Stamp[]
  /** If the stamps do not fit. A copy that no request waits for must be delivered all the same. */
  readonly whenFull: 'reject' | 'keep the old values' | 'drop them'
}

const FAILED_TOPIC: Stamp = [Name.RETRY_TOPIC, (_, cause) => cause.failedTopic]
const DEAD_TOPIC: Stamp = [Name.DLQ_ORIGIN_TOPIC, (_, cause) => cause.failedTopic]
const OWNER: Stamp = [Name.ORIGIN_GROUP, (_copy, _cause, target) => target.owner]
const FIRST_POP: Stamp = [
  Name.FIRST_POP_TIME,
  ({ original, properties }, { isOfQueue, popTime }) => {
    const isFirst = isOfQueue && original.reconsumeTimes === 0
    return isFirst || !properties.has(Name.FIRST_POP_TIME) ? popTime : undefined
  },
]
/** The retention period of an SQS queue counts from the send. */
const SENT_TIME: Stamp = [
  Name.FIRST_STORE_TIME,
  ({ original }, { isOfQueue }) => (isOfQueue ? String(sentMsOf(original)) : undefined),
]
/** They describe the way into the topic that the message leaves. */
const ROUTE = [
  ...[Name.DELAY, Name.RETRY_TOPIC, Name.POP_CK, Name.FIRST_POP_TIME, Name.ORIGIN_GROUP],
  ...[Name.INNER_MULTI_DISPATCH, Name.INNER_MULTI_QUEUE_OFFSET],
]

/** They hold only in its own queue. */
const OF_OWN_QUEUE = [Name.FIRST_STORE_TIME, Name.MOVED_FROM, Name.CONSUMED_BY, Name.FAILURE_REASON]

const ATTEMPTS = [
  ...[Name.RECONSUME_TIME, Name.MAX_RECONSUME_TIMES],
  ...[Name.TIMED_OUT_ATTEMPT, Name.TIMEOUT_COUNT],
]

const SENT_BACK: Rule = {
  attempts: (original) => addToCount(original.reconsumeTimes, 1),
  clearedFlags: 0,
  // Dispatch would enter the copy at these offsets, in whichever queues the original names.
  dropped: [Name.INNER_MULTI_QUEUE_OFFSET],
  stamps: [
    FAILED_TOPIC,
    [Name.ORIGIN_MESSAGE_ID, firstIdOf],
    [Name.WAIT, () => 'false'],
    [Name.DELAY, (_, cause) => String(cause.delayLevel)],
  ],
  whenFull: 'reject',
}

const POPPED: Rule = {
  attempts: (original) => addToCount(ownAttempts(original), 1),
  clearedFlags: MessageSysFlag.TRANSACTION_MASK | MessageSysFlag.INNER_BATCH,
  dropped: [],
  stamps: [OWNER, FIRST_POP, [Name.ORIGIN_MESSAGE_ID, idWithoutKey], SENT_TIME],
  whenFull: 'keep the old values',
}

const MOVED: Rule = {
  attempts: (original) => original.reconsumeTimes,
  clearedFlags: POPPED.clearedFlags,
  dropped: [...ROUTE, Name.REAL_TOPIC, Name.REAL_QUEUE_ID],
  stamps: [FAILED_TOPIC, FIRST_POP, OWNER],
  whenFull: 'drop them',
}

const RULES: Record<RetryReason, Rule> = {
  // The time marks POP retries, which may be in a topic of the same name.
  sentBack: { ...SENT_BACK, dropped: [...SENT_BACK.dropped, Name.FIRST_POP_TIME] },
  sentBackDead: withStamps(SENT_BACK, DEAD_TOPIC, [Name.DLQ_ORIGIN_MESSAGE_ID, firstIdOf]),
  failed: POPPED,
  timedOut: withStamps(
    POPPED,
    [Name.TIMEOUT_COUNT, timeoutCountOf],
    [Name.TIMED_OUT_ATTEMPT, (copy) => `${copy.reconsumeTimes}`],
  ),
  suspended: { ...POPPED, attempts: ownAttempts },
  moved: MOVED,
  movedDead: withStamps(MOVED, DEAD_TOPIC),
  // The failures of a canary must not use up the attempts of its baseline.
  handedBack: { ...MOVED, attempts: () => 0, dropped: [...MOVED.dropped, ...ATTEMPTS] },
  resent: {
    attempts: () => 0,
    clearedFlags: MessageSysFlag.TRANSACTION_MASK,
    dropped: [...ROUTE, Name.DLQ_ORIGIN_TOPIC, Name.DLQ_ORIGIN_MESSAGE_ID, ...ATTEMPTS],
    stamps: [FAILED_TOPIC, OWNER],
    whenFull: 'reject',
  },
}

function withStamps(rule: Rule, ...stamps: Stamp[]): Rule {
  return { ...rule, stamps: [...rule.stamps, ...stamps] }
}

export function retryCopy(from: MessageView, target: RetryTarget, cause: RetryCause): MessageCopy {
  const rule = RULES[cause.reason]
  const copy = unstampedCopy(from, target, rule)
  for (const stamp of rule.stamps) {
    const value = stamp[1](copy, cause, target)
    if (value !== undefined) copy.properties.set(stamp[0], value)
  }
  return copy
}

/** The bytes are valid until the next message is encoded. @throws RequestError */
export function encodeRetry(
  context: Needs<'storeHost'>,
  original: MessageView,
  target: RetryTarget,
  cause: RetryCause,
): Buffer {
  const rule = RULES[cause.reason]
  let copy = retryCopy(original, target, cause)
  const bytes = tryEncodeCopy(context, copy)
  if (bytes !== undefined) return bytes
  if (rule.whenFull === 'keep the old values') {
    copy = unstampedCopy(original, target, rule)
    // Without its stamps, these would make it a pull retry, which no POP consumer gets.
    copy.properties.delete(Name.RETRY_TOPIC)
    const realTopic = original.properties.get(Name.REAL_TOPIC)
    if (realTopic === target.topic) copy.properties.delete(Name.REAL_TOPIC)
  }
  if (rule.whenFull === 'drop them') for (const [name] of rule.stamps) copy.properties.delete(name)
  return encodeCopy(context, copy)
}

function unstampedCopy(original: MessageView, target: RetryTarget, rule: Rule): MessageCopy {
  const copy = original.copyTo(target.topic, target.queueId)
  copy.sysFlag &= ~rule.clearedFlags
  copy.reconsumeTimes = rule.attempts(original)
  for (const name of rule.dropped) copy.properties.delete(name)
  for (const name of OF_OWN_QUEUE) copy.properties.delete(name)
  return copy
}

/** The attempts of the consumer group that gave up do not count against a dead letter's reader. */
function ownAttempts(original: MessageView): number {
  return isDlqTopic(original.topic) ? 0 : original.reconsumeTimes
}

/** The first timeout needs no count. A dead letter brings that of the consumer group that gave up. */
function timeoutCountOf({ original, reconsumeTimes }: MessageCopy): string | undefined {
  const { properties } = original
  if (!properties.has(Name.TIMED_OUT_ATTEMPT)) return undefined
  const earlier = countIn(properties.get(Name.TIMEOUT_COUNT)) || 1
  return `${Math.min(earlier + 1, reconsumeTimes)}`
}

/** A popped message without a unique key is identified by its first offset id. */
function idWithoutKey({ original }: MessageCopy): string | undefined {
  const { properties } = original
  if (properties.has(Name.UNIQ_KEY) || properties.has(Name.FIRST_POP_TIME)) return undefined
  return offsetMessageIdOfHost(original.storeHost, original.physicalOffset)
}

/** An id that neither a send-back nor `idWithoutKey` wrote is that of a forwarded message. */
function firstIdOf({ original }: MessageCopy, _: RetryCause, { group }: RetryTarget): string {
  const { topic, properties, storeHost, physicalOffset } = original
  const isOwn =
    topic === retryTopicOf(group) || (isRetryTopic(topic) && !properties.has(Name.UNIQ_KEY))
  const id = isOwn ? properties.get(Name.ORIGIN_MESSAGE_ID) : undefined
  return id ?? offsetMessageIdOfHost(storeHost, physicalOffset)
}
