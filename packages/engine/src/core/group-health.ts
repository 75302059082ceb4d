/**
 * Exchanges health with the peers and passes it to Raft. Invariants: a report waits for no disk,
 * unlike Raft's replies; replicas without noticeable lag send none.
 */
import {
  type Degradation,
  type DiskLevel,
  describeDegradation,
  isDegradation,
  isDiskLevel,
  logEvent,
} from '@ringledger/base'
import { Role } from '@ringledger/consensus'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { ReplicaView } from '../shared/membership-steps.ts'
import { FollowerWatch, type FollowerWatchDependencies } from './follower-watch.ts'

export const HEALTH_REPORT = 'memberHealth'

interface HealthReport extends ForeignMessage {
  /** Empty while the sender is healthy. */
  readonly cause: string
  /** 0.7.0 sends `blocked_dispatch` and `restoring` here, with `slow_dispatch` as the cause. */
  readonly exactCause?: string
  readonly lagMs: number
  /** Only while the disk is full. */
  readonly diskLevel?: DiskLevel
}

export interface GroupHealthDependencies extends FollowerWatchDependencies {
  readonly selfId: string
  /** The owner writes to a full disk, so the peers must know how much is left. */
  readonly usesReserve: boolean
  /** False: try again later. */
  send(report: HealthReport): boolean
  onChange(): void
  readonly onDiskLevel: ((own: DiskLevel, ofMajority: DiskLevel) => void) | undefined
}

export class GroupHealth {
  readonly #dependencies: GroupHealthDependencies
  /** The last report on each connection. */
  readonly #sent = new Map<string, HealthReport>()
  /** The peers' causes, as the owner last saw them. */
  readonly #shown = new Map<string, Degradation | undefined>()
  readonly followers: FollowerWatch
  #shownLevels = { diskLevel: 0, writeLevel: 0 }

  constructor(dependencies: GroupHealthDependencies) {
    this.#dependencies = dependencies
    this.followers = new FollowerWatch(dependencies)
  }

  viewOf(
    id: string,
  ): Pick<ReplicaView, 'degraded' | 'diskLevel' | 'replicating' | 'roundTripMs' | 'behindMs'> {
    const { raft, usesReserve } = this.#dependencies
    const degraded = raft.degradationOf(id)
    const diskLevel = usesReserve ? raft.diskLevelOf(id) : undefined
    return {
      ...(degraded && { degraded }),
      ...(diskLevel && { diskLevel }),
      ...this.followers.viewOf(id),
    }
  }

  /** Call it right after Raft's tick, which sends the heartbeats. */
  update(): void {
    const { own, raft, selfId, onChange } = this.#dependencies
    const before = own.view
    own.update()
    const { cause, description } = own.view
    raft.step({ type: 'health', id: selfId, health: own.forRaft })
    if (own.stallMs > 0 && raft.isOutpaced) own.markOutpaced()
    this.#logChange(selfId, before.cause, cause, description)
    let hasChanged = this.followers.update() || own.view !== before
    for (const id of raft.peerIds) {
      this.#report(id, cause ?? '', own.peakMs)
      hasChanged ||= this.#shown.get(id) !== raft.degradationOf(id)
      this.#shown.set(id, raft.degradationOf(id))
    }
    if (hasChanged) onChange()
    this.showDiskLevels()
  }

  showDiskLevels(): void {
    const { own, raft, onDiskLevel } = this.#dependencies
    const { diskLevel } = own
    const { writeLevel } = raft
    const shown = this.#shownLevels
    if (diskLevel === shown.diskLevel && writeLevel === shown.writeLevel) return
    this.#shownLevels = { diskLevel, writeLevel }
    onDiskLevel?.(diskLevel, writeLevel)
  }

  onConnected(id: string): void {
    this.#sent.delete(id)
    this.announceRestoring([id])
  }

  /** Does not wait for a tick: a leader must know it before it finds the log caught up. */
  announceRestoring(ids?: readonly string[]): void {
    const { own, raft } = this.#dependencies
    if (!own.isRestoring) return
    for (const id of ids ?? raft.peerIds) this.#report(id, own.forRaft.cause ?? '', own.peakMs)
  }

  /** A cause from a later release is ignored, and the lag still counts. */
  onReport(from: string, message: object): void {
    const { raft } = this.#dependencies
    const { cause: named, exactCause, lagMs, diskLevel: level } = message as Partial<HealthReport>
    if (typeof lagMs !== 'number' || !(lagMs >= 0)) return
    const cause = [exactCause, named].find(isDegradation)
    // The peer's own log may be on the disk that hangs.
    if (raft.role === Role.leader) {
      const description = cause ? describeDegradation(from, cause) : ''
      this.#logChange(from, raft.degradationOf(from), cause, description)
    }
    const diskLevel = isDiskLevel(level) ? level : undefined
    raft.step({ type: 'health', id: from, health: { cause, lagMs, diskLevel } })
  }

  #report(to: string, cause: Degradation | '', lagMs: number): void {
    const { selfId: from, own, usesReserve, send } = this.#dependencies
    const last = this.#sent.get(to)
    const diskLevel = usesReserve && own.isDiskFull ? own.diskLevel : undefined
    const isSame = cause === (last?.cause ?? '') && lagMs === (last?.lagMs ?? 0)
    if (isSame && diskLevel === last?.diskLevel) return
    const report: HealthReport = {
      type: HEALTH_REPORT,
      from,
      to,
      term: 0,
      cause,
      lagMs,
      ...(diskLevel && { diskLevel }),
    }
    if (send(report)) this.#sent.set(to, report)
  }

  #logChange(
    replica: string,
    before: Degradation | undefined,
    cause: Degradation | undefined,
    description: string,
  ): void {
    const { log } = this.#dependencies
    if (cause === before) return
    if (cause === undefined) log('info', `${replica} is no longer degraded`)
    // It is part of every restart.
    else if (cause === 'restoring') log('info', description)
    else logEvent(log, description, 'raft.replica_degraded', { replica, cause })
  }
}
