/**
 * Reads a broker group's log back from a bucket. Invariants: the result is one unbroken chain of
 * entries from a usable start; an object that cannot be read is an error, never the end of the log.
 */
import { LedgerError } from '@ringledger/base'
import { checkEntry, EntryChain } from '@ringledger/protocol'
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { listAll, retried } from '../objects/retries.ts'
import { Catalog } from './catalog.ts'
import { storedMsOf } from './entry-time.ts'
import {
  type BackupSource,
  crcOf,
  decodeSource,
  LOG_DIRECTORY,
  type LogObject,
  logKey,
  logObjectsOf,
  START_DIRECTORY,
  type Start,
  startKey,
  startsOf,
} from './keys.ts'
import { listNewest, newestFirst } from './newest-objects.ts'

const GROUP_DIRECTORY = /^[0-9a-f]{16}\/$/
/** A quiet broker group leaves many small objects, whose latency would add up. */
const MAX_READS = 32
const MAX_READ_BYTES: number = 128 * 1024 ** 2

export interface RestorePlan {
  /** Of the broker group, within the store's prefix. */
  readonly directory: string
  readonly source: BackupSource
  readonly start: Start
  /** Each one begins at or before the end of the one before. */
  readonly objects: readonly LogObject[]
  /** Entries that were stored later are left out. */
  readonly untilMs: number
  /** Of the log in `objects`. */
  readonly sizeBytes: number
  /** The bucket has entries up to this store time that a gap makes unusable; 0: it has none. */
  readonly unusableToMs: number
}

export interface LogPiece {
  readonly position: number
  /** Whole entries, and the padding between them. */
  readonly bytes: Buffer
  /** The store time of the last one. */
  readonly storedMs: number
}

/**
 * The directory of the only backup of this broker group; empty if the prefix itself is a backup.
 * Every restore leaves another one, and only the operator knows which of them is meant.
 * @throws LedgerError BAD_REQUEST, ObjectStoreError
 */
export async function findBackup(
  store: ObjectStore,
  wanted: Omit<BackupSource, 'segmentBytes'>,
): Promise<string> {
  const names = await listAll(store, '')
  if (names.includes(LOG_DIRECTORY) || names.includes(START_DIRECTORY)) return ''
  const lines: string[] = []
  const matches: string[] = []
  for (const directory of names.filter((name) => GROUP_DIRECTORY.test(name))) {
    const start = startsOf(await listAll(store, directory + START_DIRECTORY)).at(-1)
    if (start === undefined) continue
    const { clusterName, brokerName } = await readSource(store, directory, start)
    const { newest } = await listNewest(store, directory + LOG_DIRECTORY)
    const lastAt = timeOf(newest[0]?.storedMs ?? start.atMs)
    const url = `${store.location}/${directory.slice(0, -1)}`
    lines.push(`\n  ${url}  ${brokerName} of ${clusterName}, last entry at ${lastAt}`)
    if (clusterName === wanted.clusterName && brokerName === wanted.brokerName) {
      matches.push(directory)
    }
  }
  if (matches.length === 1) return matches[0] as string
  const count = matches.length === 0 ? 'no complete backup' : `${matches.length} backups`
  const found = `${store.location} has ${count} of ${wanted.brokerName} of ${wanted.clusterName}`
  const choice = lines.length === 0 ? '' : `; restore from one of these:${lines.join('')}`
  throw new LedgerError('BAD_REQUEST', found + choice)
}

/** @throws LedgerError BAD_REQUEST, ObjectStoreError */
export async function planRestore(
  store: ObjectStore,
  directory: string,
  untilMs: number = Number.POSITIVE_INFINITY,
): Promise<RestorePlan> {
  const catalog = new Catalog()
  // Starts first: each was written after the log that it needs.
  for (const start of startsOf(await listAll(store, directory + START_DIRECTORY))) {
    catalog.starts.push(start)
  }
  const all = logObjectsOf(await listAll(store, directory + LOG_DIRECTORY))
  catalog.add(all)
  const start = catalog.newestStart(untilMs)
  if (start === undefined) throw noStart(`${store.location}/${directory}`, catalog)
  const objects = chainFrom(start.position, all)
  const last = objects.findIndex(({ to, storedMs }) => to > start.completeAt && storedMs > untilMs)
  if (last >= 0) objects.length = last + 1
  const { to } = objects.at(-1) as LogObject
  const newest = newestFirst(all)[0] as LogObject
  return {
    directory,
    source: await readSource(store, directory, start),
    start,
    objects,
    untilMs,
    sizeBytes: to - start.position,
    unusableToMs: last < 0 && newest.to > to ? newest.storedMs : 0,
  }
}

