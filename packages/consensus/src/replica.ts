/**
 * Drives one replica's Raft state machine: appends entries to the arena, has the I/O thread make
 * them durable, exchanges messages with peers, and reports commits and role changes. It runs on one
 * thread's event loop, and its owner calls `endTurn` once per turn. Invariants:
 * - The arena's `appended` word is published only after the bytes before it are complete.
 * - Nothing is sent to a peer or reported to a client before the state machine permits it.
 * - Rejected entries change nothing.
 */

import {
  assert,
  eventLogOf,
  LogRateLimiter,
  logEvent,
  type ReplicaIdentity,
} from '@ringledger/base'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { BoundaryLog, type CommittedBoundary } from './boundary-log.ts'
import {
  type Append,
  type Effects,
  isPeerMessage,
  type MembershipChange,
  type Message,
  type PeerMessage,
  type Raft,
  Role,
} from './core/index.ts'
import { hasWitness } from './core/membership.ts'
import type { Health } from './core/messages.ts'
import { ClaimRefusal, EntryWriter, type LogEnd } from './entry-writer.ts'
import { checkPayload } from './payload-check.ts'
import { PowerLoss } from './power-loss.ts'
import { RaftDebug } from './raft-debug.ts'
import type { ReplicaOptions } from './replica-options.ts'
import { Replicator } from './replicator.ts'

/**
 * Client entries that are not yet on this node's disk may fill at most this part of the arena. The
 * disk may be behind the commit position, so that a limit for uncommitted entries is not enough.
 */
const MAX_UNSYNCED_PART = 0.75
/** The replica has no clock, so the log's rate limit counts ticks of this nominal length. */
const TICK_MS = 25

const MAX_FOREIGN_APPENDS = 3

export class Replica {
  readonly raft: Raft
  readonly arena: LogArena
  readonly #options: ReplicaOptions
  readonly #writer: EntryWriter
  readonly #replicator: Replicator
  readonly #powerLoss: PowerLoss
  #leading = false
  #term = 0
  #publishedEnd: number
  #committed: number
  /** Everything before this position is on this node's disk. */
  #durable: number
  /** The same for the page cache, with `writeBeforeAck`. */
  #written = 0
  /** Readers see everything before this position as committed. */
  #visible: number
  /** The end of the last entry before the first corrupt one. Readers see nothing beyond it. */
  #soundPosition: number
  #resetting = false
  readonly #boundaries = new BoundaryLog()
  #truncationId = 0
  #truncating = false
  #halted = false
  #foreignAppends = 0
  #ticks = 0
  /** A leader sends rejected entries again over every new connection. */
  readonly #rejections: LogRateLimiter
  readonly #debug: RaftDebug | undefined

