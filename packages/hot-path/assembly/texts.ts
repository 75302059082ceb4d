/**
 * The names of system topics and system properties, which JavaScript writes (`src/texts.ts`), and
 * the search for those properties in a message.
 */
import { NAMED_PROPERTIES, TEXT_BYTES, TEXTS } from '../src/layout'
import { areEqual, copyOver } from './bytes'

const NAME_END: u8 = 1
const VALUE_END: u8 = 2
const ZERO: u32 = 0x30
/** Longer numbers are not exact in JavaScript. */
const MAX_DIGITS: u32 = 15

/** A bit for each property that the last search found, by the number of its name. */
export let foundProperties: u32 = 0
/** The last search found a name twice or without a value, which only JavaScript resolves. */
export let isAmbiguous: bool = false
let values: usize = 0

export function textAt(text: u32): usize {
  return TEXTS + text * TEXT_BYTES + 1
}

export function textBytes(text: u32): u32 {
  return load<u8>(TEXTS + text * TEXT_BYTES)
}

/** Searches [start, end). `table`: where this thread keeps the places of the values. */
export function findNamed(start: usize, end: usize, table: usize): void {
  values = table
  foundProperties = 0
  isAmbiguous = false
  let name = start
  let nameEnd: usize = 0
  for (let block = start; block < end; block += 16) {
    const bytes = v128.load(block)
    const ends = v128.or(i8x16.eq(bytes, i8x16.splat(1)), i8x16.eq(bytes, i8x16.splat(2)))
    for (let found = i8x16.bitmask(ends); found !== 0; found &= found - 1) {
      const at = block + ctz(found)
      if (at >= end) break
      if (load<u8>(at) === NAME_END) {
        if (nameEnd === 0) nameEnd = at
        continue
      }
      if (nameEnd !== 0) note(name, nameEnd, at)
      name = at + 1
      nameEnd = 0
    }
  }
  if (nameEnd !== 0) note(name, nameEnd, end)
}

function note(name: usize, nameEnd: usize, valueEnd: usize): void {
  const nameBytes = <u32>(nameEnd - name)
  for (let text: u32 = 0; text < <u32>NAMED_PROPERTIES; text++) {
    if (textBytes(text) !== nameBytes || !areEqual(textAt(text), name, nameBytes)) continue
    if (has(text) || valueEnd === nameEnd + 1) isAmbiguous = true
    foundProperties |= 1 << text
    store<u32>(values + (text << 3), <u32>nameEnd + 1)
    store<u32>(values + (text << 3), <u32>(valueEnd - nameEnd - 1), 4)
    return
  }
}

export function has(property: u32): bool {
  return (foundProperties & (1 << property)) !== 0
}

export function valueAt(property: u32): usize {
  return load<u32>(values + (property << 3))
}

export function valueBytes(property: u32): u32 {
  return load<u32>(values + (property << 3), 4)
}

/** Of a property that was found. -1 unless it is only digits, without a needless zero. */
export function numberOf(property: u32): i64 {
  const start = valueAt(property)
  const sizeBytes = valueBytes(property)
  if (sizeBytes === 0 || sizeBytes > MAX_DIGITS) return -1
  if (sizeBytes > 1 && load<u8>(start) === ZERO) return -1
  let value: i64 = 0
  for (let at = start; at < start + sizeBytes; at++) {
    const digit = <u32>load<u8>(at) - ZERO
    if (digit > 9) return -1
    value = value * 10 + digit
  }
  return value
}

/** Writes a property's name and its separator. Returns where the value belongs. */
export function writeName(target: usize, property: u32): usize {
  copyOver(target, textAt(property), textBytes(property))
  store<u8>(target + textBytes(property), NAME_END)
  return target + textBytes(property) + 1
}

export function endValue(target: usize): usize {
  store<u8>(target, VALUE_END)
  return target + 1
}
