/**
 * The Raft state machine, and the replica that connects it to the log arena, the I/O thread and the
 * peers.
 */
export type { CommittedBoundary } from './boundary-log.ts'
export * from './core/index.ts'
export { ClaimRefusal, EntryWriter, type LogEnd } from './entry-writer.ts'
export { checkPayload, type PayloadPlace } from './payload-check.ts'
export type { CatchUpReader, LogPiece } from './ports.ts'
export { isRepairMessage } from './repair-messages.ts'
export { Repairer } from './repairer.ts'
export { Replica } from './replica.ts'
export type { ReplicaHooks } from './replica-options.ts'
