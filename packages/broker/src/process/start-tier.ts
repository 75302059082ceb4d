/** Starts the tier thread, if the broker has a bucket, and lets it finish the backup. */
import type { Worker } from 'node:worker_threads'
import { type LogSink, logEvent, whenEnded, workerUrl } from '@ringledger/base'
import { hasBackup } from '@ringledger/settings'
import type { BrokerWorkerData, TierReport, TierWorkerData } from '../shared/wiring.ts'
import type { BrokerThreads } from './broker-threads.ts'

/** A bucket that hangs delays a shutdown by this time. */
const LAST_UPLOAD_LIMIT_MS = 5_000

/** Followers start it too, so that a failover does not wait for the AWS SDK to load. */
export async function startTier(
  threads: BrokerThreads,
  { settings, shared, legacyLog }: BrokerWorkerData,
  onReport: (report: TierReport) => void,
): Promise<Worker | undefined> {
  if (!hasBackup(settings)) return undefined
  const data: TierWorkerData = { settings, shared, raftFirstPosition: legacyLog.raftFirstPosition }
  return await threads.start<TierReport | { kind: 'ready' } | { kind: 'closed' }>({
    name: 'tier',
    entry: workerUrl('../tier/tier.worker.ts', import.meta.url),
    data,
    until: 'ready',
    onNote: (note) => {
      if (note.kind !== 'ready' && note.kind !== 'closed') onReport(note)
    },
  })
}

/** Uploads the rest of the committed log. Call it after the last commit and the last sync. */
export async function finishBackup(tier: Worker, log: LogSink): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const late = `it did not end within ${LAST_UPLOAD_LIMIT_MS / 1_000} s`
  const timer = setTimeout(resolve, LAST_UPLOAD_LIMIT_MS, late)
  tier.on('message', (note) => note.kind === 'closed' && resolve(note.problem))
  void whenEnded(tier).then(() => resolve('the tier thread exited'))
  tier.postMessage({ kind: 'close' })
  const problem = await promise
  clearTimeout(timer)
  if (problem === '') return
  logEvent(log, `continuous backup: the last upload is incomplete: ${problem}`, 'backup.failed')
}
