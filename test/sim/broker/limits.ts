/**
 * Constants of the shipped code that each seed draws again, mostly much smaller, so that a short
 * run crosses them. They become variables while their files are loaded; the product has no switch.
 */
import { posix } from 'node:path'
import { type Random, randomBetween } from '@ringledger/base'

export interface Limit {
  /** As `sourcePath` takes it. */
  readonly file: string
  readonly name: string
  readonly values: readonly number[]
}

/** After this time a consumer group has changed between pull and POP. */
export const SWITCHED_AFTER_MS = 1_500
const KIB = 1024
const MIB = 1024 * KIB
const HOUR_MS = 3_600_000
/** The deduplication window in keys, as shipped and as compiled into the WebAssembly module. */
export const SHIPPED_WINDOW: number = 2 ** 20
export const WINDOW = '../../hot-path/src/layout.ts SEEN_KEYS_LIMIT'
export const EAGER_QUEUES = 'store/broker-store.ts DEFAULT_EAGER_QUEUES'
export const ENTRY_EXTRA = 'settings/ledger-settings.ts ENTRY_EXTRA_BYTES'
export const INDEXES_AT_ONCE = '../../tier/src/history/message-lookups.ts GROUPS_AT_ONCE'
export const SCRUB_REST = 'store/repair/queue-scrub.ts REST_MS'
export const LOCK_RELEASE = 'service/consuming/locks/lock-log.ts RELEASE_MS'
export const RING_RESERVE = 'shared/broker-port.ts CONNECTIONS_BYTES'
/** A reserve that leaves 8 KiB of a request ring for requests. */
const NEARLY_ALL_OF_RING = 7 * MIB - 136 * KIB

/** The path in the repository of a file below `src` of the store or the broker. */
export function sourcePath(file: string): string {
  return posix.join('packages', /^(store|state)\b/.test(file) ? 'store' : 'broker', 'src', file)
}

function limit(file: string, name: string, ...values: number[]): Limit {
  return { file, name, values }
}

