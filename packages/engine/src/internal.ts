/**
 * The engine without `openLedger`, for RingLedger's own packages. This entry point is not
 * published.
 */
export { startIoWorker } from '@ringledger/io/readers'
export type { LedgerHub, LedgerSurroundings } from './core/environment.ts'
export { LedgerCore, type LedgerCoreHooks, TICK_MS } from './core/ledger-core.ts'
export type { HealthView, OwnHealth, WatchedOwner } from './core/own-health.ts'
export type { TickTimer } from './core/tick-timer.ts'
export type { ForeignMessage } from './shared/foreign-message.ts'
export { allocateLedgerShared, entryCapacityOf, type LedgerShared } from './shared/log-memory.ts'
export {
  copiesOf,
  type MembershipChange,
  type MembershipControl,
  type MembershipGoal,
  type MembershipStep,
  type RaftGroupView,
  type ReplicaStanding,
  type ReplicaView,
  reachGoal,
} from './shared/membership-steps.ts'
export {
  addressesOf,
  type GroupMember,
  type LedgerSettings,
  memberAt,
  shownRole,
} from './shared/settings.ts'
