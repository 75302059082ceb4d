/**
 * Parses the subset of JSON that clients use in headers. Each function returns the address after
 * the parsed value, or 0 for anything unusual, which the broker thread then parses. A number may be
 * read past the header's end, so the caller checks where the header ended.
 */

/** What {@link readInteger} and its like found. */
export let integer: i32 = 0
export let long: i64 = 0
export let truth: bool = false

const QUOTE: u32 = 0x22
const BACKSLASH: u8 = 0x5c
const MINUS: u32 = 0x2d
const ZERO: u32 = 0x30
const MAX_INTEGER_DIGITS: usize = 10
const MAX_LONG_DIGITS: usize = 15

/** Bit n is set where byte n needs a look in a JSON string: a quote, a backslash or a control. */
export function specialBytes(bytes: v128): i32 {
  const quotes = i8x16.eq(bytes, i8x16.splat(<i8>QUOTE))
  const backslashes = i8x16.eq(bytes, i8x16.splat(<i8>BACKSLASH))
  const controls = i8x16.lt_u(bytes, i8x16.splat(0x20))
  return i8x16.bitmask(v128.or(v128.or(quotes, backslashes), controls))
}

/** The closing quote of a string of plain ASCII whose first character is at `start`; 0: another. */
export function endOfPlainString(start: usize, end: usize): usize {
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at)
    // Bytes above 0x7f are negative.
    const found = specialBytes(bytes) | i8x16.bitmask(bytes)
    if (found === 0) continue
    const place = at + ctz(found)
    return place < end && load<u8>(place) === QUOTE ? place : 0
  }
  return 0
}

/** A decimal int32 without a sign `+` or needless zeros. */
export function readInteger(start: usize): usize {
  const isNegative = load<u8>(start) === MINUS
  const first = isNegative ? start + 1 : start
  let at = first
  let value: i64 = 0
  for (;;) {
    const digit = <u32>load<u8>(at) - ZERO
    if (digit > 9) break
    value = value * 10 + digit
    if (++at - first > MAX_INTEGER_DIGITS) return 0
  }
  if (at === first) return 0
  if (load<u8>(first) === ZERO && (at - first > 1 || isNegative)) return 0
  if (isNegative) value = -value
  if (value !== <i64>(<i32>value)) return 0
  integer = <i32>value
  return at
}

/** The same, in quotes or not. */
export function readQuotedInteger(start: usize): usize {
  if (load<u8>(start) !== QUOTE) return readInteger(start)
  const digit = <u32>load<u8>(start, 1) - ZERO
  if (digit <= 9 && load<u8>(start, 2) === QUOTE) {
    integer = digit
    return start + 3
  }
  const end = readInteger(start + 1)
  return end !== 0 && load<u8>(end) === QUOTE ? end + 1 : 0
}

/** A time: up to 15 digits, in quotes or not. */
export function readQuotedLong(start: usize): usize {
  const quotes: usize = load<u8>(start) === QUOTE ? 1 : 0
  const first = start + quotes
  let at = first
  let value: i64 = 0
  for (;;) {
    const digit = <u32>load<u8>(at) - ZERO
    if (digit > 9) break
    value = value * 10 + digit
    if (++at - first > MAX_LONG_DIGITS) return 0
  }
  if (at === first || (load<u8>(first) === ZERO && at - first > 1)) return 0
  if (quotes !== 0 && load<u8>(at) !== QUOTE) return 0
  long = value
  return at + quotes
}

/** `true` or `false`, in quotes or not. */
export function readQuotedBoolean(start: usize): usize {
  const quotes: usize = load<u8>(start) === QUOTE ? 1 : 0
  let at = start + quotes
  const word = load<u32>(at)
  if (word === 0x65757274) {
    truth = true
    at += 4
  } else if (word === 0x736c6166 && load<u8>(at, 4) === 0x65) {
    truth = false
    at += 5
  } else {
    return 0
  }
  return quotes === 0 || load<u8>(at) === QUOTE ? at + quotes : 0
}

/** How many bytes {@link readEscape} wrote. */
export let unescapedBytes: u32 = 0

/**
 * Writes the character that the escape at `start` stands for to `target`, in UTF-8. Characters of
 * two escapes are unusual.
 */
export function readEscape(start: usize, target: usize): usize {
  if (load<u8>(start) !== BACKSLASH) return 0
  const letter = load<u8>(start, 1)
  const isCode = letter === 0x75
  const character = isCode ? codeOf(start + 2) : shortEscape(letter)
  if (character < 0 || (character & 0xf800) === 0xd800) return 0
  if (character < 0x80) {
    store<u8>(target, character)
    unescapedBytes = 1
  } else if (character < 0x800) {
    store<u8>(target, 0xc0 | (character >>> 6))
    store<u8>(target, 0x80 | (character & 0x3f), 1)
    unescapedBytes = 2
  } else {
    store<u8>(target, 0xe0 | (character >>> 12))
    store<u8>(target, 0x80 | ((character >>> 6) & 0x3f), 1)
    store<u8>(target, 0x80 | (character & 0x3f), 2)
    unescapedBytes = 3
  }
  return start + (isCode ? 6 : 2)
}

function shortEscape(letter: u8): i32 {
  switch (letter) {
    case 0x22: // "
    case 0x5c: // \
    case 0x2f: // /
      return letter
    case 0x62: // b
      return 0x08
    case 0x66: // f
      return 0x0c
    case 0x6e: // n
      return 0x0a
    case 0x72: // r
      return 0x0d
    case 0x74: // t
      return 0x09
  }
  return -1
}

/** Four hexadecimal digits; negative for anything else. */
function codeOf(start: usize): i32 {
  let code: i32 = 0
  for (let at = start; at < start + 4; at++) {
    const letter = <u32>load<u8>(at)
    let digit = letter - ZERO
    if (digit > 9) digit = (letter | 0x20) - 0x61 + 10
    if (digit > 15 || (letter > 0x39 && digit < 10)) return -1
    code = (code << 4) | <i32>digit
  }
  return code
}
