/**
 * RocketMQ's light queues (LMQ) as consumers see them: each is a topic with one queue, whose units
 * point to messages of other topics. It has no configuration. It exists if its queue does, and with
 * `enableLmq` also before its first message.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'

const READ_ONLY = 4

export function isLightTopic(topic: string): boolean {
  return topic.startsWith(LIGHT_TOPIC_PREFIX)
}

/** The topic for a request that only reads. */
export function topicToRead(
  context: Needs<'lightQueues' | 'store' | 'topics'>,
  topic: string,
): TopicConfig | undefined {
  const known = context.topics.get(topic)
  if (known !== undefined || !isLightTopic(topic)) return known
  const { lightQueues, store } = context
  const exists = store.queues.find(topic, 0) !== undefined
  if (!exists && !(lightQueues.isOn && lightQueues.isValid(topic))) return undefined
  return { ...defaultTopicConfig(topic, 1), perm: READ_ONLY }
}
