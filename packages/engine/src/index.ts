/**
 * The replicated log as a library: consensus, storage and peer connections, joined through shared
 * memory.
 */
export { type ErrorCode, LedgerError } from '@ringledger/base'
export type { BackupInfo, ForceResult, RestoreMode, SurvivorReport } from '@ringledger/io'
export {
  type BackupOptions,
  backupLedger,
  confirmMoved,
  type ForceOptions,
  forceNewGroup,
  type RestoreOptions,
  restoreLedger,
} from './importer/disaster-recovery.ts'
export { AppendError, TrimmedError } from './importer/ledger-errors.ts'
export { openLedger } from './importer/open-ledger.ts'
export type {
  AppendTrace,
  CommitTrace,
  LedgerTrace,
  RoleTrace,
} from './importer/tracing.ts'
export { openStateMachine } from './machine/open-state-machine.ts'
export type {
  Divergence,
  ReplicatedStateMachine,
  StateMachine,
  StateMachineOptions,
  StreamingStateMachine,
} from './machine/state-machine.ts'
export type {
  AddMemberOptions,
  Appended,
  AppendedAll,
  AppendOptions,
  CatchUpOptions,
  FetchOptions,
  Ledger,
  LedgerEntry,
  LedgerFailure,
  LedgerHandlers,
  LedgerLog,
  LedgerMember,
  LedgerMemberState,
  LedgerMetric,
  LedgerOptions,
  LedgerPeerStatus,
  LedgerRole,
  LedgerStatus,
  LedgerTls,
  LogPoint,
  MemberOptions,
  MemberProgress,
  ReadOptions,
  RemoveMemberOptions,
  RoleEvent,
  ValueCodec,
  ValueEncoding,
  ValueEntry,
  ValueLedger,
} from './shared/ledger.ts'
