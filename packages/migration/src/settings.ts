/** What a migration needs of the broker. */
import type { LogSink } from '@ringledger/base'
import type { LedgerSettings } from '@ringledger/engine/internal'
import type { TlsSettings } from '@ringledger/network'
import type { LogPaths } from '@ringledger/plain-log'
import type { Credentials } from '@ringledger/protocol'

/** Below `config/`: the plan and the progress of a live migration. */
export const MIGRATION_FILE = 'ringledger-standby.json'

/** A live migration compares these settings with the old master's. */
export const MUST_EQUAL = [
  'brokerClusterName',
  'mappedFileSizeCommitLog',
  'messageDelayLevel',
  'enableRetryTopicV2',
] as const
/** If the master has these, the new replicas need them. */
export const MUST_KEEP = ['enablePropertyFilter', 'timerWheelEnable'] as const
export const SHOULD_EQUAL = [
  'autoCreateTopicEnable',
  'autoCreateSubscriptionGroup',
  'fileReservedTime',
  'brokerPermission',
  'transactionCheckMax',
] as const

type ComparedKeys = typeof MUST_EQUAL | typeof MUST_KEEP | typeof SHOULD_EQUAL
type ComparedSettings = Readonly<Record<ComparedKeys[number], unknown>>

/** The broker derives the first four; the others are its settings under their own names. */
export interface MigrationSettings extends ComparedSettings {
  readonly paths: LogPaths
  readonly ledger: LedgerSettings
  /** The replicas that a first start does not wait for (oldCommitLogWithout). */
  readonly withoutIds: readonly string[]
  readonly migrationVipPort: number
  readonly migrationPort: number
  readonly enableDLegerCommitLog: boolean
  readonly brokerClusterName: string
  readonly brokerName: string
  readonly dLegerSelfId: string
  readonly peers: readonly { readonly id: string }[]
  readonly nameServers: readonly string[]
  readonly zoneName?: string
  readonly brokerIP1: string
  readonly bindAddress: string
  readonly listenPort: number
  readonly forwardingKey?: string
  readonly storePathRootDir: string
  readonly storePathCommitLog: string
  readonly storePathDLedgerCommitLog: string
  readonly mappedFileSizeCommitLog: number
  /** Every setting as text. */
  readonly configuration: Readonly<Record<string, string>>
  readonly diskSpaceCleanForciblyRatio: number
  readonly maxMessageSize: number
  readonly authenticationEnabled: boolean
  readonly authorizationEnabled: boolean
  readonly tls?: TlsSettings
  readonly access?: {
    readonly authenticationEnabled: boolean
    readonly firstUsers: readonly Credentials[]
    readonly innerCredentials?: Credentials
  }
}

/** The broker functions that the migration needs. */
export interface MigrationBroker {
  log: LogSink
  /** Shown as what the broker is busy with. */
  readonly work: {
    /** Something without a measure. */
    at(what: string): void
    progress(what: string, doneBytes: number, totalBytes: number): void
  }
  /** Reports the replicas that this first start is waiting for. Called again when they change. */
  waitsFor(ids: readonly string[]): void
  /** The start waits for `mqadmin migrate`. */
  onAwaitingPlan(): void
  /**
   * Changes settings in the configuration file, and for the threads that start afterwards.
   * @throws LedgerError BAD_CONFIG if the next start would not have them
   */
  changeSettings(texts: ReadonlyMap<string, string>): void
}
