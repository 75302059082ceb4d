/** Object storage: the continuous backup of a log, and the history of topics (docs/design). */

export { findBackup, planRestore, readBackup } from './backup/backup-reader.ts'
export type { BackupStatus, LogProgress } from './backup/backup-status.ts'
export { BackupWriter } from './backup/backup-writer.ts'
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
export type { ObjectStore, ObjectStoreSettings } from './objects/object-store.ts'
export { openObjectStore } from './objects/open-store.ts'
