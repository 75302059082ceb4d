/**
 * The paths and sizes of a store's files. They match Apache DLedger's, except that its MultiPath
 * option is not supported. RingLedger adds the `ringledger-*` files. Plain data, so that it can be
 * passed in `workerData`.
 */
import { join } from 'node:path'
import { assert, LedgerError } from '@ringledger/base'
import { INDEX_UNIT_BYTES } from '@ringledger/protocol'

export interface MemberAddress {
  readonly witness?: true
  readonly id: string
  /** As host:port. */
  readonly address: string
}

export interface StoreConfig {
  /** `storePathRootDir`. The node's directory is `<rootDirectory>/dledger-<selfId>`. */
  readonly rootDirectory: string
  /** `dLegerSelfId`, for example `n0`. */
  readonly selfId: string
  /** The directory is `witness-<selfId>` instead, so that nothing takes its log for a whole one. */
  readonly isWitness?: boolean
  /**
   * The replicas in this replica's settings. Used to detect a store that was restored elsewhere.
   */
  readonly members?: readonly MemberAddress[]
  /**
   * `storePathDLedgerCommitLog`: a separate directory for the data segments. Default: `data` in the
   * node's directory.
   */
  readonly dataDirectory?: string
  /** `mappedFileSizeCommitLog`. Must be the same on all replicas. Default 1 GiB. */
  readonly segmentBytes?: number
  /** In Apache's DLedger this is fixed; use another value only in tests. Default 160 MiB. */
  readonly indexSegmentBytes?: number
  /**
   * The start of a new log, a multiple of `segmentBytes`: the end of the plain commit log that it
   * continues. Default 0.
   */
  readonly beginsAt?: number
  /**
   * The free space to reserve on the disk. Below it, new writes are rejected, while those already
   * accepted still fit. Default 256 MiB.
   */
  readonly minimumFreeBytes?: number
  /** Free space is checked each time the log has grown by this much. At most and default 16 MiB. */
  readonly spaceCheckBytes?: number
  /**
   * Above this disk usage, new writes are also rejected, until usage is at most `fullUntilRatio`.
   * The higher usage of the data and root directories' file systems applies. Default 1: never.
   */
  readonly fullAboveRatio?: number
  /** Default: `fullAboveRatio`. */
  readonly fullUntilRatio?: number
  /**
   * The owner continues to append some entries to a full disk, and must write files of its own
   * before it can delete segments. The log then leaves the last bytes to those. Default false.
   */
  readonly usesReserve?: boolean
  /** The zero-filled space to keep after the end of the log. Default {@link ZERO_AHEAD_BYTES}. */
  readonly zeroAheadBytes?: number
  /**
   * The resume mark is moved each time the log has grown by this much. After a crash, recovery has
   * to scan about that much. Default 64 MiB.
   */
  readonly markEveryBytes?: number
  /**
   * The scrub throughput; 0 scrubs only on request. Default 1.5 MiB/s, which is 130 GB a day and
   * costs 0.1% of a core (0.55 ms per MiB with 1 KiB entries). A higher value finishes a pass
   * sooner, but leaves less disk bandwidth for the log.
   */
  readonly scrubBytesPerSecond?: number
  /**
   * Whether entries are written without the page cache (O_DIRECT, O_DSYNC) if the file system
   * supports it. Default true.
   */
  readonly directWrites?: boolean
  /**
   * Entries are acknowledged once they are in the page cache, where an append thread writes them.
   * It overrides `directWrites` and `zeroAheadBytes`, which make syncs faster. Default false.
   */
  readonly asyncFlush?: boolean
  /** The time from the start of one scrub pass to the start of the next. Default one day. */
  readonly scrubIntervalMs?: number
}

/**
 * A {@link StoreConfig} that was checked, with all defaults filled in, and the paths that result
 * from it.
 */
export interface StoreLayout {
  readonly selfId: string
  readonly members: readonly MemberAddress[]
  readonly directory: string
  readonly dataDirectory: string
  readonly indexDirectory: string
  readonly segmentBytes: number
  readonly beginsAt: number
  readonly indexSegmentBytes: number
  readonly minimumFreeBytes: number
  readonly spaceCheckBytes: number
  readonly fullAboveRatio: number
  readonly fullUntilRatio: number
  readonly usesReserve: boolean
  readonly zeroAheadBytes: number
  readonly markEveryBytes: number
  readonly scrubBytesPerSecond: number
  readonly scrubIntervalMs: number
  readonly directWrites: boolean
  readonly asyncFlush?: boolean
  readonly lockPath: string
  readonly hardStatePath: string
  readonly markPath: string
  readonly lostPath: string
  readonly identityPath: string
  readonly anchorPath: string
  readonly secretRequiredPath: string
  readonly currentTermPath: string
  readonly checkpointPath: string
}

