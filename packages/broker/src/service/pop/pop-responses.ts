/** Encodes the result of a pop, with the fields from which remoting clients build receipts. */

import {
  encodeMessage,
  MAX_PROPERTIES_BYTES,
  MessageRewriter,
  messageSize,
  msgTotalSize,
  PropertyName,
  ResponseCode,
} from '@ringledger/protocol'
import type { Response } from '../context/request.ts'
import type { PopParameters, PopRequest } from './pop-request.ts'
import { type Receipt, receiptText, topicMark } from './receipt.ts'
import type { ScannedQueue } from './scanned-messages.ts'

/** Capacity for the messages of a typical pop. */
const MIN_BODY_BYTES = 64 * 1024
const MAX_KEPT_BYTES = 512 * 1024
const NOTHING = Buffer.alloc(0)

export interface PopHead {
  readonly popTimeMs: number
  readonly reviveQueueId: number
  readonly restCount: number
}

export interface DeliveredQueue extends ScannedQueue {
  /** How often each message was popped before, if they are consumed in order. */
  readonly counts?: readonly number[] | undefined
}

/** The result of a pop. The bytes of its messages are valid only during the callback. */
export interface Popped extends PopHead {
  readonly queues: readonly DeliveredQueue[]
}

export type OnPopped = (popped: Popped) => void

type RequestedPop = Pick<PopParameters, 'topic' | 'invisibleMs' | 'clientAheadMs' | 'isOrdered'>

/** The time after `popTime` at which the client's clock reaches the end of the invisibility. */
function reportedInvisibleMs(pop: Pick<RequestedPop, 'invisibleMs' | 'clientAheadMs'>): number {
  return pop.invisibleMs + (pop.clientAheadMs ?? 0)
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
    const ext = foundExt(pop, popped)
    return {
      code: ResponseCode.SUCCESS,
      remark: 'FOUND',
      ext,
      body: this.#bodyOf(pop, popped),
    }
  }

  #bodyOf(pop: RequestedPop, { queues, popTimeMs, reviveQueueId }: Popped): Buffer {
    const topicName = pop.topic
    const [first] = queues
    if (queues.length === 1 && first?.topic === topicName) return first.bytes
    this.#bodyBytes = 0
    for (const queue of queues) {
      const startOffset = queue.offsets[0] as number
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
    { topic, queueId, offsets, bytes, counts }: DeliveredQueue,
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
        parts.reconsumeTimes += counts?.[index] ?? 0
        this.#ensureCapacity(messageSize(parts))
        this.#bodyBytes += encodeMessage(this.#body, this.#bodyBytes, parts)
      } else {
        // A message that keeps its retry topic's name needs no receipt property.
        this.#add(bytes, at, end)
      }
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

/** Clients parse the numeric fields of empty responses too. */
export function emptyResponse(pop: PopRequest, head: PopHead, code: number): Response {
  const ext = { ...headExt(pop, head), startOffsetInfo: '', msgOffsetInfo: '' }
  return { code, remark: 'NO_MESSAGE_IN_QUEUE', ext }
}

function foundExt(pop: RequestedPop, popped: Popped): Record<string, string> {
  const { queues } = popped
  const ext = headExt(pop, popped)
  ext.startOffsetInfo = queues
    .map(({ topic, queueId, offsets }) => `${topicMark(topic)} ${queueId} ${offsets[0]}`)
    .join(';')
  ext.msgOffsetInfo = queues
    .map(({ topic, queueId, offsets }) => `${topicMark(topic)} ${queueId} ${offsets.join(',')}`)
    .join(';')
  if (pop.isOrdered) ext.orderCountInfo = countInfo(queues)
  return ext
}

/** A count for each message that was popped before, and the lowest one of each queue. */
function countInfo(delivered: readonly DeliveredQueue[]): string {
  const parts: string[] = []
  for (const { topic, queueId, offsets, counts = [] } of delivered) {
    const mark = topicMark(topic)
    for (const [at, count] of counts.entries()) {
      if (count > 0) parts.push(`${mark} qo${queueId}%${offsets[at]} ${count}`)
    }
    parts.push(`${mark} ${queueId} ${Math.min(...counts)}`)
  }
  return parts.join(';')
}

function headExt(
  pop: Pick<RequestedPop, 'invisibleMs' | 'clientAheadMs'>,
  { popTimeMs, reviveQueueId, restCount }: PopHead,
): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(reportedInvisibleMs(pop)),
    reviveQid: String(reviveQueueId),
    restNum: String(restCount),
  }
}

/** The remark for a pop that flow control has kept from its messages. */
export function flowControlRemark(group: string): string {
  return `consumer group ${group} has reached its threshold for reads of cold data`
}
