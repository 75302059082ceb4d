/** The relay, which keeps remoting clients' connections open through a failover. */

export type { RelayTls } from './connections/relay-entrance.ts'
export { MAX_CONNECTION_BYTES, MemoryPool } from './connections/relay-memory.ts'
export { RequestRelay } from './connections/request-relay.ts'
export * from './endpoint.ts'
export { type GroupJudge, LeaderWatch, type ReplicaReport } from './groups/leader-watch.ts'
export { NameServers } from './groups/name-servers.ts'
export type { RelayedGroup } from './groups/relayed-group.ts'
export { openGroupAddresses, openLocalRelay } from './open-ports.ts'
export { serveProbes } from './probes.ts'
