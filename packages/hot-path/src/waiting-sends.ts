/** Sends that await their commit, as arrays in the module's memory. */
import {
  PENDING_CONNECTION_ID,
  PENDING_END_POSITION,
  PENDING_KIND,
  PENDING_OPAQUE,
  PENDING_PHYSICAL_OFFSET,
  PENDING_QUEUE_OFFSET,
  PENDING_SENDS,
  PENDING_SEQUENCE,
  PENDING_STORE_TIMESTAMP,
} from './layout.ts'
import type { SharedMemory } from './webassembly.ts'

/** One value per slot of a ring; see `PendingSends` of the broker for their meaning. */
export interface WaitingSendArrays {
  readonly endPosition: Float64Array
  readonly physicalOffset: Float64Array
  readonly queueOffset: Float64Array
  readonly storeTimestampMs: Float64Array
  readonly sequence: Float64Array
  readonly connectionId: Int32Array
  readonly opaque: Int32Array
  readonly kind: Uint8Array
}

export function waitingSendArrays({ buffer }: SharedMemory): WaitingSendArrays {
  const doubles = (at: number) => new Float64Array(buffer, at, PENDING_SENDS)
  const integers = (at: number) => new Int32Array(buffer, at, PENDING_SENDS)
  return {
    endPosition: doubles(PENDING_END_POSITION),
    physicalOffset: doubles(PENDING_PHYSICAL_OFFSET),
    queueOffset: doubles(PENDING_QUEUE_OFFSET),
    storeTimestampMs: doubles(PENDING_STORE_TIMESTAMP),
    sequence: doubles(PENDING_SEQUENCE),
    connectionId: integers(PENDING_CONNECTION_ID),
    opaque: integers(PENDING_OPAQUE),
    kind: new Uint8Array(buffer, PENDING_KIND, PENDING_SENDS),
  }
}
