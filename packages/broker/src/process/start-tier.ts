/** Starts the tier thread, if the broker has a bucket. */
import type { Worker } from 'node:worker_threads'
import { workerUrl } from '@ringledger/base'
import { hasBackup } from '../settings/object-store-keys.ts'
import type { BackupReport, BrokerWorkerData, TierWorkerData } from '../shared/wiring.ts'
import type { BrokerThreads } from './broker-threads.ts'

/** Followers start it too, so that a failover does not wait for the AWS SDK to load. */
export async function startTier(
  threads: BrokerThreads,
  { settings, shared, legacyLog }: BrokerWorkerData,
  onReport: (report: BackupReport) => void,
): Promise<Worker | undefined> {
  if (!hasBackup(settings)) return undefined
  const data: TierWorkerData = { settings, shared, raftFirstPosition: legacyLog.raftFirstPosition }
  return await threads.start<BackupReport | { kind: 'ready' }>({
    name: 'tier',
    entry: workerUrl('../tier/tier.worker.ts', import.meta.url),
    data,
    until: 'ready',
    onNote: (note) => {
      if (note.kind === 'backupStatus') onReport(note)
    },
  })
}
