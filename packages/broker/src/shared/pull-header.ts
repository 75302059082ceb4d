/**
 * Reads the JSON header of a pull directly from its bytes. The thread that owns the socket scans
 * it, and the broker thread only looks up its few texts; those that were seen before cost no
 * string. Invariant: either the result agrees with `decodeCommand` and `readPullRequest`, or there
 * is none and the broker thread uses those.
 */

import { FAILED, FRAME_HEADER_AT, LANGUAGES, PULL_CODES, skipText } from '@ringledger/protocol'

export const INT_MAX = 2_147_483_647

export interface PullRequest {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  readonly maxMessages: number
  readonly maxBytes: number
  readonly sysFlag: number
  readonly commitOffset: number
  readonly suspendTimeoutMs: number
  readonly subVersion: number
  readonly subscriptionText: string | undefined
  readonly expressionType: string | undefined
}

export interface ScannedPull {
  readonly code: number
  readonly opaque: number
  readonly language: string
  readonly pull: PullRequest
}

/** The names that matter, in this order: numbers, texts, and the header's own members. */
const NAMES = [
  ...['queueId', 'maxMsgNums', 'sysFlag', 'maxMsgBytes'],
  ...['queueOffset', 'commitOffset', 'suspendTimeoutMillis', 'subVersion'],
  ...['consumerGroup', 'topic', 'subscription', 'expressionType'],
  ...['code', 'flag', 'opaque', 'version', 'language', 'extFields'],
]
const [QUEUE_ID, MAX_MESSAGES, SYS_FLAG, MAX_BYTES] = [0, 1, 2, 3]
const [QUEUE_OFFSET, COMMIT_OFFSET, SUSPEND_MS, SUB_VERSION] = [4, 5, 6, 7]
const [GROUP, TOPIC, SUBSCRIPTION, EXPRESSION_TYPE] = [8, 9, 10, 11]
const [CODE, FLAG, OPAQUE, VERSION, LANGUAGE, EXT] = [12, 13, 14, 15, 16, 17]
const TEXT_NAMES = [GROUP, TOPIC, SUBSCRIPTION, EXPRESSION_TYPE, LANGUAGE]
const OPTIONAL = (1 << MAX_BYTES) | (1 << SUBSCRIPTION) | (1 << EXPRESSION_TYPE) | (1 << VERSION)
const ALL: number = (1 << NAMES.length) - 1

const [QUOTE, COMMA, MINUS, ZERO, COLON, BACKSLASH] = [0x22, 0x2c, 0x2d, 0x30, 0x3a, 0x5c]
const [OPEN, CLOSE] = [0x7b, 0x7d]
const HEAD = Buffer.from('{"code":')
/** Longer numbers are not exact in a float64. Go's `subVersion` is in nanoseconds. */
const MAX_EXACT_DIGITS = 15
const MAX_LONG_DIGITS = 19
const MAX_TEXT_BYTES = 512
const MAX_FRAME_BYTES = 4_096

/** Recent strings by their hash, each with its place in `NAMES` or -1. */
const SLOTS = 8_192
const known: string[] = new Array(SLOTS).fill('')
const knownNames = new Int8Array(SLOTS).fill(-1)
/** Of the string that was scanned last. */
let slot = 0
/** Clients keep their order of names, so the one that followed last time is compared first. */
const successors = new Int8Array(NAMES.length).fill(-1)
/** Each name with its quotes and colon, as whole words and as the word with which it ends. */
const WORDS: readonly Int32Array[] = NAMES.map((name) => {
  const text = Buffer.from(`"${name}":`)
  const wordAt = (_: unknown, at: number): number =>
    text.readInt32LE(Math.min(4 * at, text.length - 4))
  return Int32Array.from({ length: Math.ceil(text.length / 4) }, wordAt)
})
const NAME_BYTES: Uint8Array = Uint8Array.from(NAMES, (name) => name.length + 3)
let lastName = 0
let view: DataView = new DataView(new ArrayBuffer(0))
let viewed: Buffer | undefined

/** A text's number is its distance from the end of the frame. */
const numbers = new Float64Array(NAMES.length)
const texts: (string | undefined)[] = new Array(NAMES.length).fill('')
/** A bit for each of `NAMES`. */
let found = 0

/** A float64 for each of `NAMES`. The place of `extFields` has `found`. */
export const PULL_SCAN_BYTES: number = 8 * NAMES.length

/**
 * For the thread that owns the socket. The frame is `bytes[start..end)`, from its length field on.
 * If this returns true, `writePullScan` may follow.
 */
export function scanPull(bytes: Buffer, start: number, end: number): boolean {
  const headerAt = start + FRAME_HEADER_AT
  if (end - headerAt <= HEAD.length || end - start > MAX_FRAME_BYTES) return false
  if (bytes.readInt32BE(start + 4) !== end - headerAt) return false
  for (let at = 0; at < HEAD.length; at++) if (bytes[headerAt + at] !== HEAD[at]) return false
  if (scanNumber(bytes, headerAt + HEAD.length, end, CODE) === FAILED || !isPull()) return false
  if (bytes !== viewed) view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  viewed = bytes
  found = 0
  if (scanObject(bytes, headerAt, end, false) !== end || (found | OPTIONAL) !== ALL) return false
  numbers[EXT] = found
  return isPull() && numbers[FLAG] === 0
}

export function writePullScan(target: DataView, at: number): void {
  for (let name = 0; name < NAMES.length; name++) {
    target.setFloat64(at + 8 * name, numbers[name] as number, true)
  }
}

