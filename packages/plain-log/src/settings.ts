/** The settings and callbacks that the broker passes to its plain log. */
import type { LogSink } from '@ringledger/base'
import type { LedgerSettings } from '@ringledger/engine/internal'

/** The directories of a replica's logs and tables. */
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
  /** The replicas that a first start does not wait for (oldCommitLogWithout). */
  readonly withoutIds: readonly string[]
}

/** The broker functions that the migration needs. */
export interface OldLogBroker {
  log: LogSink
  /** Shown as what the broker is busy with. */
  readonly work: {
    /** Something without a measure. */
    at(what: string): void
    progress(what: string, doneBytes: number, totalBytes: number): void
  }
  /** Reports the replicas that this first start is waiting for. Called again when they change. */
  waitsFor(ids: readonly string[]): void
  /** Merges the tables of all replicas into those of the broker group, as the text of a file. */
  joinTables(members: readonly TableTexts[]): string
}

/** Texts of table files, by name. */
export type TableTexts = Readonly<Record<string, string>>
