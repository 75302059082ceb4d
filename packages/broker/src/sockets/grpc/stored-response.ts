/**
 * Converts a remoting send response into a `SendMessageResponse`. Nearly all responses are
 * successes with a fixed layout (`hot-path/assembly/encode-responses.ts`); those are parsed in
 * place.
 */
import {
  framed,
  MESSAGE_PREFIX_BYTES,
  MessageWriter,
  OK,
  proto,
  statusOf,
  writeStatus,
} from '@ringledger/grpc'
import { FRAME_HEADER_AT, type RemotingCommand } from '@ringledger/protocol'
import { transactionIdOf } from '../../shared/grpc/transaction-id.ts'
import type { TranslatedSend } from './plain-sends.ts'

const OPENING = Buffer.from('{"code":0,"flag":1,"language":"JAVA","opaque":')
const QUEUE_ID = Buffer.from(',"extFields":{"queueId":"')
const MESSAGE_ID = Buffer.from('","msgId":"')
const QUEUE_OFFSET = Buffer.from('","queueOffset":"')
const TRANSACTION_ID = Buffer.from('","transactionId":"')
const RECALL_HANDLE = Buffer.from('","recallHandle":"')
const QUOTE = 0x22
const COLON = 0x3a
const BACKSLASH = 0x5c
/** Of the message id, together with the recall handle or the transaction id. */
const MAX_TEXT_BYTES = 1_024
/** An offset message id ends with the physical offset, in hexadecimal. */
const OFFSET_DIGITS = 16

const STATUS = writeStatus(new MessageWriter().begin(), OK).finish()
const RESULT = proto.numbers('SendResultEntry')
/** A field's number, and below it the type of its value: a number is 0. */
const SIZED = 2
const ENTRY = (proto.numbers('SendMessageResponse').entries << 3) | SIZED
const ID = (RESULT.messageId << 3) | SIZED
const HANDLE = (RESULT.recallHandle << 3) | SIZED
const TRANSACTION = (RESULT.transactionId << 3) | SIZED
const OFFSET = RESULT.offset << 3

/** A reusable parser of send responses. */
export class StoredResponse {
  opaque = 0
  /** The message for the client, with its prefix. */
  readonly bytes: Buffer = Buffer.alloc(MAX_TEXT_BYTES + 128)
  end = 0
  #at = 0
  #isKnown = true
  #offsetIdEnd = 0
  #queueOffset = 0
  #idStart = 0
  #idEnd = 0
  /** The recall handle ends at `#at`. */
  #handleStart = 0

