/**
 * The state of one Raft state machine, and the transitions that all roles share. Invariants:
 * - `firstPosition <= commitPosition <= endPosition` and `durablePosition <= endPosition`.
 * - `term` never decreases.
 * - A vote or an acknowledgement is sent only after the hard state on which it depends is saved.
 */

import {
  assert,
  inferStanding,
  NO_IDENTITY,
  type ReplicaIdentity,
  randomBetween,
  Standing,
  UNKNOWN_LOSS,
} from '@ringledger/base'
import type { HardState, Membership, Memberships } from '@ringledger/protocol'
import type { CheckedConfig, NodeId } from './config.ts'
import { type Effects, noEffects } from './effects.ts'
import { LogView } from './log-view.ts'
import {
  applyLists,
  CONFIGURED,
  commitLists,
  configuredList,
  type MemberState,
  useList,
} from './membership.ts'
import type {
  Healing,
  Health,
  LogStart,
  MembershipChange,
  PeerMessage,
  RecoveredLog,
} from './messages.ts'
import type { Progress } from './progress.ts'
import type { VoteResponse } from './quorum.ts'
import { ReadQueue } from './read-queue.ts'
import { Role } from './status.ts'

/** A transfer of leadership in progress. */
export interface Transfer {
  readonly target: NodeId
  /** Entries are still accepted, and `leftTicks` does not count yet. */
  graceTicks: number
  leftTicks: number
  /** Whether TimeoutNow was sent to the target. */
  campaignRequested: boolean
}

/** So many failed campaigns are repeated quickly before the pauses grow. */
const QUICK_RETRIES = 4

/**
 * Whether `message` makes the waiting message `earlier` to the same peer needless. This keeps the
 * list of waiting messages short.
 */
function supersedes(message: PeerMessage, earlier: PeerMessage): boolean {
  if (message.to !== earlier.to || message.type !== earlier.type) return false
  if (message.type !== 'appendReply' || earlier.type !== 'appendReply') return true
  return message.accepted === earlier.accepted
}

export class RaftState implements MemberState {
  readonly config: CheckedConfig
  readonly log: LogView
  // These are explained in membership.ts.
  lists: Memberships
  list: Membership
  peers: readonly Progress[] = []
  peerIds: readonly NodeId[] = []
  voters: readonly Progress[] = []
  votes = false
  scratch: Float64Array = new Float64Array(1)
  readonly everyone: Map<NodeId, Progress> = new Map()
  readonly links: Set<NodeId> = new Set()
  change: MembershipChange | null = null
  effects: Effects = noEffects()

  term: number
  votedFor: NodeId | null
  role: Role = Role.follower
  leaderId: NodeId | null = null
  commitPosition: number
  /** See `RecoveredLog`. */
  readonly derivedPosition: number
  durablePosition: number
  /** Follower: up to here the log equals that of the leader of `term`. */
  verifiedEnd: number
  /**
   * The position of a truncation in progress; -1 if there is none. Until it completes, no entry is
   * accepted.
   */
  truncatePosition = -1
  /** Set while this node lacks entries that it once acknowledged: see healing.ts. */
  healing: Healing | null
  /** As it is saved. This and the next two are explained in identity.ts. */
  identity: ReplicaIdentity
  /** The last identity that each peer announced. */
  readonly identities: Map<NodeId, ReplicaIdentity> = new Map()
  /** The replicas that were in another Raft group when they last connected. */
  readonly foreign: Set<NodeId> = new Set()
  /** The ticks for which enough voters have been connected to bootstrap by majority. */
  foundingTicks = 0
  /** The owner's reason not to bootstrap an empty Raft group; '' if it has none. */
  foundingVeto = ''
  /** Leader: an uncommitted Raft group id is committed with the entry that starts here. */
  groupIdPosition = -1

  /** Witness: the last floor that a leader sent. This and the next two are explained in witness.ts. */
  floorPosition = 0
  /** Leader: where the log of a new witness starts. */
  floorSegment: LogStart = { firstPosition: 0, firstIndex: 0 }
  /** Witness: the data replicas that lack entries which it has deleted. */
  readonly outOfReach: Set<NodeId> = new Set()

