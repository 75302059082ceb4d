/**
 * Types of the request handlers, which are plain functions. When one throws a LedgerError, the
 * client gets code 1.
 */

import type { Clock, EventLog, LimitUsage } from '@ringledger/base'
import type { Credentials, RemotingCommand } from '@ringledger/protocol'
import type { KnownBrokers } from '../known-brokers.ts'
import type { KvConfig } from '../kv.ts'
import type { Routes } from '../routes.ts'
import type { SettingsStore } from '../settings-store.ts'
import type { SupersededGroups } from '../superseded-groups.ts'

export interface HandlerContext {
  readonly routes: Routes
  readonly kv: KvConfig
  readonly knownBrokers: KnownBrokers
  readonly superseded: SupersededGroups
  readonly settings: SettingsStore
  /** Undefined without authentication. */
  readonly users: readonly Credentials[] | undefined
  readonly clock: Clock
  readonly log: EventLog
  /** When the server was created, in monotonic milliseconds. */
  readonly startedMs: number
  disconnect(connectionId: number, reason: string): void
  limitUsages(): LimitUsage[]
}

export interface Requester {
  readonly connectionId: number
  readonly remoteAddress: string
}

export interface Reply {
  readonly code: number
  readonly remark?: string
  readonly ext?: Record<string, string>
  readonly body?: Buffer
}

export type Handler = (
  request: RemotingCommand,
  context: HandlerContext,
  requester: Requester,
) => Reply

export const SUCCESS: Reply = { code: 0 }
