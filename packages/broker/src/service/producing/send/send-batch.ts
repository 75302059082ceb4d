/**
 * Batch sends (320, or `m=true`): one body with several messages, which are stored consecutively in
 * one queue. Invariant: no message of a malformed batch is stored.
 */
import {
  countBatchElements,
  encodeMessage,
  forEachBatchElement,
  formatProperties,
  isRetryTopic,
  MAX_PROPERTIES_BYTES,
  MessageParts,
  messageSize,
  PropertyName,
  parseProperties,
} from '@ringledger/protocol'
import { hasLightQueues } from '@ringledger/settings'
import type { TopicConfig } from '@ringledger/store/state'
import { failureResponse } from '../../common/context/failures.ts'
import { appendFailure, illegal } from '../../common/messages/put-message.ts'
import { sendResponse } from '../../common/messages/send-response.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import type { Needs } from '../context.ts'
import type { PendingSend } from './send-request.ts'

/** The most messages per batch; the response lists an id for each. */
const MAX_BATCH_MESSAGES = 8_192
/**
 * Only the broker sets these. Dispatch of a plain log follows queue offsets into any topic, and a
 * consumer would acknowledge a forwarded message with the receipt of its earlier pop.
 */
const BROKER_PROPERTIES = [PropertyName.INNER_MULTI_QUEUE_OFFSET, PropertyName.POP_CK] as const

export function sendBatch(
  config: TopicConfig,
  queueId: number,
  pending: PendingSend,
  context: Needs<
    'connections' | 'guard' | 'port' | 'respond' | 'retention' | 'settings' | 'storeHost' | 'topics'
  >,
): undefined {
  const { body, ticket, properties, onStored } = pending
  if (isRetryTopic(config.topicName)) throw illegal('batch request does not support retry group')
  checkBatch(body, context)
  if (hasLightQueues(context.settings)) rejectLightQueues(body)
  const uniqueKey = properties.get(PropertyName.UNIQ_KEY)
  const messages = encodeElements(config, queueId, pending, context)
  const slot = context.topics.slotOf(config.topicName, queueId)
  if (slot < 0) throw appendFailure('CLOSED')
  const isAccepted = context.port.appendBatch(slot, messages, (results) => {
    const physicalOffsets: number[] = []
    let queueOffset = Number.POSITIVE_INFINITY
    try {
      for (const result of results) {
        if (!result.ok) throw appendFailure(result.code, context.retention.fullDiskAdvice)
        physicalOffsets.push(result.physicalOffset)
        queueOffset = Math.min(queueOffset, result.queueOffset)
      }
      onStored({ queueId, queueOffset, physicalOffsets, uniqueKey })
    } catch (error) {
      context.respond(ticket, sendResponse(context, failureResponse(context, error)))
    }
  })
  if (!isAccepted) throw appendFailure('BUSY')
  return undefined
}

/** @throws RequestError */
export function checkBatch(body: Buffer, { settings }: Needs<'settings'>): void {
  if (body.length > settings.maxMessageSize) {
    throw illegal(`the batch is ${body.length} bytes, more than ${settings.maxMessageSize}`)
  }
  const count = countBatchElements(body, 0, body.length)
  if (count < 1) throw illegal('the batch is malformed')
  if (count > MAX_BATCH_MESSAGES)
    throw illegal(`a batch can have at most ${MAX_BATCH_MESSAGES} messages`)
}

/** Batches are not dispatched to light queues, so an acknowledgement would be untrue. */
function rejectLightQueues(body: Buffer): void {
  if (!body.includes(PropertyName.INNER_MULTI_DISPATCH)) return
  forEachBatchElement(body, 0, body.length, (_flag, _bodyStart, _bodyEnd, start, end) => {
    const properties = parseProperties(body.toString('utf8', start, end))
    // A consumer forwards a message that its light queues already have.
    if (properties.has(PropertyName.INNER_MULTI_QUEUE_OFFSET)) return
    if (properties.get(PropertyName.INNER_MULTI_DISPATCH)?.split(',').some(isLightTopic)) {
      throw illegal('a batch cannot be dispatched to light queues: send its messages one by one')
    }
  })
}

/** All messages of the batch in their stored form, back to back. */
function encodeElements(
  config: TopicConfig,
  queueId: number,
  { body, send, ticket }: PendingSend,
  context: Needs<'connections' | 'storeHost'>,
): Buffer {
  const parts = new MessageParts()
  parts.topic = Buffer.from(config.topicName)
  parts.topicEnd = parts.topic.length
  parts.queueId = queueId
  parts.sysFlag = send.sysFlag
  parts.bornTimestampMs = send.bornTimestampMs
  parts.bornHost = context.connections.hostOf(ticket.connectionId)
  parts.storeHost = context.storeHost
  parts.reconsumeTimes = send.reconsumeTimes
  parts.body = body
  const needsCleaning = BROKER_PROPERTIES.some((name) => body.includes(name))
  /** Points `parts` to one message of the body; returns its stored size. */
  const point = (
    flag: number,
    bodyStart: number,
    bodyEnd: number,
    propertiesStart: number,
    propertiesEnd: number,
  ): number => {
    parts.flag = flag
    parts.bodyStart = bodyStart
    parts.bodyEnd = bodyEnd
    const cleaned = needsCleaning
      ? withoutBrokerProperties(body.subarray(propertiesStart, propertiesEnd))
      : undefined
    parts.properties = cleaned ?? body
    parts.propertiesStart = cleaned === undefined ? propertiesStart : 0
    parts.propertiesEnd = cleaned?.length ?? propertiesEnd
    if (parts.propertiesEnd - parts.propertiesStart > MAX_PROPERTIES_BYTES) {
      throw illegal(`the properties are longer than ${MAX_PROPERTIES_BYTES} bytes`)
    }
    return messageSize(parts)
  }
  let totalBytes = 0
  forEachBatchElement(body, 0, body.length, (...element) => {
    totalBytes += point(...element)
  })
  const messages = Buffer.allocUnsafe(totalBytes)
  let at = 0
  forEachBatchElement(body, 0, body.length, (...element) => {
    point(...element)
    at += encodeMessage(messages, at, parts)
  })
  return messages
}

/** Undefined when the properties have none. */
function withoutBrokerProperties(bytes: Buffer): Buffer | undefined {
  const properties = parseProperties(bytes.toString())
  const deleted = BROKER_PROPERTIES.filter((name) => properties.delete(name))
  return deleted.length === 0 ? undefined : Buffer.from(formatProperties(properties))
}
