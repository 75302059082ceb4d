/**
 * The attributes that make a consumer group a queue for SQS clients. The broker acts on the topic,
 * the retention period and the delay of a FIFO queue, and keeps the others for the gateway.
 */
import { orderLevelOf } from '../admin/blocked-keys.ts'

export const SqsAttribute = {
  TOPIC: 'sqs.topic',
  VISIBILITY: 'sqs.visibility.seconds',
  DELAY: 'sqs.delay.seconds',
  RETENTION: 'sqs.retention.seconds',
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
  'sqs.retention.seconds': { least: 60, most: 1_209_600 },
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

/** The queue's own period. Undefined: it has none. */
export function sqsRetentionMsOf(group?: Parameters<typeof sqsTopicOf>[0]): number | undefined {
  const text = group?.attributes?.[SqsAttribute.RETENTION]
  return text === undefined ? undefined : 1_000 * Number(text)
}

/** For how long the broker hides a new message. The gateway delays those of a standard queue. */
export function sqsDelayMsOf(group?: Parameters<typeof orderLevelOf>[0]): number {
  const text = group?.attributes?.[SqsAttribute.DELAY]
  return text === undefined || orderLevelOf(group) === undefined ? 0 : 1_000 * Number(text)
}
