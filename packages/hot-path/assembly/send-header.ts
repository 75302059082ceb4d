/**
 * Parses the header of a send (codes 310, 320 and 10) as the Java, Go, C++ and Node.js clients
 * write it, in JSON or RocketMQ's binary format. The result equals that of the broker thread's
 * `readSendRequest` in every field, or the frame is deferred to the broker thread.
 */
import { SEND_FIELD_NAME_BYTES, SEND_FIELD_NAMES } from '../src/layout'
import { areEqual, readInt32 } from './bytes'
import {
  endOfPlainString,
  integer,
  long,
  readInteger,
  readQuotedBoolean,
  readQuotedInteger,
  readQuotedLong,
  truth,
} from './json'
import {
  copyProperties,
  propertiesAt,
  propertiesBytes,
  readProperties,
  resetProperties,
  restoreProperties,
  saveProperties,
} from './properties'
import { noteField, resetFields } from './signed-fields'

export let opaque: i32 = 0
/** Of the remoting header; bit 1 set: no response is wanted. */
export let flag: i32 = 0
export let topicStart: usize = 0
export let topicEnd: usize = 0
export let queueId: i32 = 0
export let sysFlag: i32 = 0
export let bornTimestampMs: i64 = 0
/** The user's flag of the message. */
export let messageFlag: i32 = 0
export let reconsumeTimes: i32 = 0
/** Of a gRPC send with a key, in the field of the retry limit: the call that it must follow, or 0. */
export let previousCall: i32 = 0
export let isBatch: bool = false

const QUOTE: u32 = 0x22
const COLON: u32 = 0x3a
const COMMA: u32 = 0x2c
const OPEN: u32 = 0x7b
const CLOSE: u32 = 0x7d
const LINE_END: u32 = 0x0a

/** The first byte of a header's length is its form. */
const JSON_FORM: u8 = 0
const BINARY_FORM: u8 = 1
/** Without remark and fields. */
const FIXED_BINARY_BYTES: u32 = 21

const SEND_MESSAGE = 10
const SEND_MESSAGE_V2 = 310
const SEND_BATCH_MESSAGE = 320

/** Fields have one letter in code 310, and a name in code 10. Bit n stands for letter a + n. */
const REQUIRED_FIELDS: u32 = 0xff
const LONG_FORM: u32 = 1 << 16
const SHORT_FORM: u32 = 1 << 17
const CODE_SEEN: u32 = 1 << 18
const OPAQUE_SEEN: u32 = 1 << 19
const FLAG_SEEN: u32 = 1 << 20
const VERSION_SEEN: u32 = 1 << 21
const FIELDS_SEEN: u32 = 1 << 22
const LETTER_A: u32 = 0x61
/** Indexes of the fields `b`, `i` and `m`. */
const TOPIC_FIELD: u32 = 1
const PROPERTIES_FIELD: u32 = 8
const LAST_FIELD: u32 = 12
/** Bits of the fields that are numbers, or true or false. */
const IS_NUMBER: u32 = 0b1111011111000
/** Index of a field that nobody asks for. */
const UNKNOWN_FIELD: u32 = 31

const MAX_FRAME_BYTES: u32 = 16777216

let code: i32 = 0
let seen: u32 = 0
/** Whether the fields are noted for their signature. */
let isNoting: bool = false

/** After the frame at `at`; 0 while it is not complete. */
export function endOfFrame(at: usize, end: usize): usize {
  if (end - at < 8) return 0
  const sizeBytes = readInt32(at)
  const isWhole = sizeBytes >= 4 && sizeBytes <= MAX_FRAME_BYTES && sizeBytes <= <u32>(end - at) - 4
  return isWhole ? at + 4 + sizeBytes : 0
}

/** Where the frame's body begins; 0 when its header cannot be so long. */
export function bodyOf(frame: usize, frameEnd: usize): usize {
  const headerBytes = readInt32(frame + 4) & 0xffffff
  return headerBytes > <u32>(frameEnd - frame) - 8 ? 0 : frame + 8 + headerBytes
}

/** For the headers that are read next. */
export function noteFields(isWanted: bool): void {
  isNoting = isWanted
}

/** The header of the frame, which ends at `end`. False: the broker thread must read it. */
export function readSendHeader(frame: usize, end: usize): bool {
  seen = 0
  opaque = 0
  flag = 0
  reconsumeTimes = 0
  previousCall = 0
  isBatch = false
  resetProperties()
  if (isNoting) resetFields()
  const form = load<u8>(frame, 4)
  const isRead = form === JSON_FORM ? readJson(frame + 8, end) : readBinary(frame + 8, end)
  return isRead && form <= BINARY_FORM && isComplete()
}

