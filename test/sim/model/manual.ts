/**
 * The only reasons for which the model lets a message miss a consumer group. Each is a sentence of
 * the manual, and a test fails when its page no longer has it.
 */

export interface Exemption {
  readonly page: string
  readonly sentence: string
  /** The figure of the message accounting that must count a message which this has cost. */
  readonly countedAs?: 'expired' | 'skipped'
}

const DELIVERY = 'docs/concepts/delivery.md'
const OVERVIEW = 'docs/concepts/overview.md'

export const Exemptions = {
  logRetention: {
    page: OVERVIEW,
    sentence: 'expired segments are deleted, consumed or not',
    countedAs: 'expired',
  },
  fullDisk: {
    page: OVERVIEW,
    sentence: 'as in RocketMQ, a disk that is more than 85% full loses its oldest segments',
    countedAs: 'expired',
  },
  topicRetention: {
    page: 'docs/operate/topics.md',
    sentence: 'A lagging consumer skips them',
    countedAs: 'expired',
  },
  reset: {
    page: DELIVERY,
    sentence: 'To replay or skip messages, reset the offsets',
    countedAs: 'skipped',
  },
  clone: {
    page: 'docs/reference/mqadmin.md',
    sentence: 'Copy the offsets of one consumer group to another',
    countedAs: 'skipped',
  },
  purge: {
    page: 'docs/operate/dead-letters.md',
    sentence: 'No consumer group receives the messages that were stored until then',
    countedAs: 'skipped',
  },
  noRetryQueue: {
    page: 'docs/reference/accounting.md',
    sentence: 'with `retryQueueNums=0` a message that is sent back for a retry is skipped',
    countedAs: 'skipped',
  },
  startOffset: {
    page: DELIVERY,
    sentence:
      "Otherwise the client's `consumeFromWhere` decides, by default for the end of the queue",
  },
  deletedTopic: {
    page: 'docs/operate/topics.md',
    sentence: 'its delayed and timer messages, consumer offsets, unacknowledged pops, POP retries',
  },
  droppedTopic: {
    page: 'docs/operate/lag.md',
    sentence: "This deletes the consumer group's offsets, unacknowledged pops and POP retries",
  },
  deletedRetryTopic: {
    page: 'docs/reference/mqadmin.md',
    sentence: 'Delete a consumer group; with -c also its retry topic and dead-letter queue',
  },
  deadLetterRetention: {
    page: 'docs/operate/dead-letters.md',
    sentence: 'pending dead letters expire like other messages',
  },
} as const satisfies Record<string, Exemption>
