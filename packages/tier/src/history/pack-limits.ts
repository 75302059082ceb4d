/** The sizes of packs and the bounds of their readers. Only tests use other values. */

const KIB = 1024
const MIB = 1024 * KIB

export interface PackLimits {
  /** A pack is full with these bytes of messages, or with these keys. */
  readonly packBytes: number
  /** A message without a key counts as one. */
  readonly packKeys: number
  /** At most 64. Part of the format: writers and readers must agree on it. */
  readonly packsPerIndex: number
  readonly blockBytes: number
  readonly pageBytes: number
  /** A quarter is for heads and pages, and the rest for decompressed blocks. */
  readonly cacheBytes: number
  /** Of one queue. */
  readonly readAheadBytes: number
  readonly maxRequests: number
  /** Before each further attempt of a request. */
  readonly retryPausesMs: readonly number[]
  readonly maxRunningLookups: number
  readonly maxWaitingLookups: number
  /** Above the time limit of one request, and below the 18 s that Java's admin client waits. */
  readonly lookupTimeoutMs: number
  readonly maxIndexesPerQuery: number
}

export const PACK_LIMITS: PackLimits = {
  packBytes: 128 * MIB,
  packKeys: 262_144,
  packsPerIndex: 64,
  blockBytes: 64 * KIB,
  pageBytes: 32 * KIB,
  cacheBytes: 192 * MIB,
  readAheadBytes: 32 * MIB,
  maxRequests: 32,
  retryPausesMs: [50, 400, 1_600],
  maxRunningLookups: 32,
  maxWaitingLookups: 4_096,
  lookupTimeoutMs: 15_000,
  maxIndexesPerQuery: 2_048,
}
