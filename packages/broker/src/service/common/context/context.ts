/**
 * What all areas share: the common tables, and the means to respond, to change replicated state and
 * to call clients. An area's `context.ts` adds its own tables, and the APIs of the areas below it.
 * Invariants: only the broker thread uses the context; nothing here names a class of an area.
 */

import type { Clock, EventLog, Guard, Random, WriteKind } from '@ringledger/base'
import type { UniqueIds } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import type { LiveSettings } from '../../../settings/live-settings.ts'
import type { CorePort } from '../../../shared/core-port-api.ts'
import type { SubscriptionGroups } from '../configs/subscription-groups.ts'
import type { HistoryReader } from '../history/history-reader.ts'
import type { Deduplicator } from '../messages/deduplicator.ts'
import type { LightQueues } from '../messages/light-queues.ts'
import type { StuckMessages } from '../messages/stuck-messages.ts'
import type { ClientCalls } from '../port/client-calls.ts'
import type { Connections } from '../port/connections.ts'
import type { Producers } from '../port/producers.ts'
import type { ResponseMemory } from '../port/response-memory.ts'
import type { Quotas } from '../quotas/quotas.ts'
import type { PutCounts } from '../stats/put-counts.ts'
import type { RequestTimes } from '../stats/request-times.ts'
import type { BrokerStats } from '../stats/stats.ts'
import type { ClusterRoutes } from '../topics/cluster-routes.ts'
import type { Topics } from '../topics/topics.ts'
import type { OpenWork } from './open-work.ts'
import type { BrokerRequest, Response, Ticket } from './request.ts'
import type { RoleView } from './role.ts'
import type { SkippedTime } from './skipped-time.ts'
import type { StateChanges } from './state-changes.ts'
import type { StoreView } from './store-view.ts'

/**
 * Handles requests of one code. Returns the response, or undefined if it calls `context.respond`
 * later. A thrown error becomes the response: a RequestError with its code, a LedgerError
 * BAD_REQUEST with code 1, and any other with code 1 and a log line. Responses to one-way requests
 * are dropped, so handlers need not check for them.
 */
export type HandlerOf<Context> = (request: BrokerRequest, context: Context) => Response | undefined
export type Handler<Part extends ContextPart = ContextPart> = HandlerOf<Needs<Part>>

type ContextPart = keyof BrokerContext
/** The members of the context that a class or function uses. Prefer it up to about eight. */
export type Needs<Part extends ContextPart> = Pick<BrokerContext, Part>

/** The local store, and the reader of the messages that only the bucket still has. */
export type StoreWithHistory = StoreView & { readonly history: HistoryReader }

export interface BrokerContext {
  readonly settings: NodeSettings
  readonly liveSettings: LiveSettings
  readonly clock: Clock
  readonly skipped: SkippedTime
  readonly random: Random
  readonly port: CorePort
  /** This replica's Raft role. Client writes require `serving`. */
  readonly role: RoleView
  /** The group address, or else this replica's own, as bytes; part of every offset message id. */
  readonly storeHost: Buffer
  readonly store: StoreWithHistory
  readonly quotas: Quotas
  readonly changes: StateChanges
  readonly topics: Topics
  readonly clusterRoutes: ClusterRoutes
  readonly subscriptionGroups: SubscriptionGroups
  readonly producers: Producers
  readonly lightQueues: LightQueues
  readonly deduplicator: Deduplicator
  /** Those on which background work throws. */
  readonly stuck: StuckMessages
  readonly connections: Connections
  /** Requests of the broker to its clients. */
  readonly calls: ClientCalls
  readonly stats: BrokerStats
  /** To be refreshed before `stats` are shown. */
  readonly putCounts: PutCounts
  /** Not available in the constructor of a service. */
  openWork(): OpenWork
  readonly requestTimes: RequestTimes
  /** The memory budget for clients. */
  readonly memory: ResponseMemory
  /** Makes the property UNIQ_KEY for messages that have none. */
  readonly uniqueIds: UniqueIds
  /** Delay of each level, level 1 first. */
  readonly delayLevelsMs: readonly number[]
  /** Wall time at which this thread started. */
  readonly startedAtMs: number
  /** This replica's disk has no space for this kind of write; by default, for a new message. */
  diskFull(kind?: WriteKind): boolean
  /** The number of corrupt entries in this replica's log that are not repaired yet. */
  damagedEntries(): number
  respond(ticket: Ticket, response: Response): void
  /** Rate limited. */
  log: EventLog
  /** Decides whether an exception fails one request or message, or halts the replica. */
  readonly guard: Guard
}
