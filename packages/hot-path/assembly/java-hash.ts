/**
 * Java's `String.hashCode`, `hash * 31 + character`, over ASCII bytes. Used for tag filters and the
 * key index.
 */

/** False once a text was met that is not ASCII: its hash is wrong then. */
export let isAscii: bool = true

/** 31 to the power of 16. */
const SIXTEEN_STEPS: i32 = 1353309697

export function beginHashes(): void {
  isAscii = true
}

/** Continues `hash` over [start, end). */
export function continueHash(hash: i32, start: usize, end: usize): i32 {
  let result = hash
  let at = start
  for (; at + 16 <= end; at += 16) {
    const bytes = v128.load(at)
    if (i8x16.bitmask(bytes) !== 0) isAscii = false
    result = result * SIXTEEN_STEPS + hashOfSixteen(bytes)
  }
  for (; at < end; at++) {
    const byte = <i32>load<u8>(at)
    if (byte >= 0x80) isAscii = false
    result = result * 31 + byte
  }
  return result
}

/** Pairs of bytes first, then each pair times its power of 31, modulo 2^32. */
function hashOfSixteen(bytes: v128): i32 {
  const weights = i16x8(31, 1, 31, 1, 31, 1, 31, 1)
  const front = i32x4.dot_i16x8_s(i16x8.extend_low_i8x16_u(bytes), weights)
  const back = i32x4.dot_i16x8_s(i16x8.extend_high_i8x16_u(bytes), weights)
  const frontPowers = i32x4(1507551809, -293403007, -1796951359, -1807454463)
  const backPowers = i32x4(887503681, 923521, 961, 1)
  let sum = i32x4.add(i32x4.mul(front, frontPowers), i32x4.mul(back, backPowers))
  sum = i32x4.add(sum, i32x4.shuffle(sum, sum, 2, 3, 0, 1))
  return i32x4.extract_lane(sum, 0) + i32x4.extract_lane(sum, 1)
}

/** As Java's `Math.abs`, where the smallest int has no positive one: that gives 0. */
export function nonNegative(hash: i32): i32 {
  return hash === i32.MIN_VALUE ? 0 : hash < 0 ? -hash : hash
}