export const LIMITS: readonly Limit[] = [
  limit('settings/ledger-settings.ts', 'ENTRY_EXTRA_BYTES', 8 * KIB, 8 * KIB, 128 * KIB),
  limit('service/broker-agent.ts', 'DISPATCHED_PER_DUTY', 3, 32, 1_024),
  limit('service/common/port/core-port.ts', 'MAX_PENDING_APPENDS', 40, 16_384, 16_384),
  limit('service/consuming/pop/records/checkpoint-log.ts', 'MIN_RECORDS_BEHIND', 8, 16, 20_000),
  limit('service/consuming/pop/records/checkpoint-log.ts', 'READ_PER_DUTY', 2, 512),
  limit('service/consuming/pop/records/rounds.ts', 'MAX_MARKS_PER_RECORD', 1, 2_000),
  limit('service/consuming/pop/records/open-pop-limit.ts', 'MIN_SHARE', 4),
  limit('service/consuming/pop/redelivery/redelivery.ts', 'MAX_IN_FLIGHT', 2, 1_024),
  limit('service/producing/timers/schedule.ts', 'MAX_IN_FLIGHT', 2, 4_096),
  limit('service/producing/timers/timer-delivery.ts', 'MAX_IN_FLIGHT', 2, 8_192),
  limit('service/producing/timers/timer-delivery.ts', 'MAX_READY', 2, 8_192),
  limit('service/producing/timers/timer-window.ts', 'MAX_IN_MEMORY', 8, 128 * KIB),
  limit('service/producing/transactions/completions.ts', 'MAX_IN_FLIGHT', 2, 10_000),
  limit('service/consuming/lite/lite-subscription-log.ts', 'MAX_RECORDS_BEHIND', 4, 20_000),
  limit('service/consuming/lite/lite-subscription-log.ts', 'SAVE_MS', 1_000),
  limit('service/consuming/lite/lite-expiry.ts', 'CHECK_MS', 2_000),
  limit('service/consuming/locks/lock-log.ts', 'RELEASE_MS', 1_000),
  limit('service/consuming/groups/offsets/offsets.ts', 'MAX_RECORDS_IN_FLIGHT', 1, 4),
  limit('service/consuming/groups/offsets/offsets.ts', 'ENTRIES_PER_RECORD', 2, 1_000),
  // With the shipped share, the snapshots alone would keep most of so short a log.
  limit('service/storage/retention/snapshot-writer.ts', 'SHARE', 2),
  // A part must fit into the smallest entry.
  limit('state/snapshot.ts', 'PART_CHARACTERS', KIB, 4 * KIB),
  limit('store/writer/store-writer.ts', 'DEFAULT_MAX_OPEN_FILES', 4, 256),
  limit('store/dispatch/state-keeper.ts', 'STATE_SAVE_MS', 300, 2_000),
  limit('store/dispatch/state-keeper.ts', 'SAVE_SLICE_STEPS', 1, 10),
  limit('store/timers/waiting-timers.ts', 'SAVE_MS', 300, 2_000),
  limit('store/broker-store.ts', 'DEFAULT_EAGER_QUEUES', 2, 1_000),
  limit('store/repair/queue-scrub.ts', 'REST_MS', HOUR_MS),
  limit('../../hot-path/src/layout.ts', 'SEEN_KEYS_LIMIT', 6, SHIPPED_WINDOW, SHIPPED_WINDOW),
  limit('shared/broker-port.ts', 'CONNECTIONS_BYTES', NEARLY_ALL_OF_RING, 512 * KIB, 512 * KIB),
  limit('../../io/src/files/config.ts', 'DEFAULT_INDEX_SEGMENT_BYTES', 8 * KIB),
  limit('store/queues/queue-list.ts', 'DEFAULT_SLACK_BYTES', KIB, 256 * KIB),
  limit('shared/reader-port.ts', 'MIN_PAGES_BYTES', 32 * KIB, 64 * KIB),
  limit('shared/reader-port.ts', 'DEFAULT_POOL_THREADS', 4, 36),
  limit('shared/reader-port.ts', 'MIN_EXTENTS_BYTES', 0, 64 * KIB, 256 * KIB),
  limit('store/cache/extent-cache.ts', 'PAGES_PER_EXTENT', 2, 16),
  limit('store/backlog/read-ahead.ts', 'MIN_SLOTS', 0),
  limit('shared/broker-port.ts', 'DELIVERY_BYTES_PER_DRAIN', KIB, 512 * KIB),
  limit('service/consuming/pull/pull-response.ts', 'COPY_AFTER_DOUBT_MS', 100),
  limit('store/cache/page-cache.ts', 'PAGE_BYTES', 128, 512, 4 * KIB),
  limit('store/cache/page-cache.ts', 'MAX_PAGES_PER_READ', 4, 64),
  limit('store/cache/read-turns.ts', 'TURNS_PER_ROUND', 1, 4),
  limit('service/consuming/scan/find-messages.ts', 'NEAR_UNITS', 2, 1_024),
  limit('store/queues/queue-readers.ts', 'NEAR_UNITS', 1),
  limit('store/log/recent-log.ts', 'MAX_EXTENT_BYTES', 4 * KIB),
  // At their shipped sizes, these buffers cost more garbage collection than all the rest.
  limit('store/writer/index-batch.ts', 'BATCH_ITEMS', 24, 1_024),
  limit('store/writer/index-batch.ts', 'CHAINS', 4, 256),
  limit('store/writer/index-appender.ts', 'MAX_PAGE_BYTES', 16 * KIB),
  limit('store/writer/index-appender.ts', 'ENTRIES_PER_STEP', 8, 1_024),
  limit('store/index/index-recovery.ts', 'CHUNK_ENTRIES', 16, 1_024),
  limit('store/entries/log-walk.ts', 'WINDOW_BYTES', 2 * KIB, 64 * KIB),
]

/** Only seeds with a history draw these. The others have the shipped values. */
export const HISTORY_LIMITS: readonly Limit[] = [
  limit('service/consuming/pop/redelivery/redelivery.ts', 'MAX_LOADING', 2),
  limit('service/consuming/pop/redelivery/redelivery.ts', 'MAX_FETCHING', 1, 16),
  limit('service/common/history/history-reader.ts', 'MESSAGE_CACHE_BYTES', 32 * KIB, 64 * MIB),
  limit('service/common/history/history-reader.ts', 'IDLE_MS', 300, 60_000),
  limit('service/common/history/history-reader.ts', 'MIN_RUN_BYTES', KIB),
  limit('service/common/history/history-reader.ts', 'FIRST_RUN_BYTES', KIB, 4 * KIB, 128 * KIB),
  limit('service/common/history/lookups.ts', 'MAX_IN_FLIGHT', 4, 64),
  limit('../../tier/src/history/expiry.ts', 'MAX_PACE_MS', 700, 1_500),
  limit('../../tier/src/history/message-lookups.ts', 'GROUPS_AT_ONCE', 2, 32),
  limit('../../tier/src/history/queue-lookups.ts', 'PACKS_PER_LOOKUP', 2, 32),
  limit('../../tier/src/history/uploader.ts', 'MAX_PACKED_BYTES', 12 * KIB, 256 * MIB),
  limit('../../tier/src/history/uploader.ts', 'GARBAGE_INTERVAL_MS', 8_000),
  limit('../../tier/src/history/uploader-scan.ts', 'CHUNK_BYTES', 2 * KIB, 64 * KIB),
]

