/** Wires up the tier thread, which alone talks to object storage. A simulation runs it too. */
import { type Disk, damageReporter, LogFileReader } from '@ringledger/io/readers'
import { BackupWriter, type ObjectStore } from '@ringledger/tier'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import type { BackupReport, TierWorkerData } from '../shared/wiring.ts'

const HOUR_MS = 3_600_000

export function startBackup(
  { settings, shared, raftFirstPosition }: TierWorkerData,
  store: ObjectStore,
  disk: Disk,
  note: (report: BackupReport) => void,
): BackupWriter {
  const arena = new LogArena(shared.arena)
  const { store: config } = ledgerSettingsOf(settings)
  const files = new LogFileReader(config, disk, damageReporter(shared.ioPort))
  return new BackupWriter({
    store,
    log: { files, raftFirstPosition, durablePosition: () => arena.durable },
    source: {
      clusterName: settings.brokerClusterName,
      brokerName: settings.brokerName,
      segmentBytes: settings.mappedFileSizeCommitLog,
    },
    rewindMs: settings.backupRewindHours * HOUR_MS,
    onStatus: (status) => note({ kind: 'backupStatus', status }),
  })
}
