/**
 * The commit log in RocketMQ's own layout, without Raft: reading it, migrating it below a Raft log,
 * reconciling it among replicas, and writing it in plain mode. The broker's store uses it through
 * `PlainLog`.
 */

export type { OldLogExchange } from './agreement/exchange.ts'
export { openOldLogExchange } from './agreement/responder.ts'
export { TAKEN_OVER_FILE } from './agreement/table-files.ts'
export { JoinedLog } from './files/joined-log.ts'
export { PlainLogReader } from './files/log-reader.ts'
export { migrateOldLog, NO_OLD_LOG, type OldLog } from './migration/migration.ts'
export { prepareOldLog } from './migration/prepare.ts'
export type { PlainLog, PlainLogFile, PlainWalk } from './plain-log.ts'
export { forgetForeignRun } from './plain-mode/foreign-run.ts'
export type { PlainIoConfig } from './plain-mode/io-agent.ts'
export { PLAIN_IO_ENTRY, rejectRaftLog } from './plain-mode/io-launch.ts'
export type { PlainIoNote, PlainIoWorkerData } from './plain-mode/io-notes.ts'
export { type PlainIoShared, PlainIoWords } from './plain-mode/io-words.ts'
export { PlainCore } from './plain-mode/plain-core.ts'
export type { PlainRecovered } from './plain-mode/recovery.ts'
export type { LogPaths, OldLogBroker, OldLogSettings, TableTexts } from './settings.ts'
