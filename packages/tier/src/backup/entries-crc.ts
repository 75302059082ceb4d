/**
 * The CRC-32 of verified entries, derived from the checksums in their headers instead of a second
 * pass over their bodies. Invariant: the result equals that of `crcOf` for the same bytes.
 */
import {
  crc32,
  ENTRY_HEADER_BYTES,
  entryBodyCrc,
  entryMagic,
  entrySize,
  MAGIC_BLANK,
} from '@ringledger/protocol'

/** CRC-32 keeps the coefficient of x^0 in the highest bit. */
const POLYNOMIAL = 0xedb88320
const X_TO_THE_8 = 1 << 23
/** A shorter body is read faster, and a longer one is rare. */
const MIN_BODY_BYTES = 256
const MAX_BODY_BYTES = 16_384

/** At `n`: the factor by which `n` further bytes multiply a checksum. */
const FACTORS = new Int32Array(MAX_BODY_BYTES + 1).fill(1 << 31)
for (let n = 1; n <= MAX_BODY_BYTES; n++) FACTORS[n] = multiply(FACTORS[n - 1]!, X_TO_THE_8)

export function crcOfEntries(bytes: Buffer, view: DataView): number {
  let crc = 0
  let doneTo = 0
  for (let at = 0; at < bytes.length; at += entrySize(view, at)) {
    const bodyBytes = entrySize(view, at) - ENTRY_HEADER_BYTES
    if (bodyBytes < MIN_BODY_BYTES || bodyBytes > MAX_BODY_BYTES) continue
    // Apache's broker writes entries without a checksum.
    if (entryMagic(view, at) === MAGIC_BLANK || entryBodyCrc(view, at) === 0) continue
    const bodyAt = at + ENTRY_HEADER_BYTES
    const before = crc32(bytes, doneTo, bodyAt, crc)
    crc = (multiply(before, FACTORS[bodyBytes]!) ^ entryBodyCrc(view, at)) >>> 0
    doneTo = bodyAt + bodyBytes
  }
  return crc32(bytes, doneTo, bytes.length, crc)
}

/** The product of two polynomials, modulo that of CRC-32. */
function multiply(a: number, b: number): number {
  let product = 0
  for (let bit = 0, term = b | 0; bit < 32; bit++) {
    product ^= term & ((a << bit) >> 31)
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1))
  }
  return product
}
