/**
 * Restores a backup into a stopped store. Invariants: an existing store is deleted only on
 * request, and only after all checks have passed and the whole backup was verified;
 * and no replica starts on a store that is
 * partly restored.
 */
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import { type StoreConfig, type StoreLayout, storeLayout } from '../files/config.ts'
import { IndexWriter } from '../files/index-table.ts'
import { MarkFile, MarkState } from '../files/resume-mark.ts'
import { SegmentFiles } from '../files/segment-files.ts'
import { forceNewGroup, nothingToSupersede, type Supersede } from '../store/new-group.ts'
import { checkLog } from './check-log.ts'
import { Meter, type TransferOptions, withDiskErrors } from './copy-file.ts'
import {
  type BackupInfo,
  checkFile,
  type Manifest,
  Part,
  readManifest,
  sumOfSizes,
} from './manifest.ts'
import { markAsNewDisk } from './replica-state.ts'
import { checkApart, checkComplete, checkGroup, checkTargets } from './restore-checks.ts'
import { type RestoreTarget, type TargetRequest, withRestoreTarget } from './restore-target.ts'

/**
 * - `replica`: a replica of the original Raft group, which is still running.
 * - `new-group`: a replica of a new Raft group, which never contacts the original one.
 */
export type RestoreMode = 'replica' | 'new-group'

export interface RestoreRequest extends TransferOptions, TargetRequest {
  readonly from: string
  readonly as: RestoreMode
  /** Only for `new-group`. */
  readonly supersede?: Supersede | undefined
}

/**
 * Without `config.segmentBytes`, the store gets the segment size of the backup.
 * @throws LedgerError BAD_REQUEST, BAD_CONFIG, IN_USE, CORRUPT, DISK_FULL, DISK_FAILED, ABORTED
 */
export function restoreStore(config: StoreConfig, request: RestoreRequest): Promise<BackupInfo> {
  return withDiskErrors(`restore from ${request.from}`, async () => {
    const manifest = readManifest(request.from)
    checkFit(manifest.info, config, request)
    const sized = { ...config, segmentBytes: manifest.info.segmentBytes }
    await withRestoreTarget(storeLayout(sized), request, (target) => {
      return new Restore(sized, manifest, request, target.disk).run(target)
    })
    return manifest.info
  })
}

function checkFit(info: BackupInfo, config: StoreConfig, request: RestoreRequest): void {
  const { from, broker } = request
  if ((info.brokerName === '') !== (broker === undefined)) {
    const what =
      broker === undefined
        ? 'a broker; restore it with "mqadmin store restore"'
        : 'a ledger without a broker; restore it with "ledger restore"'
    throw new LedgerError('BAD_REQUEST', `${from} is the backup of ${what}`)
  }
  if (broker !== undefined && request.as === 'replica' && broker.brokerName !== info.brokerName) {
    throw new LedgerError(
      'BAD_REQUEST',
      `${from} is a backup of ${info.brokerName}, so it cannot become a replica of ${broker.brokerName}`,
    )
  }
  if (request.supersede !== undefined && info.groupId === '') throw nothingToSupersede(from)
  if (config.segmentBytes !== undefined && config.segmentBytes !== info.segmentBytes) {
    throw new LedgerError(
      'BAD_CONFIG',
      `mappedFileSizeCommitLog is ${config.segmentBytes}, but ${from} needs ${info.segmentBytes}`,
    )
  }
}

class Restore {
  readonly #config: StoreConfig
  readonly #layout: StoreLayout
  readonly #manifest: Manifest
  readonly #request: RestoreRequest
  readonly #disk: Disk

  constructor(config: StoreConfig, manifest: Manifest, request: RestoreRequest, disk: Disk) {
    this.#config = config
    this.#layout = storeLayout(config)
    this.#manifest = manifest
    this.#request = request
    this.#disk = disk
  }

  async run({ existing, deletesStore, clear }: RestoreTarget): Promise<void> {
    const { files } = this.#manifest
    const { from, as, supersede } = this.#request
    checkApart(from, existing)
    if (deletesStore && as === 'replica')
      checkGroup(from, this.#manifest.info, this.#layout, this.#disk)
    checkComplete(from, this.#manifest)
    await checkTargets(from, this.#manifest, this.#places(), existing, this.#disk)
    const logBytes = sumOfSizes(files.filter(({ part }) => part === Part.LOG))
    const meter = new Meter(this.#request, sumOfSizes(files) * (deletesStore ? 2 : 1) + logBytes)
    if (deletesStore) for (const file of files) await checkFile(from, file, meter)
    await clear(from)
    await this.#copyFiles(meter)
    await this.#buildIndex(meter)
    markAsNewDisk(this.#layout, this.#disk)
    if (as === 'new-group') forceNewGroup(this.#config, undefined, this.#disk, supersede)
  }

  #places(): Record<Part, string | undefined> {
    const { broker } = this.#request
    return {
      [Part.LOG]: this.#layout.dataDirectory,
      [Part.STATE]: this.#layout.directory,
      [Part.TABLES]: broker?.tablesDirectory,
      [Part.OLD_LOG]: broker?.oldLogDirectories[0],
    }
  }

  async #copyFiles(meter: Meter): Promise<void> {
    const { from } = this.#request
    const places = this.#places()
    for (const part of Object.values(Part)) {
      const directory = places[part]
      const files = this.#manifest.files.filter((file) => file.part === part)
      if (directory === undefined || files.length === 0) continue
      this.#disk.makeDirectory(directory)
      for (const file of files) {
        const lengthBytes =
          part === Part.LOG ? this.#layout.segmentBytes : (file.lengthBytes ?? file.sizeBytes)
        await checkFile(from, file, meter, { path: join(directory, file.name), lengthBytes })
      }
      this.#disk.syncDirectory(directory)
    }
  }

  /** Leaves the log as a clean shutdown does, so that the first start need not scan it. */
  async #buildIndex(meter: Meter): Promise<void> {
    const { dataDirectory, indexDirectory, indexSegmentBytes, segmentBytes } = this.#layout
    const index = new SegmentFiles(this.#disk, indexDirectory, indexSegmentBytes)
    const mark = new MarkFile(this.#disk, this.#layout)
    try {
      index.load(true)
      const writer = new IndexWriter(index)
      const { info } = this.#manifest
      const { end } = await checkLog(dataDirectory, info, meter, 'use another backup', (entry) => {
        const sizeBytes = entry.position - entry.entryPosition
        writer.add(entry.entryPosition, sizeBytes, entry.index, entry.term)
      })
      writer.flush()
      index.sync()
      const committed = { committedPosition: end.position, committedIndex: end.index }
      mark.create({
        state: MarkState.CLEAN,
        end,
        ...committed,
        zeroedTo: end.position,
        segmentBytes,
      })
    } finally {
      index.close()
      mark.close()
    }
  }
}
