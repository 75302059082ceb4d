/**
 * Where a baseline takes over the messages of a closed lane. Invariant: a recipient is a retry
 * topic that the baseline's running consumers read.
 */
import { isReadable, isRetryTopic, retryTopicOf } from '@ringledger/protocol'
import type { RetryCause } from '../../common/retries/retry-copy.ts'
import { popTarget, pullTarget, type RetryTarget } from '../../common/retries/retry-writer.ts'
import type { Needs } from '../context.ts'
import type { Selector } from '../filters/selector.ts'
import { popRetryTarget } from './retry-owners.ts'

export type HandBackContext = Needs<
  'calls' | 'clock' | 'consumers' | 'offsets' | 'settings' | 'store' | 'topics'
>

/** Why a baseline cannot take over the messages of a topic now. */
export type Obstacle = 'NO_CONSUMER' | 'NOT_SUBSCRIBED' | 'READS_NO_RETRIES'

export interface Recipient {
  readonly selector: Selector
  readonly target: RetryTarget
  readonly cause: RetryCause
}

export function recipientOf(
  context: HandBackContext,
  baseline: string,
  topic: string,
): Recipient | Obstacle {
  const { calls, clock, topics } = context
  const consumers = context.consumers.of(baseline)
  const { subscriptions } = consumers
  const subscription = topics.get(topic) && subscriptions.get(topic)
  if (subscription === undefined) return subscriptions.size === 0 ? 'NO_CONSUMER' : 'NOT_SUBSCRIBED'
  // With an invalid filter it receives nothing, and would seem to want everything.
  if (subscription.filter?.problem !== undefined) return 'NO_CONSUMER'
  const { selector } = subscription
  const pulled = topics.get(retryTopicOf(baseline))
  const mayPull = pulled !== undefined && isReadable(pulled.perm) && pulled.readQueueNums > 0
  if (mayPull && subscriptions.has(pulled.topicName) && !consumers.isBroadcasting) {
    const cause = { reason: 'handedBack', failedTopic: topic } as const
    return { selector, target: pullTarget(baseline, topic), cause }
  }
  const members = context.consumers.registered(baseline)?.members.keys() ?? []
  if (!consumers.pops(topic) && ![...members].some((id) => calls.speaksGrpc(id))) {
    return 'READS_NO_RETRIES'
  }
  const target = popTarget(baseline, topic, popRetryTarget(context, topic, baseline))
  return { selector, target, cause: { reason: 'handedBack', popTime: String(clock.wallMs()) } }
}

/** The lane is closed, and its baseline has no consumer that would get the messages. */
export function isLeftInLane(
  context: HandBackContext & Needs<'role'>,
  lane: string,
  baseline: string,
  topic: string,
): boolean {
  const { state } = context.store
  if (!context.role.serving) return false
  const topics = topic === retryTopicOf(lane) ? [] : [topic]
  if (topics.length === 0) state.forEachTopicOfGroup(lane, (one) => topics.push(one))
  if (topics.some((one) => state.derived.isOpen(lane, one))) return false
  return topics.every((one) => isRetryTopic(one) || isObstructed(context, baseline, one))
}

function isObstructed(context: HandBackContext, baseline: string, topic: string): boolean {
  return typeof recipientOf(context, baseline, topic) === 'string'
}
