/** The entries of an AckMessage, their receipt handles and their results, for both threads. */
import {
  commonStatus,
  Fields,
  GrpcCode,
  GrpcError,
  MessageWriter,
  OK,
  proto,
  readName,
  type Status,
  writeStatus,
} from '@ringledger/grpc'
import { nameIn } from './fields.ts'

const REQUEST = proto.numbers('AckMessageRequest')
const ENTRY = proto.numbers('AckMessageEntry')
const RESPONSE = proto.numbers('AckMessageResponse')
const RESULT = proto.numbers('AckMessageResultEntry')
const MAX_ENTRIES = 1_024
const SPACE = 0x20
const ZERO = 0x30
const MAX_DIGITS = 15
const MAX_ID_DIGITS = 9

/** Reused: each request is parsed, and each response is copied out, before the next one. */
const requestFields = new Fields(Buffer.alloc(0), 0, 0)
const entryFields = new Fields(Buffer.alloc(0), 0, 0)
const writer = new MessageWriter()

/** The response echoes id and handle, so the entry keeps their byte ranges. */
export interface AckEntry {
  liteTopic: string
  idStart: number
  idEnd: number
  handleStart: number
  handleEnd: number
  /** Undefined: the result of writing the acknowledgement record. */
  status: Status | undefined
}

export interface AckFields {
  readonly group: string
  readonly topic: string
  readonly entries: readonly AckEntry[]
}

/** @throws GrpcError, LedgerError BAD_REQUEST */
export function readAck(bytes: Buffer): AckFields {
  const fields = requestFields.reuse(bytes, 0, bytes.length)
  let group = ''
  let topic = ''
  let entries: AckEntry[] = []
  while (fields.next()) {
    if (fields.number === REQUEST.group) group = nameIn(fields)
    else if (fields.number === REQUEST.topic) topic = nameIn(fields)
    else if (fields.number === REQUEST.entries) entries = withElement(entries, readEntry(fields))
    if (entries.length > MAX_ENTRIES) {
      const text = `a call can acknowledge at most ${MAX_ENTRIES} messages`
      throw new GrpcError(GrpcCode.BAD_REQUEST, text)
    }
  }
  return { group, topic, entries }
}

/** Most lists here have one element, and the first `push` would allocate space for 17. */
export function withElement<Element>(list: Element[], element: Element): Element[] {
  if (list.length === 0) return [element]
  list.push(element)
  return list
}

function readEntry({ bytes, start: from, end: to }: Fields): AckEntry {
  const fields = entryFields.reuse(bytes, from, to)
  const entry: AckEntry = {
    liteTopic: '',
    idStart: 0,
    idEnd: 0,
    handleStart: 0,
    handleEnd: 0,
    status: undefined,
  }
  while (fields.next()) {
    const { number, start, end } = fields
    if (number === ENTRY.messageId) {
      entry.idStart = start
      entry.idEnd = end
    } else if (number === ENTRY.receiptHandle) {
      entry.handleStart = start
      entry.handleEnd = end
    } else if (number === ENTRY.liteTopic) entry.liteTopic = fields.text()
  }
  return entry
}

/** `bytes`: the request. The result is valid until the next call. */
export function ackResponse(bytes: Buffer, entries: readonly AckEntry[], written: Status): Buffer {
  let isAllOk = entries.length > 0
  writer.begin()
  for (let place = entries.length - 1; place >= 0; place--) {
    const { idStart, idEnd, handleStart, handleEnd, status = written } = entries[place] as AckEntry
    isAllOk &&= status === OK
    const from = writer.sizeBytes
    writeStatus(writer, status, RESULT.status)
    writer.range(RESULT.receiptHandle, bytes, handleStart, handleEnd)
    writer.range(RESULT.messageId, bytes, idStart, idEnd).wrap(RESPONSE.entries, from)
  }
  const common = isAllOk ? OK : commonStatus(entries.map(({ status }) => status ?? written))
  return writeStatus(writer, common).prefix(0).finish()
}

/** The fields of the receipt handle that was read last. */
export class HandleFields {
  startOffset = 0
  popTimeMs = 0
  invisibleMs = 0
  reviveQueueId = 0
  /** See `topicMark`. */
  mark = ''
  brokerName = ''
  queueId = 0
  offset = 0
  physicalOffset = 0
  /** The start of the next field. */
  #at = 0
  #isValid = true

  /** False when `bytes[start..end)` is no handle. */
  read(bytes: Buffer, start: number, end: number): boolean {
    this.#at = start
    this.#isValid = true
    this.startOffset = this.#number(bytes, end, MAX_DIGITS)
    this.popTimeMs = this.#number(bytes, end, MAX_DIGITS)
    this.invisibleMs = this.#number(bytes, end, MAX_DIGITS)
    this.reviveQueueId = this.#number(bytes, end, MAX_ID_DIGITS) | 0
    this.mark = '012'.charAt(this.#number(bytes, end, 1) | 0)
    this.brokerName = this.#name(bytes, end)
    this.queueId = this.#number(bytes, end, MAX_ID_DIGITS) | 0
    this.offset = this.#number(bytes, end, MAX_DIGITS)
    this.physicalOffset = this.#number(bytes, end, MAX_DIGITS)
    return this.#isValid && this.mark !== '' && this.#at === end + 1
  }

  #number(bytes: Buffer, end: number, maxDigits: number): number {
    const start = this.#at
    let at = start
    let value = 0
    for (; at < end && bytes[at] !== SPACE; at++) {
      const digit = (bytes[at] as number) - ZERO
      if (digit < 0 || digit > 9) this.#isValid = false
      value = value * 10 + digit
    }
    if (at === start || at - start > maxDigits) this.#isValid = false
    this.#at = at + 1
    return value
  }

  #name(bytes: Buffer, end: number): string {
    const start = this.#at
    let at = start
    while (at < end && bytes[at] !== SPACE) at += 1
    if (at === start) this.#isValid = false
    this.#at = at + 1
    return readName(bytes, start, at)
  }
}
