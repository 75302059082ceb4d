/**
 * The leader's replication progress for one peer. Invariants:
 * - Everything before `matchPosition` is durable at the peer and matches the leader's log.
 * - `matchPosition <= nextPosition <= end of the leader's log`.
 */
import type { NodeId } from './config.ts'

/** How entries are sent to a peer. */
export const ProgressState = {
  /**
   * The leader is searching for the position up to which the logs agree. It sends one empty Append
   * at a time.
   */
  probe: 'probe',
  /** The logs agree: entries are streamed, and `nextPosition` is ahead of the acknowledgements. */
  replicate: 'replicate',
  /**
   * Like `replicate`, but the peer is further behind than the in-flight window, and no candidate
   * for leadership.
   */
  catchUp: 'catchUp',
  /** The peer needs entries that retention has deleted here, so it must reset its log. */
  behindLogStart: 'behindLogStart',
} as const
export type ProgressState = (typeof ProgressState)[keyof typeof ProgressState]

export class Progress {
  readonly id: NodeId
  state: ProgressState = ProgressState.probe
  connected = false
  isWitness = false
  matchPosition = 0
  /** The next position to send or, while probing, to compare. */
  nextPosition = 0
  /** In `behindLogStart`: the index of the entry at `nextPosition`. */
  nextIndex = 0
  /** The last commit position sent to the peer. */
  sentCommitPosition = -1
  /** The last floor sent to a witness over this connection. */
  sentFloorPosition = -1
  /** The highest round that the peer returned. */
  ackedRound = -1
  /**
   * The round in which `nextPosition` was last moved back. Rejections of earlier rounds are stale.
   */
  probeRound = 0
  /** Whether the peer's disk was full at its last reply. */
  diskFull = false
  /** For how long the peer has been the better leader: see placement.ts. */
  betterTicks = 0
  /** The transfers to it as a preferred replica, in any term, and the uptime at the last one. */
  transfers = { count: 0, tick: 0 }
  /** The tick of the peer's last reply. */
  heardTick = 0
  /** Whether the peer has acknowledged the latest configuration in this term and connection. */
  hasList = false
  /** The same for any list. */
  hasAnyList = false
  /**
   * The end of the log at first contact with the peer's new disk; -1 once admitted (admission.ts).
   */
  admitAfterPosition = -1
  /** Increases with every reset. Plans made before that are void. */
  epoch = 0
  /** Whether a plan was handed out that is neither sent nor cancelled yet. */
  planned = false

  constructor(id: NodeId) {
    this.id = id
  }

  /** Starts a new term as leader, in which nothing is known about the peer yet. */
  resetForTerm(endPosition: number, tick: number): void {
    this.matchPosition = 0
    this.sentCommitPosition = -1
    this.sentFloorPosition = -1
    this.ackedRound = -1
    this.heardTick = tick
    this.diskFull = false
    this.betterTicks = 0
    this.hasList = false
    this.hasAnyList = false
    this.admitAfterPosition = -1
    this.probeFrom(endPosition)
  }

  /** Compares the logs at `position` next. All plans become void. */
  probeFrom(position: number): void {
    this.state = ProgressState.probe
    this.nextPosition = position
    this.nextIndex = 0
    this.epoch++
    this.planned = false
  }

  /** Whether entries may be sent. */
  get streams(): boolean {
    return this.state === ProgressState.replicate || this.state === ProgressState.catchUp
  }
}
