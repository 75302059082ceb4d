/**
 * Decides whether a follower counts towards a majority, so that another replica may stop.
 * Invariant: a ready follower votes or belongs to a standby site, and has stored and dispatched
 * what its leader had committed about a second ago.
 */
import { DiskLevel, Standing } from '@ringledger/base'
import type { Raft } from '@ringledger/consensus'

export type FollowerView = Pick<
  Raft,
  'identity' | 'leaderId' | 'isVoter' | 'isHealing' | 'leaderCommitPosition' | 'matchedPosition'
>

/** Under load a follower is always slightly behind, so its lag is measured in time. */
const MAX_LAG_MS = 1_000

export class FollowerReadiness {
  /** A full disk counts towards a majority for as long as its reserve lasts. */
  diskLevel: DiskLevel = DiskLevel.OK
  /** A replica of a standby site never votes, and is ready when it has caught up. */
  isAtStandbySite = false
  #problem: string | undefined
  #isBehind = true
  /** A commit position that this replica still lacks, and when it first saw that. */
  #goal: { readonly position: number; readonly sinceMs: number } | undefined

  /** Returns why the follower is not ready, '' if it is, or undefined if that has not changed. */
  update(raft: FollowerView, dispatchedPosition: number, nowMs: number): string | undefined {
    this.#measureLag(raft, Math.min(raft.matchedPosition, dispatchedPosition), nowMs)
    const problem = this.#problemOf(raft)
    if (problem === this.#problem) return undefined
    this.#problem = problem
    return problem
  }

  #measureLag(raft: FollowerView, reached: number, nowMs: number): void {
    const { leaderId, leaderCommitPosition: position } = raft
    const isKnown = leaderId !== null && position >= 0
    if (!isKnown || reached >= position) {
      this.#isBehind = !isKnown
      this.#goal = undefined
      return
    }
    this.#goal ??= { position, sinceMs: nowMs }
    const isLate = nowMs - this.#goal.sinceMs > MAX_LAG_MS
    if (reached >= this.#goal.position) {
      this.#isBehind = isLate
      this.#goal = { position, sinceMs: nowMs }
    } else if (isLate) this.#isBehind = true
  }

  #problemOf({ identity, isHealing, isVoter }: FollowerView): string {
    if (identity.standing === Standing.new || identity.standing === Standing.recovering) {
      return 'this replica has a new store, and votes only after it has replicated the log'
    }
    if (isHealing) return 'this replica votes only after it has recovered lost or corrupt entries'
    if (!isVoter && !this.isAtStandbySite)
      return 'this replica is not a voter; mqadmin addMember makes it one'
    if (this.diskLevel === DiskLevel.EXHAUSTED)
      return 'the disk is full, and its reserve is used up'
    return this.#isBehind ? "this replica is catching up with the leader's log" : ''
  }
}
