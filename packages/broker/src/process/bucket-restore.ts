/** Restores a broker's store from the continuous backup in a bucket, as a new broker group. */
import { LedgerError } from '@ringledger/base'
import type { BackupInfo, TransferOptions } from '@ringledger/io'
import { restoreFromLog } from '@ringledger/io/internal'
import { findBackup, openObjectStore, planRestore, readBackup } from '@ringledger/tier'
import type { NodeSettings } from '../settings/node-settings.ts'
import { objectStoreOf, parseBucketUrl } from '../settings/object-store-keys.ts'
import { restoreTargetOf } from './disaster-recovery.ts'

export interface BucketRestoreRequest extends TransferOptions {
  /** `s3://BUCKET[/PREFIX]`. The endpoint and the credentials are those of the settings. */
  readonly from: string
  /** Entries that were stored later are left out. */
  readonly untilMs?: number | undefined
  readonly replace?: boolean | undefined
}

export interface BucketRestore
  extends Pick<BackupInfo, 'brokerName' | 'firstIndex' | 'lastIndex' | 'sizeBytes'> {
  /** The URL of the broker group's backup. */
  readonly from: string
  /** The store time of the last restored entry. */
  readonly lastStoredMs: number
  /** The bucket has entries up to this store time that a gap makes unusable; 0: it has none. */
  readonly unusableToMs: number
}

/** @throws LedgerError as `restoreBroker`, ObjectStoreError */
export async function restoreBrokerFromBucket(
  settings: NodeSettings,
  request: BucketRestoreRequest,
): Promise<BucketRestore> {
  const place = parseBucketUrl(request.from)
  if (place === undefined) {
    throw new LedgerError('BAD_REQUEST', `${request.from} is not s3://BUCKET[/PREFIX]`)
  }
  const { config, broker } = restoreTargetOf(settings)
  const store = await openObjectStore(objectStoreOf({ ...settings, ...place }))
  const wanted = { clusterName: settings.brokerClusterName, brokerName: settings.brokerName }
  const plan = await planRestore(store, await findBackup(store, wanted), request.untilMs)
  const { source, unusableToMs } = plan
  const from = `${store.location}/${plan.directory}`.slice(0, -1)
  if (source.segmentBytes !== settings.mappedFileSizeCommitLog) {
    const configured = `mappedFileSizeCommitLog is ${settings.mappedFileSizeCommitLog}`
    throw new LedgerError('BAD_CONFIG', `${configured}, but ${from} needs ${source.segmentBytes}`)
  }
  let lastStoredMs = 0
  const { firstIndex, end } = await restoreFromLog(config, {
    ...request,
    from,
    broker,
    sizeBytes: plan.sizeBytes,
    read: async function* () {
      for await (const piece of readBackup(store, plan)) {
        lastStoredMs = piece.storedMs
        yield piece
      }
    },
  })
  const entries = { firstIndex, lastIndex: end.index, lastStoredMs }
  const sizeBytes = end.position - plan.start.position
  return { from, brokerName: source.brokerName, ...entries, sizeBytes, unusableToMs }
}