function readJson(start: usize, end: usize): bool {
  if (load<u8>(start) !== OPEN) return false
  let at = start + 1
  while (at < end) {
    if (load<u8>(at) !== QUOTE) return false
    const name = at + 1
    const nameEnd = endOfPlainString(name, end)
    if (nameEnd === 0 || load<u8>(nameEnd, 1) !== COLON) return false
    at = readMember(memberOf(name, nameEnd), nameEnd + 2, end)
    if (at === 0) return false
    const separator = load<u8>(at++)
    // The C++ client ends the line.
    if (separator === CLOSE) return at === end || (at + 1 === end && load<u8>(at) === LINE_END)
    if (separator !== COMMA) return false
  }
  return false
}

/**
 * Code, language, version, number of the request and flag; after their lengths the remark and the
 * fields, and of each field name and value.
 */
function readBinary(start: usize, end: usize): bool {
  const headerBytes = <u32>(end - start)
  if (headerBytes < FIXED_BINARY_BYTES) return false
  code = ((<i32>load<u8>(start)) << 8) | load<u8>(start, 1)
  opaque = readInt32(start + 5)
  flag = readInt32(start + 9)
  const remarkBytes = readInt32(start + 13)
  if (remarkBytes > headerBytes - FIXED_BINARY_BYTES) return false
  let at = start + FIXED_BINARY_BYTES + remarkBytes
  if (readInt32(at - 4) !== <u32>(end - at)) return false
  seen = CODE_SEEN | FIELDS_SEEN
  while (at !== end) {
    const nameBytes = ((<u32>load<u8>(at)) << 8) | load<u8>(at, 1)
    const name = at + 2
    const value = name + nameBytes + 4
    if (value > end) return false
    const valueBytes = readInt32(value - 4)
    if (valueBytes > <u32>(end - value)) return false
    at = value + valueBytes
    // Nothing stands for no value.
    if (valueBytes !== 0 && !readBinaryField(name, nameBytes, value, valueBytes)) return false
  }
  return true
}

function readBinaryField(name: usize, nameBytes: u32, value: usize, valueBytes: u32): bool {
  const field =
    nameBytes === 1 ? fieldOfLetter(load<u8>(name)) : fieldOfName(name, name + nameBytes)
  if (!noteSeen(field)) return false
  const end = value + valueBytes
  if (field === TOPIC_FIELD) {
    topicStart = value
    topicEnd = end
  } else if (field === PROPERTIES_FIELD) {
    if (!copyProperties(value, valueBytes)) return false
  } else if (IS_NUMBER & (1 << field)) {
    if (load<u8>(value) === QUOTE) return false
    // A number ends where no digit follows, and the byte after it may be one.
    const behind = load<u8>(end)
    store<u8>(end, 0)
    const isWhole = readField(field, value, end) === end
    store<u8>(end, behind)
    if (!isWhole) return false
  }
  if (isNoting) noteField(name, nameBytes, value, valueBytes)
  return true
}

/** Writes what was read to `to`, in 64 bytes. */
export function saveHeader(to: usize): void {
  store<i32>(to, opaque)
  store<i32>(to, flag, 4)
  store<u32>(to, <u32>topicStart, 8)
  store<u32>(to, <u32>topicEnd, 12)
  store<i32>(to, queueId, 16)
  store<i32>(to, sysFlag, 20)
  store<i64>(to, bornTimestampMs, 24)
  store<i32>(to, messageFlag, 32)
  store<i32>(to, reconsumeTimes, 36)
  store<u32>(to, <u32>isBatch, 40)
  store<i32>(to, previousCall, 44)
  saveProperties(to + 48)
}

/** As if the header that was kept there had just been read. */
export function restoreHeader(from: usize): void {
  opaque = load<i32>(from)
  flag = load<i32>(from, 4)
  topicStart = load<u32>(from, 8)
  topicEnd = load<u32>(from, 12)
  queueId = load<i32>(from, 16)
  sysFlag = load<i32>(from, 20)
  bornTimestampMs = load<i64>(from, 24)
  messageFlag = load<i32>(from, 32)
  reconsumeTimes = load<i32>(from, 36)
  isBatch = load<u32>(from, 40) !== 0
  previousCall = load<i32>(from, 44)
  restoreProperties(from + 48)
}

function isComplete(): bool {
  const needed = REQUIRED_FIELDS | CODE_SEEN | FIELDS_SEEN
  if ((seen & needed) !== needed) return false
  const form = seen & (LONG_FORM | SHORT_FORM)
  if (code === SEND_MESSAGE) return form === LONG_FORM
  if (code === SEND_BATCH_MESSAGE) isBatch = true
  return form === SHORT_FORM && (code === SEND_MESSAGE_V2 || code === SEND_BATCH_MESSAGE)
}

