/**
 * Lite topics of RocketMQ 5.5: many small topics under one parent topic. Each is a light queue
 * whose name contains both names. Consumer groups that are bound to the parent consume them with
 * POP.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import type { ConsumerGroupConfig, TopicConfig } from '@ringledger/store/state'

/** No name of an ordinary topic has it. */
const SEPARATOR = '$'
const PREFIX = LIGHT_TOPIC_PREFIX + SEPARATOR
/** RocketMQ's proxy allows no others. */
const NAME = /^[\w-]+$/

export interface LiteNames {
  readonly parent: string
  readonly liteTopic: string
}

export function isLiteName(liteTopic: string): boolean {
  return NAME.test(liteTopic)
}

/** The name of its light queue. */
export function liteQueueOf(parent: string, liteTopic: string): string {
  return PREFIX + parent + SEPARATOR + liteTopic
}

export function isLiteQueue(topic: string): boolean {
  return topic.startsWith(PREFIX)
}

/** Undefined if the queue does not belong to a lite topic. */
export function namesIn(queueName: string): LiteNames | undefined {
  if (!isLiteQueue(queueName)) return undefined
  const [parent, liteTopic, ...others] = queueName.slice(PREFIX.length).split(SEPARATOR)
  return parent && liteTopic && others.length === 0 ? { parent, liteTopic } : undefined
}

/** Whether messages of this topic go to lite topics. */
export function isLiteParent(config: TopicConfig | undefined): boolean {
  return config?.attributes['message.type'] === 'LITE'
}

/** The parent topic to which the consumer group is bound; undefined if there is none. */
export function boundTopicOf(group: ConsumerGroupConfig | undefined): string | undefined {
  return group?.attributes['lite.bind.topic']
}

/** Whether the consumer group consumes all lite topics of the parent, without subscriptions. */
export function takesWholeParent(group: ConsumerGroupConfig | undefined): boolean {
  // RocketMQ checks only that the attribute is present.
  return group?.attributes['lite.sub.wildcard'] !== undefined
}
