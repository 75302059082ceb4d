/**
 * The topics that a development broker creates when a client asks for their route. Invariant: no
 * other broker creates any, and the settings for automatic creation still apply.
 */
import {
  DLQ_TOPIC_PREFIX,
  isDlqTopic,
  isRetryTopic,
  isSystemTopic,
  RETRY_TOPIC_PREFIX,
  topicNameProblem,
} from '@ringledger/protocol'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import type { Needs } from '../context.ts'
import { pairsNamed } from './retry-owners.ts'

type OnDemandContext = Needs<'settings' | 'subscriptionGroups' | 'topics'>

/** Calls back when the topic exists, or will not be created. @throws RequestError */
export function provideTopic(context: OnDemandContext, topic: string, onDone: () => void): void {
  const isWanted = context.settings.development?.createsOnDemand && !context.topics.get(topic)
  const config = isWanted ? configOf(context, topic) : undefined
  if (config === undefined || context.topics.create(config, onDone) !== undefined) onDone()
}

/** A remoting consumer asks for its retry topic first, so that creates its consumer group. */
function configOf(
  { settings, subscriptionGroups, topics }: OnDemandContext,
  topic: string,
): TopicConfig | undefined {
  if (topicNameProblem(topic) || isSystemTopic(topic) || isLightTopic(topic)) return undefined
  if (isDlqTopic(topic)) {
    const isMissing = subscriptionGroups.isMissing(topic.slice(DLQ_TOPIC_PREFIX.length))
    return isMissing ? undefined : defaultTopicConfig(topic, 1)
  }
  if (!isRetryTopic(topic)) {
    return settings.autoCreateTopicEnable ? defaultTopicConfig(topic) : undefined
  }
  // POP consumers ask for `%RETRY%group_topic`, which names no consumer group of its own.
  for (const pair of pairsNamed(topic)) {
    if (subscriptionGroups.get(pair.group) && topics.get(pair.topic)) return undefined
  }
  const group = subscriptionGroups.findOrCreate(topic.slice(RETRY_TOPIC_PREFIX.length))
  return group?.retryQueueNums ? defaultTopicConfig(topic, group.retryQueueNums) : undefined
}
