/** The read-only subset of `index.ts`, which loads faster. */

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
export { damageReporter, WRITE_TIME_BOUNDS_MS } from './thread/io-port.ts'
