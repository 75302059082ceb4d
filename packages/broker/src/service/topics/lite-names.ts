/**
 * Lite topics of RocketMQ 5.5: many small topics below one, their parent. Each is a light queue
 * that has both names in its own. Groups consume them by pops, if they are bound to the parent.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import type { ConsumerGroupConfig, TopicConfig } from '../../state/configs.ts'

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

/** Undefined: it is no queue of a lite topic. */
export function namesIn(queueName: string): LiteNames | undefined {
  if (!isLiteQueue(queueName)) return undefined
  const [parent, liteTopic, ...others] = queueName.slice(PREFIX.length).split(SEPARATOR)
  return parent && liteTopic && others.length === 0 ? { parent, liteTopic } : undefined
}

/** Whether messages of this topic go to lite topics. */
export function isLiteParent(config: TopicConfig | undefined): boolean {
  return config?.attributes['message.type'] === 'LITE'
}

/** The parent whose lite topics the group consumes; undefined for an ordinary group. */
export function boundTopicOf(group: ConsumerGroupConfig | undefined): string | undefined {
  return group?.attributes['lite.bind.topic']
}

/**
 * Whether each lite topic of the parent is the group's, and not those that clients subscribe to.
 */
export function takesWholeParent(group: ConsumerGroupConfig | undefined): boolean {
  // RocketMQ looks at the name alone, and not at the value.
  return group?.attributes['lite.sub.wildcard'] !== undefined
}
