/**
 * Backs up a store, whether or not its replica is running. Invariant: a backup is a
 * verified, committed prefix of the log, with tables that belong to that prefix.
 *
 * The replica is neither locked nor contacted. The order of reads makes that safe: the tables, then
 * the commit position, then the segments. Truncation only changes bytes after the commit position,
 * and a segment that is open survives retention.
 */
import { existsSync, mkdirSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as pauseFor } from 'node:timers/promises'
import {
  isWithin,
  LedgerError,
  makeDirectory,
  makePrivateOnWindows,
  PRIVATE_DIRECTORY,
} from '@ringledger/base'
import { ENTRY_HEADER_BYTES, entryIndex, entryMagic, MAGIC_NORMAL } from '@ringledger/protocol'
import { NodeDisk } from '../disk/disk-node.ts'
import { type StoreConfig, type StoreLayout, storeLayout } from '../files/config.ts'
import { checkLog } from './check-log.ts'
import {
  copyFile,
  Meter,
  type TransferOptions,
  throwIfAborted,
  withDiskErrors,
  writeNewFile,
} from './copy-file.ts'
import { SNAPSHOT_FILE, SnapshotFile } from './machine-snapshot.ts'
import {
  type BackupFile,
  type BackupInfo,
  checkFile,
  formatManifest,
  MANIFEST,
  Part,
  sumOfSizes,
} from './manifest.ts'
import { dataBytesOf } from './old-log-data.ts'
import { namesIn, type OpenSegment, OpenSegments } from './open-segments.ts'
import { readGroupId, readStateFiles } from './replica-state.ts'
import {
  isCatchingUp,
  type LogProgress,
  readMark,
  readProgress,
  requireStore,
} from './store-reader.ts'

/** A running replica records its commit position about every 4 s. */
const COMMIT_WAIT_MS = 15_000
/** The replica may be another process, which sends no event. */
const POLL_MS = 100
/** After retention, a broker's saved tables are too old until its next save, every 5 s. */
const SNAPSHOT_ATTEMPTS = 80

/** A broker's tables at one position of the log. */
export interface TableSnapshot {
  readonly files: ReadonlyMap<string, Buffer>
  /** They contain the state records up to here, and no later ones. */
  readonly appliedPosition: number
  /** They are of no use with a log that was trimmed beyond this position. */
  readonly neededPosition: number
}

/** The data that a broker stores besides its Raft log. */
export interface BrokerSource {
  readonly brokerName: string
  readonly oldLogDirectories: readonly string[]
  /** @throws LedgerError BUSY while the tables are being saved */
  readTables(): TableSnapshot
}

export interface BackupRequest extends TransferOptions {
  /** A directory that is empty or does not exist. */
  readonly to: string
  readonly broker?: BrokerSource
  /** How long to wait for a running replica to record its last entries as committed. */
  readonly commitWaitMs?: number | undefined
}

interface Snapshot {
  readonly progress: LogProgress
  readonly log: OpenSegments
  readonly oldLog: OpenSegments
  readonly tables: ReadonlyMap<string, Buffer>
  readonly state: ReadonlyMap<string, Buffer>
  readonly machine: SnapshotFile | undefined
  readonly groupId: string
}

/**
 * @throws LedgerError BAD_REQUEST, BUSY if the replica has no consistent state to copy, CORRUPT,
 * DISK_FULL, DISK_FAILED, ABORTED. Nothing is left in `to` then.
 */
export function backupStore(config: StoreConfig, request: BackupRequest): Promise<BackupInfo> {
  return withDiskErrors(`backup to ${request.to}`, async () => {
    requireStore(storeLayout(config))
    const layout = storeLayout(withStoredSegmentBytes(config))
    const createdAt = new Date().toISOString()
    const to = resolve(request.to)
    claimTarget(to, layout)
    try {
      const startIndex = await waitForCommit(layout, request)
      const snapshot = await takeSnapshot(layout, request)
      const { files, ...extent } = await copySnapshot(snapshot, layout, to, request).finally(() =>
        snapshot.machine?.close(),
      )
      const info: BackupInfo = {
        createdAt,
        selfId: config.selfId,
        groupId: snapshot.groupId,
        brokerName: request.broker?.brokerName ?? '',
        ...extent,
        omittedEntries: Math.max(0, startIndex - extent.lastIndex),
        sizeBytes: sumOfSizes(files),
      }
      await publish(to, formatManifest({ info, files }))
      return info
    } catch (error) {
      for (const name of [MANIFEST, `${MANIFEST}.tmp`, ...Object.values(Part)]) {
        await rm(join(to, name), { recursive: true, force: true })
      }
      throw error
    }
  })
}

