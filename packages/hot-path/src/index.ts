/**
 * The per-message work of a replicated log, as one WebAssembly module on the log's shared memory.
 */
export { EntryCheck } from './entry-check.ts'
export { EntryPlans } from './entry-plans.ts'
export { EntrySeal } from './entry-seal.ts'
export * as FilterKind from './filter-kinds.ts'
export { type FilterNode, FilterProgram } from './filter-program.ts'
export { type KeyRoute, packKeyRoute } from './key-route.ts'
export {
  ARENA as ARENA_AT,
  KEY_HASH_FLAG,
  MAX_GRANTS,
  MAX_PACK_ENTRIES_BYTES,
  MAX_PACKED_MESSAGES,
  MAX_PACKED_PIECES,
  MAX_QUOTA_DELAY_MS,
  PACK_AREA_BYTES,
  QUOTA_BURST_MS,
  QUOTA_STEP_MS,
  SEEN_KEYS_LIMIT,
} from './layout.ts'
export { allocateWorkMemory, spareAddressOf, usesWebAssembly } from './memory.ts'
export { MAX_FILTER_MESSAGES, MessageFilterWork } from './message-filter.ts'
export { MessagePacker } from './message-packer.ts'
export { openWorkModule, type WorkModule } from './module.ts'
export { SharedSeenKeys } from './seen-keys.ts'
export { type MeterCounts, SendMeters } from './send-meters.ts'
export { SendVerifier } from './send-verifier.ts'
export { type LogRun, SendWork } from './send-work.ts'
export {
  type WaitingSendArrays,
  waitingSendArrays,
} from './waiting-sends.ts'
export type { SharedMemory } from './webassembly.ts'
