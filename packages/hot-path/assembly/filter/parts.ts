/**
 * Locates the parts of a stored message, and the properties that the filter references. As in
 * `../plan.ts`, the bytes may be overwritten concurrently: every length is bounds-checked, and the
 * caller verifies afterwards that the message was still there. `../plan.ts` has a separate loop for
 * its three fixed names, because a name table costs a third more per stored message.
 */

import { PROPERTIES_AT, PROPERTY_BYTES } from '../../src/filter-kinds'
import { FILTER } from '../../src/layout'
import { areEqual, readInt32, readInt64 } from '../bytes'
import { hostsExtraBytes } from '../hosts'

/** With IPv4 hosts: where the body is, and a message without body, topic and properties. */
const BODY_AT: u32 = 88
const FIXED_BYTES: u32 = 91
const MAGIC: u32 = 0xdaa320a7
const NAME_END: u8 = 1
const VALUE_END: u8 = 2

/** Of the message that `findParts` was called for last. */
export let bodyAt: usize = 0
export let topicAt: usize = 0
export let topicBytes: u32 = 0
/** They end where the message does. */
export let propertiesAt: usize = 0

/**
 * False where no message of this size and position stands at `message`, or one with a flag that the
 * caller leaves to JavaScript.
 */
export function findParts(
  message: usize,
  messageBytes: u32,
  physicalOffset: u64,
  unusualSysFlags: u32,
): bool {
  if (messageBytes < FIXED_BYTES || readInt32(message) !== messageBytes) return false
  if (readInt32(message + 4) !== MAGIC || readInt64(message + 28) !== physicalOffset) return false
  const sysFlag = readInt32(message + 36)
  const extraBytes = hostsExtraBytes(sysFlag)
  if (sysFlag & unusualSysFlags || messageBytes < FIXED_BYTES + extraBytes) return false
  bodyAt = message + BODY_AT + extraBytes
  const bodyBytes = readInt32(bodyAt - 4)
  if (bodyBytes > messageBytes - FIXED_BYTES - extraBytes) return false
  topicAt = bodyAt + bodyBytes
  topicBytes = <u32>load<u8>(topicAt)
  propertiesAt = topicAt + 1 + topicBytes + 2
  const end = message + messageBytes
  if (propertiesAt > end) return false
  const propertiesBytes = ((<u32>load<u8>(propertiesAt - 2)) << 8) | load<u8>(propertiesAt - 1)
  return propertiesAt + propertiesBytes === end
}

/** Notes the value of each property that the filter names; the last one of a name counts. */
export function findProperties(start: usize, end: usize): void {
  const first: usize = FILTER + PROPERTIES_AT
  const last = first + load<u32>(FILTER) * PROPERTY_BYTES
  /** A bit for each size of a name that is wanted, modulo 32. */
  let sizes: u32 = 0
  for (let property = first; property < last; property += PROPERTY_BYTES) {
    store<u64>(property, 0, 8)
    sizes |= 1 << load<u32>(property, 4)
  }
  let name = start
  let nameEnd: usize = 0
  for (let block = start; block < end; block += 64) {
    let separators = separatorsIn(block)
    while (separators !== 0) {
      const at = block + <usize>ctz(separators)
      separators &= separators - 1
      if (at >= end) break
      if (load<u8>(at) !== VALUE_END) {
        if (nameEnd === 0) nameEnd = at
        continue
      }
      if (nameEnd !== 0 && (sizes >>> <u32>(nameEnd - name)) & 1) {
        noteProperty(last, name, nameEnd, at)
      }
      name = at + 1
      nameEnd = 0
    }
  }
  if (nameEnd !== 0) noteProperty(last, name, nameEnd, end)
}

/** A bit for each of 64 bytes. */
function separatorsIn(block: usize): u64 {
  const limit = i8x16.splat(3)
  const first = <u64>i8x16.bitmask(i8x16.lt_u(v128.load(block), limit))
  const second = <u64>i8x16.bitmask(i8x16.lt_u(v128.load(block, 16), limit))
  const third = <u64>i8x16.bitmask(i8x16.lt_u(v128.load(block, 32), limit))
  const fourth = <u64>i8x16.bitmask(i8x16.lt_u(v128.load(block, 48), limit))
  return first | (second << 16) | (third << 32) | (fourth << 48)
}

function noteProperty(last: usize, name: usize, nameEnd: usize, valueEnd: usize): void {
  if (nameEnd + 1 === valueEnd || load<u8>(nameEnd) !== NAME_END) return
  const nameBytes = <u32>(nameEnd - name)
  for (let property: usize = FILTER + PROPERTIES_AT; property < last; property += PROPERTY_BYTES) {
    if (load<u32>(property, 4) !== nameBytes) continue
    if (!areEqual(FILTER + load<u32>(property), name, nameBytes)) continue
    store<u32>(property, <u32>nameEnd + 1, 8)
    store<u32>(property, <u32>valueEnd, 12)
    return
  }
}
