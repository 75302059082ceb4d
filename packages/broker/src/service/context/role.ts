/** This node's part in its Raft group, as the broker thread last heard of it. */
import type { ReplicaStanding, ReplicaView } from '@ringledger/engine/internal'
import type { RoleName } from '../../shared/core-port-api.ts'

export interface RoleView {
  readonly role: RoleName
  readonly term: number
  /** Empty while no leader is known. */
  readonly leaderId: string
  /** This node leads, and has applied everything up to its own first entry. */
  readonly serving: boolean
  /** Monotonic time at which this node last heard of another leader. */
  readonly changedMs: number
  /** Monotonic time since which it sheds its clients for lack of a leader, if it does. */
  readonly leaderlessSinceMs?: number | undefined
  /** Empty while the members are those of the configuration. */
  readonly members: readonly ReplicaView[]
  /** Undefined in plain mode, and until there is something to report. */
  readonly standing?: ReplicaStanding | undefined
}

export class RoleState implements RoleView {
  role: RoleName = 'follower'
  term = 0
  leaderId = ''
  serving = false
  changedMs: number = Number.NEGATIVE_INFINITY
  leaderlessSinceMs: number | undefined
  members: readonly ReplicaView[] = []
  standing: ReplicaStanding | undefined
  /** Where the leader's own first entry ends. */
  barrierEnd = 0
}

/** Twice the time after which the Java client asks for the route again. */
const OLD_ROUTE_MS = 60_000

const FIRST_TERM = 1

/** Whether clients may still have the route from before the last change of leader. */
export function mayHaveOldRoute({ changedMs, term }: RoleView, nowMs: number): boolean {
  return term > FIRST_TERM && nowMs - changedMs <= OLD_ROUTE_MS
}

/** For answers to changes that only the leader can make. */
export function whoLeads(leaderId: string): string {
  return leaderId === ''
    ? 'no leader is known at the moment'
    : `the change is made at the leader of the group, ${leaderId}`
}
