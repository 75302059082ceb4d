/**
 * Verifies the signature of a request without a body directly in its JSON header. Invariant: a
 * frame passes only if `decodeCommand` would find this access key and `isSignedWith` would accept
 * it. Anything unusual fails, which leaves the decision to the access gate.
 */

import {
  ACCESS_KEY_FIELD,
  FAILED,
  FRAME_HEADER_AT,
  isText,
  SIGNATURE_FIELD,
  skipText,
} from '@ringledger/protocol'
import { PADDING_BYTES, type SigningKey } from './signing-key.ts'

const MAX_FIELDS = 32
/** Above this, `node:crypto` is faster. */
const MAX_TEXT_BYTES = 1_024
/** Base64 of a digest; the last letter is `=`. */
const SIGNATURE_BYTES = 28
const [QUOTE, COMMA, COLON, EQUALS] = [0x22, 0x2c, 0x3a, 0x3d]
const [UNDERSCORE, OPEN, CLOSE] = [0x5f, 0x7b, 0x7d]
const LETTERS = Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/')
/** The six bits of each letter of base64; -1 for other bytes. */
const BITS = Int8Array.from({ length: 256 }, (_, byte) => LETTERS.indexOf(byte))

/** Of each field. Its name ends 3 bytes before its value starts. */
const nameStarts = new Int32Array(MAX_FIELDS)
const valueStarts = new Int32Array(MAX_FIELDS)
const valueEnds = new Int32Array(MAX_FIELDS)
/** The fields in the order of their names. */
const order = new Int32Array(MAX_FIELDS)
const textBytes = new Uint8Array(MAX_TEXT_BYTES + PADDING_BYTES)
const text = new DataView(textBytes.buffer)

/**
 * The frame is `bytes[start..end)`. A scanner has accepted it, so it is a JSON header without white
 * space or escapes, whose only object is `extFields`.
 */
export function isHeaderSigned(
  bytes: Buffer,
  start: number,
  end: number,
  username: string,
  key: SigningKey,
): boolean {
  const count = scanFields(bytes, fieldsStart(bytes, start + FRAME_HEADER_AT + 1, end), end)
  let signatureAt = FAILED
  let isUser = false
  let sizeBytes = 0
  for (let place = 0; place < count; place++) {
    const field = order[place]!
    const name = nameStarts[field]!
    const from = valueStarts[field]!
    const to = valueEnds[field]!
    if (isText(bytes, name, from - 3, SIGNATURE_FIELD)) {
      if (to - from === SIGNATURE_BYTES) signatureAt = from
      continue
    }
    if (isText(bytes, name, from - 3, ACCESS_KEY_FIELD)) isUser = isText(bytes, from, to, username)
    if (sizeBytes + to - from > MAX_TEXT_BYTES) return false
    for (let at = from; at < to; at++) textBytes[sizeBytes++] = bytes[at]!
  }
  return (
    isUser && signatureAt !== FAILED && isDigest(bytes, signatureAt, key.digest(text, sizeBytes))
  )
}

/** After the opening brace of the first object. */
function fieldsStart(bytes: Buffer, start: number, end: number): number {
  let isInText = false
  for (let at = start; at < end; at++) {
    if (bytes[at] === QUOTE) isInText = !isInText
    else if (bytes[at] === OPEN && !isInText) return at + 1
  }
  return end
}

/** Returns the number of fields, or FAILED. */
function scanFields(bytes: Buffer, start: number, end: number): number {
  let at = start
  for (let field = 0; field < MAX_FIELDS; field++) {
    // The general path does not sign some of the names that begin so.
    if (bytes[at + 1] === UNDERSCORE) return FAILED
    nameStarts[field] = at + 1
    at = skipText(bytes, at, end)
    if (at === FAILED || bytes[at] !== COLON) return FAILED
    valueStarts[field] = at + 2
    at = skipText(bytes, at + 1, end)
    if (at === FAILED || !insert(bytes, field)) return FAILED
    valueEnds[field] = at - 1
    if (bytes[at] === CLOSE) return field + 1
    if (bytes[at++] !== COMMA) return FAILED
  }
  return FAILED
}

/** Adds the field to `order`. False: an earlier one has its name. */
function insert(bytes: Buffer, field: number): boolean {
  let place = field
  for (; place > 0; place--) {
    const before = order[place - 1]!
    const difference = compareNames(bytes, nameStarts[before]!, nameStarts[field]!)
    if (difference === 0) return false
    if (difference < 0) break
    order[place] = before
  }
  order[place] = field
  return true
}

/** Each ends with a quote. */
function compareNames(bytes: Buffer, left: number, right: number): number {
  for (let at = 0; ; at++) {
    const one = bytes[left + at]!
    const other = bytes[right + at]!
    if (one === QUOTE) return other === QUOTE ? 0 : -1
    if (one !== other) return other === QUOTE ? 1 : one - other
  }
}

/** Compares all letters, so that the time says nothing about which are right. */
function isDigest(bytes: Buffer, start: number, digest: Int32Array): boolean {
  for (let word = 0; word < digest.length; word++) text.setInt32(4 * word, digest[word]!)
  text.setInt32(4 * digest.length, 0)
  let difference = bytes[start + SIGNATURE_BYTES - 1]! ^ EQUALS
  for (let letter = 0; letter < SIGNATURE_BYTES - 1; letter++) {
    const bit = 6 * letter
    const wanted = (text.getUint16(bit >> 3) >> (10 - (bit & 7))) & 63
    difference |= wanted ^ BITS[bytes[start + letter]!]!
  }
  return difference === 0
}
