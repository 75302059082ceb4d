/**
 * Frames and sizes of the two rings between the application's thread and the consensus thread. All
 * numbers are little endian. Invariant: responses always fit, because the application never has
 * requests in flight whose responses need more than {@link OPEN_RESPONSE_BYTES}.
 *
 * ```
 * APPEND     0 i32 token    4 i32 0        8 the body
 * BATCH      0 i32 token    4 i32 count    8 i32 × count lengths of the bodies, then the bodies
 * IF_LAST    0 i32 token    4 i32 0        8 f64 index that must be the log's last  16 the body
 * READ       0 i32 token    4 i32 0
 * CATCH_UP   0 i32 token    4 i32 0        a READ that a follower forwards to its leader
 *
 * APPENDED   0 i32 token    4 i32 count    8 f64 term    16 f64 index of the first
 *           24 f64 × count positions; indexes are consecutive
 * REJECTED   0 i32 token    4 i32 reason   8 i32 replica number of the leader, -1: none
 * CONFIRMED  0 i32 token    4 i32 0        8 f64 index   16 f64 position
 * ```
 *
 * Each request has a token, which its response echoes. It is reused only after that response.
 */
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'

export const RequestFrame = { APPEND: 1, BATCH: 2, READ: 3, CATCH_UP: 4, IF_LAST: 5 } as const
export const ResponseFrame = { APPENDED: 1, REJECTED: 2, CONFIRMED: 3 } as const

export const REQUEST_HEAD_BYTES = 8
/** Of an append, which may have a condition. */
export function requestHeadBytes(type: number): number {
  return type === RequestFrame.IF_LAST ? 16 : REQUEST_HEAD_BYTES
}

export const APPENDED_HEAD_BYTES = 24
export const REJECTED_BYTES = 12
export const CONFIRMED_BYTES = 24

/** Why the consensus thread rejected a request. */
export const Rejection = {
  NOT_LEADER: 1,
  HANDING_OVER: 2,
  TOO_LARGE: 3,
  DISK_FULL: 4,
  LEADERSHIP_LOST: 5,
  HALTED: 6,
  /** The replica halted while the entry was in flight: it may still commit. */
  HALTED_LATE: 7,
  /** The log's last entry is not the expected one. */
  CONFLICT: 8,
} as const
export type Rejection = (typeof Rejection)[keyof typeof Rejection]

const RESPONSE_RING_BYTES = 2 * 1024 * 1024
/**
 * A quarter of the ring. Frames that were read but not released yet, and the unused gap at the
 * ring's end, may each take another quarter.
 */
export const OPEN_RESPONSE_BYTES: number = RESPONSE_RING_BYTES / 4
/** Bounds the response to a batch, which must be small compared with the ring. */
export const MAX_BATCH_ENTRIES = 16_384
export const MAX_TOKENS = 65_536
const FRAME_HEAD_BYTES = 8
const MIN_REQUEST_RING_BYTES = 4 * 1024 * 1024

export interface LedgerRings {
  readonly requests: SharedArrayBuffer
  readonly responses: SharedArrayBuffer
  /** The doorbell of the application's thread. */
  readonly bell: SharedArrayBuffer
}

/** Makes the request ring large enough for the longest entry: a frame can take half of the ring. */
export function allocateRings(maxEntryBytes: number): LedgerRings {
  let requestBytes = MIN_REQUEST_RING_BYTES
  while (requestBytes / 2 < maxEntryBytes + 64) requestBytes *= 2
  return {
    requests: SpscRing.allocate(requestBytes),
    responses: SpscRing.allocate(RESPONSE_RING_BYTES),
    bell: Doorbell.allocate(),
  }
}

/** The maximum ring space of the response to an append of `count` entries. */
export function responseBytes(count: number): number {
  return FRAME_HEAD_BYTES + APPENDED_HEAD_BYTES + 8 * count
}
