/** The options, dependencies and report of a rollback. */
import type { ScannedLog } from '@ringledger/protocol'
import type { BuiltStore, PlainStoreBuilder } from '@ringledger/store/offline'
import type { MessageNote } from '../check/report.ts'

/** Builds everything except the commit log. Every method may throw LedgerError. */
export interface StoreBuilder extends Omit<PlainStoreBuilder, 'save'> {
  /** Saves everything durably. Returns a mark of plain JSON, from which `resume` continues. */
  save(): unknown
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
  /** Gets the complete plain store before it has its name. @throws RollbackRejected */
  readonly checkTarget?: (directory: string, log: ScannedLog) => void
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
  readonly built: BuiltStore
}
