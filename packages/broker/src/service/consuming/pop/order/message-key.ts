/**
 * The key of a message is a hash of its message group, so a long name takes no memory. Message
 * groups with the same hash are consumed as one, which costs parallelism and never order.
 */

import { ByteRange, findProperty, msgPropertiesRange, PropertyName } from '@ringledger/protocol'

/** Go's remoting client and ali-ons have their own names, which RocketMQ does not know. */
const NAMES = [PropertyName.SHARDING_KEY, 'SHARDING_KEY', '__SHARDING_KEY']
const NAMES_AS_BYTES = NAMES.map((name) => Buffer.from(name))
const range = new ByteRange()

/** Messages without a message group share one key. */
export function keyOfMessage(bytes: Buffer, messageAt: number): number {
  const { start, end } = msgPropertiesRange(bytes, messageAt, range)
  for (const name of NAMES_AS_BYTES) {
    const value = findProperty(bytes, start, end, name, range)
    if (value !== undefined) return hashOf(bytes, value.start, value.end)
  }
  return hashOf(bytes, 0, 0)
}

export function messageGroupOf(properties: Pick<ReadonlyMap<string, string>, 'get'>): string {
  return NAMES.map((name) => properties.get(name)).find(Boolean) ?? ''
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
