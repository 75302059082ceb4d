/** The topics that hold messages of other topics, which their own permissions do not protect. */
import { isDlqTopic, isRetryTopic, LIGHT_TOPIC_PREFIX, SystemTopic } from '@ringledger/protocol'

/** As the name of a need, it stands for every topic. */
export const UNKNOWN_ORIGIN = ''

export const OF_WAITING_MESSAGES: ReadonlySet<string> = new Set([
  SystemTopic.TIMER,
  SystemTopic.SCHEDULE,
  SystemTopic.TRANS_HALF,
  SystemTopic.ROCKSDB_TRANS_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
])
const LITE_QUEUE_PREFIX = `${LIGHT_TOPIC_PREFIX}$`

/** Whether the topic has messages that were sent to other topics. */
export function holdsOthers(topic: string): boolean {
  return (
    isRetryTopic(topic) ||
    isDlqTopic(topic) ||
    OF_WAITING_MESSAGES.has(topic) ||
    topic.startsWith(LITE_QUEUE_PREFIX)
  )
}
