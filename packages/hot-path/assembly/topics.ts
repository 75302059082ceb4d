/**
 * Looks up topics by name in a hash table that JavaScript fills. A cell has 4-byte words: the
 * name's address and length, and six caller-defined values.
 */
import { TOPIC_CELL_BYTES } from '../src/layout'
import { areEqual } from './bytes'

const NAME_BYTES_AT: usize = 4

/** Spread over all bits, so that the mask of any table serves. */
export function hashName(name: usize, nameBytes: u32, seed: u32): u32 {
  let hash: u64 = seed
  let at: u32 = 0
  for (; at + 8 <= nameBytes; at += 8) hash = mix(hash ^ load<u64>(name + at))
  let rest: u64 = nameBytes
  for (; at < nameBytes; at++) rest = (rest << 8) | load<u8>(name + at)
  return <u32>(mix(hash ^ rest) >>> 32)
}

function mix(value: u64): u64 {
  const product = value * 0x9e3779b97f4a7c15
  return product ^ (product >>> 32)
}

/** The cell of a topic, 0 when it is not there. */
export function findTopic(cells: usize, mask: u32, seed: u32, name: usize, nameBytes: u32): usize {
  let place = hashName(name, nameBytes, seed) & mask
  let found: usize = cells + place * TOPIC_CELL_BYTES
  while (load<u32>(found) !== 0) {
    const isSameSize = load<u32>(found, NAME_BYTES_AT) === nameBytes
    if (isSameSize && areEqual(load<u32>(found), name, nameBytes)) return found
    place = (place + 1) & mask
    found = cells + place * TOPIC_CELL_BYTES
  }
  return 0
}
