/** Derives the settings of `@ringledger/plain-log` from the broker's. */
import type { LogPaths, OldLogSettings, PlainIoConfig } from '@ringledger/plain-log'
import { ledgerSettingsOf } from './ledger-settings.ts'
import type { NodeSettings } from './node-settings.ts'

/** Below storePathRootDir: the dispatch progress of consume queues and key index. */
export const DISPATCH_NOTE = 'ringledger-dispatch'
/** Below storePathRootDir, with `-0` or `-1`: where the consume queues end. */
export const QUEUE_LIST = 'ringledger-queues'
/** Below `config/`: which records the tables there contain. */
export const TABLES_NOTE = 'ringledger-state.json'
/** Below `config/`: which messages of the timer topic are done. */
export const TIMERS_NOTE = 'ringledger-timers.json'
/** Below `config/`: the plan and the progress of a live migration. */
export const STANDBY_NOTE = 'ringledger-standby.json'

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

export function oldLogSettingsOf(settings: NodeSettings): OldLogSettings {
  return {
    paths: logPathsOf(settings),
    ledger: ledgerSettingsOf(settings),
    withoutIds: settings.oldCommitLogWithoutIds,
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
