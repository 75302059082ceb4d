/**
 * The subset of `index.ts` for threads that read the log and leave its changes to the I/O thread.
 * It loads faster.
 */

export { readBootId } from './disk/boot-id.ts'
export {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskStats,
  isNoSpace,
  MAX_PENDING_REMOVALS,
  OpenMode,
  removeLargeFile,
} from './disk/disk.ts'
export { NodeDisk } from './disk/disk-node.ts'
export { diskUsage } from './disk/disk-usage.ts'
export { NamedDirectories, readNamedDirectories } from './disk/named-directories.ts'
export { Reclaimer } from './disk/reclaimer.ts'
export {
  openExisting,
  openOrCreate,
  readFile,
  readText,
  replaceFile,
  replaceText,
  replaceTextInSteps,
  syncOrFail,
  withFile,
} from './disk/whole-files.ts'
export { CommittedLogReader } from './entries/committed-log-reader.ts'
export { BLOCKS_AROUND_BYTES, LogFileReader } from './entries/log-file-reader.ts'
export { type StoreConfig, storeLayout } from './files/config.ts'
export { type Recovered, soundPositionOf } from './files/recovered.ts'
export type { Finding } from './repair/repair-dependencies.ts'
export { IoClient, type IoEventHandlers } from './thread/io-client.ts'
export { startIoWorker } from './thread/io-launch.ts'
export {
  allocateIoPort,
  damageReporter,
  type IoPort,
  WRITE_TIME_BOUNDS_MS,
} from './thread/io-port.ts'