function memberOf(name: usize, nameEnd: usize): u32 {
  const word = load<u32>(name)
  switch (<u32>(nameEnd - name)) {
    case 4:
      return word === 0x65646f63 ? CODE_SEEN : word === 0x67616c66 ? FLAG_SEEN : 0
    case 6:
      return word === 0x7161706f && load<u16>(name, 4) === 0x6575 ? OPAQUE_SEEN : 0
    case 7:
      return word === 0x73726576 && load<u32>(name, 3) === 0x6e6f6973 ? VERSION_SEEN : 0
    case 9:
      return load<u64>(name) === 0x646c656946747865 && load<u8>(name, 8) === 0x73 ? FIELDS_SEEN : 0
  }
  return 0
}

function readMember(member: u32, start: usize, end: usize): usize {
  if (member === 0) return skipString(start, end)
  if (seen & member) return 0
  seen |= member
  if (member === FIELDS_SEEN) return load<u8>(start) === OPEN ? readFields(start + 1, end) : 0
  const next = readInteger(start)
  if (member === CODE_SEEN) code = integer
  else if (member === OPAQUE_SEEN) opaque = integer
  else if (member === FLAG_SEEN) flag = integer
  return next
}

/** The value of a member that nobody asks for; clients send strings only. */
function skipString(start: usize, end: usize): usize {
  if (load<u8>(start) !== QUOTE) return 0
  const next = endOfPlainString(start + 1, end)
  return next === 0 ? 0 : next + 1
}

/** The fields of the send; `start` is after their brace. */
function readFields(start: usize, end: usize): usize {
  let at = start
  while (at < end) {
    const opening = load<u32>(at)
    const name = at + 1
    let field: u32
    if ((opening & 0xff00ff) === 0x220022) {
      // A name of one letter.
      field = fieldOfLetter((opening >>> 8) & 0xff)
      at += 3
    } else {
      if ((opening & 0xff) !== QUOTE) return 0
      const nameEnd = endOfPlainString(name, end)
      if (nameEnd === 0) return 0
      field = fieldOfName(name, nameEnd)
      at = nameEnd + 1
    }
    const value = at + 1
    if (load<u8>(at) !== COLON) return 0
    if (!noteSeen(field)) return 0
    at = readField(field, value, end)
    if (at === 0) return 0
    if (isNoting) noteValue(field, name, value, at)
    const separator = load<u8>(at++)
    if (separator === CLOSE) return at
    if (separator !== COMMA) return 0
  }
  return 0
}

/** False: the field has come before. */
function noteSeen(field: u32): bool {
  if (field > LAST_FIELD) return true
  if (seen & (1 << field)) return false
  seen |= 1 << field
  return true
}

/** The value's text, as the client has signed it. */
function noteValue(field: u32, name: usize, value: usize, valueEnd: usize): void {
  const nameBytes = <u32>(value - 2 - name)
  if (field === PROPERTIES_FIELD) {
    noteField(name, nameBytes, propertiesAt, propertiesBytes)
    return
  }
  const quotes: usize = load<u8>(value) === QUOTE ? 1 : 0
  noteField(name, nameBytes, value + quotes, <u32>(valueEnd - value - 2 * quotes))
}

function readField(field: u32, start: usize, end: usize): usize {
  switch (field) {
    case 1: {
      const next = skipString(start, end)
      topicStart = start + 1
      topicEnd = next - 1
      return next
    }
    case 3:
      return readQuotedInteger(start)
    case 4: {
      const next = readQuotedInteger(start)
      queueId = integer
      return next
    }
    case 5: {
      const next = readQuotedInteger(start)
      sysFlag = integer
      return next
    }
    case 6: {
      const next = readQuotedLong(start)
      bornTimestampMs = long
      return next
    }
    case 7: {
      const next = readQuotedInteger(start)
      messageFlag = integer
      return next
    }
    case 8:
      return load<u8>(start) === QUOTE ? readProperties(start + 1, end) : 0
    case 9: {
      const next = readQuotedInteger(start)
      reconsumeTimes = integer
      return next
    }
    case 10:
      return readQuotedBoolean(start)
    case 11: {
      const next = readQuotedInteger(start)
      previousCall = integer
      return next
    }
    case 12: {
      const next = readQuotedBoolean(start)
      isBatch = truth
      return next
    }
  }
  return skipString(start, end)
}

function fieldOfLetter(letter: u32): u32 {
  const field = letter - LETTER_A
  if (field > LAST_FIELD) return UNKNOWN_FIELD
  seen |= SHORT_FORM
  return field
}

/** Code 10 has whole names; those that do not matter are unknown. */
function fieldOfName(name: usize, nameEnd: usize): u32 {
  const nameBytes = <u32>(nameEnd - name)
  for (let field: u32 = 0; field <= 12; field++) {
    const known = SEND_FIELD_NAMES + field * SEND_FIELD_NAME_BYTES
    if (load<u8>(known) !== nameBytes || !areEqual(known + 1, name, nameBytes)) continue
    seen |= LONG_FORM
    return field
  }
  return UNKNOWN_FIELD
}
