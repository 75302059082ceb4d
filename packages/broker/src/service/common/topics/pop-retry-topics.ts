/** The names of POP's retry topics. */
import { retryTopicOf } from '@ringledger/protocol'
import type { StoreView } from '../context/store-view.ts'

/** The retry topic's V1 name. */
export function popRetryTopicOf(topic: string, group: string): string {
  return `${retryTopicOf(group)}_${topic}`
}

/**
 * The retry topics for messages that a consumer group popped and did not acknowledge. The second is
 * used with `enableRetryTopicV2`. That setting can change, so consumers read both.
 */
export function popRetryTopicsOf(topic: string, group: string): readonly [string, string] {
  return [popRetryTopicOf(topic, group), `${retryTopicOf(group)}+${topic}`]
}

/** Those of `popRetryTopicsOf` that exist. */
export function existingPopRetryTopics(
  { groupTopics, topics }: StoreView['state'],
  topic: string,
  group: string,
): string[] {
  return popRetryTopicsOf(topic, group).filter(
    (name, at) => groupTopics.mayHavePopRetries(group, at === 0 ? '_' : '+') && topics.has(name),
  )
}

/** The original topic of a POP retry topic; any other topic is returned unchanged. */
export function poppedTopicOf(topic: string, group: string): string {
  const start = retryTopicOf(group)
  const isOfPops = topic.startsWith(`${start}_`) || topic.startsWith(`${start}+`)
  return isOfPops ? topic.slice(start.length + 1) : topic
}