  /** Ticks since the machine was made. */
  now = 0
  skippedTicks = 0
  /** The tick of each peer's last complete message. */
  readonly messageTicks: Map<NodeId, number> = new Map()
  /** Ticks since the timer of a follower, pre-candidate or candidate was started. */
  elapsedTicks = 0
  timeoutTicks = 0
  /** The tick of the last message from the leader. */
  leaderHeardTick = 0
  /** The highest round in messages of the leader of `term`. */
  leaderRound = -1
  /** The commit position in the last append of the leader of `term`; -1 before the first. */
  leaderCommitPosition = -1
  /**
   * Follower: the last acknowledgement sent to that leader. `round` is -1 if there was none, or if
   * a rejection was sent after it.
   */
  readonly lastAcknowledgement = { round: -1, durablePosition: 0, verifiedEnd: 0, diskFull: false }
  /** Whether the disk has no space for more of the log. */
  diskFull = false
  /** Of this replica and its connected peers; those that are absent are healthy. */
  readonly health: Map<NodeId, Health> = new Map()
  /**
   * The election timeouts skipped in favour of other candidates since the last contact with a
   * leader.
   */
  yieldedTimeouts = 0
  /** Campaigns since the last contact with a leader. */
  attempts = 0
  reason = 'started'

  /** The id of the last hard state passed to the driver, and of the last one known to be synced. */
  persistId = 0
  savedId = 0
  /** Messages that depend on a hard state not yet saved; at most one per peer and kind. */
  waiting: PeerMessage[] = []

  /** Pre-candidate: the responses so far, including the replica's own. */
  readonly preVoteResponses: Map<NodeId, VoteResponse> = new Map()
  /** The same for its campaign in `term`. A candidate keeps them while it pre-votes again. */
  readonly voteResponses: Map<NodeId, VoteResponse> = new Map()
  /** Pre-candidate: a random number that decides between equal candidates. */
  priority = 0
  /** Candidate: the id of the hard state that contains its own vote. */
  campaignPersistId = 0
  /** Why the latest campaign began. */
  campaignReason = ''

  /** Leader: the end of the log when it won the election. Entries of its own term start there. */
  termStartPosition = -1
  heartbeatElapsed = 0
  round = 0
  transfer: Transfer | null = null
  readonly reads: ReadQueue
  preferredLeaderIds: readonly NodeId[]
  /** Leader: appends continue for this long before the next automatic transfer. */
  transferPauseTicks = 0

  constructor(config: CheckedConfig, hardState: HardState, tail: RecoveredLog) {
    this.config = config
    this.log = new LogView(tail)
    this.lists = hardState.lists ?? { committed: configuredList(config), latest: null }
    this.list = this.lists.committed
    useList(this, this.list)
    applyLists(this)
    this.reads = new ReadQueue(config.maxPendingReads)
    this.preferredLeaderIds = config.preferredLeaderIds
    // The log may be newer than the saved term if a crash came after the log's sync but before that
    // of the term.
    this.term = Math.max(hardState.term, tail.lastTerm)
    this.votedFor = this.term === hardState.term ? hardState.votedFor : null
    if (this.term > hardState.term) this.persist()
    const known = Math.min(tail.commitPosition ?? 0, tail.endPosition)
    this.commitPosition = Math.max(tail.firstPosition, known)
    this.verifiedEnd = this.commitPosition
    this.durablePosition = tail.endPosition
    this.derivedPosition = Math.min(tail.derivedPosition ?? 0, tail.endPosition)
    this.healing = tail.healing ?? null
    // An admission interrupted by a crash is requested again, because the disk may now be a copy.
    if (this.healing?.term === UNKNOWN_LOSS) {
      this.healing = { ...this.healing, untilPosition: UNKNOWN_LOSS }
    }
    const standing = inferStanding(tail.lastTerm, this.votedFor, this.healing)
    this.identity = tail.identity ?? { ...NO_IDENTITY, standing }
    // On a new disk the mark means that an operator forced it. A mere copy gets it from its leader.
    if (this.identity.standing === Standing.new && this.identity.groupCommitted) {
      this.identity = { ...this.identity, restored: false }
    }
    commitLists(this)
    this.timeoutTicks = this.voters.length === 0 ? 1 : this.retryTicks()
  }

  peer(id: NodeId): Progress | undefined {
    for (const progress of this.peers) if (progress.id === id) return progress
    return undefined
  }

  /** Whether this is a data replica that leads and has committed an entry of its term. */
  get isServing(): boolean {
    const { role, config, commitPosition, termStartPosition } = this
    return role === Role.leader && commitPosition > termStartPosition && !config.isWitness
  }

  get uptimeTicks(): number {
    return this.now + this.skippedTicks
  }

  /** Whether a term, vote or membership configuration is not synced yet. */
  get isSaving(): boolean {
    return this.savedId < this.persistId
  }

  /** The number of voters, if this replica is one. */
  get voteCount(): number {
    return this.voters.length + 1
  }

  /** Sends a message that may leave at once. */
  send(message: PeerMessage): void {
    this.effects.send.push(message)
  }

  /** Sends a message that depends on the current hard state, once that is synced. */
  sendWhenSaved(message: PeerMessage): void {
    if (this.savedId === this.persistId) {
      this.send(message)
      return
    }
    const stale = this.waiting.findIndex((earlier) => supersedes(message, earlier))
    if (stale >= 0) this.waiting.splice(stale, 1)
    this.waiting.push(message)
  }

