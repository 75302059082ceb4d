/** What the broker says of itself to its plain log. */
import type { LogSink } from '@ringledger/base'
import type { LedgerSettings } from '@ringledger/engine/internal'

/** Where a node keeps its logs and tables. */
export interface LogPaths {
  /** storePathRootDir */
  readonly root: string
  /** storePathCommitLog; several directories are joined by commas, as RocketMQ has it. */
  readonly commitLog: string
  /** storePathDLedgerCommitLog: the Raft log's segments. */
  readonly raftLog: string
  /**
   * Files below the root in which the broker notes how far its queues, key index and tables are.
   * They are worthless once another broker has written to the store.
   */
  readonly notes: readonly string[]
}

export interface OldLogSettings {
  readonly paths: LogPaths
  readonly ledger: LedgerSettings
  /** Members whose copies a first start does not wait for (oldCommitLogWithout). */
  readonly withoutIds: readonly string[]
}

/** What the take-over needs the broker for. */
export interface OldLogBroker {
  log: LogSink
  /** Shown as what the broker is busy with. */
  readonly work: {
    /** Something without a measure. */
    at(what: string): void
    progress(what: string, doneBytes: number, totalBytes: number): void
  }
  /**
   * This first start cannot go on before these members are there. Called again when they change.
   */
  waitsFor(ids: readonly string[]): void
  /** The tables of all members made into those of the group, as the text of a file. */
  joinTables(members: readonly TableTexts[]): string
}

/** Texts of table files, by name. */
export type TableTexts = Readonly<Record<string, string>>
