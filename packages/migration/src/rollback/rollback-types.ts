/**
 * The options, dependencies and report of a rollback. The broker supplies the builder of consume
 * queues, key index and tables, because this package must not import the broker.
 */
import type { MessageNote } from '../check/report.ts'

/** Builds everything except the commit log. Every method may throw LedgerError. */
export interface StoreBuilder {
  /**
   * Adds the message `bytes[offset, offset + sizeBytes)`, located at `physicalOffset` of the new
   * log. `wasPlain`: it comes from a plain log.
   */
  addMessage(
    bytes: Buffer,
    view: DataView,
    offset: number,
    sizeBytes: number,
    physicalOffset: number,
    wasPlain: boolean,
  ): void
  /** Applies a state record. The positions are those of its entry in the replica's log. */
  applyRecord(text: string, position: number, endPosition: number): void
  /** Applies the progress of a delay level that a delivered message carries. */
  applyDelayMark(mark: number, position: number, endPosition: number): void
  /** Saves everything durably. Returns a mark of plain JSON, from which `resume` continues. */
  save(): unknown
  /** Completes the files, durably. `sourceEnd`: where the replica's log ends. */
  finish(sourceEnd: number): BuiltFiles
  close(): void
  /** To be called instead of `close` after an error: writes nothing more. */
  abandon(): void
}

/** What was built in addition to the new log. */
export interface BuiltFiles {
  readonly queues: number
  readonly units: number
  /** Queues without any message left. They continue at their next offset. */
  readonly expiredQueues: number
  /** Delayed messages that are still to be delivered. */
  readonly delayedPending: number
  /** Queues that had more units in the source than the log has messages; one line each. */
  readonly shortQueues: readonly string[]
}

/** What a builder is opened with. `resume` continues the builder that returned `mark`. */
export interface BuilderRequest {
  readonly rootDirectory: string
  readonly sourceDirectory: string
  readonly logFirstOffset: number
  readonly resume?: { readonly mark: unknown; readonly endOffset: number }
}

export interface RollbackOptions {
  /** storePathRootDir of the stopped replica. */
  readonly root: string
  /** storePathCommitLog and storePathDLedgerCommitLog, if they are not below the root. */
  readonly commitLog?: string
  readonly raftLog?: string
  /** The new plain store. The directory must be missing or empty. */
  readonly target: string
  readonly openBuilder: (request: BuilderRequest) => StoreBuilder
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void
  /** Called once, with whether an earlier run is continued. */
  readonly onNote?: (text: string) => void
  /**
   * How much is copied between two saves, from which a killed run can be continued. Default 1 GiB.
   */
  readonly saveEveryBytes?: number
}

/** A message whose offset has changed, and with it its offset id. */
export interface MovedMessage extends MessageNote {
  readonly fromOffset: number
  readonly fromId: string
  readonly toId: string
}

export interface RollbackReport {
  readonly source: string
  readonly target: string
  readonly messages: number
  /** Messages of the legacy log. They keep their offset and offset id. */
  readonly unmovedMessages: number
  readonly firstMoved?: MovedMessage
  /** State records. Apache does not need them: their content is in the tables. */
  readonly stateRecords: number
  readonly firstOffset: number
  readonly endOffset: number
  readonly segmentBytes: number
  /** The newest entry of the Raft log that is in the new store. */
  readonly lastEntry: { readonly index: number; readonly term: number }
  /**
   * Entries at the end of the log that this replica had not recorded as committed. They are in the
   * new store, too.
   */
  readonly uncommittedEntries: number
  readonly built: BuiltFiles
}
