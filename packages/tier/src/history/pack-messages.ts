/** The fields of a verified stored message that packs need. */
import {
  bodyLengthAt,
  MAGIC_AT,
  MESSAGE_MAGIC_V2,
  PHYSICAL_OFFSET_AT,
  readInt64,
  SYS_FLAG_AT,
  storeTimestampAt,
} from '@ringledger/protocol'
import xxhash from 'xxhash-wasm'

const MAX_STORED_MS = 2 ** 48 - 1
const NAME_END = 1
const VALUE_END = 2
const KEY_SEPARATOR = 32
const KEYS = Buffer.from('KEYS\u0001')
const UNIQ_KEY = Buffer.from('UNIQ_KEY\u0001')

/** The upper 40 bits of the key's xxhash64, seeded with the span's id. */
export type HashKey = (spanId: number, key: Uint8Array) => number
export type KeyVisitor = (bytes: Buffer, start: number, end: number) => void

export async function loadHashKey(): Promise<HashKey> {
  const { h64Raw } = await xxhash()
  return (spanId, key) => Number(h64Raw(key, BigInt(spanId)) >> 24n)
}

export function positionAt(bytes: Buffer, at: number): number {
  return readInt64(bytes, at + PHYSICAL_OFFSET_AT)
}

export function storedMsAt(bytes: Buffer, at: number): number {
  const storedMs = readInt64(bytes, at + storeTimestampAt(bytes.readInt32BE(at + SYS_FLAG_AT)))
  return Math.min(Math.max(0, storedMs), MAX_STORED_MS)
}

/** Visits the unique key and each of the keys. */
export function forEachKey(bytes: Buffer, at: number, visit: KeyVisitor): void {
  const end = at + bytes.readInt32BE(at)
  const bodyAt = at + bodyLengthAt(bytes.readInt32BE(at + SYS_FLAG_AT)) + 4
  const bodyEnd = bodyAt + bytes.readInt32BE(bodyAt - 4)
  const lengthBytes = bytes.readInt32BE(at + MAGIC_AT) === MESSAGE_MAGIC_V2 ? 2 : 1
  let from = bodyEnd + lengthBytes + bytes.readUIntBE(bodyEnd, lengthBytes) + 2
  while (from < end) {
    let to = from
    while (to < end && bytes[to] !== VALUE_END) to++
    if (hasName(bytes, from, to, UNIQ_KEY)) visit(bytes, from + UNIQ_KEY.length, to)
    else if (hasName(bytes, from, to, KEYS)) forEachWord(bytes, from + KEYS.length, to, visit)
    from = to + 1
  }
}

function hasName(bytes: Buffer, from: number, to: number, name: Buffer): boolean {
  if (to - from <= name.length || bytes[from + name.length - 1] !== NAME_END) return false
  for (let at = 0; at < name.length; at++) if (bytes[from + at] !== name[at]) return false
  return true
}

function forEachWord(bytes: Buffer, from: number, to: number, visit: KeyVisitor): void {
  for (let start = from, end = from; start < to; start = ++end) {
    while (end < to && bytes[end] !== KEY_SEPARATOR) end++
    if (end > start) visit(bytes, start, end)
  }
}
