/**
 * Priorities of messages. A message with a priority goes to the queue with that number, whatever
 * queue its producer chose, and pops of a topic with priorities read the highest queue first.
 */
import { PropertyName } from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { isTimerMessage } from '../timers/timer-message.ts'

/** As Java reads an int. */
const PRIORITY = /^\+?\d{1,10}$/

/**
 * Undefined when the message has no priority. A message that is delayed, belongs to a transaction
 * or to a message group loses it, as in RocketMQ.
 */
export function queueOfPriority(
  config: Pick<TopicConfig, 'writeQueueNums'>,
  properties: Map<string, string>,
): number | undefined {
  const text = properties.get(PropertyName.PRIORITY)
  if (text === undefined || !PRIORITY.test(text)) return undefined
  if (isOfOtherType(properties)) {
    properties.delete(PropertyName.PRIORITY)
    return undefined
  }
  return Math.min(Number(text), Math.max(0, config.writeQueueNums - 1))
}

function isOfOtherType(properties: ReadonlyMap<string, string>): boolean {
  return (
    properties.get(PropertyName.TRANSACTION_PREPARED)?.toLowerCase() === 'true' ||
    properties.has(PropertyName.DELAY) ||
    properties.has(PropertyName.SHARDING_KEY) ||
    isTimerMessage(properties)
  )
}