  constructor(options: ReplicaOptions) {
    const { arena, segmentBytes, end, entrySeal } = options
    this.#options = options
    this.raft = options.raft
    this.arena = arena
    this.#writer = new EntryWriter(arena, segmentBytes, end, entrySeal)
    this.#publishedEnd = end.endPosition
    this.#committed = options.committedPosition
    // In an idle Raft group no later entry follows, and retention would wait for one.
    if (end.endPosition > this.#committed) this.#boundaries.add(end.endPosition, end.lastIndex)
    this.#durable = end.endPosition
    this.#soundPosition = options.soundPosition ?? Number.POSITIVE_INFINITY
    this.#visible = Math.min(options.committedPosition, this.#soundPosition)
    this.#replicator = new Replicator(options)
    this.#powerLoss = new PowerLoss(options.hasLostPower === true)
    const { log, debug } = options.hooks
    const clock = { monotonicMs: () => this.#ticks * TICK_MS }
    this.#rejections = new LogRateLimiter(eventLogOf(log), { clock })
    this.#debug = debug && new RaftDebug(debug, this.raft)
  }

  get leading(): boolean {
    return this.#leading
  }

  get term(): number {
    return this.#term
  }

  /**
   * Whether this replica is the leader but should take no new requests, because it is transferring
   * leadership. A failed transfer times out after a few hundred milliseconds.
   */
  get handingOver(): boolean {
    return this.#leading && (this.raft.isTransferring || !this.raft.acceptsAppends)
  }

  /**
   * Whether progress depends on this replica's own disk. On a leader, it does once enough peers
   * have an entry that is not durable here; until then, their responses wake the thread anyway.
   */
  get awaitsOwnDisk(): boolean {
    return !this.#leading || this.raft.heldWithOwnDisk > Math.max(this.#durable, this.#written)
  }

  get endPosition(): number {
    return this.#writer.endPosition
  }

  get committedPosition(): number {
    return this.#committed
  }

  /** The end and the index of a committed entry, at the commit position or a little before it. */
  get committedBoundary(): CommittedBoundary {
    return this.#boundaries.committed
  }

  get bytes(): Buffer {
    return this.arena.bytes
  }

  get view(): DataView {
    return this.arena.view
  }

  get claimedPosition(): number {
    return this.#writer.claimedPosition
  }

  /**
   * Leader: reserves space for an entry. Returns the arena offset of its body, or a `ClaimRefusal`.
   */
  claim(bodyBytes: number): number {
    if (!this.raft.acceptsAppends) return ClaimRefusal.HANDING_OVER
    if (!this.#peersAccept(ENTRY_HEADER_BYTES + bodyBytes)) return ClaimRefusal.TOO_LARGE
    return this.#mayGrowBy(bodyBytes) ? this.#claimSpace(bodyBytes) : ClaimRefusal.BUSY
  }

  /** Leader: see `EntryWriter.claimRun`. */
  claimRun(sizeBytes: number, mayCross = false): number {
    if (!this.raft.acceptsAppends) return ClaimRefusal.HANDING_OVER
    if (!this.#mayGrowBy(sizeBytes)) return ClaimRefusal.BUSY
    return this.#writer.claimRun(sizeBytes, mayCross)
  }

  /** Leader: the claimed run is complete, and the log ends at `end`; see `EntryWriter.sealRun`. */
  sealRun(end: LogEnd, lapEnd = 0): void {
    this.#writer.sealRun(end, lapEnd)
  }

  /** Leader: the claimed entry is complete. */
  seal(): void {
    this.#writer.seal(this.#term)
  }

  /** The end of the log. Pass it to `takeBack` to remove what was sealed after it. */
  get end(): LogEnd {
    return this.#writer.end
  }

  /** Leader: removes the entries sealed since `end` was read, in the same turn. */
  takeBack(end: LogEnd): void {
    this.#writer.takeBack(end)
  }

  /** Transfers leadership to `target` once it has all entries. Until then, `claim` is rejected. */
  transfer(target: string): void {
    if (this.#halted) return
    this.#step({ type: 'transfer', target })
    this.#act()
  }

  /** Leader: adds or promotes a learner, or removes a replica. Completes with `onChangeEnded`. */
  changeMembers(change: MembershipChange): void {
    if (this.#halted) return
    this.#step({ type: 'changeMembers', change })
    this.#act()
  }

  /**
   * Leader: confirms its leadership with a majority, and reports the result with `onReadIndex`. It
   * relies on neither a lease nor a clock.
   */
  readIndex(id: number): void {
    if (this.#halted) return
    this.#step({ type: 'readIndex', id })
    this.#act()
  }

  /** The segments below `position` are being deleted, and `onTrimmed` will follow. */
  expectTrim(position: number): void {
    this.#replicator.deletableBelow = position
  }

  /**
   * Old segments were deleted, and the log now starts here. The last entry before the first
   * remaining corrupt one ends at `soundPosition`; Infinity if there is none.
   */
  onTrimmed(firstPosition: number, firstIndex: number, soundPosition: number): void {
    // A deletion that completes before a pending reset concerns the discarded log.
    if (this.#halted || this.#resetting) return
    this.#step({ type: 'trimmed', firstPosition, firstIndex })
    this.#raiseSound(soundPosition)
  }

  /** Leader: the segment that contains `raft.floorPosition` starts with this entry. */
  onFloorSegment(firstPosition: number, firstIndex: number): void {
    if (this.#halted) return
    this.#step({ type: 'floorSegment', firstPosition, firstIndex })
    this.#act()
  }

  /** See `Raft.tick`. */
  tick(isLast = true): void {
    if (this.#halted) return
    this.#ticks++
    if (this.#leading) this.#publish()
    if (this.#leading && this.#replicator.isStalled) this.raft.step({ type: 'stalled' })
    this.raft.tick(isLast)
    // The commit position is normally piggybacked on the next entries. Only peers that get none
    // receive it separately, with a delay: a message per commit would slow down the next response
    // to clients.
    this.raft.flushCommit()
    this.#act()
    this.#replicator.tick()
    if (this.#debug?.isOn) this.#debug.onTick()
  }

  onPeerConnected(id: string, identity?: ReplicaIdentity): void {
    if (this.#halted) return
    this.#step({ type: 'peerConnected', id, identity })
    this.#act()
  }

  /** The peer was rejected because it belongs to another Raft group. */
  onPeerRejected(id: string, reason: string): void {
    if (this.#halted) return
    this.#step({ type: 'peerRejected', id, reason })
    this.#act()
  }

  onPeerDisconnected(id: string): void {
    if (this.#halted) return
    this.#step({ type: 'peerDisconnected', id })
    this.#act()
  }

  /** `payload` contains the entries of an Append. It is valid only during the call. */
  onPeerMessage(
    from: string,
    message: PeerMessage,
    payload: Buffer,
    start: number,
    end: number,
  ): void {
    if (this.#halted) return
    if (!isPeerMessage(message)) {
      logEvent(
        this.#options.hooks.log,
        `peer ${from} sent a malformed message; closing its connection`,
        'raft.message_malformed',
        { peer: from },
      )
      this.#options.peers.drop(from, 'malformed message')
      return
    }
    if (this.#debug?.isOn) this.#debug.onMessage(message)
    // An Append that announces entries but has none is also verified as a payload, and rejected.
    const announced = message.type === 'append' && message.endPosition !== message.prevPosition
    if (message.type !== 'append' || (end === start && !announced)) {
      this.#powerLoss.onMessage(message)
      this.#step(message)
      this.#act()
      return
    }
    this.#onPayload(message, payload, start, end)
  }

  onDurable(position: number): void {
    if (this.#halted) return
    this.#durable = position
    this.#advanceVisible()
    if (!this.#options.syncBeforeAck) return
    this.raft.step({ type: 'durable', position })
    this.#act()
  }

  onWritten(position: number): void {
    if (this.#halted) return
    this.#written = position
    this.raft.step({ type: 'durable', position })
    this.#act()
  }

  onHardStateSaved(id: number): void {
    if (this.#halted) return
    this.raft.step({ type: 'hardStateSaved', id })
    this.#act()
  }

  onTruncated(id: number, end: LogEnd): void {
    if (this.#halted || id !== this.#truncationId) return
    this.#truncating = false
    const isReset = this.#resetting
    this.#resetting = false
    if (isReset) this.#writer.beginAnew(end)
    else this.#writer.cut(end)
    this.#boundaries.cut(end.endPosition)
    this.#publishedEnd = end.endPosition
    this.#durable = isReset ? end.endPosition : Math.min(this.#durable, end.endPosition)
    if (isReset || end.endPosition <= this.#soundPosition)
      this.#soundPosition = Number.POSITIVE_INFINITY
    this.#advanceVisible()
    if (isReset) this.#options.hooks.onLogReset?.(end.endPosition, end.lastIndex + 1)
    this.raft.step({ type: 'truncated' })
    this.#act()
  }

  /**
   * A corrupt entry was replaced. The last entry before the next corrupt one ends at
   * `soundPosition`. `lastChainCrc` is that of the last entry on disk; -1 if it is still unknown.
   */
  onMended(soundPosition: number, lastChainCrc: number): void {
    if (this.#halted) return
    this.#writer.learnChain(lastChainCrc)
    this.#raiseSound(soundPosition)
  }

  onStorageFailed(reason: string): void {
    if (this.#halted) return
    this.raft.step({ type: 'storageFailed', reason })
    this.#act()
  }

  /** For a change that must take effect before the next tick. */
  onHealth(id: string, health: Health): void {
    if (this.#halted) return
    this.#step({ type: 'health', id, health })
    this.#act()
  }

  /** A frame from the peer is incomplete, and has grown to `arrivedBytes`. */
  onReceiving(id: string, arrivedBytes: number): void {
    if (this.#halted) return
    this.raft.step({ type: 'receiving', id, arrivedBytes })
    this.#act()
  }

  /** Passes on the work of this turn: new entries to the I/O thread and to the peers. */
  endTurn(): void {
    if (this.#halted) return
    this.#publish()
    if (this.#leading) {
      this.#replicator.pumpAll()
    } else {
      this.#replicator.pin()
    }
    if (this.#powerLoss.endsWith(this.raft)) this.#options.storage.caughtUp?.()
    this.#options.storage.flush()
  }

  /** For followers that wait for the commit position, which otherwise comes with the next tick. */
  flushCommit(): void {
    if (this.#halted) return
    this.raft.flushCommit()
    this.#act()
  }

  /** Some corrupt entries were repaired or deleted. */
  #raiseSound(soundPosition: number): void {
    this.#soundPosition = Math.max(this.#soundPosition, soundPosition)
    this.#replicator.onCorruptionRepaired()
    this.#step({ type: 'mended', soundPosition })
    this.#act()
    this.#advanceVisible()
  }

  /**
   * Appended entries belong to the current term, so they must be reported to the state machine
   * before any message that may end this term or compare logs.
   */
  #step(message: Message): void {
    if (this.#leading) this.#publish()
    this.raft.step(message)
  }

  #publish(): void {
    const end = this.#writer.endPosition
    if (end === this.#publishedEnd || this.#truncating) return
    this.#publishedEnd = end
    this.arena.appended = end
    this.#options.storage.write(end)
    this.#boundaries.add(end, this.#writer.lastIndex)
    if (this.#leading) {
      this.raft.step({ type: 'appended', endPosition: end, lastIndex: this.#writer.lastIndex })
    }
    const { syncBeforeAck, writeBeforeAck } = this.#options
    if (!syncBeforeAck && !writeBeforeAck) this.raft.step({ type: 'durable', position: end })
    this.#act()
  }

  /**
   * `isForeign`: the entries are intact, but continue another log than this one, although position
   * and term match. Raft cannot repair that. Corruption in transit may look the same, but not
   * repeatedly.
   */
  #haltsAtOtherHistory({ from, prevPosition }: Append, isForeign: boolean): boolean {
    this.#foreignAppends = isForeign ? this.#foreignAppends + 1 : 0
    if (this.#foreignAppends < MAX_FOREIGN_APPENDS) return false
    const reason =
      `this replica's log and that of the leader ${from} have different histories below position ` +
      `${prevPosition}: they were restored from different backups, or copied from different groups. ` +
      "Move this replica's store away and start it empty. If its log is the right one, restore its " +
      'backup on all replicas'
    this.#halted = true
    this.#options.hooks.onHalted(reason)
    return true
  }

  #onPayload(message: Append, payload: Buffer, start: number, end: number): void {
    const { segmentBytes } = this.#options
    const followsEnd = message.prevPosition === this.#writer.endPosition
    const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength)
    const place = {
      fromPosition: message.prevPosition,
      previousChainCrc:
        followsEnd && this.#writer.lastTerm === message.prevTerm && this.#writer.lastChainCrc >= 0
          ? this.#writer.lastChainCrc
          : undefined,
      segmentBytes,
      lapBytes: this.arena.sizeBytes,
      maxPieceBytes: this.arena.entryCapacityBytes,
      entryCheck: this.#options.entryCheck,
    }
    const run = checkPayload(payload, view, start, end, place)
    const isForeign =
      !run.ok &&
      checkPayload(payload, view, start, end, { ...place, previousChainCrc: undefined }).ok
    if (this.#haltsAtOtherHistory(message, isForeign)) return
    const agrees =
      run.ok &&
      run.endPosition === message.endPosition &&
      run.lastIndex === message.lastIndex &&
      run.spans.length === message.spans.length &&
      run.spans.every((span, at) => span.term === message.spans[at]?.term)
    if (!agrees) {
      const problem = run.problem || 'the message and its bytes disagree'
      const peer = message.from
      const line = `rejected entries from ${peer}: ${problem}`
      const fields = { peer, position: message.prevPosition }
      this.#rejections.logOncePerMinute(peer, line, 'raft.entries_rejected', fields)
      this.#options.peers.drop(message.from, problem)
      return
    }
    if (
      run.endPosition - this.arena.durable > this.arena.sizeBytes / 2 &&
      !this.#fitsAlone(message)
    ) {
      // This node's disk is behind. The leader will send the entries again.
      return
    }
    this.#step(message)
    const effects = this.raft.takeEffects()
    const { accept } = effects
    if (accept !== undefined) {
      const after: LogEnd = { ...run, endPosition: accept.toPosition }
      assert(accept.toPosition === run.endPosition, 'a payload is taken to its end')
      this.#replicator.releaseSlowPeers(accept.fromPosition, accept.toPosition)
      const taken = this.#writer.copyRun(payload, start, message.prevPosition, run.pieceEnds, after)
      assert(taken, 'arena capacity was checked')
    }
    this.#actOn(effects)
    this.#act()
  }

  #act(): void {
    // Executing effects may cause new ones, for example when a new leader appends its barrier entry
    // or a single replica commits. Repeat until there are none.
    for (let rounds = 0; ; rounds++) {
      assert(rounds < 64, 'effects settle')
      const effects = this.raft.takeEffects()
      if (!this.#actOn(effects)) return
    }
  }

  /** Returns whether this may have caused further effects. */
  #actOn(effects: Effects): boolean {
    const { hooks, peers } = this.#options
    let again = false
    if (this.#debug?.isOn) this.#debug.onEffects(effects)
    if (effects.halted !== undefined) {
      this.#halted = true
      this.#leading = false
      hooks.onHalted(effects.halted)
    }
    if (effects.truncate !== undefined) this.#truncate(effects.truncate.position)
    this.#save(effects)
    if (effects.reset !== undefined) this.#resetLog(effects.reset)
    for (const message of effects.send) peers.send(message.to, this.#powerLoss.addTo(message))
    if (effects.roleChange !== undefined) this.#changeRole(effects.roleChange)
    if (effects.becameLeader !== undefined) {
      this.#beginTerm(effects.becameLeader.term)
      again = true
    }
    if (effects.appendBarrier !== undefined) {
      this.#appendBarrier(effects.appendBarrier.term)
      this.#publish()
      again = true
    }
    if (effects.commitPosition !== undefined) {
      this.#committed = effects.commitPosition
      this.#boundaries.commit(effects.commitPosition)
      this.#advanceVisible()
    }
    for (const read of effects.reads) hooks.onReadIndex?.(read.id, read.position)
    const ended = effects.transferEnded
    if (ended !== undefined) hooks.onTransferEnded?.(ended.target, ended.done, ended.reason)
    if (effects.changeEnded !== undefined) hooks.onChangeEnded?.(effects.changeEnded)
    // Last, because the loss of a link may be reported at once.
    if (effects.close !== undefined)
      for (const link of effects.close) peers.drop(link.id, link.reason)
    this.#replicator.dirty ||= effects.replicate
    return again
  }

  /** The order matters: after a crash between two steps, the replica must not claim too much. */
  #save({ learns, identity, healed, persist }: Effects): void {
    const { hooks, storage } = this.#options
    if (learns !== undefined) {
      storage.learns?.(learns)
      hooks.log('info', 'this replica is on a new disk: it does not vote until a leader admits it')
    }
    if (identity !== undefined) storage.saveIdentity?.(identity)
    if (healed === true) {
      storage.healed()
      hooks.log('info', 'this replica has recovered all acknowledged entries and votes again')
    }
    if (persist !== undefined) {
      const { id, ...hardState } = persist
      storage.saveHardState(hardState, id)
    }
  }

  /**
   * What readers derive from the log must not be ahead of the log that this node finds after a
   * crash. So they see only what is committed *and* on its own disk, unless they ensure that
   * themselves. The rest of a leader's committed entries is in the arena, which keeps it until it
   * is synced, also if the leader is deposed: no truncation reaches below the commit position.
   */
  #advanceVisible(): void {
    // The commit position is already the new log's, and the old log may end in uncommitted entries.
    if (this.#resetting) return
    const readsUnsynced = this.#leading && this.#options.hooks.mayReadUnsynced?.() === true
    const ownEnd = readsUnsynced ? this.#publishedEnd : this.#durable
    const visible = Math.min(this.#committed, ownEnd, this.#soundPosition)
    if (visible <= this.#visible) return
    this.#visible = visible
    this.arena.committed = visible
    this.#options.hooks.onCommit(visible)
  }

  #changeRole(change: NonNullable<Effects['roleChange']>): void {
    this.#term = change.term
    this.#leading = change.role === Role.leader
    this.#replicator.leadershipChanged(this.#leading)
    // A new leader is reported when its barrier entry is appended.
    if (this.#leading) return
    const leaderId = hasWitness(this.raft.memberList, change.leaderId)
      ? ''
      : (change.leaderId ?? '')
    this.#options.hooks.onRole(change.role, change.term, leaderId, 0, change.reason)
  }

  /** The copy of an entry that was stored under a higher limit may exceed today's. */
  #peersAccept(entryBytes: number): boolean {
    if (entryBytes <= this.arena.maxEntryBytes) return true
    return entryBytes <= (this.#options.peers.entryCapacityBytes?.() ?? entryBytes)
  }

  /** With its padding, one entry may take nearly the whole arena. */
  #fitsAlone({ lastIndex }: Append): boolean {
    const writer = this.#writer
    return lastIndex === writer.lastIndex + 1 && this.arena.durable >= writer.endPosition
  }

  #mayGrowBy(sizeBytes: number): boolean {
    assert(this.#leading, 'only a leader orders entries')
    const end = this.#writer.endPosition + sizeBytes
    if (end - this.#committed > this.#options.maxUncommittedBytes) return false
    // The rest of the arena stays free for the barriers of terms to come.
    return end - this.#durable <= this.arena.sizeBytes * MAX_UNSYNCED_PART
  }

  /** Reserves space for an entry. Peers that still read the old bytes there are disconnected. */
  #claimSpace(bodyBytes: number): number {
    const offset = this.#writer.claim(bodyBytes)
    if (offset !== ClaimRefusal.BUSY) return offset
    const { endPosition } = this.#writer
    this.#replicator.releaseSlowPeers(endPosition, this.#writer.endAfter(bodyBytes))
    return this.#writer.claim(bodyBytes)
  }

  #beginTerm(term: number): void {
    this.#leading = true
    this.#term = term
    this.#appendBarrier(term, this.#powerLoss.affects(term))
    const { selfId, lastElectionReason } = this.raft.status()
    const end = this.#writer.endPosition
    this.#options.hooks.onRole(Role.leader, term, selfId, end, lastElectionReason)
    this.#publish()
  }

  #appendBarrier(term: number, mayLackCommits = false): void {
    const { hooks } = this.#options
    const body = hooks.barrier(term, mayLackCommits)
    const offset = this.#claimSpace(body.length)
    assert(offset >= 0, 'a new leader has capacity for its barrier')
    body.copy(this.arena.bytes, offset)
    hooks.patchBarrier(this.arena.view, offset, this.#writer.claimedPosition + 48)
    this.#writer.seal(term, this.#options.barrierChannel)
  }

  #truncate(position: number): void {
    const { storage } = this.#options
    // The truncation may fall within this turn's entries, which the I/O thread has not received
    // yet.
    const end = this.#writer.endPosition
    if (end !== this.#publishedEnd) {
      this.#publishedEnd = end
      this.arena.appended = end
      storage.write(end)
    }
    this.#truncating = true
    this.#truncationId += 1
    storage.truncate(position, this.#truncationId)
  }

  #resetLog({ position, index, untilPosition, term }: NonNullable<Effects['reset']>): void {
    const { storage, hooks } = this.#options
    logEvent(
      hooks.log,
      `log reset to position ${position}: the leader has deleted entries that this replica lacks; it does not vote until it has caught up`,
      'raft.log_reset',
      { position, index },
    )
    this.#publishedEnd = this.#writer.endPosition
    this.#truncating = true
    this.#resetting = true
    hooks.onResetBegins?.()
    this.#truncationId += 1
    storage.reset(position, index, { untilPosition, term }, this.#truncationId)
  }
}
