/**
 * The commit log in RocketMQ's own layout, without Raft: reading it, closing it below a Raft log,
 * and writing it in plain mode. The broker's store uses it through `PlainLog`.
 */

export { directoryFor, fileEnd, plainLogFiles } from './files/file-list.ts'
export { JoinedLog } from './files/joined-log.ts'
export { type LegacyLog, migrateLegacyLog, NO_LEGACY_LOG } from './files/legacy-log.ts'
export { PlainLogReader } from './files/log-reader.ts'
export type { PlainLog, PlainLogFile, PlainWalk } from './plain-log.ts'
export { forgetForeignRun, hasRunPlain } from './plain-mode/foreign-run.ts'
export type { PlainIoConfig } from './plain-mode/io-agent.ts'
export { PLAIN_IO_ENTRY, rejectRaftLog } from './plain-mode/io-launch.ts'
export type { PlainIoNote, PlainIoWorkerData } from './plain-mode/io-notes.ts'
export { type PlainIoShared, PlainIoWords } from './plain-mode/io-words.ts'
export type { PlainRecovered } from './plain-mode/recovery.ts'
export type { LogPaths, TableTexts } from './settings.ts'
export { isDirectory, names } from './state/config-file.ts'
export { isForeign, keepExpiredQueues, takeOverTables } from './state/foreign-state.ts'
export { type StateProblem, stateProblems } from './state/inventory.ts'
export {
  expiredQueueEnds,
  isQueueEndRow,
  parseQueueEnds,
  QUEUE_ENDS_FILE,
  readQueueEnds,
  saveQueueEnds,
} from './state/queue-ends.ts'
export {
  parseListings,
  QUEUE_LISTINGS_FILE,
  type QueueListing,
  saveOwnListing,
} from './state/queue-listing.ts'
export { withRequestModes } from './state/table-conversion.ts'
export {
  readTableTexts,
  saveFromPeers,
  TAKEN_OVER_FILE,
  writeTableText,
} from './state/table-files.ts'
