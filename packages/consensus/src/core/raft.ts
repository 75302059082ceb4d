/**
 * The Raft state machine: messages and ticks in, effects out. It uses no clock, disk or socket, so
 * the same code runs in the simulator. effects.ts describes how to drive it. Invariant: after every
 * call the state satisfies the invariants of state.ts.
 */

import {
  assert,
  type Degradation,
  type DiskLevel,
  type ReplicaIdentity,
  randomBetween,
  unreachable,
} from '@ringledger/base'
import type { HardState, Membership } from '@ringledger/protocol'
import { meetPeer } from './admission.ts'
import { onReceiving, TRICKLE_BYTES_PER_SECOND } from './arriving-bytes.ts'
import { describeBlock } from './blocked.ts'
import {
  campaignFor,
  onElectionTimeout,
  onOwnVoteSaved,
  onPreVoteReply,
  onTimeoutNow,
  onVoteReply,
} from './candidate.ts'
import { checkConfig, type NodeId, type RaftConfig } from './config.ts'
import { type Effects, isEmpty, NOTHING, noEffects } from './effects.ts'
import {
  acknowledge,
  onAdmit,
  onAppend,
  onFloor,
  onInstall,
  onLeaderIdentity,
  onMembers,
  onRemoved,
  onTruncated,
} from './follower.ts'
import { isFounding, tickFounding } from './founding.ts'
import { onRepaired, onStalled, onTruncatedWhileHealing, tryLeaveHealing } from './healing.ts'
import { degradationOf, fittestOf, mayLead, writeLevelOf } from './health.ts'
import {
  announce,
  counts,
  identityOf,
  isOfThisGroup,
  isSettledWith,
  onRejected,
  queryUnsettled,
  rejectIfForeign,
} from './identity.ts'
import {
  type AppendPlan,
  advanceCommit,
  broadcast,
  cancelPlan,
  flushCommit,
  hasActiveQuorum,
  markLeftBehind,
  onAppended,
  onAppendReply,
  onMembersSaved,
  onPeerIdentity,
  onReadIndex,
  planAppend,
  planHolds,
  reachedIf,
  sendPlanned,
  tickIdentities,
} from './leader.ts'
import { hasWitness } from './membership.ts'
import { startChange } from './membership-change.ts'
import type {
  Append,
  Identity,
  LocalMessage,
  LogStart,
  Message,
  PeerMessage,
  PreVote,
  RecoveredLog,
  Vote,
} from './messages.ts'
import { isOutpacedBy, onHealth, tickPlacement } from './placement.ts'
import { idleTicks } from './quiescence.ts'
import { RaftState } from './state.ts'
import { type RaftStatus, Role } from './status.ts'
import { advanceTransfer, startTransfer, tickTransfer, transferAfterFailure } from './transfer.ts'
import { onPreVote, onVote } from './voter.ts'
import { blockingWitness, floorOf, haltIfOtherRole, isNeededBy, passLeadership } from './witness.ts'

/**
 * After the connection to its leader has closed, a follower waits at most this many ticks to
 * campaign.
 */
const EAGER_TICKS = 2

export class Raft {
  /** A link that delivers less does not keep a leader in place. */
  static readonly TRICKLE_BYTES_PER_SECOND: number = TRICKLE_BYTES_PER_SECOND
  readonly #state: RaftState

  /**
   * Throws LedgerError BAD_CONFIG for a wrong configuration, and InvariantError for a `tail` that
   * contradicts itself.
   */
  constructor(config: RaftConfig, hardState: HardState, tail: RecoveredLog) {
    this.#state = new RaftState(checkConfig(config), hardState, tail)
  }

