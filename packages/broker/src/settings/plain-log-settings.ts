/** Derives the settings of `@ringledger/plain-log` from the broker's. */
import type { LogPaths, OldLogSettings, PlainIoConfig } from '@ringledger/plain-log'
import { DISPATCH_NOTE, TABLES_NOTE, TIMERS_NOTE } from '@ringledger/store/constants'
import { ledgerSettingsOf } from './ledger-settings.ts'
import type { NodeSettings } from './node-settings.ts'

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
