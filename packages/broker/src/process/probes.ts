/**
 * The results of the HTTP probes. Invariant: a replica is ready only if it counts towards a
 * majority or is a caught-up replica of a standby site, because orchestrators stop
 * the next replica on that signal.
 */

import { isSlow } from '@ringledger/base'
import { SUCCESSOR_CHECKED_MS } from '@ringledger/network'
import type { Probes } from '../metrics/metrics-server.ts'
import type { NodeState } from './node-state.ts'

export interface ProbedState {
  /** Why this replica does not count towards a majority as a follower; empty if it does. */
  readonly followerProblem: string
  readonly isStopping: boolean
  /** The time since this replica was last the leader. */
  readonly sinceLeadingMs: number
}

type State = ProbedState &
  Pick<NodeState, 'serving' | 'role' | 'leaderId' | 'work' | 'failure' | 'diskFull' | 'health'>

/** A restart may free a stuck thread, but not a disk, and failover has happened long before. */
const UNHEALTHY_STALL_MS = 300_000
const STOPPING = 'this replica is stopping'

export function probes(state: () => State): Probes {
  return {
    unhealthy: () => unhealthyReason(state()),
    unready: () => unreadyReason(state()),
    notLeading: () => notLeadingReason(state()),
    unwritable: () =>
      state().diskFull ? 'the disk is full' : notLeadingReason(state()) || slowReason(state()),
    balancing: () => balancingOf(state()),
  }
}

function slowReason({ health }: State): string {
  return health !== undefined && isSlow(health.cause) ? health.description : ''
}

function unhealthyReason(state: State): string {
  const { isStopping, failure, health, work } = state
  if (isStopping) return failure || STOPPING
  // A restart would only begin a long rebuild again.
  const isStuck = work === '' && (health?.stuckMs ?? 0) >= UNHEALTHY_STALL_MS
  return isStuck ? slowReason(state) : ''
}

function follows({ role, leaderId, failure }: State): boolean {
  return role === 'follower' && leaderId !== '' && failure === ''
}

function unreadyReason(state: State): string {
  const { serving, work, failure, isStopping } = state
  const followerProblem = slowReason(state) || state.followerProblem
  if (failure !== '' || isStopping) return failure || STOPPING
  if (state.role === 'fenced') return 'this replica is fenced: its broker group is superseded'
  if (state.health?.cause === 'blocked_dispatch') return state.health.description
  if (serving || (follows(state) && followerProblem === '')) return ''
  if (work !== '') return `starting: ${work}`
  if (follows(state)) return followerProblem
  return slowReason(state) || 'this replica knows no leader that accepts writes'
}

function notLeadingReason(state: State): string {
  if (state.serving || state.role === 'leader' || state.leaderId === '') return unreadyReason(state)
  return `${state.leaderId} is the leader and accepts the writes`
}

function balancingOf(state: State): ReturnType<Probes['balancing']> {
  if (!follows(state)) return notLeadingReason(state) === '' ? 'up' : 'down'
  // Only the load balancer can close that thread's connections.
  if (state.health?.thread === 'network') return 'down'
  return state.sinceLeadingMs < SUCCESSOR_CHECKED_MS ? 'up' : 'drain'
}