function noStart(url: string, catalog: Catalog): LedgerError {
  const times = catalog.starts.map(({ atMs }) => atMs).sort((one, other) => one - other)
  const earliestMs = times.find((atMs) => catalog.newestStart(atMs) !== undefined)
  const why =
    earliestMs === undefined
      ? 'has no complete backup: its first upload did not finish, or objects were deleted'
      : `cannot be restored to a time before ${timeOf(earliestMs)}`
  return new LedgerError('BAD_REQUEST', `${url} ${why}`)
}

/** Objects overlap where two leaders, or two attempts, have uploaded the same entries. */
function chainFrom(position: number, all: readonly LogObject[]): LogObject[] {
  const chain: LogObject[] = []
  let end = position
  for (const object of all.toSorted((one, other) => one.from - other.from || other.to - one.to)) {
    if (object.from > end) break
    if (object.to <= end) continue
    chain.push(object)
    end = object.to
  }
  return chain
}

/** @throws LedgerError CORRUPT, ObjectStoreError */
export async function* readBackup(store: ObjectStore, plan: RestorePlan): AsyncGenerator<LogPiece> {
  const { start, untilMs } = plan
  const chain = new EntryChain(plan.source.segmentBytes)
  chain.startAt(start.position)
  for await (const [object, bytes] of download(store, plan)) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const { position } = chain
    let end = position
    let storedMs = 0
    while (chain.nextPosition < object.to) {
      const at = chain.nextPosition - object.from
      const available = Math.min(chain.segmentRest, bytes.length - at)
      const step = chain.take(checkEntry(bytes, view, at, available, chain.expected), view, at)
      if (step === 'blank') continue
      if (step !== 'entry') {
        const url = `${store.location}/${plan.directory}${logKey(object)}`
        const found = `${url} does not continue the log at position ${chain.nextPosition} (${step})`
        throw new LedgerError('CORRUPT', `${found}; restore to an earlier time`)
      }
      const entryMs = storedMsOf(view, at)
      // Earlier entries precede the time of the start, whatever clock has stamped them.
      if (chain.position > start.completeAt && entryMs > untilMs) break
      end = chain.position
      storedMs = entryMs
    }
    const piece = bytes.subarray(position - object.from, end - object.from)
    if (piece.length > 0) yield { position, bytes: piece, storedMs }
    if (end < object.to) return
  }
}

async function* download(
  store: ObjectStore,
  { directory, objects }: RestorePlan,
): AsyncGenerator<[LogObject, Buffer]> {
  const reads: Promise<Buffer>[] = []
  let next = 0
  for (const object of objects) {
    for (let ahead = objects[next]; ahead !== undefined; ahead = objects[++next]) {
      const isFull = reads.length === MAX_READS || ahead.to - object.from > MAX_READ_BYTES
      if (isFull && reads.length > 0) break
      const range = { offset: 0, sizeBytes: ahead.to - ahead.from }
      const read = readChecked(store, directory + logKey(ahead), ahead.crc, range)
      // Its failure counts when its turn comes.
      read.catch(() => {})
      reads.push(read)
    }
    yield [object, await (reads.shift() as Promise<Buffer>)]
  }
}

function readChecked(
  store: ObjectStore,
  key: string,
  crc: number,
  range?: ByteRange,
): Promise<Buffer> {
  return retried(async () => {
    const bytes = await store.get(key, range)
    if (crcOf(bytes) === crc) return bytes
    const request = `GET ${store.location}/${key}`
    throw new ObjectStoreError('corrupt', request, 'the object does not match its checksum')
  })
}

async function readSource(
  store: ObjectStore,
  directory: string,
  start: Start,
): Promise<BackupSource> {
  const source = decodeSource(await readChecked(store, directory + startKey(start), start.crc))
  if (source !== undefined) return source
  const found = `${store.location}/${directory} has a format that this release cannot read`
  throw new LedgerError('BAD_REQUEST', `${found}; restore it with the release that wrote it`)
}

function timeOf(wallMs: number): string {
  return new Date(wallMs).toISOString()
}
