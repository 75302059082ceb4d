/**
 * Converts a retry between the forms that pull and POP consumers expect. Invariants: the copy keeps
 * the message's id and its number of attempts; its properties name its owner as those of a retry
 * that was written there in the first place (`topics/retry-owners.ts`).
 */

import { dlqTopicOf, isRetryTopic, PropertyName, retryTopicOf } from '@ringledger/protocol'
import type { MessageView } from '@ringledger/protocol/internal'
import { isBatchTopic } from '@ringledger/store/state'
import type { Needs } from '../../common/context/context.ts'
import { encodeCopy, plainCopy, tryEncodeCopy } from '../../common/messages/put-message.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import { pairsNamed, popRetryTarget } from '../groups/retry-owners.ts'

export interface MovedRetry {
  readonly topic: string
  readonly queueId: number
  /** The topic in which the consumer group first got the message. Undefined for a dead letter. */
  readonly source: string | undefined
  readonly bytes: Buffer
}

/** They describe the way into the former retry topic. */
const DROPPED: readonly string[] = [
  PropertyName.DELAY,
  PropertyName.REAL_TOPIC,
  PropertyName.REAL_QUEUE_ID,
  PropertyName.RETRY_TOPIC,
  PropertyName.POP_CK,
  PropertyName.FIRST_POP_TIME,
  PropertyName.ORIGIN_GROUP,
  PropertyName.INNER_MULTI_DISPATCH,
  PropertyName.INNER_MULTI_QUEUE_OFFSET,
]

/** A pop asks for one topic, so a retry of a topic that cannot be popped becomes a dead letter. */
export function retryForPop(
  retry: MessageView,
  group: string,
  context: Needs<'clock' | 'settings' | 'store' | 'storeHost' | 'topics'>,
): MovedRetry {
  const named = retry.properties.get(PropertyName.RETRY_TOPIC) ?? retry.topic
  const source = poppedTopicOf(named, group)
  const config = context.topics.get(source)
  if (config === undefined || isRetryTopic(source) || isBatchTopic(config)) {
    const added = { [PropertyName.RETRY_TOPIC]: named, [PropertyName.DLQ_ORIGIN_TOPIC]: named }
    return copyOf(
      retry,
      { topic: dlqTopicOf(group), queueId: 0, source: undefined },
      added,
      context,
    )
  }
  const topic = popRetryTarget(context, source, group)
  const added = {
    [PropertyName.FIRST_POP_TIME]: String(context.clock.wallMs()),
    ...(pairsNamed(topic).length > 1 && { [PropertyName.ORIGIN_GROUP]: group }),
  }
  return copyOf(retry, { topic, queueId: 0, source }, added, context)
}

/** A push consumer restores the topic's name from RETRY_TOPIC. */
export function retryForPull(
  retry: MessageView,
  { group, source, queueId }: { group: string; source: string; queueId: number },
  context: Needs<'storeHost'>,
): MovedRetry {
  const added = { [PropertyName.RETRY_TOPIC]: source }
  return copyOf(retry, { topic: retryTopicOf(group), queueId, source }, added, context)
}

function copyOf(
  retry: MessageView,
  target: Omit<MovedRetry, 'bytes'>,
  added: Readonly<Record<string, string>>,
  context: Needs<'storeHost'>,
): MovedRetry {
  const copy = plainCopy(retry, target.topic, target.queueId)
  for (const name of DROPPED) copy.properties.delete(name)
  for (const [name, value] of Object.entries(added)) copy.properties.set(name, value)
  const bytes = tryEncodeCopy(context, copy)
  if (bytes !== undefined) return { ...target, bytes: Buffer.from(bytes) }
  // Its properties are full. It is still delivered, at worst under the retry topic's name.
  for (const name of Object.keys(added)) copy.properties.delete(name)
  return { ...target, bytes: Buffer.from(encodeCopy(context, copy)) }
}
