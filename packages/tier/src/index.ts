/** Object storage: the continuous backup of a log, and the history of topics (docs/design). */

export { type LogPoint, readBackup } from './backup/backup-reader.ts'
export type { BackupStatus, LogProgress } from './backup/backup-status.ts'
export { BackupWriter } from './backup/backup-writer.ts'
export { findBackup } from './backup/find-backup.ts'
export { type EntrySearch, type FoundEntry, findEntry } from './backup/find-entry.ts'
export { GROUP_DIRECTORY } from './backup/keys.ts'
export { planRestore, type RestoreLimit } from './backup/restore-plan.ts'
export { hasPacks } from './history/find-packs.ts'
export type { PackLimits } from './history/pack-limits.ts'
export { inlineWorkers, type PackWorkers, poolWorkers } from './history/pack-workers.ts'
export { BucketPacks } from './history/packs.ts'
export { HistoryUploader } from './history/uploader.ts'
export type {
  HistoryProgress,
  HistoryRows,
  HistoryStatus,
  TopicExpiry,
  UploaderChange,
} from './history/uploader-messages.ts'
export { Verifications } from './history/verification.ts'
export type { AccessKeys, ObjectStore, ObjectStoreSettings } from './objects/object-store.ts'
export { openObjectStore } from './objects/open-store.ts'
export { bucketProber } from './objects/probe.ts'
