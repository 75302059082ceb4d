/**
 * Receipt handles of gRPC clients: the receipt of remoting clients followed by the message's
 * physical offset, in the format of RocketMQ's proxy. So a client can switch between a proxy and a
 * broker.
 */
import { GrpcCode, GrpcError } from '../../shared/grpc/status.ts'
import type { PoppedMessage } from '../pop/ack-request.ts'
import { markedTopic, type Receipt, receiptText } from '../pop/receipt.ts'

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

/** What the messages that one pop found in one queue have in common. */
const BEGINNING = /^(\d{1,15}) (\d{1,15}) (\d{1,15}) (\d{1,9}) (\d) (\S+) (\d{1,9}) $/
const SPACE = 0x20
const ZERO = 0x30
const MAX_DIGITS = 15
const MAX_SHOWN_BYTES = 200

/** Parses handles. For speed, consecutive handles with the same prefix share one `receipt`. */
export class HandleReader {
  readonly #bytes: Buffer
  readonly #topic: string
  readonly #group: string
  #last: Handle | undefined
  #lastStart = 0
  #lastBytes = 0

  constructor(bytes: Buffer, topic: string, group: string) {
    this.#bytes = bytes
    this.#topic = topic
    this.#group = group
  }

  /** Undefined when `bytes[start..end)` is no handle. */
  read(start: number, end: number): Handle | undefined {
    const bytes = this.#bytes
    const physicalAt = startOfNumber(bytes, start, end)
    const offsetAt = startOfNumber(bytes, start, physicalAt - 1)
    if (offsetAt < 0) return undefined
    const like = this.#beginsLikeLast(start, offsetAt) ? this.#last : this.#begin(start, offsetAt)
    if (like === undefined) return undefined
    const { topic, group, queueId, receipt, brokerName } = like
    const offset = numberIn(bytes, offsetAt, physicalAt - 1)
    const physicalOffset = numberIn(bytes, physicalAt, end)
    return { topic, group, queueId, offset, receipt, brokerName, physicalOffset }
  }

  #beginsLikeLast(start: number, end: number): boolean {
    if (end - start !== this.#lastBytes) return false
    const bytes = this.#bytes
    const distance = this.#lastStart - start
    for (let at = start; at < end; at++) if (bytes[at] !== bytes[at + distance]) return false
    return true
  }

  #begin(start: number, end: number): Handle | undefined {
    const found = BEGINNING.exec(this.#bytes.toString('utf8', start, end)) ?? []
    const [, startOffset, popTimeMs, invisibleMs, reviveQueueId, mark = '', name, queueId] = found
    const group = this.#group
    const topic = markedTopic(this.#topic, group, mark)
    if (topic === undefined || name === undefined) return undefined
    const receipt = {
      startOffset: Number(startOffset),
      popTimeMs: Number(popTimeMs),
      invisibleMs: Number(invisibleMs),
      reviveQueueId: Number(reviveQueueId),
    }
    const place = { queueId: Number(queueId), offset: 0, physicalOffset: 0 }
    this.#last = { topic, group, receipt, brokerName: name, ...place }
    this.#lastStart = start
    this.#lastBytes = end - start
    return this.#last
  }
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

/** Of the number that ends at `end` and follows a space; -1: there is none. */
function startOfNumber(bytes: Buffer, start: number, end: number): number {
  let at = end
  while (at > start && ((bytes[at - 1] as number) - ZERO) >>> 0 < 10) at -= 1
  const isNumber = at < end && end - at <= MAX_DIGITS && at > start && bytes[at - 1] === SPACE
  return isNumber ? at : -1
}

function numberIn(bytes: Buffer, start: number, end: number): number {
  let value = 0
  for (let at = start; at < end; at++) value = value * 10 + (bytes[at] as number) - ZERO
  return value
}