export const DEFAULT_SEGMENT_BYTES: number = 1024 ** 3
export const DEFAULT_INDEX_SEGMENT_BYTES: number = INDEX_UNIT_BYTES * 5 * 1024 * 1024
export const DEFAULT_MINIMUM_FREE_BYTES: number = 256 * 1024 ** 2
export const DEFAULT_MARK_EVERY_BYTES: number = 64 * 1024 ** 2
export const DEFAULT_SCRUB_BYTES_PER_SECOND: number = 1.5 * 1024 ** 2
export const DEFAULT_SCRUB_INTERVAL_MS: number = 24 * 3600 * 1000
export const ZERO_AHEAD_BYTES: number = 8 * 1024 ** 2

/** The smallest data segment fits an entry header, a padding header and a short body. */
const MIN_SEGMENT_BYTES = 1024

function replicaDirectory({ rootDirectory, selfId, isWitness }: StoreConfig): string {
  return join(rootDirectory, `${isWitness ? 'witness' : 'dledger'}-${selfId}`)
}

/**
 * @throws LedgerError BAD_CONFIG
 */
export function storeLayout(config: StoreConfig): StoreLayout {
  const directory = replicaDirectory(config)
  const segmentBytes = config.segmentBytes ?? DEFAULT_SEGMENT_BYTES
  const indexSegmentBytes = config.indexSegmentBytes ?? DEFAULT_INDEX_SEGMENT_BYTES
  if (!/^[^/\\\0-]+$/.test(config.selfId)) {
    throw new LedgerError('BAD_CONFIG', `dLegerSelfId "${config.selfId}" is not a valid replica id`)
  }
  if (!Number.isInteger(segmentBytes) || segmentBytes < MIN_SEGMENT_BYTES) {
    throw new LedgerError(
      'BAD_CONFIG',
      `mappedFileSizeCommitLog ${segmentBytes} is not an integer of at least ${MIN_SEGMENT_BYTES}`,
    )
  }
  const { beginsAt = 0, asyncFlush = false } = config
  assert(beginsAt >= 0 && beginsAt % segmentBytes === 0, 'a log starts with a segment')
  if (indexSegmentBytes <= 0 || indexSegmentBytes % INDEX_UNIT_BYTES !== 0) {
    throw new LedgerError(
      'BAD_CONFIG',
      `the index segment size of ${indexSegmentBytes} bytes is not a multiple of the index unit size`,
    )
  }
  return {
    selfId: config.selfId,
    members: config.members ?? [],
    directory,
    dataDirectory: config.dataDirectory ?? join(directory, 'data'),
    indexDirectory: join(directory, 'index'),
    segmentBytes,
    beginsAt,
    indexSegmentBytes,
    minimumFreeBytes: config.minimumFreeBytes ?? DEFAULT_MINIMUM_FREE_BYTES,
    spaceCheckBytes: config.spaceCheckBytes ?? Number.POSITIVE_INFINITY,
    fullAboveRatio: config.fullAboveRatio ?? 1,
    fullUntilRatio: config.fullUntilRatio ?? config.fullAboveRatio ?? 1,
    usesReserve: config.usesReserve ?? false,
    zeroAheadBytes: asyncFlush ? 0 : (config.zeroAheadBytes ?? ZERO_AHEAD_BYTES),
    markEveryBytes: config.markEveryBytes ?? DEFAULT_MARK_EVERY_BYTES,
    scrubBytesPerSecond: config.scrubBytesPerSecond ?? DEFAULT_SCRUB_BYTES_PER_SECOND,
    scrubIntervalMs: config.scrubIntervalMs ?? DEFAULT_SCRUB_INTERVAL_MS,
    directWrites: !asyncFlush && (config.directWrites ?? true),
    asyncFlush,
    lockPath: join(directory, 'ringledger-lock'),
    hardStatePath: join(directory, 'ringledger-hardstate'),
    markPath: join(directory, 'ringledger-durable'),
    lostPath: join(directory, 'ringledger-lost'),
    identityPath: join(directory, 'ringledger-identity'),
    anchorPath: join(directory, 'ringledger-anchor'),
    secretRequiredPath: join(directory, 'ringledger-secret-required'),
    currentTermPath: join(directory, 'currterm'),
    checkpointPath: join(directory, 'checkpoint'),
  }
}
