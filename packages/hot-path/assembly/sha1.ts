/**
 * SHA-1 of four inputs at once, one per SIMD lane. The caller writes the padded inputs at
 * `SIGNED_TEXTS`. The state of lane n is element n of each vector at `SHA1_STATE`.
 */
import { SHA1_ROUNDS, SHA1_STATE, SHA1_WORDS, SIGNED_TEXT_BYTES, SIGNED_TEXTS } from '../src/layout'

const FIRST_END: usize = SHA1_WORDS + 320
const SECOND_END: usize = SHA1_WORDS + 640
const THIRD_END: usize = SHA1_WORDS + 960
const END: usize = SHA1_WORDS + 1280
/** From here on all words are there. */
const LAST_MAKING: usize = SHA1_WORDS + 1040

/** The state before the first block of a text, in all lanes. */
export function beginHash(): void {
  v128.store(SHA1_STATE, i32x4.splat(0x67452301))
  v128.store(SHA1_STATE, i32x4.splat(0xefcdab89), 16)
  v128.store(SHA1_STATE, i32x4.splat(0x98badcfe), 32)
  v128.store(SHA1_STATE, i32x4.splat(0x10325476), 48)
  v128.store(SHA1_STATE, i32x4.splat(0xc3d2e1f0), 64)
}

/** Adds the block at `block` of each text; only lanes whose bits are set in `active` change. */
export function hashBlock(block: usize, active: v128): void {
  readWords(SIGNED_TEXTS + block)
  mixFirst()
  mixLast(active)
}

/** The first 60 rounds; leaves what they give at `SHA1_ROUNDS`. */
function mixFirst(): void {
  let a = v128.load(SHA1_STATE)
  let b = v128.load(SHA1_STATE, 16)
  let c = v128.load(SHA1_STATE, 32)
  let d = v128.load(SHA1_STATE, 48)
  let e = v128.load(SHA1_STATE, 64)
  let word: usize = SHA1_WORDS
  for (let key = i32x4.splat(0x5a827999); word < FIRST_END; word += 80) {
    e = round(a, v128.bitselect(c, d, b), e, key, word)
    b = rotate(b, 30)
    d = round(e, v128.bitselect(b, c, a), d, key, word + 16)
    a = rotate(a, 30)
    c = round(d, v128.bitselect(a, b, e), c, key, word + 32)
    e = rotate(e, 30)
    b = round(c, v128.bitselect(e, a, d), b, key, word + 48)
    d = rotate(d, 30)
    a = round(b, v128.bitselect(d, e, c), a, key, word + 64)
    c = rotate(c, 30)
  }
  for (let key = i32x4.splat(0x6ed9eba1); word < SECOND_END; word += 80) {
    e = round(a, parity(b, c, d), e, key, word)
    b = rotate(b, 30)
    d = round(e, parity(a, b, c), d, key, word + 16)
    a = rotate(a, 30)
    c = round(d, parity(e, a, b), c, key, word + 32)
    e = rotate(e, 30)
    b = round(c, parity(d, e, a), b, key, word + 48)
    d = rotate(d, 30)
    a = round(b, parity(c, d, e), a, key, word + 64)
    c = rotate(c, 30)
  }
  for (let key = i32x4.splat(0x8f1bbcdc); word < THIRD_END; word += 80) {
    e = round(a, majority(b, c, d), e, key, word)
    b = rotate(b, 30)
    d = round(e, majority(a, b, c), d, key, word + 16)
    a = rotate(a, 30)
    c = round(d, majority(e, a, b), c, key, word + 32)
    e = rotate(e, 30)
    b = round(c, majority(d, e, a), b, key, word + 48)
    d = rotate(d, 30)
    a = round(b, majority(c, d, e), a, key, word + 64)
    c = rotate(c, 30)
  }
  v128.store(SHA1_ROUNDS, a)
  v128.store(SHA1_ROUNDS, b, 16)
  v128.store(SHA1_ROUNDS, c, 32)
  v128.store(SHA1_ROUNDS, d, 48)
  v128.store(SHA1_ROUNDS, e, 64)
}

