/**
 * Decides where a restore begins and ends. Invariant: a restore to a time or a position is planned
 * only if the backup is known to reach it without a gap.
 */
import { LedgerError, minOf } from '@ringledger/base'
import { EntryChain } from '@ringledger/protocol'
import type { ObjectStore } from '../objects/object-store.ts'
import { listAll } from '../objects/retries.ts'
import {
  followEntries,
  type LogPoint,
  type RestorePlan,
  readLogObject,
  readSource,
} from './backup-reader.ts'
import { Catalog, chainFrom } from './catalog.ts'
import { timeOf } from './entry-time.ts'
import {
  LOG_DIRECTORY,
  type LogObject,
  logKey,
  logObjectsOf,
  START_DIRECTORY,
  startsOf,
} from './keys.ts'
import { newestFirst } from './newest-objects.ts'

const NO_LIMIT = Number.POSITIVE_INFINITY

/** At most one of them. */
export interface RestoreLimit {
  /** The restore ends with the last entry that has this store time or an earlier one. */
  readonly untilMs?: number | undefined
  /** The restore ends with the last entry that ends here or earlier. */
  readonly untilPosition?: number | undefined
}

type IsWanted = (endPosition: number, storedMs: number) => boolean

/** @throws LedgerError BAD_REQUEST, CORRUPT, ObjectStoreError */
export async function planRestore(
  store: ObjectStore,
  directory: string,
  { untilMs = NO_LIMIT, untilPosition = NO_LIMIT }: RestoreLimit = {},
): Promise<RestorePlan> {
  const url = `${store.location}/${directory}`.slice(0, -1)
  const catalog = new Catalog()
  // Starts first: each was written after the log that it needs.
  catalog.starts = startsOf(await listAll(store, directory + START_DIRECTORY))
  const all = await listLog(store, directory, minOf(catalog.starts.map((one) => one.position)))
  catalog.add(all)
  const start = catalog.newestStart(untilMs, untilPosition)
  if (start === undefined) throw noStart(url, catalog, untilPosition < NO_LIMIT)
  const chain = chainFrom(start.position, all)
  const last = chain.at(-1) as LogObject
  const isWanted: IsWanted = (position, storedMs) =>
    position <= start.completeAt || (position <= untilPosition && storedMs <= untilMs)
  const afterGap = all.filter(({ to }) => to > last.to)
  const isLimited = Math.min(untilMs, untilPosition) < NO_LIMIT
  const isReached = untilPosition <= last.to || untilMs <= Math.max(last.storedMs, start.atMs)
  if (isLimited && (!isReached || afterGap.some(({ to, storedMs }) => isWanted(to, storedMs)))) {
    throw notReached(url, catalog, last, afterGap.length > 0)
  }
  const source = await readSource(store, directory, start)
  const end = await findEnd(store, { directory, source }, chain, isWanted)
  const objects = chain.slice(0, chain.findIndex(({ to }) => to >= end.position) + 1)
  const unusableToMs = isLimited ? 0 : (afterGap[0]?.storedMs ?? 0)
  return { directory, source, start, end, objects, untilMs, unusableToMs }
}

/** The newest first. A listing can miss both the objects that a leader merges and their merge. */
async function listLog(
  store: ObjectStore,
  directory: string,
  fromPosition: number,
): Promise<LogObject[]> {
  const names = await listAll(store, directory + LOG_DIRECTORY)
  const all = newestFirst(logObjectsOf(names))
  if (chainFrom(fromPosition, all).at(-1)?.to === all[0]?.to || fromPosition === NO_LIMIT)
    return all
  const again = await listAll(store, directory + LOG_DIRECTORY)
  return newestFirst(logObjectsOf([...new Set(names.concat(again))]))
}

/** After the last wanted entry, so that a clock which was ahead for a while cuts nothing off. */
async function findEnd(
  store: ObjectStore,
  { directory, source }: Pick<RestorePlan, 'directory' | 'source'>,
  chain: readonly LogObject[],
  isWanted: IsWanted,
): Promise<LogPoint> {
  const whole = chain.findLastIndex(({ to, storedMs }) => isWanted(to, storedMs))
  const { to: position = 0, storedMs = 0 } = chain[whole] ?? {}
  let end: LogPoint = { position, storedMs }
  for (let index = whole + 1; index < chain.length; index++) {
    const object = chain[index] as LogObject
    // A key has only the time of its last entry. Further on, only a clock that went back matters.
    const hasStep = object.storedMs < (chain[index - 1]?.storedMs ?? 0) && isWanted(object.from, 0)
    if (index > whole + 1 && !hasStep) continue
    const bytes = await readLogObject(store, directory, object)
    const entries = new EntryChain(source.segmentBytes)
    entries.startAt(object.from)
    const url = `${store.location}/${directory}${logKey(object)}`
    followEntries(entries, { url, from: object.from, bytes }, (entryMs) => {
      if (entries.position <= end.position || !isWanted(entries.position, entryMs)) return
      end = { position: entries.position, storedMs: entryMs }
    })
  }
  return end
}

function noStart(url: string, catalog: Catalog, isByPosition: boolean): LedgerError {
  const usable = catalog.starts.filter((one) => catalog.endFrom(one.position) >= one.completeAt)
  const earliest = isByPosition
    ? `position before ${minOf(usable.map(({ completeAt }) => completeAt))}`
    : `time before ${timeOf(minOf(usable.map(({ atMs }) => atMs)))}`
  const why =
    usable.length === 0
      ? 'has no complete backup: its first upload did not finish, or objects were deleted'
      : `cannot be restored to a ${earliest}`
  return new LedgerError('BAD_REQUEST', `${url} ${why}`)
}

/** An idle broker group looks like one whose uploads have failed, so only the operator can tell. */
function notReached(url: string, catalog: Catalog, last: LogObject, hasGap: boolean): LedgerError {
  const [next] = catalog.starts
    .filter((one) => one.position > last.to && catalog.endFrom(one.position) >= one.completeAt)
    .sort((one, other) => one.atMs - other.atMs)
  const entry = `the entry stored at ${timeOf(last.storedMs)}`
  const found = hasGap
    ? `has a gap after ${entry}. Use --until-position ${last.to} to restore the log before the gap`
    : `ends with ${entry}. Without a limit, all of it is restored`
  const later = next === undefined ? '' : `, or a time from ${timeOf(next.atMs)} on`
  const text = `the backup does not reach the requested point, and nothing was changed: ${url}`
  return new LedgerError('BAD_REQUEST', `${text} ${found}${later}`)
}