/**
 * Returns `config` with the segment size read from the store, so that callers need not supply it.
 */
export function withStoredSegmentBytes(config: StoreConfig): StoreConfig {
  const segmentBytes = readMark(storeLayout(config))?.segmentBytes
  return segmentBytes === undefined ? config : { ...config, segmentBytes }
}

function claimTarget(to: string, layout: StoreLayout): void {
  if (isWithin(to, layout.directory) || isWithin(to, layout.dataDirectory)) {
    throw new LedgerError('BAD_REQUEST', `${to} is inside the store; choose another directory`)
  }
  const names = namesIn(to).filter((name) => name !== 'lost+found')
  if (names.length > 0) {
    const isInterrupted = names.includes(Part.LOG) && !names.includes(MANIFEST)
    const hint = isInterrupted ? ', or delete it if it is left from an interrupted backup' : ''
    throw new LedgerError('BAD_REQUEST', `${to} is not empty; choose a new directory${hint}`)
  }
  makePrivateOnWindows(to)
  makeDirectory(to)
  // Fails if another backup has claimed the directory since the check.
  mkdirSync(join(to, Part.LOG), PRIVATE_DIRECTORY)
}

/** Waits until the entries that are durable now are recorded as committed. Returns the last one. */
async function waitForCommit(layout: StoreLayout, request: BackupRequest): Promise<number> {
  const deadlineMs = performance.now() + (request.commitWaitMs ?? COMMIT_WAIT_MS)
  let progress = readProgress(layout)
  let { lastIndex } = progress
  while (progress.committedIndex < lastIndex) {
    if (!existsSync(layout.lockPath) || performance.now() >= deadlineMs) break
    await pauseFor(POLL_MS)
    throwIfAborted(request.signal)
    progress = readProgress(layout)
    // Entries that a new leader has truncated will never commit.
    lastIndex = Math.min(lastIndex, progress.lastIndex)
  }
  return lastIndex
}

async function takeSnapshot(layout: StoreLayout, request: BackupRequest): Promise<Snapshot> {
  for (let attempt = 1; ; attempt++) {
    const machine = SnapshotFile.open(join(layout.directory, SNAPSHOT_FILE))
    try {
      return openSnapshot(layout, request.broker, machine)
    } catch (error) {
      machine?.close()
      const mayPass = error instanceof LedgerError && error.code === 'BUSY'
      if (!mayPass || attempt === SNAPSHOT_ATTEMPTS || !existsSync(layout.lockPath)) throw error
    }
    await pauseFor(POLL_MS)
    throwIfAborted(request.signal)
  }
}

function openSnapshot(
  layout: StoreLayout,
  broker: BrokerSource | undefined,
  machine: SnapshotFile | undefined,
): Snapshot {
  const busy = (why: string): LedgerError => {
    const advice = 'let it run and try again, or back up another replica'
    return new LedgerError('BUSY', `the replica in ${layout.directory} ${why}; ${advice}`)
  }
  if (isCatchingUp(layout)) throw busy('is still catching up')
  const tables = broker?.readTables()
  const progress = readProgress(layout, tables?.appliedPosition ?? machine?.point.endPosition)
  if (progress.committedIndex < 0) throw busy('has recorded no committed entry')
  if (progress.committedPosition < (tables?.appliedPosition ?? 0)) {
    throw busy('has tables that are ahead of its log')
  }
  // Read after the commit position, so that the saved term is at least that of the last entry.
  const state = readStateFiles(layout)
  const groupId = readGroupId(layout)
  const log = new OpenSegments([layout.dataDirectory], progress.committedPosition)
  try {
    if (log.endPosition < progress.committedPosition) throw busy('is replacing its log')
    if (tables !== undefined && log.firstPosition > tables.neededPosition && isTrimmed(log)) {
      throw busy('has tables that are older than the start of its log')
    }
    if (machine !== undefined) {
      const { index } = machine.point
      if (index > progress.committedIndex || index + 1 < firstIndexOf(log)) {
        throw busy('has no snapshot of its state machine that fits its log')
      }
    }
    // Opened last: retention deletes the old log first, so this order leaves no gap between them.
    const oldLog = new OpenSegments(broker?.oldLogDirectories ?? [], log.firstPosition)
    return { progress, log, oldLog, tables: tables?.files ?? new Map(), state, machine, groupId }
  } catch (error) {
    log.close()
    throw error
  }
}

