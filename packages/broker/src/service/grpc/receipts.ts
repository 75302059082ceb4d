/**
 * Receipt handles of gRPC clients: the receipt of remoting clients followed by the message's
 * physical offset, in the format of RocketMQ's proxy. So a client can switch between a proxy and a
 * broker.
 */

import { GrpcCode, GrpcError } from '@ringledger/grpc'
import { HandleFields } from '../../shared/grpc/ack-fields.ts'
import { markedTopic, type PoppedMessage, type Receipt, receiptText } from '../consuming/api.ts'

/** The topic may be a retry topic. */
export interface Handle extends PoppedMessage {
  readonly brokerName: string
  /** Not to be trusted: the client can write anything there. */
  readonly physicalOffset: number
}

export function handleText(handle: Handle, receipt: Receipt): string {
  const { topic, brokerName, queueId, offset, physicalOffset } = handle
  return `${receiptText(receipt, topic, brokerName, queueId, offset)} ${physicalOffset}`
}

const MAX_SHOWN_BYTES = 200
const fields = new HandleFields()

/** Parses handles. Consecutive handles of one pop in one queue share their `receipt`. */
export class HandleReader {
  readonly #bytes: Buffer
  readonly #topic: string
  readonly #group: string
  #last: Handle | undefined

  constructor(bytes: Buffer, topic: string, group: string) {
    this.#bytes = bytes
    this.#topic = topic
    this.#group = group
  }

  /** Undefined when `bytes[start..end)` is no handle. */
  read(start: number, end: number): Handle | undefined {
    if (!fields.read(this.#bytes, start, end)) return undefined
    const { startOffset, popTimeMs, invisibleMs, reviveQueueId, queueId } = fields
    const { mark, brokerName, offset, physicalOffset } = fields
    const group = this.#group
    const topic = markedTopic(this.#topic, group, mark) as string
    const last = this.#last
    const isOfLast =
      last?.topic === topic && last.queueId === queueId && isSame(last.receipt, fields)
    const receipt = isOfLast ? last.receipt : { startOffset, popTimeMs, invisibleMs, reviveQueueId }
    this.#last = { topic, group, queueId, offset, receipt, brokerName, physicalOffset }
    return this.#last
  }
}

function isSame(one: Receipt, other: Receipt): boolean {
  return (
    one.startOffset === other.startOffset &&
    one.popTimeMs === other.popTimeMs &&
    one.invisibleMs === other.invisibleMs &&
    one.reviveQueueId === other.reviveQueueId
  )
}

/** @throws GrpcError when the text is no handle */
export function readHandle(text: string, topic: string, group: string): Handle {
  const bytes = Buffer.from(text)
  const handle = new HandleReader(bytes, topic, group).read(0, bytes.length)
  if (handle === undefined) throw invalidHandle(bytes)
  return handle
}

export function invalidHandle(bytes: Buffer): GrpcError {
  const text = bytes.toString('utf8', 0, MAX_SHOWN_BYTES)
  return new GrpcError(GrpcCode.INVALID_RECEIPT_HANDLE, `'${text}' is not a valid receipt handle`)
}
