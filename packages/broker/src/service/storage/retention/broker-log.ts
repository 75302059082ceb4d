/**
 * Opens the log files that the broker thread reads and deletes: a Raft log, optionally above a
 * plain log, or a plain log alone.
 */

import { join } from 'node:path'
import { CommittedLogReader, type Disk, damageReporter, NodeDisk } from '@ringledger/io/readers'
import { MigrationWords } from '@ringledger/migration/journal-messages'
import { JoinedLog, PlainLogReader } from '@ringledger/plain-log'
import { fileNameOfOffset } from '@ringledger/protocol'
import { isPlain } from '@ringledger/settings'
import type { LocateLog, LogFiles } from '@ringledger/store'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../../../settings/ledger-settings.ts'
import type { BrokerWorkerData } from '../../../shared/wiring.ts'
import {
  LogFileSegments,
  type LogSegments,
  PlainLogSegments,
  type SegmentRemover,
} from './log-segments.ts'

export interface BrokerLogFiles {
  readonly files: LogFiles
  readonly locate: LocateLog
  readonly firstPosition: number
  readonly segments: LogSegments
  /** The directory for new log files. */
  readonly directory: string
}

export function openBrokerLog(
  data: BrokerWorkerData,
  arena: LogArena,
  remover: SegmentRemover,
  disk: Disk = new NodeDisk(),
): BrokerLogFiles {
  const { settings, shared, legacyLog, logFirstPosition } = data
  if (isPlain(settings)) return openPlainLog(data, arena, remover, disk)
  const raftFiles = new CommittedLogReader(
    arena,
    ledgerSettingsOf(settings).store,
    disk,
    damageReporter(shared.ioPort),
  )
  const words = data.liveMigration && new MigrationWords(data.liveMigration)
  const copy = words && {
    directories: settings.storePathCommitLog,
    endPosition: () => words.copiedPosition,
    sealedPosition: () => words.sealedPosition,
  }
  const plain =
    legacyLog.files.length === 0 && copy === undefined
      ? undefined
      : new PlainLogReader(legacyLog.files, legacyLog.raftFirstPosition, copy)
  const directory = settings.storePathDLedgerCommitLog
  const segmentBytes = settings.mappedFileSizeCommitLog
  return {
    files: plain === undefined ? raftFiles : new JoinedLog(plain, raftFiles),
    locate: (at) => {
      if (plain !== undefined && at < plain.raftFirstPosition) return plain.fileAt(at)
      const position = at - (at % segmentBytes)
      const path = join(directory, fileNameOfOffset(position))
      return { path, position, sizeBytes: segmentBytes }
    },
    firstPosition: plain?.firstPosition ?? logFirstPosition,
    segments: new LogFileSegments({ disk, directory, segmentBytes, plain, remover }),
    directory,
  }
}

function openPlainLog(
  data: BrokerWorkerData,
  arena: LogArena,
  remover: SegmentRemover,
  disk: Disk,
): BrokerLogFiles {
  const { settings, logFirstPosition, logEndPosition } = data
  const directories = settings.storePathCommitLog
  // The core thread starts later and has not set up the arena yet.
  const endPosition = (): number => Math.max(logEndPosition, arena.committed)
  const plain = PlainLogReader.growing({ directories, endPosition })
  return {
    files: new JoinedLog(plain),
    locate: (position) => plain.fileAt(position),
    firstPosition: logFirstPosition,
    segments: new PlainLogSegments(plain, disk, remover),
    directory: directories.split(',')[0] as string,
  }
}

/** Returns `SegmentRemover.pendingRemovals`, for the I/O thread and the writer thread together. */
export function removalCounter({ shared }: BrokerWorkerData): () => number {
  const ofIo = new Int32Array(shared.ioPort.pendingRemovals as SharedArrayBuffer)
  const ofWriter = new Int32Array(shared.writer.pendingRemovals)
  return () => Atomics.load(ofIo, 0) + Atomics.load(ofWriter, 0)
}
