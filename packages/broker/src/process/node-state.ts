/** The main thread's view of its replica. */
import type { HealthView, ReplicaView } from '@ringledger/engine/internal'
import type { StandbyProgress } from '@ringledger/engine/membership-steps'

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
  /** Absent until it first changes, and in plain mode. */
  health?: HealthView | undefined
  /** Corrupt log entries that are not yet repaired. They are not served. */
  damagedEntries: number
  /** The replicas of the broker group. Only a leader reports their progress. */
  members: readonly ReplicaView[]
  /** Why this replica left its broker group or is stopping; empty while it is healthy. */
  failure: string
  /** Only on a replica of a standby site. */
  standbySite?: StandbyProgress
  /** A name server has another group id under this broker name too. */
  isSplitBrain?: true
}

/** Of a replica whose threads do not run. */
export function idleState(role: string): NodeState {
  return {
    role,
    term: 0,
    leaderId: '',
    serving: false,
    listenPort: 0,
    peerPort: 0,
    work: '',
    diskFull: false,
    damagedEntries: 0,
    members: [],
    failure: '',
  }
}

export interface BrokerStatus extends NodeState {
  /** CPU time of the main thread since the last call, as a fraction of the elapsed time. */
  mainUtilization: number
}

export interface RunningBroker {
  /**
   * Transfers leadership, closes the ports and flushes everything to disk. After a failure it
   * terminates the remaining threads, so that the process can continue without this broker.
   */
  close(): Promise<void>
  /**
   * Resolves when this replica knows a leader that accepts writes, itself or another. On a new disk
   * it must also have been admitted: only then may another replica be stopped.
   */
  readonly whenServing: Promise<void>
  /**
   * Rejects when the process must exit, after the last responses to its clients: LedgerError
   * DISK_FAILED with the file and the error when a write or sync failed, CLOSED for any other
   * reason.
   */
  readonly whenFailed: Promise<never>
  status(): BrokerStatus
  /** Changes the address of `brokerIP1` within its IP version, for name servers and new messages. */
  moveTo(address: string): void
  /** Changes `preferredLeaderId`. */
  preferLeader(id: string): void
}
