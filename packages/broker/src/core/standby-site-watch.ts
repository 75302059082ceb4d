/**
 * Decides whether this replica belongs to a standby site, and up to what time its log is complete.
 * It asks its leader for the commit position: once it has stored that position, it has everything
 * that was acknowledged before it asked. Invariant: neither a slow link nor an idle log makes that
 * time later than it is.
 */
import type { Clock } from '@ringledger/base'
import type { Raft } from '@ringledger/consensus'
import type { ForeignMessage, LedgerCore } from '@ringledger/engine/internal'
import type { StandbyProgress } from '@ringledger/engine/membership-steps'
import { DiskError } from '@ringledger/io/readers'
import { ENTRY_HEADER_BYTES, msgStoreTimestamp } from '@ringledger/protocol'

const QUERY = 'memberCommitQuery'
const REPLY = 'memberCommitReply'
const QUERY_EVERY_MS = 250
/** Over a slow link, heartbeats wait behind entries, and Raft may forget its leader meanwhile. */
const LEADER_SILENT_MS = 1_000
/** A replica that is further behind goes by the store time of its last entry. */
const MAX_GOALS = 16
/** The store time lies within these first bytes of a message. */
const MESSAGE_START_BYTES = 88

interface CommitMessage extends ForeignMessage {
  /** On the wall clock of the replica that asks. */
  readonly askedMs: number
  readonly commitPosition?: number
  readonly siteName?: string
}

export interface StandbySiteDependencies {
  readonly selfId: string
  readonly siteName: string
  readonly clock: Clock
  readonly raft: Pick<
    Raft,
    'leaderId' | 'isVoter' | 'isHealing' | 'commitPosition' | 'matchedPosition' | 'memberList'
  >
  /** Whether this replica leads, and has committed an entry of its term. */
  knowsCommit(): boolean
  /** The store time of the last committed entry on this disk; 0 if it is unknown. */
  lastStoredMs(): number
  send(message: CommitMessage): void
}

export class StandbySiteWatch {
  /** Undefined unless this is a learner with a site that is not its leader's. */
  progress: StandbyProgress | undefined
  readonly #dependencies: StandbySiteDependencies
  readonly #goals: { readonly position: number; readonly askedMs: number }[] = []
  #leaderSite: string | undefined
  #completeUntilMs = 0
  #queriedMs = Number.NEGATIVE_INFINITY
  #heardMs = Number.NEGATIVE_INFINITY

  constructor(dependencies: StandbySiteDependencies) {
    this.#dependencies = dependencies
  }

  /** False for a learner that may still turn out to join its leader's own site. */
  get isConfirmed(): boolean {
    const { siteName } = this.#dependencies
    return (this.#leaderSite ?? siteName) !== siteName
  }

  /** Call it at every tick and membership change. Returns whether `progress` was replaced. */
  update(): boolean {
    const { selfId, siteName, raft, clock, send } = this.#dependencies
    const before = this.progress
    const nowMs = clock.monotonicMs()
    if (
      siteName === '' ||
      raft.isVoter ||
      !raft.memberList.members.some(({ id }) => id === selfId)
    ) {
      this.progress = undefined
      this.#leaderSite = undefined
      this.#queriedMs = Number.NEGATIVE_INFINITY
    } else if (nowMs - this.#queriedMs >= QUERY_EVERY_MS) {
      this.#queriedMs = nowMs
      const to = raft.leaderId
      if (to !== null) send({ type: QUERY, from: selfId, to, term: 0, askedMs: clock.wallMs() })
      const hearsLeader = to !== null || nowMs - this.#heardMs < LEADER_SILENT_MS
      const isStandby = this.#leaderSite !== siteName
      this.progress = isStandby ? { completeUntilMs: this.#advance(), hearsLeader } : undefined
    }
    return this.progress !== before
  }

  /** Returns whether the message was meant for this class. */
  onMessage(from: string, message: ForeignMessage): boolean {
    if (message.type !== QUERY && message.type !== REPLY) return false
    const { selfId, siteName, raft, clock, knowsCommit, send } = this.#dependencies
    const { askedMs, commitPosition: position, siteName: theirSite } = message as CommitMessage
    if (!Number.isFinite(askedMs)) return true
    if (message.type === QUERY && knowsCommit()) {
      const { commitPosition } = raft
      send({ type: REPLY, from: selfId, to: from, term: 0, askedMs, commitPosition, siteName })
    } else if (message.type === REPLY && from === raft.leaderId && typeof position === 'number') {
      this.#heardMs = clock.monotonicMs()
      this.#leaderSite = String(theirSite)
      if (this.#goals.push({ position, askedMs }) > MAX_GOALS) this.#goals.shift()
    }
    return true
  }

  #advance(): number {
    const { raft, clock, lastStoredMs } = this.#dependencies
    // Its log was reset, or has a hole.
    if (raft.isHealing) return 0
    const reached = this.#goals.findLastIndex(({ position }) => position <= raft.matchedPosition)
    const untilMs = this.#goals.splice(0, reached + 1).at(-1)?.askedMs ?? lastStoredMs()
    this.#completeUntilMs = Math.min(Math.max(this.#completeUntilMs, untilMs), clock.wallMs())
    return this.#completeUntilMs
  }
}

/** See `StandbySiteDependencies.lastStoredMs`. */
export function lastStoredMsOf({ files, arena }: Pick<LedgerCore, 'files' | 'arena'>): number {
  try {
    const index = files.indexOfPosition(Math.min(arena.committed, arena.durable) - 1)
    const position = index < 0 ? -1 : files.entryPositionOfIndex(index)
    if (position < 0) return 0
    const start = Buffer.alloc(MESSAGE_START_BYTES)
    files.read(position + ENTRY_HEADER_BYTES, start, 0, start.length)
    return msgStoreTimestamp(start, 0)
  } catch (error) {
    // Retention may just have deleted the file, and the I/O thread reports a failing disk.
    if (error instanceof DiskError) return 0
    throw error
  }
}
