/**
 * Builds the store of a new Raft group from nothing but the entries of a log. Invariant: an
 * existing store is deleted only after the whole log was read once without an error.
 */
import { assert } from '@ringledger/base'
import {
  type ChainEnd,
  entryChainCrc,
  entryIndex,
  entryMagic,
  entrySize,
  entryTerm,
  MAGIC_BLANK,
} from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import { type StoreConfig, storeLayout } from '../files/config.ts'
import { HardStateFile } from '../files/hard-state.ts'
import { IndexWriter } from '../files/index-table.ts'
import { MarkFile, MarkState } from '../files/resume-mark.ts'
import { SegmentFiles } from '../files/segment-files.ts'
import { resetLog } from '../store/log-reset.ts'
import { forceNewGroup, type Supersede } from '../store/new-group.ts'
import { Meter, type TransferOptions, withDiskErrors } from './copy-file.ts'
import { checkSpace } from './restore-checks.ts'
import { type TargetRequest, withRestoreTarget } from './restore-target.ts'

/** Limits dirty pages and open files. */
const SYNC_EVERY_BYTES: number = 64 * 1024 ** 2

/** Verified, whole entries, and the padding between them. Each piece follows the one before. */
export type LogPieces = AsyncIterable<{ readonly position: number; readonly bytes: Buffer }>

export interface LogRestoreRequest extends TargetRequest, TransferOptions {
  /** Names the source in messages. */
  readonly from: string
  /** The log has at most this size. */
  readonly sizeBytes: number
  readonly supersede?: Supersede | undefined
  read(): LogPieces
}

export interface RestoredLog {
  readonly firstIndex: number
  readonly end: ChainEnd
}

/** @throws LedgerError BAD_REQUEST, IN_USE, DISK_FULL, DISK_FAILED, ABORTED; errors of `read` */
export function restoreFromLog(
  config: StoreConfig,
  request: LogRestoreRequest,
): Promise<RestoredLog> {
  const { from, sizeBytes } = request
  const layout = storeLayout(config)
  return withDiskErrors(`restore from ${from}`, () =>
    withRestoreTarget(layout, request, async ({ disk, existing, deletesStore, clear }) => {
      disk.makeDirectory(layout.dataDirectory)
      checkSpace(layout.dataDirectory, sizeBytes, existing, disk)
      const meter = new Meter(request, sizeBytes * (deletesStore ? 2 : 1))
      if (deletesStore) for await (const { bytes } of request.read()) meter.add(bytes.length)
      await clear(from)
      return await writeNewGroup(config, request.read(), disk, meter, request.supersede)
    }),
  )
}

/** The store must be empty. It is left as after a clean shutdown, so that a start scans nothing. */
export async function writeNewGroup(
  config: StoreConfig,
  pieces: LogPieces,
  disk: Disk,
  meter?: Meter,
  supersede?: Supersede,
): Promise<RestoredLog> {
  const layout = storeLayout(config)
  const data = new SegmentFiles(disk, layout.dataDirectory, layout.segmentBytes)
  const index = new SegmentFiles(disk, layout.indexDirectory, layout.indexSegmentBytes)
  const hardState = new HardStateFile(disk, layout)
  const mark = new MarkFile(disk, layout)
  let log: RestoredLog
  try {
    log = await writeLog(pieces, data, index, meter)
    const { end } = log
    hardState.open()
    hardState.save({ term: end.term, votedFor: null })
    mark.create({
      state: MarkState.CLEAN,
      end,
      committedPosition: end.position,
      committedIndex: end.index,
      zeroedTo: end.position,
      segmentBytes: layout.segmentBytes,
    })
  } finally {
    for (const file of [data, index, hardState, mark]) file.close()
  }
  forceNewGroup(config, undefined, disk, supersede)
  return log
}

async function writeLog(
  pieces: LogPieces,
  data: SegmentFiles,
  index: SegmentFiles,
  meter: Meter | undefined,
): Promise<RestoredLog> {
  data.load(true)
  index.load(true)
  const units = new IndexWriter(index)
  const sync = (): void => {
    units.flush()
    data.sync()
    index.sync()
  }
  let firstIndex = -1
  let end: ChainEnd | undefined
  let syncedPosition = 0
  for await (const { position, bytes } of pieces) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    if (end === undefined) {
      firstIndex = entryIndex(view, 0)
      end = resetLog(data, index, { position, index: firstIndex })
    }
    assert(position === end.position, 'a restored log has no gap')
    data.writeAt(position, bytes, 0, bytes.length)
    end = addUnits(units, view, position)
    if (end.position - syncedPosition >= SYNC_EVERY_BYTES) {
      sync()
      syncedPosition = end.position
    }
    meter?.add(bytes.length)
  }
  assert(end !== undefined, 'a restored log has an entry')
  sync()
  return { firstIndex, end }
}

function addUnits(units: IndexWriter, view: DataView, position: number): ChainEnd {
  let last = 0
  for (let at = 0; at < view.byteLength; at += entrySize(view, at)) {
    if (entryMagic(view, at) === MAGIC_BLANK) continue
    units.add(position + at, entrySize(view, at), entryIndex(view, at), entryTerm(view, at))
    last = at
  }
  return {
    position: position + view.byteLength,
    index: entryIndex(view, last),
    term: entryTerm(view, last),
    chainCrc: entryChainCrc(view, last),
  }
}
