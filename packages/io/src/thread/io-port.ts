/**
 * The interface between the core thread and the I/O thread: a ring in each direction, and the I/O
 * thread's doorbell.
 */

import { assert } from '@ringledger/base'
import { Doorbell, Histogram, type HistogramShared, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { AppendPort, type AppendShared } from './append-port.ts'

/** Core thread to I/O thread. */
export const IoCommand = {
  /** Sent for every message, so both sides bypass `writeFrame` and `readFrame`. */
  WRITE: { type: 0, toPosition: 'f64' },
  TRUNCATE: { type: 1, position: 'f64', id: 'i32' },
  /** `votedFor` is empty if there was no vote, `lists` (JSON) if membership has never changed. */
  HARD_STATE: { type: 2, term: 'f64', id: 'i32', votedFor: 'text', lists: 'text' },
  CHECKPOINT: { type: 3, position: 'f64', index: 'f64' },
  REMOVE_BELOW: { type: 4, position: 'f64' },
  CLOSE: { type: 5 },
  RESET: { type: 6, position: 'f64', index: 'f64', lostUntil: 'f64', lostTerm: 'f64', id: 'i32' },
  HEALED: { type: 7 },
  CHECK: { type: 8, position: 'f64' },
  SCRUB: { type: 9 },
  /** The entry itself is in `IoPort.repair`. */
  REPAIR: { type: 10, position: 'f64', sizeBytes: 'i32' },
  LEARNS: { type: 11, lostUntil: 'f64', lostTerm: 'f64' },
  IDENTITY: {
    type: 12,
    groupCommitted: 'flag',
    restored: 'flag',
    diskId: 'text',
    standing: 'text',
    groupId: 'text',
    /** JSON, or empty. */
    successions: 'text',
  },
  PROBE: { type: 13 },
  CAUGHT_UP: { type: 14 },
} as const

/** I/O thread to core thread. Their values are those that `IoEventHandlers` get. */
export const IoEvent = {
  /** Also the response to RESET. */
  TRUNCATED: {
    type: 0,
    endPosition: 'f64',
    lastIndex: 'f64',
    lastTerm: 'f64',
    lastChainCrc: 'f64',
    id: 'i32',
  },
  HARD_STATE_SAVED: { type: 1, id: 'i32' },
  FAILED: { type: 2, file: 'text', error: 'text' },
  DISK_FULL: { type: 3 },
  DISK_OK: { type: 4 },
  REMOVED: {
    type: 5,
    firstPosition: 'f64',
    firstIndex: 'f64',
    soundPosition: 'f64',
    isDone: 'flag',
  },
  CLOSED: { type: 6 },
  FOUND: { type: 7, position: 'f64', index: 'f64', repaired: 'flag', path: 'text', reason: 'text' },
  HOLE: { type: 8, position: 'f64', endPosition: 'f64', index: 'f64', term: 'f64' },
  REPAIRED: {
    type: 9,
    position: 'f64',
    soundPosition: 'f64',
    lastChainCrc: 'f64',
    refusal: 'text',
  },
  CHECKED: { type: 10, position: 'f64' },
  SCRUBBED: { type: 11 },
  PROBED: { type: 12 },
} as const

/** The shared memory of this interface. Passed in `workerData`. */
export interface IoPort {
  readonly commands: SharedArrayBuffer
  readonly events: SharedArrayBuffer
  /** The doorbell of the I/O thread. */
  readonly doorbell: SharedArrayBuffer
  /** A peer's copy of an entry, which will replace a corrupt one. */
  readonly repair: SharedArrayBuffer
  /** Int64: 0, or one plus a position at which a reader on any thread has detected corruption. */
  readonly suspect: SharedArrayBuffer
  /** Int32: 1 if a write of the log wakes the core thread, 0 if the next turn may notice it. */
  readonly writesWake: SharedArrayBuffer
  /** Int32: the `DiskLevel` at which the disk is, or last was, full. */
  readonly fullLevel: SharedArrayBuffer
  /** Int64: the position of the latest REMOVE_BELOW, which may be queued behind a held command. */
  readonly removeBelow: SharedArrayBuffer
  /** Int32: `Disk.pendingRemovals` of the I/O thread. */
  readonly pendingRemovals?: SharedArrayBuffer
  /** Milliseconds until a write of the log is durable. The I/O thread counts. */
  readonly writeTimes: HistogramShared
  /** Used only with `asyncFlush`. */
  readonly append?: AppendShared
}

/** Highest value of each bucket of `IoPort.writeTimes`. */
export const WRITE_TIME_BOUNDS_MS: readonly number[] = [
  0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000,
]
const DEFAULT_REPAIR_BYTES = 64 * 1024
/** Commands are few and small: one write per turn of the core thread's event loop. */
const RING_BYTES = 64 * 1024
/** Texts in events are truncated to this length. There are at most two, in UTF-8. */
export const MAX_EVENT_TEXT_LENGTH = 1024
export const MAX_EVENT_BYTES: number = 2 * 3 * MAX_EVENT_TEXT_LENGTH + 64

/** `maxEntryBytes` is the size of the longest entry, including its header. */
export function allocateIoPort(maxEntryBytes: number = DEFAULT_REPAIR_BYTES): IoPort {
  return {
    commands: SpscRing.allocate(RING_BYTES),
    events: SpscRing.allocate(RING_BYTES),
    doorbell: Doorbell.allocate(),
    repair: new SharedArrayBuffer(maxEntryBytes),
    suspect: new SharedArrayBuffer(8),
    writesWake: new SharedArrayBuffer(4),
    fullLevel: new SharedArrayBuffer(4),
    removeBelow: new SharedArrayBuffer(8),
    pendingRemovals: new SharedArrayBuffer(4),
    writeTimes: Histogram.allocate(WRITE_TIME_BOUNDS_MS),
    append: AppendPort.allocate(),
  }
}

export function appendPortOf({ append }: IoPort): AppendPort {
  assert(append !== undefined, 'the port is from allocateIoPort')
  return new AppendPort(append)
}

/**
 * Returns a function for readers on other threads. They call it with the position of corrupt bytes,
 * which the I/O thread then verifies and has repaired.
 */
export function damageReporter(port: IoPort): (position: number) => void {
  const suspect = new BigInt64Array(port.suspect)
  const doorbell = new Doorbell(port.doorbell)
  return (position) => {
    // One position at a time; others are reported again when they are next read. The last one wins:
    // a reader may probe wrong positions, but it stops at real corruption.
    Atomics.store(suspect, 0, BigInt(position) + 1n)
    doorbell.ring()
  }
}