/** The other 20. */
function mixLast(active: v128): void {
  let a = v128.load(SHA1_ROUNDS)
  let b = v128.load(SHA1_ROUNDS, 16)
  let c = v128.load(SHA1_ROUNDS, 32)
  let d = v128.load(SHA1_ROUNDS, 48)
  let e = v128.load(SHA1_ROUNDS, 64)
  const key = i32x4.splat(0xca62c1d6)
  let word = THIRD_END
  for (; word < LAST_MAKING; word += 80) {
    e = round(a, parity(b, c, d), e, key, word)
    b = rotate(b, 30)
    d = round(e, parity(a, b, c), d, key, word + 16)
    a = rotate(a, 30)
    c = round(d, parity(e, a, b), c, key, word + 32)
    e = rotate(e, 30)
    b = round(c, parity(d, e, a), b, key, word + 48)
    d = rotate(d, 30)
    a = round(b, parity(c, d, e), a, key, word + 64)
    c = rotate(c, 30)
  }
  for (; word < END; word += 80) {
    e = lastRound(a, parity(b, c, d), e, key, word)
    b = rotate(b, 30)
    d = lastRound(e, parity(a, b, c), d, key, word + 16)
    a = rotate(a, 30)
    c = lastRound(d, parity(e, a, b), c, key, word + 32)
    e = rotate(e, 30)
    b = lastRound(c, parity(d, e, a), b, key, word + 48)
    d = rotate(d, 30)
    a = lastRound(b, parity(c, d, e), a, key, word + 64)
    c = rotate(c, 30)
  }
  addToState(0, v128.and(a, active))
  addToState(16, v128.and(b, active))
  addToState(32, v128.and(c, active))
  addToState(48, v128.and(d, active))
  addToState(64, v128.and(e, active))
}

function addToState(at: usize, value: v128): void {
  v128.store(SHA1_STATE + at, i32x4.add(v128.load(SHA1_STATE + at), value))
}

function round(a: v128, mixed: v128, e: v128, key: v128, word: usize): v128 {
  makeWord(word)
  return lastRound(a, mixed, e, key, word)
}

/** The one that is 16 after `word`. */
function makeWord(word: usize): void {
  const near = v128.xor(v128.load(word + 208), v128.load(word + 128))
  const far = v128.xor(v128.load(word + 32), v128.load(word))
  v128.store(word + 256, rotate(v128.xor(near, far), 1))
}

function lastRound(a: v128, mixed: v128, e: v128, key: v128, word: usize): v128 {
  const sum = i32x4.add(i32x4.add(e, rotate(a, 5)), mixed)
  return i32x4.add(sum, i32x4.add(key, v128.load(word)))
}

function parity(b: v128, c: v128, d: v128): v128 {
  return v128.xor(v128.xor(b, c), d)
}

function majority(b: v128, c: v128, d: v128): v128 {
  return v128.bitselect(c, b, v128.xor(b, d))
}

function rotate(value: v128, bits: i32): v128 {
  return v128.or(i32x4.shl(value, bits), i32x4.shr_u(value, 32 - bits))
}

/** The first 16 words: number n of each text side by side. */
function readWords(text: usize): void {
  for (let at: usize = 0; at < 64; at += 16) {
    const first = readFour(text + at)
    const second = readFour(text + SIGNED_TEXT_BYTES + at)
    const third = readFour(text + 2 * SIGNED_TEXT_BYTES + at)
    const fourth = readFour(text + 3 * SIGNED_TEXT_BYTES + at)
    const lowLeft = v128.shuffle<i32>(first, second, 0, 4, 1, 5)
    const lowRight = v128.shuffle<i32>(third, fourth, 0, 4, 1, 5)
    const highLeft = v128.shuffle<i32>(first, second, 2, 6, 3, 7)
    const highRight = v128.shuffle<i32>(third, fourth, 2, 6, 3, 7)
    const words = SHA1_WORDS + (at << 2)
    v128.store(words, v128.shuffle<i64>(lowLeft, lowRight, 0, 2))
    v128.store(words, v128.shuffle<i64>(lowLeft, lowRight, 1, 3), 16)
    v128.store(words, v128.shuffle<i64>(highLeft, highRight, 0, 2), 32)
    v128.store(words, v128.shuffle<i64>(highLeft, highRight, 1, 3), 48)
  }
}

/** Four numbers in the order of the network. */
function readFour(at: usize): v128 {
  const bytes = i8x16(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12)
  return v128.swizzle(v128.load(at), bytes)
}
