/**
 * Opens this replica's log before any other thread starts: the Raft log with the legacy log below
 * it, or a plain log in plain mode. The IO thread that is started here holds the store's lock.
 */

import type { Worker } from 'node:worker_threads'
import { type LogSink, writeNote } from '@ringledger/base'
import { type Recovered, startIoWorker } from '@ringledger/io'
import type { Migrated, MigrationBroker } from '@ringledger/migration'
import { migrateStore } from '@ringledger/migration/start'
import {
  type LegacyLog,
  PLAIN_IO_ENTRY,
  type PlainIoNote,
  type PlainIoWorkerData,
  type PlainRecovered,
  rejectRaftLog,
} from '@ringledger/plain-log'
import type { NodeSettings } from '@ringledger/settings'
import { dataReplicas, isPlain } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { changeBeforeStart } from '../settings/live-settings.ts'
import { logPathsOf, plainIoConfigOf } from '../settings/plain-log-settings.ts'
import { vipPortOf } from '../shared/addresses/vip-port.ts'
import { StartProgress, type TellProgress } from '../shared/start-progress.ts'
import type { BrokerShared } from '../shared/wiring.ts'
import type { BrokerThreads } from './broker-threads.ts'
import { WaitingPort } from './waiting-port.ts'

/**
 * A start may wait here for `mqadmin migrate`, or for the other replicas and what the local copy
 * lacks. `onWaits` is called when it begins to, and whenever the missing replicas are known.
 */
export async function runMigration(
  settings: NodeSettings,
  log: LogSink,
  tellProgress: TellProgress,
  onWaits: (awaited: 'command' | 'replicas') => void,
): Promise<Migrated> {
  const port = new WaitingPort(settings, log)
  const derived = {
    peers: dataReplicas(settings.peers),
    paths: logPathsOf(settings),
    ledger: ledgerSettingsOf(settings),
    withoutIds: settings.oldCommitLogWithoutIds,
    migrationVipPort: vipPortOf({ listenPort: settings.migrationPort }),
  }
  const broker: MigrationBroker = {
    log,
    work: new StartProgress(tellProgress, (line) => log('info', line)),
    waitsFor: (ids) => {
      port.waitFor(ids)
      onWaits('replicas')
    },
    onAwaitingPlan: () => {
      tellProgress('waiting for mqadmin migrate')
      onWaits('command')
    },
    changeSettings: (texts) =>
      log('info', `live migration: set ${changeBeforeStart(settings, texts)}`),
  }
  return await migrateStore({ ...settings, ...derived }, broker).finally(() => port.close())
}

export interface OpenedLog {
  readonly io: Worker
  readonly recovered: Recovered | PlainRecovered
}

export async function startIoThread(
  settings: NodeSettings,
  shared: BrokerShared,
  legacyLog: LegacyLog,
  threads: BrokerThreads,
  log: LogSink,
): Promise<OpenedLog> {
  if (isPlain(settings)) return await startPlainIo(settings, shared, threads, log)
  const { store } = ledgerSettingsOf(settings)
  const data = {
    config: { ...store, beginsAt: legacyLog.raftFirstPosition },
    arena: shared.arena,
    port: shared.ioPort,
    coreDoorbell: shared.coreBell,
  }
  const { worker: io, recovered } = await startIoWorker(data, threads.nameOf('io'))
  threads.watch(io, 'io')
  for (const line of recovered.report) log('info', line)
  return { io, recovered }
}

async function startPlainIo(
  settings: NodeSettings,
  shared: BrokerShared,
  threads: BrokerThreads,
  log: LogSink,
): Promise<OpenedLog> {
  const paths = logPathsOf(settings)
  rejectRaftLog(paths)
  const data: PlainIoWorkerData = {
    root: paths.root,
    notes: paths.notes,
    config: plainIoConfigOf(settings),
    arena: shared.arena,
    io: shared.plainIo,
    coreBell: shared.coreBell,
  }
  let recovered: PlainRecovered = { firstPosition: 0, endPosition: 0 }
  const io = await threads.start<PlainIoNote>({
    name: 'io',
    entry: PLAIN_IO_ENTRY,
    data,
    until: 'recovered',
    onNote: (note) => {
      if (note.kind === 'recovered') recovered = note.recovered
      else writeNote(note, log)
    },
  })
  return { io, recovered }
}
