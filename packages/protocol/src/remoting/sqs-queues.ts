/**
 * The attributes that make a consumer group a queue for SQS clients. The broker acts only on
 * `sqs.topic`, and keeps the others for the gateway.
 */

export const SqsAttribute = {
  TOPIC: 'sqs.topic',
  VISIBILITY: 'sqs.visibility.seconds',
  DELAY: 'sqs.delay.seconds',
  WAIT: 'sqs.wait.seconds',
  MAX_SIZE: 'sqs.max.message.bytes',
  /** The consumer group of the dead-letter queue. */
  REDRIVE_QUEUE: 'sqs.redrive.queue',
  MAX_RECEIVES: 'sqs.redrive.max.receives',
  CONTENT_DEDUPLICATION: 'sqs.content.deduplication',
  DEDUPLICATION_SCOPE: 'sqs.deduplication.scope',
  THROUGHPUT_LIMIT: 'sqs.throughput.limit',
  /** The state of the last task that moves the queue's messages, and the id of a cancelled one. */
  MOVE_TASK: 'sqs.move.task',
  MOVE_CANCEL: 'sqs.move.cancel',
  /** Since 1970, like the next. */
  CREATED: 'sqs.created.seconds',
  MODIFIED: 'sqs.modified.seconds',
} as const

/** Followed by the key of a tag. */
export const SQS_TAG_PREFIX = 'sqs.tag.'

/** The attributes that are whole numbers. */
export const SQS_RANGES = {
  'sqs.visibility.seconds': { least: 0, most: 43_200 },
  'sqs.delay.seconds': { least: 0, most: 900 },
  'sqs.wait.seconds': { least: 0, most: 20 },
  'sqs.max.message.bytes': { least: 1_024, most: 1_048_576 },
  'sqs.redrive.max.receives': { least: 1, most: 1_000 },
  'sqs.created.seconds': { least: 0, most: 253_402_300_799 },
  'sqs.modified.seconds': { least: 0, most: 253_402_300_799 },
} as const

/** For this time after a message is stored, sends with its deduplication id store nothing. */
export const DEDUPLICATION_MS = 300_000

/** Undefined if the consumer group is not an SQS queue. */
export function sqsTopicOf(group?: {
  readonly attributes?: Readonly<Record<string, string>> | undefined
}): string | undefined {
  return group?.attributes?.[SqsAttribute.TOPIC]
}
