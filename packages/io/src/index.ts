/**
 * The storage of a replica's log: segment files, group commit, term and vote, recovery.
 */

export type {
  HardState,
  LogTail,
  TermSpan,
} from '@ringledger/protocol'
export { type BackupRequest, backupStore, type TableSnapshot } from './backup/backup.ts'
export type { TransferOptions } from './backup/copy-file.ts'
export * from './backup/fenced-store.ts'
export {
  confirmStoreMoved,
  type ForceRequest,
  type ForceResult,
  forceStore,
  type SurvivorReport,
} from './backup/force.ts'
export * from './backup/machine-snapshot.ts'
export type { BackupInfo } from './backup/manifest.ts'
export { rejectPartialRestore } from './backup/offline.ts'
export { type RestoreMode, type RestoreRequest, restoreStore } from './backup/restore.ts'
export { restoreFromLog } from './backup/restore-log.ts'
export {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskStats,
  OpenMode,
  type StoreLock,
} from './disk/disk.ts'
export { FakeDisk, type FakeOperation } from './disk/disk-fake.ts'
export { NodeDisk } from './disk/disk-node.ts'
export { type DiskUsage, diskUsage } from './disk/disk-usage.ts'
export { removeLeftLock, waitForHolder } from './disk/lock.ts'
export { entriesAfterFork } from './entries/after-fork.ts'
export { BLOCKS_AROUND_BYTES, LogFileReader, type LogRange } from './entries/log-file-reader.ts'
export {
  DEFAULT_INDEX_SEGMENT_BYTES,
  type MemberAddress,
  type StoreConfig,
  type StoreLayout,
  storeLayout,
} from './files/config.ts'
export { readFence, saveFence } from './files/fence-file.ts'
export { peekIdentity } from './files/identity-file.ts'
export { type Recovered, soundPositionOf } from './files/recovered.ts'
export { sequenceOfSlot } from './files/slot-file.ts'
export type { Finding } from './repair/repair-dependencies.ts'
export { LogStore } from './store/log-store.ts'
export {
  confirmMovedStore,
  forceNewGroup,
  nothingToSupersede,
  readIdentity,
  type Supersede,
} from './store/new-group.ts'
export { openStore } from './store/recovery.ts'
export { IoAgent } from './thread/io-agent.ts'
export { IoClient, type IoEventHandlers, type Truncated } from './thread/io-client.ts'
export { startIoWorker } from './thread/io-launch.ts'
export {
  allocateIoPort,
  damageReporter,
  type IoPort,
  WRITE_TIME_BOUNDS_MS,
} from './thread/io-port.ts'
export type { IoWorkerData } from './thread/io-worker-data.ts'
