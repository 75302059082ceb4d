/**
 * The requests LIVE_MIGRATION on `migrationPort`. The field `action` names the request, and its
 * argument and its result are JSON bodies. `catchUp` and `confirm` are sent by the leader, all
 * others by `mqadmin migrate`.
 */
import type { KeptSettings } from '../safe-settings.ts'

export interface MigrationRequests {
  status: { argument: object; result: MigrationStatus }
  /** Changes nothing. */
  inspect: { argument: KeptSettings; result: Inspection }
  /** Writes safe settings, and starts the copy. A replica keeps its first plan, and returns it. */
  prepare: {
    argument: { plan: MigrationPlan; bytesPerSecond: number } & KeptSettings
    result: MigrationPlan
  }
  /** To the leader: begins an attempt, and returns its number. */
  switch: { argument: SwitchOptions; result: { attempt: number } }
  /** To the leader: reverts the attempt, unless its seal is proposed. */
  abort: { argument: object; result: object }
  /** Waits a few seconds at most, until the replica has dispatched the log up to the end. */
  catchUp: { argument: { endPosition: number }; result: { isCaughtUp: boolean } }
  /** Succeeds once the replica has the log up to the end on disk, and will copy no further. */
  confirm: { argument: Confirmation; result: object }
}

export interface MigrationPlan {
  /** The master when the plan was made. */
  readonly master: string
  readonly firstPosition: number
  readonly raftFirstPosition: number
  /** Terms begin above this, so that name servers prefer the new leader to any old master. */
  readonly baseTerm: number
  /** The `host:migrationPort` of each replica id. */
  readonly replicas: Readonly<Record<string, string>>
}

export interface SwitchOptions {
  /** For clients to refresh their routes, and for the long polls that they sent before. */
  readonly waitMs: number
  readonly holdLimitMs: number
}

export interface Confirmation {
  readonly term: number
  readonly attempt: number
  readonly master: string
  readonly bootedAt: string
  readonly endPosition: number
}

export type MigrationPhase =
  | 'empty'
  | 'copying'
  | 'verifying'
  | 'moving'
  | 'switching'
  | 'reverting'
  | 'reverted'
  | 'sealed'
  | 'finished'

export interface MigrationStatus {
  readonly id: string
  readonly memberIds: readonly string[]
  readonly brokerName: string
  /** `host:migrationPort`, as clients and the other replicas reach it. */
  readonly address: string
  readonly phase: MigrationPhase
  readonly leads: boolean
  readonly plan: MigrationPlan | undefined
  /** The number of the newest attempt; 0 before the first. */
  readonly attempt: number
  readonly sourcePosition: number
  readonly copiedPosition: number
  readonly dispatchedPosition: number
  /** The copy follows the master closely, and its queues are built. */
  readonly isCaughtUp: boolean
  /** Why the copy or a revert does not progress; empty if they do. */
  readonly problem: string
  /** The copy cannot continue. */
  readonly mustStartOver: boolean
  /** Why the attempt was reverted. */
  readonly reason: string
  /** On the leader: the old broker group accepts writes again, and is in the routes. */
  readonly isRestored: boolean
  /** Until the current wait for clients ends. */
  readonly remainingMs: number
  readonly relayedClients: number
  /** How long requests were held; only on the replica that held them. */
  readonly pauseMs: number | undefined
  readonly oldBrokers: readonly string[]
  /** What the operator must know or do about the old brokers. */
  readonly warnings: readonly string[]
}

export interface Inspection {
  /** Each one blocks the migration. */
  readonly problems: readonly string[]
  readonly notes: readonly string[]
  /** Undefined if the master cannot be asked. */
  readonly source: SourceFacts | undefined
}

export type SourceMode = 'Master/Slave' | 'controller mode' | 'DLedger mode'

export interface SourceFacts {
  readonly master: string
  readonly others: readonly string[]
  readonly version: string
  readonly mode: SourceMode
  readonly stateVersion: number
  readonly fileBytes: number
  readonly minPosition: number
  readonly maxPosition: number
  readonly writeBytesPerSecond: number
  readonly topics: number
  readonly consumerGroups: number
  readonly users: number
  /** The time that reading the tables took. It is part of the pause. */
  readonly tablesMs: number
  /** Connected producers and consumers, by language. */
  readonly clients: Readonly<Record<string, number>>
}
