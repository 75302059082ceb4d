/**
 * Restores a broker's store from the continuous backup in a bucket, as a new broker group.
 * Invariant: the caller learns the outcome before an existing store is changed.
 */
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { LedgerError } from '@ringledger/base'
import type { BackupInfo, TransferOptions } from '@ringledger/io'
import { nothingToSupersede, restoreFromLog } from '@ringledger/io'
import type { NodeSettings } from '@ringledger/settings'
import { objectStoreOf, parseBucketUrl } from '@ringledger/settings'
import {
  findBackup,
  GROUP_DIRECTORY,
  hasPacks,
  type LogPoint,
  type ObjectStoreSettings,
  openObjectStore,
  planRestore,
  type RestoreLimit,
  readBackup,
} from '@ringledger/tier'
import { restoreTargetOf, type SupersedeOption } from './disaster-recovery.ts'
import { supersedeWith } from './succession.ts'

export interface BucketRestoreRequest extends TransferOptions, RestoreLimit, SupersedeOption {
  /** `s3://BUCKET[/PREFIX]`. The endpoint and the credentials are those of the settings. */
  readonly from: string
  readonly replace?: boolean | undefined
  /** Reads and verifies the backup, but leaves the store alone. */
  readonly isDryRun?: boolean | undefined
  /** Called before the download. It may throw. */
  onPlan(plan: BucketRestorePlan): void
  /** The first entry that is restored although its store time is after `untilMs`. */
  onLaterEntry(entry: LogPoint): void
}

export interface BucketRestorePlan
  extends Pick<BackupInfo, 'brokerName' | 'endPosition' | 'sizeBytes'> {
  /** The URL of the broker group's backup. */
  readonly from: string
  /** The store time of the last restored entry. */
  readonly lastStoredMs: number
  /** The bucket has entries up to this store time that a gap makes unusable; 0: it has none. */
  readonly unusableToMs: number
  /** The URL of a history that the settings do not lead to; empty if there is none. */
  readonly historyElsewhere: string
}

/** A dry run has no indexes. */
export type BucketRestore = BucketRestorePlan &
  Partial<Pick<BackupInfo, 'firstIndex' | 'lastIndex'>>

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
  const origin = objectStoreOf({ ...settings, ...place })
  const store = await openObjectStore(origin)
  const wanted = { clusterName: settings.brokerClusterName, brokerName: settings.brokerName }
  const plan = await planRestore(store, await findBackup(store, wanted), request)
  const { source, start, end } = plan
  const from = `${store.location}/${plan.directory}`.slice(0, -1)
  if (source.segmentBytes !== settings.mappedFileSizeCommitLog) {
    const configured = `mappedFileSizeCommitLog is ${settings.mappedFileSizeCommitLog}`
    throw new LedgerError('BAD_CONFIG', `${configured}, but ${from} needs ${source.segmentBytes}`)
  }
  const groupId = basename(from)
  if (request.supersede && !GROUP_DIRECTORY.test(`${groupId}/`)) throw nothingToSupersede(from)
  const supersede = request.supersede ? { ...supersedeWith(settings), groupId } : undefined
  const sizeBytes = end.position - start.position
  const outcome: BucketRestorePlan = {
    from,
    brokerName: source.brokerName,
    lastStoredMs: end.storedMs,
    endPosition: end.position,
    sizeBytes,
    unusableToMs: plan.unusableToMs,
    historyElsewhere: await findHistoryElsewhere(origin, plan.directory, objectStoreOf(settings)),
  }
  request.onPlan(outcome)
  let later: LogPoint | undefined
  async function* read(): ReturnType<typeof readBackup> {
    for await (const piece of readBackup(store, plan)) {
      if (later === undefined && piece.later !== undefined) request.onLaterEntry(piece.later)
      later ??= piece.later
      yield piece
    }
  }
  if (request.isDryRun) {
    for await (const { position, bytes } of read()) {
      request.onProgress?.(position + bytes.length - start.position, sizeBytes)
    }
    return outcome
  }
  const log = await restoreFromLog(config, { ...request, from, broker, sizeBytes, read, supersede })
  return { ...outcome, firstIndex: log.firstIndex, lastIndex: log.end.index }
}

async function findHistoryElsewhere(
  origin: ObjectStoreSettings,
  directory: string,
  own: ObjectStoreSettings,
): Promise<string> {
  const parts = origin.prefix.split('/')
  if (directory === '' && GROUP_DIRECTORY.test(`${parts.at(-1)}/`)) parts.pop()
  const prefix = parts.join('/')
  if (origin.bucket === own.bucket && prefix === own.prefix) return ''
  const store = await openObjectStore({ ...origin, prefix })
  return (await hasPacks(store)) ? store.location : ''
}

/** The arguments that restore a continuous backup in or below a directory; undefined without one. */
export function bucketArgumentsOf(settings: NodeSettings, directory: string): string | undefined {
  const { endpoint, prefix } = objectStoreOf(settings)
  const path = [resolve(directory), resolve(directory, prefix)].find(hasContinuousBackup)
  if (path === undefined) return undefined
  const below = endpoint.startsWith('file:') ? relative(fileURLToPath(endpoint), path) : ''
  if (below !== '' && !below.startsWith('..')) return `--from s3://${below}`
  return `--from s3://${basename(path)} objectStoreEndpoint=${pathToFileURL(dirname(path))}`
}

function hasContinuousBackup(path: string): boolean {
  try {
    const groups = readdirSync(path).filter((name) => GROUP_DIRECTORY.test(`${name}/`))
    return ['', ...groups].some((name) => existsSync(join(path, name, 'start')))
  } catch {
    // The restore from this directory names the cause.
    return false
  }
}
