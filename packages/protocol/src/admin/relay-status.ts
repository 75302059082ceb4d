/** The body with which `ringledger relay` itself responds to GET_RELAY_STATUS. */

export interface RelayedReplica {
  readonly address: string
  /**
   * `unsupported`: it closes the relay's connections, as Apache's brokers do.
   * `foreign`: it belongs to another broker group.
   */
  readonly state: 'leader' | 'follower' | 'unreachable' | 'unsupported' | 'foreign'
}

export interface RelayStatus {
  readonly release: string
  readonly brokerName: string
  /** The id to which the relay is bound. Empty while it knows none. */
  readonly groupId?: string
  /** Its address; empty if the relay knows none. */
  readonly leader: string
  readonly replicas: readonly RelayedReplica[]
  /** The leader has the relay in `proxyProtocolFrom`, and so sees the clients' addresses. */
  readonly isTrusted: boolean
  readonly connections: number
  /** Why it gets no list of the replicas; empty while a name server responds. */
  readonly nameServerProblem?: string
}