  /** False: the frame has another layout, and must be decoded in full. */
  read(frames: Buffer, start: number): boolean {
    this.#at = start + FRAME_HEADER_AT
    this.#isKnown = true
    this.#words(frames, OPENING)
    this.opaque = this.#number(frames)
    this.#skip(frames, QUEUE_ID)
    // Other responses are long, and a string in them may be unterminated.
    if (!this.#isKnown) return false
    this.#number(frames)
    this.#skip(frames, MESSAGE_ID)
    this.#text(frames)
    this.#offsetIdEnd = this.#at
    this.#skip(frames, QUEUE_OFFSET)
    this.#queueOffset = this.#number(frames)
    this.#skip(frames, TRANSACTION_ID)
    this.#idStart = this.#at
    this.#text(frames)
    if (!this.#isKnown) return false
    this.#idEnd = this.#at
    this.#words(frames, RECALL_HANDLE)
    this.#handleStart = this.#at
    this.#isKnown = true
    if (this.#handleStart > this.#idEnd) this.#text(frames)
    return this.#isKnown
  }

  /** Writes `bytes` for the frame that was read. False: `sendResponse` must do that. */
  write(frames: Buffer, { brokerName, messageIds }: TranslatedSend): boolean {
    const transactionId = brokerName === undefined ? '' : this.#transactionId(frames, brokerName)
    const transactionBytes = transactionId === '' ? 0 : Buffer.byteLength(transactionId)
    const idBytes = this.#idEnd - this.#idStart
    const handleBytes = this.#at - this.#handleStart
    const textBytes =
      textFieldBytes(idBytes) + textFieldBytes(transactionBytes) + textFieldBytes(handleBytes)
    if (messageIds !== undefined || textBytes > MAX_TEXT_BYTES) return false
    this.end = MESSAGE_PREFIX_BYTES
    this.#copy(STATUS, 0, STATUS.length)
    this.#field(ENTRY, STATUS.length + textBytes + 1 + varintBytes(this.#queueOffset))
    this.#copy(STATUS, 0, STATUS.length)
    if (idBytes > 0) this.#field(ID, idBytes)
    this.#copy(frames, this.#idStart, this.#idEnd)
    if (transactionBytes > 0) {
      this.#field(TRANSACTION, transactionBytes)
      this.end += this.bytes.write(transactionId, this.end)
    }
    this.#field(OFFSET, this.#queueOffset)
    if (handleBytes > 0) this.#field(HANDLE, handleBytes)
    this.#copy(frames, this.#handleStart, this.#at)
    this.bytes.writeUInt32BE(this.end - MESSAGE_PREFIX_BYTES, 1)
    return true
  }

  #transactionId(frames: Buffer, brokerName: string): string {
    const id = frames.toString('utf8', this.#idStart, this.#idEnd)
    const digits = frames.toString('latin1', this.#offsetIdEnd - OFFSET_DIGITS, this.#offsetIdEnd)
    return transactionIdOf(id, brokerName, this.#queueOffset, Number.parseInt(digits, 16))
  }

  #words(frames: Buffer, words: Buffer): void {
    if (!this.#isKnown) return
    const at = this.#at
    for (let index = 0; index < words.length; index++) {
      if (frames[at + index] !== words[index]) {
        this.#isKnown = false
        return
      }
    }
    this.#at = at + words.length
  }

  /** The same for words of which the end is enough: nothing else stands there. */
  #skip(frames: Buffer, words: Buffer): void {
    this.#at += words.length
    if (frames[this.#at - 1] !== QUOTE || frames[this.#at - 2] !== COLON) this.#isKnown = false
  }

  #number(frames: Buffer): number {
    let value = 0
    for (;;) {
      const digit = (frames[this.#at] as number) - 0x30
      if (!(digit >= 0 && digit <= 9)) return value
      value = value * 10 + digit
      this.#at += 1
    }
  }

  /** Up to its quote. */
  #text(frames: Buffer): void {
    let at = this.#at
    while (at < frames.length && frames[at] !== QUOTE) {
      if (frames[at] === BACKSLASH) this.#isKnown = false
      at += 1
    }
    this.#at = at
  }

  /** `value`: the field's number, or its length. */
  #field(tag: number, value: number): void {
    const { bytes } = this
    let at = this.end
    bytes[at++] = tag
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest % 128) | 128
    bytes[at++] = rest
    this.end = at
  }

  #copy(source: Uint8Array, start: number, end: number): void {
    const { bytes } = this
    let at = this.end
    for (let index = start; index < end; index++) bytes[at++] = source[index] as number
    this.end = at
  }
}

function varintBytes(value: number): number {
  let sizeBytes = 1
  for (let limit = 128; value >= limit; limit *= 128) sizeBytes += 1
  return sizeBytes
}

function textFieldBytes(textBytes: number): number {
  return textBytes === 0 ? 0 : 1 + varintBytes(textBytes) + textBytes
}

/** The same for any response, including that of a failed send. */
export function sendResponse(
  { code, remark = '', ext }: Pick<RemotingCommand, 'code' | 'remark' | 'ext'>,
  { brokerName, messageIds = [ext.transactionId ?? ''] }: TranslatedSend,
): Buffer {
  const status = statusOf({ code, remark })
  const { msgId = '', queueOffset = 0, recallHandle } = ext
  const physicalOffset = Number.parseInt(msgId.slice(-OFFSET_DIGITS), 16)
  const entries = messageIds.map((messageId, index) => {
    if (status !== OK) return { status, messageId }
    const offset = Number(queueOffset) + index
    const transactionId =
      brokerName && transactionIdOf(messageId, brokerName, offset, physicalOffset)
    return { status, messageId, transactionId, offset, recallHandle }
  })
  return framed('SendMessageResponse', { status, entries })
}
