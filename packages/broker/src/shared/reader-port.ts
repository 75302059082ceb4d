/** The memory and the frames between the broker thread and the reader thread. */
import { allocateRegion, Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'

const MIB = 1024 * 1024
/** Half of it must hold the largest response to a pull. */
const MIN_PAGES_BYTES: number = 16 * MIB
const MAX_PAGES_BYTES: number = 64 * MIB
/** Of `readCacheSizeBytes`. The rest is for the recent log. */
const PAGES_SHARE = 1 / 8
const MAX_READS_IN_FLIGHT = 32
/** Each read occupies a thread of Node.js's pool. Replication must always find a free one. */
const SPARE_POOL_THREADS = 2
const DEFAULT_POOL_THREADS = 4
/** Holds a frame with the longest path for every read in flight. */
const RING_BYTES: number = 256 * 1024

/** A request is five float64 values and the path. */
export const Request = {
  ID_AT: 0,
  POSITION_AT: 8,
  SIZE_AT: 16,
  TARGET_AT: 24,
  /** Files that were opened in an earlier generation may have been deleted or replaced. */
  GENERATION_AT: 32,
  PATH_AT: 40,
} as const

/** A completion is two float64 values and, after a failure, the JSON of a `ReadFailure`. */
export const Completion = { ID_AT: 0, SIZE_AT: 8, FAILURE_AT: 16 } as const

export type ReadFailure = [operation: string, errno: string, detail: string]

export interface ReaderShared {
  readonly bell: SharedArrayBuffer
  readonly brokerBell: SharedArrayBuffer
  readonly requests: SharedArrayBuffer
  readonly completions: SharedArrayBuffer
  /** What the reads fill. */
  readonly pages: SharedArrayBuffer
  readonly maxInFlight: number
}

export function allocateReader(cacheBytes: number, brokerBell: SharedArrayBuffer): ReaderShared {
  const shareBytes = Math.min(MAX_PAGES_BYTES, Math.floor(cacheBytes * PAGES_SHARE))
  const poolThreads = Number(process.env.UV_THREADPOOL_SIZE) || DEFAULT_POOL_THREADS
  return {
    bell: Doorbell.allocate(),
    brokerBell,
    requests: SpscRing.allocate(RING_BYTES),
    completions: SpscRing.allocate(RING_BYTES),
    pages: allocateRegion(Math.max(MIN_PAGES_BYTES, shareBytes)),
    maxInFlight: Math.max(1, Math.min(MAX_READS_IN_FLIGHT, poolThreads - SPARE_POOL_THREADS)),
  }
}
