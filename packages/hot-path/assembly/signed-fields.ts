/**
 * Sorts the fields of a send's header by name, the order in which their values are signed. A header
 * with a duplicate name is deferred to the broker thread.
 */
import { MAX_SIGNED_FIELDS, SIGNED_FIELD_BYTES, SIGNED_FIELDS } from '../src/layout'

/** After the last field. */
export let fieldsEnd: usize = SIGNED_FIELDS
/** False: too many fields, or two with one name. */
export let areFieldsClear: bool = true

/** Of each field: the first letters of its name as a number, then where name and value are. */
const NAME_AT: usize = 8
const NAME_BYTES_AT: usize = 12
const VALUE_AT: usize = 16
const VALUE_BYTES_AT: usize = 20
const LAST_FIELD: usize = SIGNED_FIELDS + (MAX_SIGNED_FIELDS - 1) * SIGNED_FIELD_BYTES

export function resetFields(): void {
  fieldsEnd = SIGNED_FIELDS
  areFieldsClear = true
}

export function noteField(name: usize, nameBytes: u32, value: usize, valueBytes: u32): void {
  if (fieldsEnd > LAST_FIELD) {
    areFieldsClear = false
    return
  }
  const letters = firstLetters(name, nameBytes)
  let at = fieldsEnd
  // Clients write most fields in this order already.
  while (at !== SIGNED_FIELDS) {
    const before = at - SIGNED_FIELD_BYTES
    const others = load<u64>(before)
    if (others < letters) break
    if (others === letters) {
      const order = compareNames(before, name, nameBytes)
      if (order === 0) areFieldsClear = false
      if (order <= 0) break
    }
    store<u64>(at, others)
    store<u64>(at, load<u64>(before, NAME_AT), NAME_AT)
    store<u64>(at, load<u64>(before, VALUE_AT), VALUE_AT)
    at = before
  }
  store<u64>(at, letters)
  store<u32>(at, <u32>name, NAME_AT)
  store<u32>(at, nameBytes, NAME_BYTES_AT)
  store<u32>(at, <u32>value, VALUE_AT)
  store<u32>(at, valueBytes, VALUE_BYTES_AT)
  fieldsEnd += SIGNED_FIELD_BYTES
}

export function fieldValue(field: usize): usize {
  return load<u32>(field, VALUE_AT)
}

export function fieldValueBytes(field: usize): u32 {
  return load<u32>(field, VALUE_BYTES_AT)
}

/** Whether the name has nine letters: these eight, and then `last`. */
export function isNamed(field: usize, letters: u64, last: u32): bool {
  if (load<u64>(field) !== letters || load<u32>(field, NAME_BYTES_AT) !== 9) return false
  return load<u8>(load<u32>(field, NAME_AT), 8) === last
}

/** Up to eight, so that the smaller number is the name that comes first. */
function firstLetters(name: usize, nameBytes: u32): u64 {
  const letters = bswap<u64>(load<u64>(name))
  if (nameBytes >= 8) return letters
  return nameBytes === 0 ? 0 : letters & ((<u64>-1) << ((8 - nameBytes) << 3))
}

/** Of names with the same first letters: above 0 when the field's name comes after the other. */
function compareNames(field: usize, other: usize, otherBytes: u32): i32 {
  const name = load<u32>(field, NAME_AT)
  const nameBytes = load<u32>(field, NAME_BYTES_AT)
  const both = min<u32>(nameBytes, otherBytes)
  for (let at: u32 = 8; at < both; at++) {
    const difference = <i32>load<u8>(name + at) - <i32>load<u8>(other + at)
    if (difference !== 0) return difference
  }
  return <i32>nameBytes - <i32>otherBytes
}
