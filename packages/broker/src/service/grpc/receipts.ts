/**
 * Receipt handles of gRPC clients: the receipt of remoting clients followed by the message's
 * physical offset, in the format of RocketMQ's proxy. So a client can switch between a proxy and a
 * broker.
 */
import { readName } from '@ringledger/grpc'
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

const SPACE = 0x20
const ZERO = 0x30
const MAX_DIGITS = 15
const MAX_ID_DIGITS = 9
const MAX_SHOWN_BYTES = 200

/** Parses handles. Consecutive handles of one pop in one queue share their `receipt`. */
export class HandleReader {
  readonly #bytes: Buffer
  readonly #topic: string
  readonly #group: string
  #last: Handle | undefined
  #lastStart = 0
  /** Of the last handle without its two offsets. */
  #lastBytes = 0
  /** The start of the next field. */
  #at = 0
  #end = 0
  #isValid = true

  constructor(bytes: Buffer, topic: string, group: string) {
    this.#bytes = bytes
    this.#topic = topic
    this.#group = group
  }

  /** Undefined when `bytes[start..end)` is no handle. */
  read(start: number, end: number): Handle | undefined {
    const last = this.#beginsLikeLast(start, end) ? this.#last : undefined
    this.#at = last === undefined ? start : start + this.#lastBytes
    this.#end = end
    this.#isValid = true
    const group = this.#group
    const receipt = last?.receipt ?? this.#receipt()
    const topic = last?.topic ?? markedTopic(this.#topic, group, this.#name())
    const brokerName = last?.brokerName ?? this.#name()
    const queueId = last?.queueId ?? this.#number(MAX_ID_DIGITS)
    const offsetAt = this.#at
    const offset = this.#number(MAX_DIGITS)
    const physicalOffset = this.#number(MAX_DIGITS)
    if (!this.#isValid || topic === undefined || this.#at !== end + 1) return undefined
    this.#last = { topic, group, queueId, offset, receipt, brokerName, physicalOffset }
    this.#lastStart = start
    this.#lastBytes = offsetAt - start
    return this.#last
  }

  #beginsLikeLast(start: number, end: number): boolean {
    const sizeBytes = this.#lastBytes
    if (end - start < sizeBytes) return false
    const bytes = this.#bytes
    const lastStart = this.#lastStart
    for (let at = 0; at < sizeBytes; at++)
      if (bytes[start + at] !== bytes[lastStart + at]) return false
    return true
  }

  #receipt(): Receipt {
    return {
      startOffset: this.#number(MAX_DIGITS),
      popTimeMs: this.#number(MAX_DIGITS),
      invisibleMs: this.#number(MAX_DIGITS),
      reviveQueueId: this.#number(MAX_ID_DIGITS),
    }
  }

  #number(maxDigits: number): number {
    const bytes = this.#bytes
    const start = this.#at
    let at = start
    let value = 0
    for (; at < this.#end && bytes[at] !== SPACE; at++) {
      const digit = (bytes[at] as number) - ZERO
      if (digit < 0 || digit > 9) this.#isValid = false
      value = value * 10 + digit
    }
    if (at === start || at - start > maxDigits) this.#isValid = false
    this.#at = at + 1
    return value
  }

  #name(): string {
    const bytes = this.#bytes
    const start = this.#at
    let at = start
    while (at < this.#end && bytes[at] !== SPACE) at += 1
    if (at === start) this.#isValid = false
    this.#at = at + 1
    return readName(bytes, start, at)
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
