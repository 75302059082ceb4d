/**
 * Unescapes a message's properties from their JSON string. The same pass determines whether the
 * message qualifies for the fast path, and locates its unique key.
 */
import { MAX_PROPERTIES_BYTES, PROPERTIES } from '../src/layout'
import { copyOver } from './bytes'
import { readEscape, specialBytes, unescapedBytes } from './json'

/** Where they are written to. */
export let propertiesAt: usize = PROPERTIES
/** Bytes there. */
export let propertiesBytes: u32 = 0
/** Where the value of the unique key begins among them; 0: there is none. */
export let keyStart: u32 = 0
export let keyBytes: u32 = 0
/** Whether they end with the separator that another property needs before it. */
export let isTerminated: bool = true
/** Whether one of them may choose another queue; see `route.ts`. */
export let needsRoute: bool = false

const QUOTE: u64 = 0x22
export const NAME_END: u8 = 1
export const VALUE_END: u8 = 2
const ESCAPED_NAME_END: u64 = 0x31303030755c
const ESCAPED_VALUE_END: u64 = 0x32303030755c
const SIX_BYTES: u64 = 0xffffffffffff
export const UNIQ_KEY: u64 = 0x59454b5f51494e55

/** Those that are read next go to `at`. */
export function writePropertiesTo(at: usize): void {
  propertiesAt = at
}

/** Writes what is known of the properties to `to`, in 16 bytes. */
export function saveProperties(to: usize): void {
  store<u32>(to, <u32>propertiesAt)
  store<u32>(to, propertiesBytes, 4)
  store<u32>(to, keyStart, 8)
  store<u32>(to, (keyBytes << 2) | ((<u32>needsRoute) << 1) | <u32>isTerminated, 12)
}

export function restoreProperties(from: usize): void {
  propertiesAt = load<u32>(from)
  propertiesBytes = load<u32>(from, 4)
  keyStart = load<u32>(from, 8)
  keyBytes = load<u32>(from, 12) >>> 2
  needsRoute = (load<u32>(from, 12) & 2) !== 0
  isTerminated = (load<u32>(from, 12) & 1) !== 0
}

/** Before a message without properties. */
export function resetProperties(): void {
  propertiesBytes = 0
  keyStart = 0
  keyBytes = 0
  isTerminated = true
  needsRoute = false
}

/** `start` is after the opening quote. Returns the address after the closing one, or 0. */
export function readProperties(start: usize, end: usize): usize {
  const limit = propertiesAt + MAX_PROPERTIES_BYTES - 16
  let at = start
  let to = propertiesAt
  for (;;) {
    const bytes = v128.load(at)
    v128.store(to, bytes)
    const found = specialBytes(bytes)
    const plainBytes: usize = found === 0 ? 16 : ctz(found)
    at += plainBytes
    to += plainBytes
    if (at >= end || to > limit) return 0
    if (found === 0) continue
    const next = load<u64>(at)
    if ((next & 0xff) === QUOTE) break
    const escaped = next & SIX_BYTES
    if (escaped === ESCAPED_NAME_END || escaped === ESCAPED_VALUE_END) {
      store<u8>(to++, escaped === ESCAPED_NAME_END ? NAME_END : VALUE_END)
      at += 6
      continue
    }
    at = readEscape(at, to)
    if (at === 0) return 0
    to += unescapedBytes
  }
  return lookThrough(to) ? at + 1 : 0
}

/** The same where they stand without quotes and escapes. */
export function copyProperties(start: usize, sizeBytes: u32): bool {
  if (<i32>sizeBytes > MAX_PROPERTIES_BYTES - 16) return false
  copyOver(propertiesAt, start, sizeBytes)
  return lookThrough(propertiesAt + sizeBytes)
}

/** False: the broker thread must look at them. */
function lookThrough(end: usize): bool {
  resetProperties()
  propertiesBytes = <u32>(end - propertiesAt)
  let name = propertiesAt
  /** After the name of the property that is read; 0 while in the name. */
  let nameEnd: usize = 0
  for (let block = propertiesAt; block < end; block += 16) {
    const bytes = v128.load(block)
    const ends = v128.or(i8x16.eq(bytes, i8x16.splat(1)), i8x16.eq(bytes, i8x16.splat(2)))
    for (let found = i8x16.bitmask(ends); found !== 0; found &= found - 1) {
      const at = block + ctz(found)
      if (at >= end) break
      if (load<u8>(at) === NAME_END) {
        if (nameEnd !== 0) continue
        if (at === name || !isForCore(name, at)) return false
        nameEnd = at
      } else {
        if (nameEnd === 0) return false
        noteKey(name, nameEnd, at)
        name = at + 1
        nameEnd = 0
      }
    }
  }
  if (nameEnd !== 0) noteKey(name, nameEnd, end)
  isTerminated = nameEnd === 0
  return nameEnd !== 0 || name === end
}

function noteKey(name: usize, nameEnd: usize, valueEnd: usize): void {
  if (nameEnd - name !== 8 || load<u64>(name) !== UNIQ_KEY) return
  keyStart = <u32>(nameEnd + 1 - propertiesAt)
  keyBytes = <u32>(valueEnd - nameEnd - 1)
}

/** False for names that begin as those do that only the broker thread can serve. */
function isForCore(name: usize, nameEnd: usize): bool {
  // Of a short name, without the bytes after it.
  const nameBytes = <u32>(nameEnd - name)
  const word = load<u64>(name) & (nameBytes < 8 ? ((<u64>1) << (nameBytes << 3)) - 1 : <u64>-1)
  switch (<u32>word & 0xff) {
    case 0x31: // 1ST_POP_(TIME)
      return word !== 0x5f504f505f545331
    case 0x43: // CLUSTER
      return (word & 0xffffffffffffff) !== 0x52455453554c43
    case 0x44: // DELAY
      return (word & 0xffffffffff) !== 0x59414c4544 || claimRoute()
    case 0x45: // E_T
      return (word & 0xffffff) !== 0x545f45
    case 0x49: // INNER_
      return (word & SIX_BYTES) !== 0x5f52454e4e49
    case 0x4d: // MSG_TYPE, MSG_REGI(ON)
      return word !== 0x455059545f47534d && word !== 0x494745525f47534d
    case 0x50: // POP_CK
      return (word & SIX_BYTES) !== 0x4b435f504f50
    case 0x52: // REAL_, RETRY_TO(PIC), REPLY_TO(_CLIENT)
      return (
        (word & 0xffffffffff) !== 0x5f4c414552 &&
        word !== 0x4f545f5952544552 &&
        word !== 0x4f545f594c504552
      )
    case 0x54: // TIMER_, TRAN_MSG, TRACE_ON, TRANSACT(ION_CHECK_TIMES), TRAN_PRE(PARED_…)
      if ((word & SIX_BYTES) === 0x5f52454d4954 || word === 0x47534d5f4e415254) return claimRoute()
      return (
        word !== 0x4e4f5f4543415254 && word !== 0x544341534e415254 && word !== 0x4552505f4e415254
      )
    case 0x5f: // _SYS_MSG(_PRIORITY_), __CRC32#, __transa(ctionId__)
      if (word === 0x47534d5f5359535f) return claimRoute()
      return word !== 0x233233435243_5f5f && word !== 0x61736e617274_5f5f
  }
  return true
}

/** False: a second such property, whose precedence the broker thread decides. */
function claimRoute(): bool {
  if (needsRoute) return false
  needsRoute = true
  return true
}