  get role(): Role {
    return this.#state.role
  }
  get term(): number {
    return this.#state.term
  }
  get leaderId(): NodeId | null {
    return this.#state.leaderId
  }
  get commitPosition(): number {
    return this.#state.commitPosition
  }
  get endPosition(): number {
    return this.#state.log.endPosition
  }
  get lastIndex(): number {
    return this.#state.log.lastIndex
  }
  /**
   * Leader: where the entries of its own term start. It serves once `commitPosition` is beyond
   * that. Otherwise -1.
   */
  get termStartPosition(): number {
    return this.#state.termStartPosition
  }
  /**
   * Whether the driver may append entries of clients now: only on a leader that is no witness,
   * and not during a transfer whose grace period is over.
   */
  get acceptsAppends(): boolean {
    const { role, transfer, config } = this.#state
    return role === Role.leader && transfer?.graceTicks !== 0 && !config.isWitness
  }
  get isTransferring(): boolean {
    return this.#state.transfer !== null
  }
  /**
   * Whether this replica is the leader and has committed an entry of its term, so it may serve
   * reads.
   */
  get serving(): boolean {
    return this.#state.isServing
  }

  /** The leader to which clients may be sent: never a witness. */
  get dataLeaderId(): NodeId | null {
    const { list, leaderId } = this.#state
    return hasWitness(list, leaderId) ? null : leaderId
  }

  /** On a leader or a witness: every voting data replica has the committed entries before it. */
  get floorPosition(): number {
    const state = this.#state
    return state.config.isWitness ? state.floorPosition : floorOf(state)
  }

  /** As that replica last reported it. */
  diskLevelOf(id: NodeId): DiskLevel | undefined {
    return this.#state.health.get(id)?.diskLevel
  }

