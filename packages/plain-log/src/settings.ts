/** The settings that the broker passes to its plain log. */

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

/** Texts of table files, by name. */
export type TableTexts = Readonly<Record<string, string>>
