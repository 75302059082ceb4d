/**
 * Decides what becomes of the messages that a closed lane has left. Invariant: a message that the
 * baseline subscribes to is copied only to a retry topic that its running consumers read, and
 * waits in the lane until there is one.
 */
import { isReadable, PropertyName, retryTopicOf } from '@ringledger/protocol'
import type { MessageView } from '@ringledger/protocol/internal'
import type { RetryCause } from '../../common/retries/retry-copy.ts'
import {
  deadLetterTarget,
  popTarget,
  pullTarget,
  type RetryTarget,
} from '../../common/retries/retry-writer.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import type { Needs } from '../context.ts'
import type { Selector } from '../filters/selector.ts'
import { popRetryTarget } from '../groups/retry-owners.ts'
import type { Convert } from '../pop/retry-mover.ts'

export type HandBackContext = Needs<
  'calls' | 'clock' | 'consumers' | 'offsets' | 'settings' | 'store' | 'topics'
>

/** Why a baseline cannot take over the messages of a topic now. */
export type Obstacle = 'NO_CONSUMER' | 'NOT_SUBSCRIBED' | 'READS_NO_RETRIES'

interface Recipient {
  readonly selector: Selector
  readonly target: RetryTarget
  readonly cause: RetryCause
}

/** `topic`: the one of all messages in the queue; undefined for the lane's pull retry topic. */
export function handBackOf(
  context: HandBackContext,
  lane: string,
  baseline: string,
  topic: string | undefined,
): Convert {
  const recipients = new Map<string, Recipient | Obstacle>()
  return (message: MessageView) => {
    const failedTopic = topic ?? message.properties.get(PropertyName.RETRY_TOPIC) ?? message.topic
    const source = poppedTopicOf(failedTopic, lane)
    const recipient = recipients.get(source) ?? recipientOf(context, baseline, source)
    recipients.set(source, recipient)
    if (typeof recipient !== 'string') {
      const { selector, target, cause } = recipient
      return selector.matches(message.bytes, 0) ? [target, cause] : 'skip'
    }
    // It would hold up the retries of other topics for good.
    const isOnlyOfLane = recipient === 'NOT_SUBSCRIBED' && !context.offsets.hasAny(source, baseline)
    if (topic !== undefined || !isOnlyOfLane) return 'wait'
    return [deadLetterTarget(lane), { reason: 'movedDead', failedTopic }]
  }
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
