/** Answers to pops, in the form in which clients find the receipts of the messages. */
import {
  encodeMessage,
  MAX_PROPERTIES_BYTES,
  MessageRewriter,
  messageSize,
  msgTotalSize,
  PropertyName,
  ResponseCode,
} from '@ringledger/protocol'
import type { Answer } from '../context/request.ts'
import type { PopParameters, PopRequest } from './pop-request.ts'
import type { FoundQueue } from './pop-scan.ts'
import { type Receipt, receiptText, topicMark } from './receipt.ts'

/** Room for the messages of a usual pop. */
const MIN_BODY_BYTES = 64 * 1024
const MAX_KEPT_BYTES = 512 * 1024
const NOTHING = Buffer.alloc(0)

export interface PopHead {
  readonly popTimeMs: number
  readonly reviveQueueId: number
  readonly restCount: number
}

export interface GivenQueue extends FoundQueue {
  /** How often each message was popped before, if they are consumed in order. */
  readonly counts?: readonly number[] | undefined
}

/** The result of a pop. The bytes of its messages are valid only during the callback. */
export interface Popped extends PopHead {
  readonly queues: readonly GivenQueue[]
}

export type OnPopped = (popped: Popped) => void

type Asked = Pick<PopParameters, 'topic' | 'invisibleMs' | 'isOrdered'>

/** Each answer must be sent before the next one is made: their bodies share memory. */
export class FoundAnswers {
  readonly #brokerName: string
  readonly #rewriter = new MessageRewriter()
  #body = NOTHING
  #bodyBytes = 0

  constructor(brokerName: string) {
    this.#brokerName = brokerName
  }

  make(pop: Asked, popped: Popped): Answer {
    const ext = foundExt(pop, popped)
    return {
      code: ResponseCode.SUCCESS,
      remark: 'FOUND',
      ext,
      body: this.#bodyOf(pop, popped),
    }
  }

  #bodyOf(pop: Asked, { queues, popTimeMs, reviveQueueId }: Popped): Buffer {
    const topicName = pop.topic
    const [first] = queues
    if (queues.length === 1 && first?.topic === topicName) return first.bytes
    this.#bodyBytes = 0
    for (const queue of queues) {
      const startOffset = queue.offsets[0] as number
      const receipt = { startOffset, popTimeMs, invisibleMs: pop.invisibleMs, reviveQueueId }
      if (queue.topic === topicName) this.#add(queue.bytes, 0, queue.bytes.length)
      else this.#addReturned(queue, Buffer.from(topicName), receipt)
    }
    const body = this.#body.subarray(0, this.#bodyBytes)
    if (this.#body.length > MAX_KEPT_BYTES) this.#body = NOTHING
    return body
  }

  /** Messages that returned, under the topic that was asked for and with their receipts. */
  #addReturned({ topic, queueId, offsets, bytes }: FoundQueue, asked: Buffer, of: Receipt): void {
    let at = 0
    for (const offset of offsets) {
      const text = receiptText(of, topic, this.#brokerName, queueId, offset)
      const property = Buffer.from(`${PropertyName.POP_CK}\u0001${text}\u0002`)
      const end = at + msgTotalSize(bytes, at)
      const parts = this.#rewriter.read(bytes, at)
      const propertiesBytes = parts.propertiesEnd - parts.propertiesStart + 1 + property.length
      if (propertiesBytes <= MAX_PROPERTIES_BYTES) {
        parts.topic = asked
        parts.topicStart = 0
        parts.topicEnd = asked.length
        parts.brokerProperties = property
        this.#makeRoom(messageSize(parts))
        this.#bodyBytes += encodeMessage(this.#body, this.#bodyBytes, parts)
      } else {
        // Under the name of the topic through which it returned, a message needs no receipt.
        this.#add(bytes, at, end)
      }
      at = end
    }
  }

  #add(bytes: Buffer, start: number, end: number): void {
    this.#makeRoom(end - start)
    this.#bodyBytes += bytes.copy(this.#body, this.#bodyBytes, start, end)
  }

  #makeRoom(sizeBytes: number): void {
    const neededBytes = this.#bodyBytes + sizeBytes
    if (neededBytes <= this.#body.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(MIN_BODY_BYTES, 2 * neededBytes))
    this.#body.copy(larger, 0, 0, this.#bodyBytes)
    this.#body = larger
  }
}

/** Clients read the numbers from these answers, too. */
export function emptyAnswer(pop: PopRequest, head: PopHead, code: number): Answer {
  const ext = { ...headExt(pop, head), startOffsetInfo: '', msgOffsetInfo: '' }
  return { code, remark: 'NO_MESSAGE_IN_QUEUE', ext }
}

function foundExt(pop: Asked, popped: Popped): Record<string, string> {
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
function countInfo(given: readonly GivenQueue[]): string {
  const parts: string[] = []
  for (const { topic, queueId, offsets, counts = [] } of given) {
    const mark = topicMark(topic)
    for (const [at, count] of counts.entries()) {
      if (count > 0) parts.push(`${mark} qo${queueId}%${offsets[at]} ${count}`)
    }
    parts.push(`${mark} ${queueId} ${Math.min(...counts)}`)
  }
  return parts.join(';')
}

function headExt(
  { invisibleMs }: Pick<Asked, 'invisibleMs'>,
  { popTimeMs, reviveQueueId, restCount }: PopHead,
): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(invisibleMs),
    reviveQid: String(reviveQueueId),
    restNum: String(restCount),
  }
}
