/**
 * The broker thread's queries about the rest of the cluster. It has no sockets, so the main thread
 * sends them to name servers and other brokers.
 */
import type { AbsentBrokers } from '@ringledger/protocol'

/** A topic's queues on one broker group. */
export interface BrokerRoute {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  /** `host:port` of each replica, the leader first. */
  readonly members: readonly string[]
  /** Clients get this address instead of `members`. */
  readonly groupAddress?: string
  /** The attribute `message.type`. Only for topics that the querying broker group lacks. */
  readonly messageType?: string | undefined
}

/** By the brokers' names. */
export type TopicRoute = ReadonlyMap<string, BrokerRoute>

/** Lists of topics. */
export interface ClusterQuestions {
  /** Topics whose routes are wanted. */
  readonly routes: readonly string[]
  /** Topics whose consumer groups on other brokers are wanted. */
  readonly consumers: readonly string[]
}

/** By topic. Topics whose query failed are missing. */
export interface ClusterResponses {
  readonly routes: ReadonlyMap<string, TopicRoute>
  /** Only for the routes that lack a broker group. */
  readonly absent?: ReadonlyMap<string, AbsentBrokers>
  readonly consumers: ReadonlyMap<string, readonly string[]>
}