/** A log that continues an old commit log starts at a later position, but with entry 0. */
function isTrimmed(log: OpenSegments): boolean {
  return firstIndexOf(log) !== 0
}

/** Infinity if the log does not start with an entry. */
function firstIndexOf(log: OpenSegments): number {
  const header = Buffer.alloc(ENTRY_HEADER_BYTES)
  log.read(log.firstPosition, header, 0, header.length)
  const view = new DataView(header.buffer, header.byteOffset, header.length)
  return entryMagic(view, 0) === MAGIC_NORMAL ? entryIndex(view, 0) : Number.POSITIVE_INFINITY
}

type Copied = Pick<
  BackupInfo,
  'segmentBytes' | 'firstIndex' | 'lastIndex' | 'lastTerm' | 'endPosition'
> & { readonly files: BackupFile[] }

async function copySnapshot(
  { progress, log, oldLog, tables, state, machine }: Snapshot,
  { segmentBytes, directory }: StoreLayout,
  to: string,
  request: BackupRequest,
): Promise<Copied> {
  const { committedPosition: endPosition, committedIndex: lastIndex } = progress
  const logBytes = endPosition - log.firstPosition
  const dataBytes = new Map<OpenSegment, number>()
  let meter: Meter
  const files: BackupFile[] = []
  const pathOf = (part: Part, name: string): string => {
    makeDirectory(join(to, part))
    return join(to, part, name)
  }
  const copy = async (part: Part, segments: OpenSegments): Promise<void> => {
    for (const segment of segments.files) {
      const { name, position } = segment
      const sizeBytes =
        dataBytes.get(segment) ?? Math.min(segment.sizeBytes, endPosition - position)
      const lacksPadding = part === Part.OLD_LOG && sizeBytes < segment.sizeBytes
      const sha256 = await copyFile({ ...segment, sizeBytes }, pathOf(part, name), sizeBytes, meter)
      segments.release(segment)
      files.push({
        part,
        name,
        sizeBytes,
        sha256,
        ...(lacksPadding && { lengthBytes: segment.sizeBytes }),
      })
    }
  }
  const write = async (part: Part, contents: ReadonlyMap<string, Buffer>): Promise<void> => {
    for (const [name, bytes] of contents) {
      const sha256 = await writeNewFile(pathOf(part, name), bytes)
      files.push({ part, name, sizeBytes: bytes.length, sha256 })
    }
  }
  try {
    for (const file of oldLog.files) dataBytes.set(file, await dataBytesOf(file, request.signal))
    meter = new Meter(
      request,
      2 *
        [...dataBytes.values()].reduce(
          (sum, bytes) => sum + bytes,
          logBytes + (machine?.sizeBytes ?? 0),
        ),
    )
    await copy(Part.OLD_LOG, oldLog)
    await copy(Part.LOG, log)
  } finally {
    oldLog.close()
    log.close()
  }
  await write(Part.TABLES, tables)
  await write(Part.STATE, state)
  if (machine !== undefined) files.push(await copyMachine(machine, join(to, Part.STATE), meter))
  const advice = `back up a replica other than the one in ${directory}`
  const extent = { segmentBytes, endPosition, lastIndex }
  const { firstIndex, end } = await checkLog(join(to, Part.LOG), extent, meter, advice)
  for (const file of files) {
    if (file.part === Part.OLD_LOG) await checkFile(to, file, meter)
  }
  return { ...extent, firstIndex, lastTerm: end.term, files }
}

async function copyMachine(machine: SnapshotFile, to: string, meter: Meter): Promise<BackupFile> {
  const { sizeBytes } = machine
  await machine.verify((checkedBytes) => meter.add(checkedBytes))
  const sha256 = await copyFile(machine, join(to, SNAPSHOT_FILE), sizeBytes, meter)
  return { part: Part.STATE, name: SNAPSHOT_FILE, sizeBytes, sha256 }
}

async function publish(to: string, manifest: Buffer): Promise<void> {
  const disk = new NodeDisk()
  for (const part of Object.values(Part)) {
    if (existsSync(join(to, part))) disk.syncDirectory(join(to, part))
  }
  const path = join(to, MANIFEST)
  await writeNewFile(`${path}.tmp`, manifest)
  disk.syncDirectory(to)
  await rename(`${path}.tmp`, path)
  disk.syncDirectory(to)
  disk.syncDirectory(dirname(to))
}