  closeLink(id: NodeId, reason: string): void {
    this.effects.close = [...(this.effects.close ?? []), { id, reason }]
  }

  /** Requests that the current term and vote are saved and synced. */
  persist(): void {
    this.persistId++
    const { persistId: id, term, votedFor, lists } = this
    const hasChanged = lists.committed.firstPosition !== CONFIGURED || lists.latest !== null
    this.effects.persist = { id, term, votedFor, ...(hasChanged ? { lists } : {}) }
  }

  /** Starts the election timeout. */
  setElectionTimer(): void {
    const { electionTicksMin, electionTicksMax, random } = this.config
    this.elapsedTicks = 0
    this.timeoutTicks = randomBetween(random, electionTicksMin, electionTicksMax + 1)
  }

  /** Starts the backoff before the next campaign of a replica without a leader. */
  setRetryTimer(): void {
    this.elapsedTicks = 0
    this.timeoutTicks = this.retryTicks()
  }

  retryTicks(): number {
    const { retryTicksMin, retryTicksMax, electionTicksMax, random } = this.config
    const scale = 2 ** Math.min(10, Math.max(0, this.attempts - QUICK_RETRIES))
    const high = Math.min(retryTicksMax * scale, electionTicksMax)
    const low = Math.min(retryTicksMin * scale, high - 1)
    return randomBetween(random, low, high + 1)
  }

  /**
   * Whether this replica is the leader or had recent contact with a leader other than `asker`. If
   * so, it grants no votes.
   */
  leaderAlive(requester: NodeId): boolean {
    if (this.role === Role.leader) return true
    if (this.leaderId === null || this.leaderId === requester) return false
    return this.now - this.leaderHeardTick < this.config.electionTicksMin
  }

  setRole(role: Role, leaderId: NodeId | null, reason: string): void {
    if (role !== Role.preCandidate) this.voteResponses.clear()
    this.role = role
    this.leaderId = leaderId
    this.reason = reason
    this.effects.roleChange = { role, term: this.term, leaderId, reason }
  }

  /**
   * Enters `term` if it is newer, and follows `leaderId` (null if the leader is not known yet).
   * Sets no timer.
   */
  becomeFollower(term: number, leaderId: NodeId | null, reason: string): void {
    assert(term >= this.term, 'a term never goes back')
    if (this.role === Role.leader) this.#leaveLeadership(reason)
    if (term > this.term) this.enterTerm(term, null)
    this.setRole(Role.follower, leaderId, reason)
  }

  /** Withdraws the requests for votes that have not left yet, and forgets the responses. */
  abandonCampaign(reason: string): void {
    this.waiting = this.waiting.filter(({ type }) => type !== 'vote')
    this.becomeFollower(this.term, null, reason)
    this.setRetryTimer()
  }

  enterTerm(term: number, votedFor: NodeId | null): void {
    this.term = term
    this.votedFor = votedFor
    // Before the first contact, a leader is only known to have the committed entries.
    this.verifiedEnd = this.commitPosition
    this.leaderRound = -1
    this.leaderCommitPosition = -1
    this.lastAcknowledgement.round = -1
    this.waiting = []
    this.persist()
  }

  #leaveLeadership(reason: string): void {
    this.termStartPosition = -1
    this.verifiedEnd = this.commitPosition
    this.reads.rejectAll(this.effects.reads)
    this.effects.becameLeader = undefined
    this.effects.appendBarrier = undefined
    this.effects.replicate = false
    if (this.transfer !== null) this.endTransfer(true, reason)
    if (this.change !== null)
      this.endChange(false, `this replica is no longer the leader: ${reason}`)
  }

  endChange(done: boolean, reason: string): void {
    assert(this.change !== null, 'no change to end')
    this.effects.changeEnded = { change: this.change, done, reason }
    this.change = null
  }

  endTransfer(done: boolean, reason: string): void {
    assert(this.transfer !== null, 'no transfer to end')
    this.effects.transferEnded = { target: this.transfer.target, done, reason }
    this.transfer = null
  }

  commitTo(position: number): void {
    assert(position >= this.commitPosition, 'the commit position never goes back')
    assert(position <= this.log.endPosition, 'committed past the end of the log')
    if (position === this.commitPosition) return
    this.commitPosition = position
    this.effects.commitPosition = position
    if (this.lists.latest !== null) commitLists(this)
  }

  /** Permanently stops participating in the Raft group. */
  halt(reason: string): void {
    if (this.role === Role.leader) this.#leaveLeadership(reason)
    this.waiting = []
    this.setRole(Role.halted, null, reason)
    this.effects.persist = undefined
    this.effects.accept = undefined
    this.effects.halted = reason
  }
}
