/**
 * Reads the JSON header of a POP acknowledgement (200051) directly from its bytes, without making
 * objects or strings: there is one for each message. It understands only the form in which Java
 * clients and RocketMQ's proxy write it. Invariant: either the result agrees with `decodeCommand`,
 * or `scanAckHeader` returns false and the caller uses `decodeCommand`.
 */
import { ByteRange } from '../bytes.ts'
import { RequestCode } from './codes.ts'
import { FAILED, skipText } from './json-bytes.ts'

/**
 * The result of `scanAckHeader`. Reuse one object per thread. Ranges are offsets into the input.
 */
export class AckHeader {
  opaque = 0
  queueId = 0
  /** Of the message. */
  offset = 0
  readonly topic: ByteRange = new ByteRange()
  readonly group: ByteRange = new ByteRange()
  /** The receipt: the first offset of the messages that were popped together, and so on. */
  startOffset = 0
  popTimeMs = 0
  reviveQueueId = 0
  /** The message is from a retry topic with a V2 name. */
  hasV2Mark = false
}

const COMMA = 0x2c
const PADDING = 0x20
const DIGIT_TWO = 0x32
const CLOSE = 0x7d
const MAX_INT_DIGITS = 9
const MAX_LONG_DIGITS = 15

const HEAD = Buffer.from(`{"code":${RequestCode.ACK_MESSAGE},"extFields":{`)
/** A request that wants a response. */
const FLAG = Buffer.from('},"flag":0,"language":')
const OPAQUE = Buffer.from(',"opaque":')
const VERSION = Buffer.from(',"serializeTypeCurrentRPC":"JSON","version":')
const QUEUE_ID = Buffer.from('queueId')
const OFFSET = Buffer.from('offset')
const TOPIC = Buffer.from('topic')
const GROUP = Buffer.from('consumerGroup')
const RECEIPT = Buffer.from('extraInfo')
/** The name of the broker, which nobody needs, and the fields of a signature. */
const IGNORED = ['bname', 'AccessKey', 'Signature', 'SecurityToken'].map((name) =>
  Buffer.from(name),
)
const ALL_FOUND = 0b11111

// Where the last string was, and the last number.
let valueStart = 0
let valueEnd = 0
/** An array, because assigning a number beyond int32 to a variable would allocate memory. */
const value = new Float64Array(1)

/** The position after `word`, which must begin at `at`. */
function skip(bytes: Buffer, at: number, end: number, word: Buffer): number {
  if (at + word.length > end) return FAILED
  for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word[i]) return FAILED
  return at + word.length
}

function isWord(bytes: Buffer, start: number, end: number, word: Buffer): boolean {
  return end - start === word.length && skip(bytes, start, end, word) === end
}

/** A string of plain ASCII. The position after its closing quote. */
function scanString(bytes: Buffer, at: number, end: number): number {
  const next = skipText(bytes, at, end)
  valueStart = at + 1
  valueEnd = next - 1
  return next
}

/** A number from 0 on, without leading zeros. The position after it. */
function scanNumber(bytes: Buffer, at: number, end: number, maxDigits: number): number {
  let next = at
  let number = 0
  for (; next < end; next++) {
    const digit = (bytes[next] as number) - 0x30
    if (digit < 0 || digit > 9) break
    number = number * 10 + digit
  }
  const digits = next - at
  if (digits === 0 || digits > maxDigits || (digits > 1 && bytes[at] === 0x30)) return FAILED
  value[0] = number
  return next
}

/** The string that was scanned last is a number. */
function isNumber(bytes: Buffer, maxDigits: number): boolean {
  return scanNumber(bytes, valueStart, valueEnd, maxDigits) === valueEnd
}

/**
 * `startOffset popTime invisibleTime reviveQueueId mark …`, in the string that was scanned last.
 */
function readReceipt(bytes: Buffer, out: AckHeader): boolean {
  let at = valueStart
  for (let field = 0; field < 4; field++) {
    at = scanNumber(bytes, at, valueEnd, MAX_LONG_DIGITS)
    if (at === FAILED || at >= valueEnd || bytes[at] !== PADDING) return false
    at += 1
    const number = value[0] as number
    if (field === 0) out.startOffset = number
    else if (field === 1) out.popTimeMs = number
    else if (field === 3) out.reviveQueueId = number
  }
  out.hasV2Mark = bytes[at] === DIGIT_TWO
  return true
}

/** Takes the string that was scanned last. Returns its bit of ALL_FOUND; FAILED for others. */
function readField(bytes: Buffer, start: number, end: number, out: AckHeader): number {
  if (isWord(bytes, start, end, QUEUE_ID)) {
    if (!isNumber(bytes, MAX_INT_DIGITS)) return FAILED
    out.queueId = value[0] as number
    return 1
  }
  if (isWord(bytes, start, end, OFFSET)) {
    if (!isNumber(bytes, MAX_LONG_DIGITS)) return FAILED
    out.offset = value[0] as number
    return 2
  }
  if (isWord(bytes, start, end, RECEIPT)) return readReceipt(bytes, out) ? 4 : FAILED
  if (isWord(bytes, start, end, TOPIC)) {
    out.topic.start = valueStart
    out.topic.end = valueEnd
    return 8
  }
  if (isWord(bytes, start, end, GROUP)) {
    out.group.start = valueStart
    out.group.end = valueEnd
    return 16
  }
  for (const name of IGNORED) if (isWord(bytes, start, end, name)) return 0
  return FAILED
}

/** Returns where the object of these fields ends, whose first field is at `start`. */
function scanFields(bytes: Buffer, start: number, end: number, out: AckHeader): number {
  let found = 0
  let at = start
  for (;;) {
    at = scanString(bytes, at, end)
    if (at === FAILED || bytes[at] !== 0x3a) return FAILED
    const nameStart = valueStart
    const nameEnd = valueEnd
    at = scanString(bytes, at + 1, end)
    if (at === FAILED) return FAILED
    const bit = readField(bytes, nameStart, nameEnd, out)
    if (bit === FAILED || (found & bit) !== 0) return FAILED
    found |= bit
    if (bytes[at] === CLOSE) return found === ALL_FOUND ? at : FAILED
    if (bytes[at] !== COMMA) return FAILED
    at += 1
  }
}

/**
 * Scans the JSON header `bytes[offset..offset + length)` into `out`. Returns false if it is no
 * acknowledgement or has an unusual form; then the content of `out` is undefined.
 */
export function scanAckHeader(
  bytes: Buffer,
  offset: number,
  length: number,
  out: AckHeader,
): boolean {
  const end = offset + length
  if (end > bytes.length) return false
  let at = skip(bytes, offset, end, HEAD)
  if (at !== FAILED) at = scanFields(bytes, at, end, out)
  if (at !== FAILED) at = skip(bytes, at, end, FLAG)
  if (at !== FAILED) at = scanString(bytes, at, end)
  if (at !== FAILED) at = skip(bytes, at, end, OPAQUE)
  if (at !== FAILED) at = scanNumber(bytes, at, end, MAX_INT_DIGITS)
  if (at === FAILED) return false
  out.opaque = value[0] as number
  at = skip(bytes, at, end, VERSION)
  if (at !== FAILED) at = scanNumber(bytes, at, end, MAX_INT_DIGITS)
  return at === end - 1 && bytes[at] === CLOSE
}
