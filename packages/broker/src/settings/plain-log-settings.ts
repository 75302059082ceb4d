/** Derives the settings of `@ringledger/plain-log` from the broker's. */
import type { LogPaths, PlainIoConfig } from '@ringledger/plain-log'
import type { NodeSettings } from '@ringledger/settings'
import { DISPATCH_NOTE, TABLES_NOTE, TIMERS_NOTE } from '@ringledger/store/shared'

export function logPathsOf(settings: NodeSettings): LogPaths {
  const tables = [TABLES_NOTE, TIMERS_NOTE].flatMap((name) => [
    `config/${name}`,
    `config/${name}.bak`,
  ])
  return {
    root: settings.storePathRootDir,
    commitLog: settings.storePathCommitLog,
    raftLog: settings.storePathDLedgerCommitLog,
    notes: [DISPATCH_NOTE, ...tables],
  }
}

export function plainIoConfigOf(settings: NodeSettings): PlainIoConfig {
  return {
    directories: settings.storePathCommitLog,
    fileBytes: settings.mappedFileSizeCommitLog,
    syncBeforeAck: settings.flushDiskType === 'SYNC_FLUSH',
    minimumFreeBytes: settings.minimumFreeDiskBytes,
    fullAboveRatio: settings.diskSpaceWarningLevelRatio / 100,
    fullUntilRatio: settings.diskSpaceCleanForciblyRatio / 100,
  }
}
