/**
 * A leader's measurements of its followers: whether each replicates now, and its round trip.
 * Invariant: a slow link is closed only while it holds up commits.
 */
import { type Clock, type LogSink, logEvent } from '@ringledger/base'
import { type PeerStatus, Raft, Role } from '@ringledger/consensus'
import type { ReplicaView } from '../shared/membership-steps.ts'
import { Lag } from './lag.ts'
import { TICK_MS } from './make-raft.ts'
import type { OwnHealth } from './own-health.ts'

export interface FollowerWatchDependencies {
  readonly own: OwnHealth
  readonly raft: Raft
  readonly clock: Clock
  readonly log: LogSink
  /** See `LedgerSurroundings`. */
  readonly payloadScale?: number | undefined
  drop(id: string, reason: string): void
}

interface Heartbeat {
  readonly round: number
  readonly sentMs: number
  /** In the time of `OwnHealth`. If the response comes later, the link trickles. */
  readonly dueMs: number
}

interface Follower {
  readonly lag: Lag
  isReplicating: boolean
  roundTripMs?: number | undefined
  /** Only of a learner. */
  behindMs?: number | undefined
  /** One at a time is timed. */
  timed?: Heartbeat | undefined
}

export class FollowerWatch {
  readonly #dependencies: FollowerWatchDependencies
  readonly #followers = new Map<string, Follower>()
  readonly #commitLag = new Lag()

  constructor(dependencies: FollowerWatchDependencies) {
    this.#dependencies = dependencies
  }

  viewOf(id: string): Pick<ReplicaView, 'replicating' | 'roundTripMs' | 'behindMs'> {
    const { raft, clock } = this.#dependencies
    const follower = raft.role === Role.leader ? this.#followers.get(id) : undefined
    if (follower === undefined) return {}
    const { isReplicating: replicating, roundTripMs, behindMs, timed } = follower
    const view = { replicating, ...(behindMs !== undefined && { behindMs }) }
    if (roundTripMs === undefined) return view
    const waitedMs = timed ? clock.monotonicMs() - timed.sentMs : 0
    return { ...view, roundTripMs: Math.round(Math.max(roundTripMs, waitedMs) * 100) / 100 }
  }

  onReply(from: string, round: number): void {
    const follower = this.#followers.get(from)
    if (follower?.timed === undefined || round < follower.timed.round) return
    follower.roundTripMs = this.#dependencies.clock.monotonicMs() - follower.timed.sentMs
    follower.timed = undefined
  }

  /** Call it right after Raft's tick. Returns whether a follower began or ceased to replicate. */
  update(): boolean {
    const { raft, own } = this.#dependencies
    const { nowMs, limitMs } = own
    const followers = this.#followers
    const peers = raft.role === Role.leader ? raft.status().peers : []
    const commitMs = this.#commitLag.update(raft.endPosition, raft.commitPosition, nowMs)
    let hasChanged = followers.size !== peers.length
    if (followers.size > peers.length) followers.clear()
    for (const peer of peers) {
      const follower = followers.getOrInsertComputed(peer.id, () => ({
        lag: new Lag(),
        isReplicating: false,
      }))
      const lagMs = follower.lag.update(raft.commitPosition, peer.matchPosition, nowMs)
      const isResponding = peer.connected && peer.silentTicks * TICK_MS < limitMs / 2
      const isReplicating = isResponding && lagMs < limitMs && !peer.recovering
      hasChanged ||= isReplicating !== follower.isReplicating
      follower.isReplicating = isReplicating
      follower.behindMs = peer.votes ? undefined : lagMs
      this.#time(follower, peer)
      if (isResponding && peer.votes && commitMs >= limitMs) this.#dropIfLate(follower, peer.id)
    }
    return hasChanged
  }

  #time(follower: Follower, { connected, nextPosition, matchPosition }: PeerStatus): void {
    const { raft, own, clock, payloadScale = 1 } = this.#dependencies
    if (!connected) {
      follower.timed = undefined
      follower.roundTripMs = undefined
    } else if (follower.timed === undefined && raft.newRound >= 0) {
      const aheadBytes = (nextPosition - matchPosition) * payloadScale
      const aheadMs = (aheadBytes / Raft.TRICKLE_BYTES_PER_SECOND) * 1_000
      const dueMs = own.nowMs + own.limitMs + aheadMs
      follower.timed = { round: raft.newRound, sentMs: clock.monotonicMs(), dueMs }
    }
  }

  /** Otherwise the old frames in the link's queue would keep the follower from campaigning. */
  #dropIfLate(follower: Follower, peer: string): void {
    const { own, log, drop } = this.#dependencies
    if (follower.timed === undefined || own.nowMs < follower.timed.dueMs) return
    follower.timed = undefined
    const line = `the link to ${peer} is too slow to commit entries; closing its connection`
    logEvent(log, line, 'raft.peer_slow', { peer })
    drop(peer, 'too slow')
  }
}
