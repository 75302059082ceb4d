/**
 * HMAC-SHA1 of short texts, without allocation. `node:crypto` takes longer to set up an HMAC than
 * the broker takes to handle an acknowledgement. Invariant: no branch or index depends on the key
 * or the digest.
 */
import { createHash } from 'node:crypto'

const BLOCK_BYTES = 64
const BLOCK_WORDS = 16
const DIGEST_WORDS = 5
const DIGEST_BYTES = 20
const LENGTH_BYTES = 8
const END_MARK = 0x80
const INSIDE = 0x36
const OUTSIDE = 0x5c
const FIRST_STATE = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0)

/** A text needs this much space after its end. */
export const PADDING_BYTES: number = BLOCK_BYTES + LENGTH_BYTES

const state = new Int32Array(DIGEST_WORDS)
/** A block, and the words that are derived from it. */
const words = new Int32Array(80)

export class SigningKey {
  /** The states after the key's block. */
  readonly #inside: Int32Array
  readonly #outside: Int32Array

  constructor(secretKey: string) {
    const secret = Buffer.from(secretKey)
    const key = secret.length > BLOCK_BYTES ? createHash('sha1').update(secret).digest() : secret
    this.#inside = stateAfter(key, INSIDE)
    this.#outside = stateAfter(key, OUTSIDE)
  }

  /**
   * The digest of the first `sizeBytes` of `text`, as five big-endian words that are valid until
   * the next call. It overwrites up to `PADDING_BYTES` after the text.
   */
  digest(text: DataView, sizeBytes: number): Int32Array {
    const end = (sizeBytes + PADDING_BYTES) & -BLOCK_BYTES
    text.setInt32(sizeBytes, END_MARK << 24)
    for (let at = sizeBytes + 4; at < end - 4; at += 4) text.setInt32(at, 0)
    text.setInt32(end - 4, (BLOCK_BYTES + sizeBytes) << 3)
    for (let word = 0; word < DIGEST_WORDS; word++) state[word] = this.#inside[word]!
    for (let at = 0; at < end; at += BLOCK_BYTES) {
      for (let word = 0; word < BLOCK_WORDS; word++) words[word] = text.getInt32(at + 4 * word)
      hashBlock()
    }
    for (let word = 0; word < DIGEST_WORDS; word++) {
      words[word] = state[word]!
      state[word] = this.#outside[word]!
    }
    words[DIGEST_WORDS] = END_MARK << 24
    for (let word = DIGEST_WORDS + 1; word < BLOCK_WORDS; word++) words[word] = 0
    words[BLOCK_WORDS - 1] = (BLOCK_BYTES + DIGEST_BYTES) << 3
    hashBlock()
    return state
  }
}

function stateAfter(key: Buffer, mask: number): Int32Array {
  const block = Buffer.alloc(BLOCK_BYTES, mask)
  for (const [at, byte] of key.entries()) block[at] = byte ^ mask
  for (let word = 0; word < BLOCK_WORDS; word++) words[word] = block.readInt32BE(4 * word)
  state.set(FIRST_STATE)
  hashBlock()
  return state.slice()
}

/** Adds the block in `words` to `state` (FIPS 180-4, 6.1.2). */
function hashBlock(): void {
  const w = words
  for (let t = BLOCK_WORDS; t < 80; t++) {
    w[t] = rotate(w[t - 3]! ^ w[t - 8]! ^ w[t - 14]! ^ w[t - 16]!, 1)
  }
  let a = state[0]!
  let b = state[1]!
  let c = state[2]!
  let d = state[3]!
  let e = state[4]!
  // One loop with a branch for the four kinds of rounds takes 60% longer.
  for (let t = 0; t < 20; t++) {
    const next = (rotate(a, 5) + (d ^ (b & (c ^ d))) + 0x5a827999 + e + w[t]!) | 0
    e = d
    d = c
    c = rotate(b, 30)
    b = a
    a = next
  }
  for (let t = 20; t < 40; t++) {
    const next = (rotate(a, 5) + (b ^ c ^ d) + 0x6ed9eba1 + e + w[t]!) | 0
    e = d
    d = c
    c = rotate(b, 30)
    b = a
    a = next
  }
  for (let t = 40; t < 60; t++) {
    const next = (rotate(a, 5) + ((b & c) | (d & (b | c))) + (0x8f1bbcdc | 0) + e + w[t]!) | 0
    e = d
    d = c
    c = rotate(b, 30)
    b = a
    a = next
  }
  for (let t = 60; t < 80; t++) {
    const next = (rotate(a, 5) + (b ^ c ^ d) + (0xca62c1d6 | 0) + e + w[t]!) | 0
    e = d
    d = c
    c = rotate(b, 30)
    b = a
    a = next
  }
  state[0] = state[0]! + a
  state[1] = state[1]! + b
  state[2] = state[2]! + c
  state[3] = state[3]! + d
  state[4] = state[4]! + e
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}