/** For the broker thread. The scan is at `at` of `scan`, and its frame ends at `end` of `bytes`. */
export function readPullScan(
  scan: DataView,
  at: number,
  bytes: Buffer,
  end: number,
): ScannedPull | undefined {
  for (let name = 0; name < NAMES.length; name++)
    numbers[name] = scan.getFloat64(at + 8 * name, true)
  const present = numbers[EXT]! | 0
  for (const name of TEXT_NAMES) {
    const isPresent = (present & (1 << name)) !== 0
    if (isPresent && scanText(bytes, end - (numbers[name]! | 0), end) === FAILED) return undefined
    texts[name] = isPresent ? known[slot] : undefined
  }
  const language = texts[LANGUAGE] as (typeof LANGUAGES)[number]
  if (!LANGUAGES.includes(language)) return undefined
  const pull = {
    group: texts[GROUP] as string,
    topic: texts[TOPIC] as string,
    queueId: numbers[QUEUE_ID]! | 0,
    queueOffset: numbers[QUEUE_OFFSET] as number,
    maxMessages: numbers[MAX_MESSAGES]! | 0,
    maxBytes: present & (1 << MAX_BYTES) ? numbers[MAX_BYTES]! | 0 : INT_MAX,
    sysFlag: numbers[SYS_FLAG]! | 0,
    commitOffset: numbers[COMMIT_OFFSET] as number,
    suspendTimeoutMs: numbers[SUSPEND_MS] as number,
    subVersion: numbers[SUB_VERSION] as number,
    subscriptionText: texts[SUBSCRIPTION],
    expressionType: texts[EXPRESSION_TYPE],
  }
  return { code: numbers[CODE]! | 0, opaque: numbers[OPAQUE]! | 0, language, pull }
}

function isPull(): boolean {
  return PULL_CODES.has(numbers[CODE] as number)
}

/** Like the other functions, it returns the position after what it has scanned, or FAILED. */
function scanObject(bytes: Buffer, start: number, end: number, isExt: boolean): number {
  if (bytes[start] !== OPEN) return FAILED
  for (let at = start + 1; at < end; at++) {
    let name = successors[lastName] as number
    if (name >= 0 && isNameAt(at, end, name)) at += NAME_BYTES[name] as number
    else {
      at = scanText(bytes, at, end)
      if (at === FAILED || at + 1 >= end || bytes[at++] !== COLON) return FAILED
      name = knownNames[slot] as number
    }
    if (name >= 0) {
      successors[lastName] = name
      lastName = name
    }
    const isOwn = isExt ? name >= 0 && name < CODE : name >= CODE
    if (isOwn && found & (1 << name)) return FAILED
    if (isOwn) found |= 1 << name
    at = isOwn ? scanValue(bytes, at, end, name) : skipText(bytes, at, end)
    if (at === FAILED || at >= end) return FAILED
    if (bytes[at] === CLOSE) return at + 1
    if (bytes[at] !== COMMA) return FAILED
  }
  return FAILED
}

function isNameAt(start: number, end: number, name: number): boolean {
  const words = WORDS[name] as Int32Array
  const lastAt = start + (NAME_BYTES[name] as number) - 4
  if (lastAt + 4 >= end) return false
  for (let word = 0; word < words.length; word++) {
    if (view.getInt32(Math.min(start + 4 * word, lastAt), true) !== words[word]) return false
  }
  return true
}

function scanValue(bytes: Buffer, start: number, end: number, name: number): number {
  if (name === EXT) return scanObject(bytes, start, end, true)
  if (name >= CODE && name < LANGUAGE) return scanNumber(bytes, start, end, name)
  if (name < GROUP) {
    const at = bytes[start] === QUOTE ? scanNumber(bytes, start + 1, end, name) : FAILED
    return at !== FAILED && bytes[at] === QUOTE ? at + 1 : FAILED
  }
  numbers[name] = end - start
  return skipText(bytes, start, end)
}

/** An integer without leading zeros, within the range of its field. */
function scanNumber(bytes: Buffer, start: number, end: number, name: number): number {
  const first = bytes[start] === MINUS ? start + 1 : start
  let at = first
  let value = 0
  for (; at < end; at++) {
    const digit = (bytes[at] as number) - ZERO
    if (digit < 0 || digit > 9) break
    value = value * 10 + digit
  }
  const digits = at - first
  if (digits === 0 || (bytes[first] === ZERO && at > start + 1)) return FAILED
  const isLong = name >= QUEUE_OFFSET && name < GROUP
  if (isLong ? digits > MAX_LONG_DIGITS : value > INT_MAX) return FAILED
  if (digits === MAX_EXACT_DIGITS + 1) return FAILED
  if (digits > MAX_EXACT_DIGITS) value = Number.MAX_SAFE_INTEGER
  numbers[name] = first === start ? value : -value
  return at
}

/** A string of plain ASCII, which is `known[slot]` afterwards. */
function scanText(bytes: Buffer, start: number, end: number): number {
  if (bytes[start] !== QUOTE) return FAILED
  const first = start + 1
  const limit = Math.min(end, first + MAX_TEXT_BYTES)
  let hash = 0
  let at = first
  for (; at < limit; at++) {
    const byte = bytes[at] as number
    if (byte === QUOTE) break
    if (byte < 0x20 || byte === BACKSLASH || byte > 0x7f) return FAILED
    hash = (Math.imul(hash, 31) + byte) | 0
  }
  if (at === limit) return FAILED
  slot = (hash ^ (hash >>> 13)) & (SLOTS - 1)
  const text = known[slot] as string
  let same = text.length === at - first ? 0 : FAILED
  while (same >= 0 && same < text.length && text.charCodeAt(same) === bytes[first + same]) same++
  if (same !== text.length) {
    known[slot] = bytes.toString('latin1', first, at)
    knownNames[slot] = NAMES.indexOf(known[slot] as string)
  }
  return at + 1
}
