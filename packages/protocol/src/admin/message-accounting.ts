/** The response to GET_MESSAGE_ACCOUNTING, as "Message accounting" in the manual defines it. */

/** In the `topicList` of one request. */
export const MAX_LISTED_TOPICS = 100

/** In the order of precedence. */
export type StrandedReason =
  | 'BROKER_NOT_READABLE'
  | 'CONSUMER_GROUP_MISSING'
  | 'CONSUMPTION_DISABLED'
  | 'TOPIC_NOT_READABLE'
  | 'QUEUE_NOT_READABLE'
  | 'LANE_NOT_HANDED_BACK'

export interface StrandedMessages {
  readonly reason: StrandedReason
  messages: number
  /** For `QUEUE_NOT_READABLE`: the number of read queues that reaches all of them. */
  readQueueNums?: number
}

export interface Expiry {
  /** Until retention may delete the message; 0 if it may already. */
  readonly leftMs: number
  readonly retentionMs: number
  /** That period is the topic's `retention.time`. */
  readonly isOfTopic?: true
  /** It is the `MessageRetentionPeriod` of an SQS queue. */
  readonly isOfQueue?: true
}

/** In the last quarter of the retention period, like the alert `MessagesExpireSoon`. */
export function isExpiringSoon(expiry: Expiry | undefined): boolean {
  return expiry !== undefined && expiry.leftMs < expiry.retentionMs / 4
}

/** One consumer group in one topic, with its POP retries and lite topics. */
export interface TopicAccounting {
  readonly topic: string
  waiting: number
  readonly stranded: StrandedMessages[]
  expired: number
  /** Those of them in readable queues that the consumer offset has not passed yet. */
  newlyExpired: number
  skipped: number
  /** The numbers may include messages that the consumer group would not have received. */
  isUpperBound: boolean
  /** False: the consumer group is running, and only has offsets left in this topic. */
  readonly isSubscribed: boolean
  /** Of the first message to expire among those that no consumer offset has passed. */
  expiry?: Expiry
  /** The age of the oldest of those messages. */
  oldestMs?: number
}

/** The messages that no consumer offset has passed, whether they are still stored or not. */
export function unconsumedIn({ waiting, stranded, newlyExpired }: TopicAccounting): number {
  return stranded.reduce((sum, { messages }) => sum + messages, waiting + newlyExpired)
}

export interface MessageAccounting {
  /** False: open pops or delayed retries are missing, as on a follower or a new leader. */
  readonly isComplete: boolean
  /** Of the broker group, for the commands that a tool suggests. */
  readonly cluster?: string
  readonly topics: readonly TopicAccounting[]
}
