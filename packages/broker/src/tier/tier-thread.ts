/** Wires up the tier thread, which alone talks to object storage. A simulation runs it too. */

import { type Disk, damageReporter, LogFileReader } from '@ringledger/io/readers'
import {
  BackupWriter,
  BucketPacks,
  bucketProber,
  findEntry,
  HistoryUploader,
  type ObjectStore,
  type PackLimits,
  type PackWorkers,
  Verifications,
} from '@ringledger/tier'
import type { LookupResult, PackLookupKind } from '@ringledger/tier/history'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import {
  responseTo,
  type TierReport,
  type TierRequest,
  type TierWorkerData,
} from '../shared/wiring.ts'

const HOUR_MS = 3_600_000

/** What the thread gets from its process, or from a simulation. */
export interface TierEnvironment {
  readonly store: ObjectStore
  readonly disk: Disk
  readonly workers: PackWorkers
  readonly limits?: Partial<PackLimits>
  note(report: TierReport): void
}

export class TierThread {
  readonly #note: TierEnvironment['note']
  readonly #store: ObjectStore
  readonly #arena: LogArena
  readonly #backup: BackupWriter
  readonly #packs: BucketPacks
  readonly #uploader: HistoryUploader
  readonly #verifications: Verifications
  readonly #probe: () => Promise<string>

  constructor(
    { settings, shared, raftFirstPosition }: TierWorkerData,
    { store, disk, workers, limits = {}, note }: TierEnvironment,
  ) {
    const arena = new LogArena(shared.arena)
    const { store: config } = ledgerSettingsOf(settings)
    const segmentBytes = settings.mappedFileSizeCommitLog
    // A reader each, because it remembers where its last range ended.
    const openLog = () => ({
      files: new LogFileReader(config, disk, damageReporter(shared.ioPort)),
      raftFirstPosition,
      durablePosition: () => arena.durable,
    })
    this.#note = note
    this.#arena = arena
    this.#store = store
    this.#probe = bucketProber(store, settings.brokerName)
    this.#verifications = new Verifications(store, this.#probe, limits)
    this.#backup = new BackupWriter({
      store,
      log: openLog(),
      source: {
        clusterName: settings.brokerClusterName,
        brokerName: settings.brokerName,
        segmentBytes,
      },
      rewindMs: settings.backupRewindHours * HOUR_MS,
      onStatus: (status) => note({ kind: 'backupStatus', status }),
    })
    this.#packs = new BucketPacks({
      store,
      workers,
      limits,
      onFailure: (error) => this.#uploader.onFailure(error),
    })
    this.#uploader = new HistoryUploader({
      store,
      packs: this.#packs,
      log: openLog(),
      segmentBytes,
      onChange: (term, id, change) => note({ kind: 'historyChange', term, id, change }),
      onStatus: (status) => note({ kind: 'historyStatus', status }),
    })
  }

  onRequest(message: TierRequest): void {
    if (message.kind === 'backup') this.#backup.onProgress(message.progress)
    else if (message.kind === 'history') this.#uploader.onProgress(message.progress)
    else if (message.kind === 'probeBucket') {
      void this.#probe().then((problem) => this.#note(responseTo(message, problem)))
    } else if (message.kind === 'findEntry') {
      void findEntry(this.#store, message.request).then((found) =>
        this.#note(responseTo(message, found)),
      )
    } else {
      const { request } = message
      const respond = (result: LookupResult): void => this.#note(responseTo(message, result))
      if (request.kind === 'verify') respond(this.#verifications.poll(request))
      else if (request.kind === 'probe')
        void this.#probe().then((problem) => respond({ kind: 'probe', problem }))
      else void this.#packs.lookup<PackLookupKind>(request).then(respond)
    }
  }

  /** See `BackupWriter.finish`. Packs need no last upload: the log keeps their messages. */
  finishBackup(): Promise<string> {
    return this.#backup.finish(this.#arena.committed)
  }
}
