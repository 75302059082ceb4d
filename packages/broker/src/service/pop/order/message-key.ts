/**
 * The key of a message is a hash of its message group, so a long name takes no memory. Message
 * groups with the same hash are consumed as one, which costs parallelism and never order.
 */

import { ByteRange, findProperty, msgPropertiesRange, PropertyName } from '@ringledger/protocol'

const MESSAGE_GROUP = Buffer.from(PropertyName.SHARDING_KEY)
const range = new ByteRange()

/** Messages without a message group share one key. */
export function keyOfMessage(bytes: Buffer, messageAt: number): number {
  const { start, end } = msgPropertiesRange(bytes, messageAt, range)
  const name = findProperty(bytes, start, end, MESSAGE_GROUP, range)
  return name === undefined ? hashOf(bytes, 0, 0) : hashOf(bytes, name.start, name.end)
}

export function keyOfName(messageGroup: string): number {
  const bytes = Buffer.from(messageGroup)
  return hashOf(bytes, 0, bytes.length)
}

/** FNV-1a. */
function hashOf(bytes: Buffer, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193)
  return hash
}
