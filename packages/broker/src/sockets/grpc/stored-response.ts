/**
 * Converts a remoting send response into a `SendMessageResponse`. Nearly all responses are
 * successes with a fixed layout (`hot-path/assembly/encode-responses.ts`); those are parsed in
 * place.
 */
import { MESSAGE_PREFIX_BYTES, MessageWriter } from '@ringledger/grpc'
import { FRAME_HEADER_AT } from '@ringledger/protocol'
import { framed, proto } from '../../shared/grpc/schema.ts'
import { OK, type Status, writeStatus } from '../../shared/grpc/status.ts'

const OPENING = Buffer.from('{"code":0,"flag":1,"language":"JAVA","opaque":')
const QUEUE_ID = Buffer.from(',"extFields":{"queueId":"')
const MESSAGE_ID = Buffer.from('","msgId":"')
const QUEUE_OFFSET = Buffer.from('","queueOffset":"')
const TRANSACTION_ID = Buffer.from('","transactionId":"')
const QUOTE = 0x22
const COLON = 0x3a
const BACKSLASH = 0x5c
/** An id above this length would need a length of two bytes around it. */
const MAX_ID_BYTES = 90

const STATUS = writeStatus(new MessageWriter().begin(), OK).finish()
const RESULT = proto.numbers('SendResultEntry')
/** A field's number, and below it the type of its value: a number is 0. */
const SIZED = 2
const ENTRY = (proto.numbers('SendMessageResponse').entries << 3) | SIZED
const ID = (RESULT.messageId << 3) | SIZED
const OFFSET = RESULT.offset << 3

/** A reusable parser of send responses. */
export class StoredResponse {
  opaque = 0
  /** The message for the client, with its prefix. */
  readonly bytes: Buffer = Buffer.alloc(256)
  end = 0
  #at = 0
  #isKnown = true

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
    this.#skip(frames, QUEUE_OFFSET)
    const queueOffset = this.#number(frames)
    this.#skip(frames, TRANSACTION_ID)
    const idStart = this.#at
    this.#text(frames)
    if (!this.#isKnown || this.#at - idStart > MAX_ID_BYTES) return false
    this.#write(frames, idStart, this.#at, queueOffset)
    return true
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

  #write(frames: Buffer, idStart: number, idEnd: number, queueOffset: number): void {
    const { bytes } = this
    let at = MESSAGE_PREFIX_BYTES
    for (let index = 0; index < STATUS.length; index++) bytes[at++] = STATUS[index] as number
    bytes[at++] = ENTRY
    const lengthAt = at++
    for (let index = 0; index < STATUS.length; index++) bytes[at++] = STATUS[index] as number
    bytes[at++] = ID
    bytes[at++] = idEnd - idStart
    for (let index = idStart; index < idEnd; index++) bytes[at++] = frames[index] as number
    bytes[at++] = OFFSET
    let rest = queueOffset
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest % 128) | 128
    bytes[at++] = rest
    bytes[lengthAt] = at - lengthAt - 1
    bytes.writeUInt32BE(at - MESSAGE_PREFIX_BYTES, 1)
    this.end = at
  }
}

/** The same for any response, including that of a failed send. */
export function sendResponse(messageId: string, status: Status, queueOffset: number): Buffer {
  const offset = status === OK ? queueOffset : undefined
  return framed('SendMessageResponse', { status, entries: [{ status, messageId, offset }] })
}
