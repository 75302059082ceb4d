/** The main thread's view of its replica. */
import type { ReplicaView } from '@ringledger/engine/internal'

export interface NodeState {
  role: string
  term: number
  leaderId: string
  /** This replica is the leader and accepts writes. */
  serving: boolean
  listenPort: number
  peerPort: number
  /** The current startup work and its progress; empty when it is done. */
  work: string
  /** The log's disk is full: this replica rejects new writes. */
  diskFull: boolean
  /** Corrupt log entries that are not yet repaired. They are not served. */
  damagedEntries: number
  /** The replicas of the broker group. Only a leader reports their progress. */
  members: readonly ReplicaView[]
  /** Why this replica left its broker group or is stopping; empty while it is healthy. */
  failure: string
}