/** Drawn apart from the others, by seeds and by sequences of the model. */
export const POPS_LIMITS: readonly Limit[] = [
  limit('service/consuming/pop/records/pops-only.ts', 'REWRITE_AFTER_MS', 200, 1_200, 5_000, 5_000),
  limit('service/consuming/pop/records/pops-record.ts', 'FULL_BYTES', 12, 4_096, 4_096),
  limit('service/consuming/pop/records/checkpoint-log.ts', 'POPS_REWRITTEN_AT_ONCE', 1, 256),
  limit('service/consuming/pop/records/pop-positions.ts', 'SAVED_PER_DUTY', 1, 1_000),
  limit('service/consuming/pop/records/pop-positions.ts', 'SWEEP_MS', 100, 30_000),
  limit('service/consuming/pop/records/record-order.ts', 'MIN_DROPPED', 2, 512),
]
/** Drawn after those of pops. */
export const WRITER_LIMITS: readonly Limit[] = [
  limit('store/writer/store-files.ts', 'MAX_PENDING_BYTES', 32 * KIB, 16 * MIB, 16 * MIB),
  limit('store/writer/store-files.ts', 'BATCH_BYTES', KIB, 128 * KIB),
  limit('store/writer/writer-memory.ts', 'RING_BYTES', 4 * KIB, 256 * KIB),
  limit('store/writer/writer-port.ts', 'CHUNK_BYTES', 100, KIB),
  limit('store/writer/store-writer.ts', 'JOBS_PER_SYNC_STEP', 1, 64),
  limit('store/writer/store-writer.ts', 'TEXT_PIECE_BYTES', 2 * KIB, MIB),
  limit('store/queues/unit-buffer.ts', 'LARGEST_BUFFER_UNITS', 16, 256),
]
/** Only the sequences of the model draw these. */
export const MODEL_LIMITS: readonly Limit[] = [
  limit(
    'service/consuming/groups/members/recent-readers.ts',
    'SWITCHED_AFTER_MS',
    SWITCHED_AFTER_MS,
  ),
]
/** Only for the test of remedies. */
export const EXPIRY_LIMITS: readonly Limit[] = [
  limit('service/consuming/groups/group-expiry.ts', 'GROUP_EXPIRY_MS', 3_000),
  limit('service/consuming/groups/group-expiry.ts', 'CHECK_MS', 500),
]
/** Only for seeds with key order. */
export const KEY_LIMITS: readonly Limit[] = [
  limit(
    'service/consuming/pop/order/window-budget.ts',
    'MAX_WINDOW_MESSAGES',
    6,
    16_384,
    16_384,
    16_384,
  ),
  limit('service/consuming/pop/order/window-budget.ts', 'MIN_WINDOW_MESSAGES', 2),
  limit('service/consuming/pop/order/windows.ts', 'IDLE_MS', 700, 300_000),
  limit('service/consuming/pop/order/consumer-shares.ts', 'EXTRA_MESSAGES', 1, 4),
  limit('service/consuming/pop/delivery/pop-scan.ts', 'LOOK_AHEAD_BYTES', KIB, 64 * KIB),
]
export const KEY_WINDOW = 'service/consuming/pop/order/window-budget.ts MAX_WINDOW_MESSAGES'
const OPTIONAL_LIMITS = [
  ...KEY_LIMITS,
  ...EXPIRY_LIMITS,
  ...HISTORY_LIMITS,
  ...MODEL_LIMITS,
  ...POPS_LIMITS,
  ...WRITER_LIMITS,
]

/**
 * Periods of routing, scaling and gRPC, and some limits, which every seed shortens alike.
 */
