/**
 * The topics from which a message in a system, retry or dead-letter topic has come, so that a Deny
 * on a topic follows its messages. Pure.
 */
import {
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  isRetryTopic,
  PropertyName,
} from '@ringledger/protocol'
import { holdsOthers, OF_WAITING_MESSAGES, UNKNOWN_ORIGIN } from '../context/holding-topics.ts'
import { poppedTopicOf } from '../topics/pop-retry-topics.ts'
import { pairsNamed } from '../topics/retry-users.ts'

interface Message {
  readonly topic: string
  readonly properties: Pick<ReadonlyMap<string, string>, 'get' | 'has'>
}

/** Several, if the name of a POP retry topic is ambiguous. */
export function originsOf(message: Message): string[] {
  const { properties } = message
  const isWaiting = OF_WAITING_MESSAGES.has(message.topic)
  const topic = isWaiting ? properties.get(PropertyName.REAL_TOPIC) : message.topic
  if (topic === undefined) return [UNKNOWN_ORIGIN]
  const group = groupOfRetryOrDlqTopic(topic)
  if (group === undefined) return [topic]
  const failedIn = properties.get(PropertyName.RETRY_TOPIC)
  const origins = failedIn === undefined ? [] : [poppedTopicOf(failedIn, group)]
  if (isRetryTopic(topic) && (!failedIn || properties.has(PropertyName.FIRST_POP_TIME))) {
    const owner = properties.get(PropertyName.ORIGIN_GROUP)
    const popped = poppedTopicOf(topic, owner ?? group)
    if (popped !== topic) origins.push(popped)
    else if (topic.includes('+')) origins.push(poppedTopicOf(topic, group))
    else if (owner !== group) for (const pair of pairsNamed(topic)) origins.push(pair.topic)
  }
  // A consumer of dead letters has failed too. Only their first death names the first topic.
  const diedIn = properties.get(PropertyName.DLQ_ORIGIN_TOPIC) ?? UNKNOWN_ORIGIN
  return origins
    .map((origin) => (isDlqTopic(origin) ? diedIn : origin))
    .map((origin) => (holdsOthers(origin) ? UNKNOWN_ORIGIN : origin))
}
