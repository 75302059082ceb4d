/**
 * Exchanges health with the peers and passes it to Raft. Invariants: a report waits for no disk,
 * unlike Raft's replies; replicas without noticeable lag send none.
 */
import { type Degradation, logEvent } from '@ringledger/base'
import { describeDegradation, isDegradation } from '@ringledger/base/internal'
import { Role } from '@ringledger/consensus'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { ReplicaView } from '../shared/membership-steps.ts'
import { FollowerWatch, type FollowerWatchDependencies } from './follower-watch.ts'

export const HEALTH_REPORT = 'memberHealth'

interface HealthReport extends ForeignMessage {
  /** Empty while the sender is healthy. */
  readonly cause: string
  readonly lagMs: number
}

export interface GroupHealthDependencies extends FollowerWatchDependencies {
  readonly selfId: string
  /** False: try again later. */
  send(report: HealthReport): boolean
  onChange(): void
}

export class GroupHealth {
  readonly #dependencies: GroupHealthDependencies
  /** The last report on each connection. */
  readonly #sent = new Map<string, HealthReport>()
  /** The peers' causes, as the owner last saw them. */
  readonly #shown = new Map<string, Degradation | undefined>()
  readonly followers: FollowerWatch

  constructor(dependencies: GroupHealthDependencies) {
    this.#dependencies = dependencies
    this.followers = new FollowerWatch(dependencies)
  }

  viewOf(id: string): Pick<ReplicaView, 'degraded' | 'replicating' | 'roundTripMs'> {
    const degraded = this.#dependencies.raft.degradationOf(id)
    return { ...(degraded && { degraded }), ...this.followers.viewOf(id) }
  }

  /** Call it right after Raft's tick, which sends the heartbeats. */
  update(): void {
    const { own, raft, selfId, onChange } = this.#dependencies
    const before = own.view
    own.update()
    const { cause, description } = own.view
    // Raft hears of space at once, and this would outlast it by a tick.
    const health = { cause: cause === 'disk_full' ? undefined : cause, lagMs: own.stallMs }
    raft.step({ type: 'health', id: selfId, health })
    if (own.stallMs > 0 && raft.isOutpaced) own.markOutpaced()
    if (cause !== before.cause) this.#logChange(selfId, cause, description)
    let hasChanged = this.followers.update() || own.view !== before
    for (const id of raft.peerIds) {
      this.#report(id, cause ?? '', own.peakMs)
      hasChanged ||= this.#shown.get(id) !== raft.degradationOf(id)
      this.#shown.set(id, raft.degradationOf(id))
    }
    if (hasChanged) onChange()
  }

  onConnected(id: string): void {
    this.#sent.delete(id)
  }

  /** A cause from a later release is ignored, and the lag still counts. */
  onReport(from: string, message: object): void {
    const { raft } = this.#dependencies
    const { cause: named, lagMs } = message as Partial<HealthReport>
    if (typeof lagMs !== 'number' || !(lagMs >= 0)) return
    const cause = isDegradation(named) ? named : undefined
    // The peer's own log may be on the disk that hangs.
    if (raft.role === Role.leader && cause !== raft.degradationOf(from)) {
      this.#logChange(from, cause, cause ? describeDegradation(from, cause) : '')
    }
    raft.step({ type: 'health', id: from, health: { cause, lagMs } })
  }

  #report(to: string, cause: string, lagMs: number): void {
    const { selfId: from, send } = this.#dependencies
    const last = this.#sent.get(to)
    if (cause === (last?.cause ?? '') && lagMs === (last?.lagMs ?? 0)) return
    const report: HealthReport = { type: HEALTH_REPORT, from, to, term: 0, cause, lagMs }
    if (send(report)) this.#sent.set(to, report)
  }

  #logChange(replica: string, cause: Degradation | undefined, description: string): void {
    const { log } = this.#dependencies
    if (cause === undefined) log('info', `${replica} is no longer degraded`)
    else logEvent(log, description, 'raft.replica_degraded', { replica, cause })
  }
}