  /** The level that decides which writes this replica accepts as the leader. */
  get writeLevel(): DiskLevel {
    return writeLevelOf(this.#state)
  }

  /** Leader: the witness whose full disk every majority needs, if there is one. */
  get fullWitnessId(): NodeId | undefined {
    return blockingWitness(this.#state)?.id
  }

  /**
   * For how many ticks the driver may quiesce and deliver them later, as long as only heartbeats
   * and their responses arrive. 0: the next tick is needed.
   */
  get restTicks(): number {
    return idleTicks(this.#state)
  }

  /** Follower: the commit position that its leader sent last; -1 if it has sent none. */
  get leaderCommitPosition(): number {
    return this.#state.leaderCommitPosition
  }

  /** Follower: its log is durable, and known to equal the leader's, up to here. */
  get matchedPosition(): number {
    return Math.min(this.#state.durablePosition, this.#state.verifiedEnd)
  }

  /** Whether its log has the leader's commits, including one of this term and so all earlier ones. */
  get hasEveryCommit(): boolean {
    const { role, log, term, commitPosition, durablePosition, leaderCommitPosition } = this.#state
    const isLeader = role === Role.leader
    const committed = isLeader ? commitPosition : leaderCommitPosition
    const held = isLeader ? durablePosition : this.matchedPosition
    return committed > log.firstPosition && committed <= held && log.termAt(committed) === term
  }

  /** False for a learner, and for a replica outside the membership configuration. */
  get isVoter(): boolean {
    return this.#state.votes
  }

  /** Whether entries that this replica may have acknowledged are lost or corrupt. */
  get isHealing(): boolean {
    return this.#state.healing !== null
  }

  /** Leader: what a majority would have if this node's disk had everything. */
  get heldWithOwnDisk(): number {
    return reachedIf(this.#state, Number.POSITIVE_INFINITY)
  }

  /** The current membership configuration. The same object until it changes. */
  get memberList(): Membership {
    return this.#state.list
  }

  /** The other replicas in the current configuration. The same array until it changes. */
  get peerIds(): readonly NodeId[] {
    return this.#state.peerIds
  }

  /** The identity to show to a peer that connects. */
  get identity(): ReplicaIdentity {
    return identityOf(this.#state)
  }

  /** Why no leader can be elected, as text for people; empty if no such reason is known. */
  get blocked(): string {
    return describeBlock(this.#state)
  }

  /** The effects since the last `takeEffects`. Do not retain them. */
  get effects(): Effects {
    return this.#state.effects
  }

  /** Leader, right after a tick: the round of heartbeats that it has started, or else -1. */
  get newRound(): number {
    return this.#state.heartbeatElapsed === 0 ? this.#state.round : -1
  }

  /** Leader: the best target of a transfer, if there is any. */
  get heirId(): NodeId | undefined {
    const state = this.#state
    const heirs = state.voters.filter((voter) => mayLead(state, voter))
    return fittestOf(state, heirs)?.id
  }

  /** Whether this replica lags now, and far more than another one that could lead. */
  get isOutpaced(): boolean {
    const state = this.#state
    return state.voters.some((voter) => mayLead(state, voter) && isOutpacedBy(state, voter.id))
  }

  /** Of this replica or a connected peer; undefined while it is healthy. */
  degradationOf(id: NodeId): Degradation | undefined {
    const state = this.#state
    return id === state.config.selfId || state.links.has(id) ? degradationOf(state, id) : undefined
  }

  /** Overrides the configured `preferredLeaderIds`. */
  preferLeader(id: NodeId): void {
    this.#state.preferredLeaderIds = [id]
  }

  /**
   * While `reason` is not empty, this replica neither campaigns nor votes to bootstrap a Raft group
   * with an empty log. It still follows a leader, and helps to continue a restored log.
   */
  vetoFounding(reason: string): void {
    this.#state.foundingVeto = reason
  }

  takeEffects(): Effects {
    const taken = this.#state.effects
    if (isEmpty(taken)) return NOTHING
    this.#state.effects = noEffects()
    return taken
  }

  /**
   * Not `isLast`: the next tick follows at once, because the driver makes up for a rest. Heartbeats
   * wait for the last one.
   */
  tick(isLast = true): void {
    const state = this.#state
    if (state.role === Role.halted) return
    state.now++
    if (state.role === Role.leader) {
      this.#tickLeader(isLast)
      return
    }
    if (state.now % state.config.heartbeatTicks === 0) queryUnsettled(state)
    if (isFounding(state)) tickFounding(state)
    state.elapsedTicks++
    if (state.elapsedTicks >= state.timeoutTicks) onElectionTimeout(state)
  }

  #tickLeader(isLast: boolean): void {
    const state = this.#state
    if (!hasActiveQuorum(state)) {
      const ticks = state.config.electionTicksMax
      state.becomeFollower(state.term, null, `no majority responded for ${ticks} ticks`)
      state.setElectionTimer()
      return
    }
    tickTransfer(state)
    passLeadership(state)
    if (state.role !== Role.leader) return
    tickPlacement(state)
    tickIdentities(state)
    if (++state.heartbeatElapsed >= state.config.heartbeatTicks && isLast) broadcast(state)
  }

  /**
   * Handles a message from a peer or from this node's driver. Messages for other nodes are ignored.
   */
  step(message: Message): void {
    if (this.#state.role === Role.halted) return
    if ('from' in message) this.#stepPeer(message)
    else this.#stepLocal(message)
    tryLeaveHealing(this.#state)
  }

  #stepPeer(message: PeerMessage): void {
    const state = this.#state
    const { from, to } = message
    if (to !== state.config.selfId) return
    // The sender may have been added in a configuration that this replica does not have yet.
    if (state.peer(from) === undefined && !state.identities.has(from)) return
    if (!isOfThisGroup(state, message)) return
    state.messageTicks.set(from, state.now)
    switch (message.type) {
      case 'append':
        onAppend(state, message)
        break
      case 'install':
        onInstall(state, message)
        break
      case 'appendReply':
        onAppendReply(state, message)
        break
      case 'preVote':
      case 'vote':
        this.#onVoteRequest(message)
        break
      case 'preVoteReply':
        onPreVoteReply(state, message)
        break
      case 'voteReply':
        onVoteReply(state, message)
        break
      case 'timeoutNow':
        onTimeoutNow(state, message)
        break
      case 'members':
        onMembers(state, message)
        haltIfOtherRole(state)
        break
      case 'membersSaved':
        onMembersSaved(state, message)
        break
      case 'removed':
        onRemoved(state, message)
        break
      case 'identity':
        this.#onIdentity(message)
        break
      case 'admit':
        onAdmit(state, message)
        break
      case 'floor':
        onFloor(state, message)
        break
      default:
        unreachable(message)
    }
  }

  #onVoteRequest(message: PreVote | Vote): void {
    const state = this.#state
    if (message.type === 'vote') onVote(state, message)
    else onPreVote(state, message)
    if (isNeededBy(state, message)) campaignFor(state, message.from)
  }

  #stepLocal(message: LocalMessage): void {
    const state = this.#state
    switch (message.type) {
      case 'durable':
        this.#onDurable(message.position)
        break
      case 'hardStateSaved':
        this.#onHardStateSaved(message.id)
        break
      case 'truncated':
        onTruncatedWhileHealing(state, state.truncatePosition)
        onTruncated(state)
        break
      case 'appended':
        onAppended(state, message.endPosition, message.lastIndex)
        break
      case 'peerConnected':
        this.#onConnected(message.id, message.identity)
        break
      case 'peerRejected':
        onRejected(state, message.id, message.reason)
        break
      case 'peerDisconnected':
        this.#onDisconnected(message.id)
        break
      case 'transfer':
        startTransfer(state, message.target)
        break
      case 'changeMembers':
        startChange(state, message.change)
        break
      case 'readIndex':
        onReadIndex(state, message.id)
        break
      case 'trimmed':
        this.#onTrimmed(message)
        break
      case 'floorSegment':
        state.floorSegment = message
        if (state.role === Role.leader) markLeftBehind(state)
        break
      case 'mended':
        onRepaired(state, message.soundPosition)
        break
      case 'stalled':
        onStalled(state)
        break
      case 'health':
        onHealth(state, message.id, message.health)
        break
      case 'receiving':
        onReceiving(state, message.id, message.arrivedBytes)
        break
      case 'ticksSkipped':
        state.skippedTicks += message.ticks
        break
      case 'storageFailed':
        transferAfterFailure(state)
        state.halt(message.reason)
        break
      default:
        unreachable(message)
    }
  }

  #onTrimmed({ firstPosition, firstIndex }: LogStart): void {
    const state = this.#state
    assert(firstPosition <= state.commitPosition, 'dropped uncommitted entries')
    state.log.trim(firstPosition, firstIndex)
    if (state.role === Role.leader) markLeftBehind(state)
  }

  #onDurable(position: number): void {
    const state = this.#state
    // Until the truncation is synced, reports may still include the bytes that it removes.
    const limit = state.truncatePosition >= 0 ? state.truncatePosition : state.log.endPosition
    if (state.truncatePosition < 0) assert(position <= limit, 'more is durable than was written')
    const reached = Math.min(position, limit)
    if (reached <= state.durablePosition) return
    state.durablePosition = reached
    if (state.role === Role.leader) {
      advanceCommit(state)
      advanceTransfer(state)
    } else if (state.role === Role.follower) acknowledge(state)
  }

  #onHardStateSaved(id: number): void {
    const state = this.#state
    assert(id <= state.persistId, 'a hard state was reported as saved that was never handed out')
    state.savedId = Math.max(state.savedId, id)
    if (state.savedId < state.persistId) return
    const released = state.waiting
    state.waiting = []
    for (const message of released) state.send(message)
    // The candidate's time to use this vote starts only now.
    if (released.some((one) => one.type === 'voteReply' && one.granted)) {
      state.elapsedTicks = 0
      state.timeoutTicks = Math.max(state.timeoutTicks, state.config.electionTicksMin)
    }
    onOwnVoteSaved(state)
  }

  #onIdentity(message: Identity): void {
    const state = this.#state
    const { from, identity } = message
    // A disk changes only with the connection.
    if (state.identities.get(from)?.diskId !== identity.diskId) return
    state.identities.set(from, identity)
    if (rejectIfForeign(state, from) !== undefined) return
    meetPeer(state, from)
    if (message.leads) onLeaderIdentity(state, message)
    if (message.asks) announce(state, from, false)
    if (state.role === Role.leader) onPeerIdentity(state)
  }

  #onConnected(id: NodeId, identity: ReplicaIdentity | undefined): void {
    const state = this.#state
    const progress = state.peer(id)
    // Acknowledgements of another disk do not apply to this one.
    if (state.identities.get(id)?.diskId !== identity?.diskId) {
      progress?.resetForTerm(state.log.endPosition, progress.heardTick)
    }
    if (identity !== undefined) state.identities.set(id, identity)
    const conflict = rejectIfForeign(state, id)
    if (conflict !== undefined) {
      onRejected(state, id, conflict)
      return
    }
    state.foreign.delete(id)
    state.links.add(id)
    state.outOfReach.delete(id)
    meetPeer(state, id)
    // This identity may have changed since the handshake. A leader sends it with heartbeats.
    if (state.role !== Role.leader && !isSettledWith(state, id)) announce(state, id, true)
    if (progress === undefined) return
    progress.connected = true
    progress.hasList = false
    progress.hasAnyList = false
    progress.sentFloorPosition = -1
    if (state.role !== Role.leader) return
    const known = progress.matchPosition > state.log.firstPosition
    progress.probeFrom(known ? progress.matchPosition : state.log.endPosition)
    broadcast(state)
  }