export const ROUTE_INTERVAL_MS = 3_500
const PERIODS: readonly Limit[] = [
  limit('../../mqadmin/src/scaling/tables.ts', 'ROUTE_INTERVAL_MS', ROUTE_INTERVAL_MS),
  limit('../../mqadmin/src/scaling/progress.ts', 'SAMPLE_INTERVAL_MS', 300),
  limit('../../tier/src/backup/backup-writer.ts', 'SURVEY_INTERVAL_MS', 3_000),
  limit('../../tier/src/backup/merge.ts', 'SMALL_BYTES', 2 * KIB),
  limit('../../tier/src/backup/merge.ts', 'MIN_MERGED', 3),
  limit('../../tier/src/backup/merge.ts', 'REPLACED_MS', 5_000),
  limit('../../tier/src/backup/local-log.ts', 'OBJECT_BYTES', 6 * KIB),
  limit('shared/broker-port.ts', 'BACKLOG_BYTES_PER_DRAIN', KIB / 2),
  limit('service/common/topics/cluster-routes.ts', 'REFRESH_MS', 1_500),
  limit('sockets/grpc/plain-sends.ts', 'KNOWN_MS', 1_500),
  limit('service/common/topics/cluster-routes.ts', 'FORGET_MS', 4_000),
  limit('service/access/prepared-requests.ts', 'MAX_PREPARED_PER_CONNECTION', 6),
  limit('service/access/prepared-requests.ts', 'SWEEP_MS', 3_000),
  limit('service/consuming/pop/delivery/cursors.ts', 'SWEEP_MS', 1_000),
  limit('shared/pop/prepared-calls.ts', 'MAX_KEYS_BYTES', 8 * KIB),
  limit('service/grpc/receives.ts', 'UNRENEWED_MS', 2_500),
  limit('shared/grpc/call-header.ts', 'RENEWED_MS', 4_999),
  limit('sockets/grpc/renewals.ts', 'FIRST_AFTER_MS', 1_000),
  limit('sockets/grpc/renewals.ts', 'RENEW_AFTER_MS', 3_000),
  limit('sockets/grpc/client-sessions.ts', 'BALANCED_SILENT_MS', 6_000),
  limit('sockets/grpc/renewals.ts', 'RENEWAL_LIMIT_MS', 3_000),
]

const setters = new Map<string, (value?: number) => void>()

/** Called by the shipped files as the loader has changed them. */
export function offerLimit(key: string, shipped: number, set: (value: number) => void): void {
  setters.set(key, (value = shipped) => set(value))
}

/** The source with its limits as variables. Offsets stay, which the coverage report relies on. */
export function withLimits(path: string, source: string): string {
  const own = [...LIMITS, ...OPTIONAL_LIMITS, ...PERIODS].filter(
    (one) => sourcePath(one.file) === path,
  )
  if (own.length === 0) return source
  let changed = `${source}\nimport { offerLimit } from '${import.meta.url}'\n`
  for (const { file, name } of own) {
    const parts = changed.split(new RegExp(`\\bconst(?= ${name}\\b)`))
    if (parts.length !== 2) throw new Error(`${file} does not define ${name} once`)
    const offer = `offerLimit('${file} ${name}', ${name}, (v) => { ${name} = v })`
    changed = `${parts.join('let  ')}${offer}\n`
  }
  return changed
}

/** By file and name, with a space between them. */
export type LimitValues = Readonly<Record<string, number>>

export function drawLimits(random: Random, limits: readonly Limit[] = LIMITS): LimitValues {
  const entries = limits.map(({ file, name, values }) => {
    return [`${file} ${name}`, values[randomBetween(random, 0, values.length)]]
  })
  return Object.fromEntries(entries)
}

/** For seeds with bounds on time, which a broker that does 2 things at once cannot meet. */
export const FULL_THROUGHPUT: LimitValues = Object.fromEntries(
  LIMITS.filter(({ name }) => /IN_FLIGHT|PER_DUTY|PENDING/.test(name)).map(
    ({ file, name, values }) => [`${file} ${name}`, Math.max(...values)],
  ),
)

/** For seeds whose clients keep the times of real ones. */
export const SHIPPED_GRPC_PERIODS: LimitValues = Object.fromEntries(
  PERIODS.filter(({ file }) => /grpc|cluster-routes/.test(file)).map(({ file, name }) => {
    return [`${file} ${name}`, undefined]
  }),
)

/** For the rest of the run. */
export function useShippedLimit(limit: string): void {
  setters.get(limit)!()
}

export function setLimits(values: LimitValues): void {
  const periods = PERIODS.map(({ file, name, values }) => [`${file} ${name}`, values[0]!] as const)
  const shipped = OPTIONAL_LIMITS.map(({ file, name }) => [`${file} ${name}`, undefined] as const)
  for (const [limit, value] of [...shipped, ...periods, ...Object.entries(values)]) {
    const set = setters.get(limit)
    if (set === undefined) throw new Error(`${limit} was loaded before the simulation's loader`)
    set(value)
  }
}
