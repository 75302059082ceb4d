/**
 * The receipt of a popped message, which RocketMQ calls extra info or POP_CK. The client builds it
 * from the pop response and sends it with the acknowledgement. Also defines the marks of POP's
 * retry topics in receipts.
 */

import { LedgerError } from '@ringledger/base'
import { retryTopicOf } from '@ringledger/protocol'
import { ORDERED_QUEUE_ID, topicMark } from '../../../../shared/pop/popped.ts'
import {
  poppedTopicOf,
  popRetryTopicOf,
  popRetryTopicsOf,
} from '../../../common/topics/pop-retry-topics.ts'

export { ORDERED_QUEUE_ID, poppedTopicOf, popRetryTopicOf, popRetryTopicsOf, topicMark }

const FIELDS = 5

export interface Receipt {
  /** The first offset of the checkpoint that has the message. */
  readonly startOffset: number
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly reviveQueueId: number
}

/** Later fields repeat the request's header; the proxy adds one of its own. */
export function readReceipt(text: string): Receipt {
  const fields = text.split(' ')
  const numbers = fields.slice(0, FIELDS - 1).map(Number)
  if (fields.length < FIELDS || !numbers.every(Number.isSafeInteger)) {
    throw new LedgerError(
      'BAD_REQUEST',
      `the header field 'extraInfo' is not a valid receipt: '${text}'`,
    )
  }
  const [startOffset, popTimeMs, invisibleMs, reviveQueueId] = numbers as [
    number,
    number,
    number,
    number,
  ]
  return { startOffset, popTimeMs, invisibleMs, reviveQueueId }
}

export function receiptText(
  receipt: Receipt,
  topic: string,
  brokerName: string,
  queueId: number,
  queueOffset: number,
): string {
  const { startOffset, popTimeMs, invisibleMs, reviveQueueId } = receipt
  const times = `${popTimeMs} ${invisibleMs} ${reviveQueueId}`
  return `${startOffset} ${times} ${topicMark(topic)} ${brokerName} ${queueId} ${queueOffset}`
}

/** The topic that a mark stands for; undefined for an unknown mark. */
export function markedTopic(topic: string, group: string, mark: string): string | undefined {
  if (mark === '0') return topic
  if (mark === '1') return popRetryTopicOf(topic, group)
  return mark === '2' ? `${retryTopicOf(group)}+${topic}` : undefined
}