  #onDisconnected(id: NodeId): void {
    const state = this.#state
    state.links.delete(id)
    state.health.delete(id)
    const progress = state.peer(id)
    if (progress !== undefined) {
      progress.connected = false
      progress.probeFrom(progress.nextPosition)
    }
    if (state.transfer?.target === id) state.endTransfer(false, `${id} disconnected`)
    // The next connection may lead to another disk, which has agreed to nothing.
    if (state.role !== Role.follower && isFounding(state)) {
      state.abandonCampaign(`link to ${id} closed`)
    }
    if (state.leaderId !== id) return
    state.setRole(Role.follower, null, `link to leader ${id} closed`)
    state.elapsedTicks = 0
    state.timeoutTicks = randomBetween(state.config.random, 0, EAGER_TICKS + 1)
    if (state.timeoutTicks === 0) onElectionTimeout(state)
  }

  /** The next range of entries to send to a peer, if any. The plan must be sent or cancelled. */
  nextAppend(id: NodeId): AppendPlan | undefined {
    return planAppend(this.#state, id)
  }

  /** Whether the plan may still be sent. Check this before doing expensive work for it. */
  planHolds(plan: AppendPlan): boolean {
    return planHolds(this.#state, plan)
  }

  /**
   * Call this when the bytes [plan.prevPosition, endPosition) are sent. Returns the message to send
   * before them, or undefined if the plan is void. `lastIndex` is the index of the entry that ends
   * at `endPosition`.
   */
  sendAppend(plan: AppendPlan, endPosition: number, lastIndex: number): Append | undefined {
    return sendPlanned(this.#state, plan, endPosition, lastIndex)
  }

  /**
   * Cancels a plan, because reading the entries failed or the socket is full. The range can be
   * planned again.
   */
  cancelAppend(plan: AppendPlan): void {
    cancelPlan(this.#state, plan)
  }

  /**
   * Sends the commit position to peers that have received everything else; adds to `effects.send`.
   */
  flushCommit(): void {
    if (this.#state.role === Role.leader) flushCommit(this.#state)
  }

  status(): RaftStatus {
    const state = this.#state
    const { log } = state
    return {
      selfId: state.config.selfId,
      role: state.role,
      term: state.term,
      votedFor: state.votedFor,
      leaderId: state.leaderId,
      firstPosition: log.firstPosition,
      commitPosition: state.commitPosition,
      durablePosition: state.durablePosition,
      endPosition: log.endPosition,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      termStartPosition: state.termStartPosition,
      transferTarget: state.transfer?.target ?? null,
      diskFull: state.diskFull,
      lastElectionReason: state.reason,
      healing: state.healing,
      identity: this.identity,
      blocked: this.blocked,
      members: state.list.members,
      changing: state.list === state.lists.latest,
      peers:
        state.role !== Role.leader
          ? []
          : state.peers.map((peer) => ({
              id: peer.id,
              connected: peer.connected,
              votes: state.voters.includes(peer),
              witness: peer.isWitness,
              recovering: !counts(state, peer.id),
              state: peer.state,
              matchPosition: peer.matchPosition,
              nextPosition: peer.nextPosition,
              diskFull: peer.diskFull,
              silentTicks: state.now - peer.heardTick,
            })),
    }
  }
}
