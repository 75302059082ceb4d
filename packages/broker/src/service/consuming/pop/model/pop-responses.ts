/** Encodes the result of a pop, with the fields from which remoting clients build receipts. */

import { minOf } from '@ringledger/base'
import {
  encodeMessage,
  MAX_PROPERTIES_BYTES,
  type MessageParts,
  MessageRewriter,
  messageSize,
  msgTotalSize,
  PropertyName,
} from '@ringledger/protocol'
import { addToCount } from '../../../../shared/counts.ts'
import {
  type InvisibleTime,
  type Popped,
  popHeader,
  type QueueMessages,
  reportedInvisibleMs,
  startOffsetOf,
} from '../../../../shared/pop/popped.ts'
import type { Response } from '../../../common/context/request.ts'
import { ORDERED_QUEUE_ID, type Receipt, receiptText, topicMark } from './receipt.ts'

/** Capacity for the messages of a typical pop. */
const MIN_BODY_BYTES = 64 * 1024
const MAX_KEPT_BYTES = 512 * 1024
const NOTHING = Buffer.alloc(0)

export type OnPopped = (popped: Popped) => void

interface RequestedPop extends InvisibleTime {
  readonly topic: string
}

/** Builds pop responses. Their bodies share memory, so send each before building the next. */
export class PopResponses {
  readonly #brokerName: string
  readonly #rewriter = new MessageRewriter()
  #body = NOTHING
  #bodyBytes = 0

  constructor(brokerName: string) {
    this.#brokerName = brokerName
  }

  make(pop: RequestedPop, popped: Popped): Response {
    const { code, remark, ext } = popHeader(pop, popped, popped.queues)
    if (popped.reviveQueueId === ORDERED_QUEUE_ID) ext.orderCountInfo = countInfo(popped.queues)
    return { code, remark, ext, body: this.#bodyOf(pop, popped) }
  }

  #bodyOf(pop: RequestedPop, { queues, popTimeMs, reviveQueueId }: Popped): Buffer {
    const topicName = pop.topic
    const [first] = queues
    if (queues.length === 1 && first?.topic === topicName) return first.bytes
    this.#bodyBytes = 0
    for (const queue of queues) {
      const startOffset = startOffsetOf(queue)
      const receipt = {
        startOffset,
        popTimeMs,
        invisibleMs: reportedInvisibleMs(pop),
        reviveQueueId,
      }
      if (queue.topic === topicName) this.#add(queue.bytes, 0, queue.bytes.length)
      else this.#addRedelivered(queue, Buffer.from(topicName), receipt)
    }
    const body = this.#body.subarray(0, this.#bodyBytes)
    if (this.#body.length > MAX_KEPT_BYTES) this.#body = NOTHING
    return body
  }

  /** Adds redelivered messages under the requested topic's name, each with its receipt. */
  #addRedelivered(
    { topic, queueId, offsets, bytes, counts }: QueueMessages,
    requestedTopic: Buffer,
    of: Receipt,
  ): void {
    let at = 0
    for (const [index, offset] of offsets.entries()) {
      const text = receiptText(of, topic, this.#brokerName, queueId, offset)
      const property = Buffer.from(`${PropertyName.POP_CK}\u0001${text}\u0002`)
      const end = at + msgTotalSize(bytes, at)
      const parts = this.#rewriter.read(bytes, at)
      const propertiesBytes = parts.propertiesEnd - parts.propertiesStart + 1 + property.length
      if (propertiesBytes <= MAX_PROPERTIES_BYTES) {
        parts.topic = requestedTopic
        parts.topicStart = 0
        parts.topicEnd = requestedTopic.length
        parts.brokerProperties = property
        // Clients ignore `orderCountInfo` for a message that brings its receipt.
        parts.reconsumeTimes = addToCount(parts.reconsumeTimes, counts?.[index] ?? 0)
      } else {
        // A message that keeps its retry topic's name needs no receipt property.
        dropReceipt(parts)
      }
      this.#ensureCapacity(messageSize(parts))
      this.#bodyBytes += encodeMessage(this.#body, this.#bodyBytes, parts)
      at = end
    }
  }

  #add(bytes: Buffer, start: number, end: number): void {
    this.#ensureCapacity(end - start)
    this.#bodyBytes += bytes.copy(this.#body, this.#bodyBytes, start, end)
  }

  #ensureCapacity(sizeBytes: number): void {
    const neededBytes = this.#bodyBytes + sizeBytes
    if (neededBytes <= this.#body.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(MIN_BODY_BYTES, 2 * neededBytes))
    this.#body.copy(larger, 0, 0, this.#bodyBytes)
    this.#body = larger
  }
}

/** A count for each message that was popped before, and the lowest one of each queue. */
function countInfo(delivered: readonly QueueMessages[]): string {
  const parts: string[] = []
  for (const { topic, queueId, offsets, counts = [] } of delivered) {
    const mark = topicMark(topic)
    for (const [at, count] of counts.entries()) {
      if (count > 0) parts.push(`${mark} qo${queueId}%${offsets[at]} ${count}`)
    }
    parts.push(`${mark} ${queueId} ${minOf(counts)}`)
  }
  return parts.join(';')
}

/** The remark for a pop that flow control has kept from its messages. */
export function flowControlRemark(group: string): string {
  return `consumer group ${group} has reached its threshold for reads of cold data`
}

/** A migrated message may have an old one, with which a client could never acknowledge it. */
function dropReceipt(parts: MessageParts): void {
  const text = parts.properties.toString('latin1', parts.propertiesStart, parts.propertiesEnd)
  const kept = text.split('\u0002').filter((one) => !one.startsWith(`${PropertyName.POP_CK}\u0001`))
  parts.properties = Buffer.from(kept.join('\u0002'), 'latin1')
  parts.propertiesStart = 0
  parts.propertiesEnd = parts.properties.length
}
