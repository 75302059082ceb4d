/** What the main thread knows of its node. */
import type { ReplicaView } from '@ringledger/engine/internal'

export interface NodeState {
  role: string
  term: number
  leaderId: string
  /** This node leads, and is ready for writes. */
  serving: boolean
  listenPort: number
  peerPort: number
  /**
   * What the node does before it can serve, with its progress; empty when nothing is left to do.
   */
  work: string
  /** There is no space for more of the log: this node refuses new writes. */
  diskFull: boolean
  /** Entries of the log that are damaged on this node and not repaired yet. They are not served. */
  damagedEntries: number
  /** Of its group. Only a leader says how far they are. */
  members: readonly ReplicaView[]
  /** Why this node left its group or is stopping; empty while all is well. */
  failure: string
}
