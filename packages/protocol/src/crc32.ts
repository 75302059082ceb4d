/**
 * CRC-32 (IEEE, as in zlib). Short ranges are computed with tables, long ones by zlib's native
 * code, for which the call and the buffer view are worth their cost. Both give the same numbers.
 */
import { crc32 as zlibCrc32 } from 'node:zlib'

/** Up to this size, four table look-ups per 32-bit word are faster than calling zlib on a view. */
const SHORT_RANGE_BYTES = 128
const TABLE_0 = createTable()
const TABLE_1 = nextTable(TABLE_0)
const TABLE_2 = nextTable(TABLE_1)
const TABLE_3 = nextTable(TABLE_2)

/**
 * Entry `b` is the CRC remainder of byte `b`. Signed, so that every value stays a small integer in
 * V8.
 */
function createTable(): Int32Array {
  const table = new Int32Array(256)
  for (let byte = 0; byte < 256; byte++) {
    let value = byte
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb88320 : value >>> 1
    table[byte] = value
  }
  return table
}

/** Entry `b` is the remainder of byte `b` followed by one more zero byte than in `table`. */
function nextTable(table: Int32Array): Int32Array {
  return table.map((value) => (value >>> 8) ^ (TABLE_0[value & 0xff] as number))
}

/** CRC-32 of `bytes[start..end)`, continued from `seed`; unsigned. */
export function crc32(bytes: Buffer, start: number, end: number, seed = 0): number {
  if (end - start > SHORT_RANGE_BYTES) return zlibCrc32(bytes.subarray(start, end), seed)
  return crc32OfShort(bytes, start, end, seed)
}

/** The seed from which `bytes[start..end)` lead to `result`. For short ranges. */
export function crc32Seed(bytes: Uint8Array, start: number, end: number, result: number): number {
  let crc = ~result
  for (let at = end - 1; at >= start; at--) {
    for (let bit = 0; bit < 8; bit++) crc = crc < 0 ? ((crc ^ 0xedb88320) << 1) | 1 : crc << 1
    crc ^= bytes[at] as number
  }
  return ~crc >>> 0
}

/** Like {@link crc32}, but always with tables: for ranges known to be short, such as headers. */
export function crc32OfShort(bytes: Uint8Array, start: number, end: number, seed: number): number {
  let crc = ~seed
  let at = start
  for (; at + 4 <= end; at += 4) {
    crc ^=
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)
    crc =
      (TABLE_3[crc & 0xff] as number) ^
      (TABLE_2[(crc >>> 8) & 0xff] as number) ^
      (TABLE_1[(crc >>> 16) & 0xff] as number) ^
      (TABLE_0[crc >>> 24] as number)
  }
  for (; at < end; at++) {
    crc = (crc >>> 8) ^ (TABLE_0[(crc ^ (bytes[at] as number)) & 0xff] as number)
  }
  return ~crc >>> 0
}
