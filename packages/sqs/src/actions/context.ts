/** What every action gets. */
import type { EventLog } from '@ringledger/base'
import type { Access } from '../cluster/access.ts'
import type { User } from '../cluster/broker-group.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Queues } from '../cluster/queues.ts'
import type { Notices } from './notices.ts'

export type MessageEvent = 'sent' | 'received' | 'deleted' | 'redriven' | 'not_redriven'

/** Shared by all requests. */
export interface Services {
  readonly cluster: Cluster
  readonly access: Access
  readonly queues: Queues
  readonly notices: Notices
  readonly log: EventLog
  readonly messageCounts: Record<MessageEvent, number>
  /** The move tasks that this gateway runs. */
  readonly moveTasks: Set<Promise<void>>
  isStopping: boolean
  /** Settles when the changes of queues that have begun are over. */
  lastChange: Promise<unknown>
}

/** One request. */
export interface Caller {
  readonly user: User
  /** The start of queue URLs. */
  readonly baseUrl: string
  readonly traceHeader: string | undefined
  /** Takes the memory of a long poll. False if there is none. */
  reserveWait(): boolean
  /** The client has closed its connection. */
  isGone: boolean
  /** Set by an action that waits. */
  onGone?: (() => void) | undefined
  /** Set by an action whose effect must be undone if its response is not sent. */
  onUnsent?: () => void
}
