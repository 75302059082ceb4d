/**
 * Writes numbers as ASCII digits without making strings, for responses that are written byte by
 * byte.
 */

const ZERO = 48
const HEX_DIGITS = Buffer.from('0123456789ABCDEF')

/** Writes a safe integer in decimal at `offset`; returns the number of bytes written. */
export function writeDecimal(target: Uint8Array, offset: number, value: number): number {
  let at = offset
  let rest = value
  if (rest < 0) {
    target[at++] = 45
    rest = -rest
  }
  const end = at + decimalDigits(rest)
  let digit = end - 1
  while (rest > 0x7fffffff) {
    const tenth = Math.floor(rest / 10)
    target[digit--] = ZERO + (rest - tenth * 10)
    rest = tenth
  }
  let small = rest | 0
  while (digit >= at) {
    const tenth = (small / 10) | 0
    target[digit--] = ZERO + (small - tenth * 10)
    small = tenth
  }
  return end - offset
}

export function decimalDigits(value: number): number {
  let digits = 1
  for (let limit = 10; value >= limit; limit *= 10) digits++
  return digits
}

/** Writes `bytes[start..end)` as upper-case hex; returns the number of bytes written. */
export function writeHex(
  target: Uint8Array,
  offset: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  let at = offset
  for (let from = start; from < end; from++) {
    const byte = bytes[from] as number
    target[at++] = HEX_DIGITS[byte >>> 4] as number
    target[at++] = HEX_DIGITS[byte & 15] as number
  }
  return at - offset
}
