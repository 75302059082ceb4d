/** The engine without its importer, for RingLedger's own packages; this door is not published. */
export { startIoWorker } from '@ringledger/io'
export { LedgerCore, type LedgerCoreHooks, TICK_MS } from './core/ledger-core.ts'
export type { LedgerHub, LedgerSurroundings } from './core/surroundings.ts'
export type { TickTimer } from './core/tick-timer.ts'
export type { ForeignMessage } from './shared/foreign-message.ts'
export { allocateLedgerShared, type LedgerShared } from './shared/log-memory.ts'
export {
  type GroupView,
  type MemberChange,
  type MemberControl,
  type MemberGoal,
  type MemberStep,
  type MemberView,
  type ReplicaStanding,
  reachGoal,
} from './shared/member-steps.ts'
export { addressesOf, type GroupMember, type LedgerSettings, memberAt } from './shared/settings.ts'
