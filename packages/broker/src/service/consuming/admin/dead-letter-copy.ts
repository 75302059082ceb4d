/**
 * Builds the copy with which a dead letter is resent. Invariant: it goes to a retry topic that only
 * its consumer group reads, and is rejected if the consumers would never read it there.
 */

import type { MessageView } from '@ringledger/protocol'
import { isRetryTopic, PropertyName, ResponseCode, retryTopicOf } from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { invalid, RequestError } from '../../common/context/request.ts'
import { encodeRetry } from '../../common/retries/retry-copy.ts'
import { popTarget, pullTarget, type RetryTarget } from '../../common/retries/retry-writer.ts'
import { boundTopicOf } from '../../common/topics/lite-names.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import type { ConsumingContext } from '../context.ts'
import { isForeignRetryTopic, popRetryTarget } from '../groups/retry-owners.ts'

export interface ResentCopy {
  readonly target: RetryTarget
  readonly bytes: Buffer
  /** For POP: the topic under whose name consumers receive the copy. */
  readonly poppedTopic: string | undefined
}

/** `wantedMode`: PULL or POP; undefined to detect it. Reads the log. @throws RequestError */
export function resentCopy(
  letter: MessageView,
  group: string,
  wantedMode: string | undefined,
  context: ConsumingContext,
): ResentCopy {
  if (resendingOf(group, context) === 'impossible') {
    throw invalid(
      `${group} consumes lite topics, which have no retry topic: let the producer send again, and discard the dead letter`,
    )
  }
  const lastTopic = letter.properties.get(PropertyName.RETRY_TOPIC)
  const named = lastTopic === undefined ? undefined : poppedTopicOf(lastTopic, group)
  const consumed = consumedTopicsOf(group, context)
  const isForeign = named !== undefined && consumed.size > 0 && !consumed.has(named)
  const found = isForeign ? topicWith(letter, consumed, context) : undefined
  const topic = found ?? named
  const mode = wantedMode ?? (named === lastTopic ? modeOf(group, topic, context) : 'POP')
  if (mode !== 'PULL' && mode !== 'POP') throw invalid('consumeMode must be PULL or POP')
  if (mode === 'POP' && isForeign && found === undefined && context.topics.get(named)) {
    throw invalid(
      `the dead letter at offset ${letter.queueOffset} names the topic ${named}, which ${group} ` +
        'does not consume: start a consumer of that topic, or discard the dead letter',
    )
  }
  const isPulled = mode === 'PULL'
  const target = isPulled
    ? pullTarget(group, topic)
    : popTarget(group, topic, popRetryTopic(group, topic, context))
  const cause = { reason: 'resent', failedTopic: isPulled ? topic : undefined } as const
  const bytes = Buffer.from(encodeRetry(context, letter, target, cause))
  return { target, bytes, poppedTopic: isPulled ? undefined : topic }
}

function consumedTopicsOf(group: string, context: ConsumingContext): Set<string> {
  const { consumers, store } = context
  const topics = [...consumers.of(group).subscriptions.keys()]
  store.state.forEachTopicOfGroup(group, (topic) => topics.push(topic))
  return new Set(topics.filter((topic) => !isRetryTopic(topic)))
}

/** In letters that RocketMQ or 0.2.0 has stored, a forwarded message keeps its RETRY_TOPIC. */
function topicWith(
  letter: MessageView,
  topics: ReadonlySet<string>,
  context: ConsumingContext,
): string | undefined {
  const key = letter.properties.get(PropertyName.UNIQ_KEY)
  if (key === undefined) return undefined
  return [...topics].find(
    (topic) => topic !== letter.topic && !messagesWithKey(context, topic, key).next().done,
  )
}

/**
 * Remoting push consumers pull `%RETRY%group`, also in POP mode. gRPC consumers only pop, and read
 * one retry topic per topic. Connected consumers count first, then the traces of earlier ones.
 */
function modeOf(group: string, topic: string | undefined, context: ConsumingContext): string {
  const { consumers, offsets, topics } = context
  if (consumers.registered(group)?.subscriptions.has(retryTopicOf(group))) return 'PULL'
  if (consumers.of(group).popping().length > 0) return 'POP'
  const hasPulled = offsets.query(retryTopicOf(group), group, 0) >= 0
  const hasPopped =
    topic !== undefined &&
    popRetryTopicsOf(topic, group).some(
      (name) => topics.get(name) && !isForeignRetryTopic(context, name, group),
    )
  if (hasPulled !== hasPopped) return hasPulled ? 'PULL' : 'POP'
  // Ordered pops retry in their queue, so they leave no retry topic as a trace.
  if (!hasPulled && resendingOf(group, context) === 'outOfOrder') return 'POP'
  throw new RequestError(
    ResponseCode.CONSUMER_NOT_ONLINE,
    `it is unknown how ${group} receives retries: start one of its consumers, or name the consume mode`,
  )
}

/**
 * `outOfOrder`: the consumer group is ordered, and its keys have continued. `impossible`: consumers
 * of lite topics read no retry topic.
 */
export function resendingOf(
  group: string,
  context: Pick<ConsumingContext, 'subscriptionGroups'>,
): 'outOfOrder' | 'impossible' | undefined {
  const config = context.subscriptionGroups.get(group)
  if (boundTopicOf(config) !== undefined) return 'impossible'
  return config?.consumeMessageOrderly ? 'outOfOrder' : undefined
}

function popRetryTopic(
  group: string,
  topic: string | undefined,
  context: ConsumingContext,
): string {
  if (topic === undefined || context.topics.get(topic) === undefined) {
    throw invalid(`the topic of a dead letter does not exist: ${topic ?? 'it names none'}`)
  }
  return popRetryTarget(context, topic, group)
}
