/**
 * What the broker thread asks about the rest of the cluster. It has no sockets, so the main thread
 * asks name servers and other brokers for it.
 */

/** What a broker has of a topic. */
export interface BrokerRoute {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  /** `host:port` of each member, the leader first. */
  readonly members: readonly string[]
  /** The attribute `message.type`. Only for topics that the asking broker group does not have. */
  readonly messageType?: string | undefined
}

/** By the brokers' names. */
export type TopicRoute = ReadonlyMap<string, BrokerRoute>

/** Topics. */
export interface ClusterQuestions {
  /** Where are they? */
  readonly routes: readonly string[]
  /** Which groups consume them at other brokers? */
  readonly consumers: readonly string[]
}

/** By topic. What could not be found out is missing. */
export interface ClusterResponses {
  readonly routes: ReadonlyMap<string, TopicRoute>
  readonly consumers: ReadonlyMap<string, readonly string[]>
}
