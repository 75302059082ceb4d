/**
 * The replicated log on the core thread: Raft, the writer of the log arena (the tail of the log, in
 * shared memory), the peer sockets and the client of the I/O thread, all on one event loop. The
 * owner of the thread appends entries through `replica` and calls `endTurn` once per loop turn.
 * Invariant: only this object writes the arena.
 */

import type { Succession } from '@ringledger/base'
import {
  assert,
  type DebugLog,
  type DiskLevel,
  logEvent,
  type ReplicaIdentity,
  systemClock,
} from '@ringledger/base'
import {
  type CatchUpReader,
  type ChangeEnded,
  type CommittedBoundary,
  identityConflict,
  isRecovering,
  isRepairMessage,
  type LogEnd,
  type MembershipChange,
  type PeerMessage,
  type PeerStatus,
  Repairer,
  Replica,
  type ReplicaHooks,
  Role,
} from '@ringledger/consensus'
import { EntryCheck, EntrySeal, openWorkModule, type WorkModule } from '@ringledger/hot-path'
import {
  BLOCKS_AROUND_BYTES,
  type Finding,
  IoClient,
  type IoEventHandlers,
  LogFileReader,
  NodeDisk,
  type Recovered,
  soundPositionOf,
} from '@ringledger/io/readers'
import {
  type NetworkLog,
  PeerHub,
  type PeerHubHandlers,
  type PeerPiece,
  type Turn,
} from '@ringledger/network'
import { CHANNEL_BARRIER, CHANNEL_NORMAL, type Membership } from '@ringledger/protocol'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { type ForeignMessage, isForeign } from '../shared/foreign-message.ts'
import type { LedgerShared } from '../shared/log-memory.ts'
import type { RaftGroupView } from '../shared/membership-steps.ts'
import { joiningOnlyIfNew, type LedgerSettings, memberAt } from '../shared/settings.ts'
import type { LedgerHub, LedgerSurroundings } from './environment.ts'
import { GroupHealth, HEALTH_REPORT } from './group-health.ts'
import { healingOf, makeRaft, TICK_MS } from './make-raft.ts'
import { OwnHealth, type WatchedOwner } from './own-health.ts'
import { SecretRecord } from './secret-record.ts'
import { nodeTickTimer, type TickTimer } from './tick-timer.ts'
import { Ticker } from './ticker.ts'
import { DISK_REPORT, WitnessDuties } from './witness-duties.ts'

export { TICK_MS }

/** The interval at which the commit position is saved for the next start. */
const CHECKPOINT_TICKS = 40
/** A transfer of leadership fails after this long. */
const TRANSFER_TICKS = 40
/** The idle time before the ticker quiesces. */
const IDLE_TICKS = 60
/** The interval for checking whether elections are blocked. Shorter waits are normal at startup. */
const BLOCKED_TICKS = 80

/** Must be a plain object: it is copied with a spread, which leaves out a class's methods. */
export interface LedgerCoreHooks
  extends Omit<ReplicaHooks, 'log' | 'onTransferEnded' | 'onChangeEnded'> {
  /** There is work: call `endTurn` in this loop turn. */
  touch(): void
  /**
   * Called every {@link TICK_MS}, before the end of the turn; more rarely while nothing happens.
   */
  onTick?(): void
  /** For the first time, nothing has happened for a while: there is time for what can wait. */
  onFirstRest?(): void
  /** True: there is no space for new segments, so reject entries. False: there is space again. */
  onDiskFull(full: boolean): void
  /** Like `onDiskFull`, for the disk of a witness that this leader needs for a majority. */
  onWitnessFull?(full: boolean): void
  /** The level of this replica's disk has changed, or the one at which a majority can write. */
  onDiskLevel?(own: DiskLevel, ofMajority: DiskLevel): void
  /** The owner's part of this replica's health. Absent: only the disk is watched. */
  watched?: WatchedOwner
  /** `health` has changed, or a replica's `degraded` or `replicating` in `groupView`. */
  onHealth?(): void
  /** The result of `transfer`. */
  onTransferred(done: boolean, reason: string): void
  /** A planned transfer of leadership succeeded, requested or to the preferred leader. */
  onHandedOver?(): void
  /** Membership has changed; see `groupView`. Also called at startup if it has ever changed. */
  onMembers?(): void
  /** A write or sync failed for the first time; `onHalted` follows. */
  onStorageFailed?(file: string, error: string): void
  /** Segments were deleted: the log now begins here. */
  onTrimmed?(firstPosition: number, firstIndex: number, isDone?: boolean): void
  /** The end of the log was truncated: readers must drop what they cached of the files. */
  onCut?(endPosition: number, lastIndex: number): void
  /**
   * Corruption was detected on this disk; `finding.repaired` shows whether it is already repaired.
   */
  onFound?(finding: Finding): void
  /** A corrupt entry was repaired. */
  onRepaired?(position: number): void
  /** A peer sent a non-Raft message for the core's owner (see `isForeign`). */
  onForeign?(
    from: string,
    message: ForeignMessage,
    payload: Buffer,
    start: number,
    end: number,
  ): void
  /** See `PeerHubHandlers`. */
  greeting?(): string | undefined
  onGreeting?(id: string, greeting: string | undefined): void
  /** A link to a peer is up. */
  onPeerLinked?(): void
  /** The link to a peer has ended. */
  onPeerLost?(id: string): void
  /** A peer claims that its Raft group replaces this one. The owner verifies the proof. */
  onSuperseded?(succession: Succession): void
  /** The result of `scrub`. */
  onScrubbed?(): void
  log: NetworkLog
  /** Absent: no debug output. */
  debug?: DebugLog | undefined
}

export class LedgerCore {
  readonly arena: LogArena
  /** Does the work per message in one call, where the log's memory allows it. */
  readonly work: WorkModule | undefined
  readonly replica: Replica
  readonly health: OwnHealth
  readonly #groupHealth: GroupHealth
  readonly #settings: LedgerSettings
  readonly #hooks: LedgerCoreHooks
  readonly #storage: IoClient
  /** Reads the log's files on this thread. */
  readonly files: LogFileReader
  readonly #hub: LedgerHub
  readonly #environment: LedgerSurroundings
  readonly #repairer: Repairer
  readonly #witnessDuties: WitnessDuties
  readonly #ioHandlers: IoEventHandlers
  readonly #timer: TickTimer
  readonly #ticker: Ticker
  #hasRested = false
  #areFilesClosed = false
  #ticks = 0
  /** Ticks since something happened other than heartbeats. */
  #idleTicks = 0
  /** The state at the last check: see `#isIdle`. */
  #seen = { endPosition: -1, commitPosition: -1, term: -1, leaderId: null as string | null }
  /** The committed position that was saved last. */
  #savedPosition = -1
  /** The last reason for blocked elections that was logged. */
  #loggedBlock = ''
  #transferDeadline = -1
  /** Whole segments below this position are to be deleted; -1: none. */
  #trimBelow = -1
  /** Undefined while the commit position that the store had at its start is enough. */
  #trimCommitted: CommittedBoundary | undefined
  readonly #recoveredCommit: number
  #onClosed: () => void = () => {}
  /** The membership configuration last passed to the hub. */
  #members: Membership
  readonly #changes = new Map<MembershipChange, (refusal: string) => void>()

  constructor(
    settings: LedgerSettings,
    shared: LedgerShared,
    recovered: Recovered,
    turn: Turn,
    hooks: LedgerCoreHooks,
    environment: LedgerSurroundings = {},
  ) {
    this.#settings = joiningOnlyIfNew(settings, recovered)
    this.#environment = environment
    this.#hooks = hooks
    this.#timer = environment.timer ?? nodeTickTimer()
    this.#ticker = new Ticker({
      tickMs: TICK_MS,
      tick: (isLast) => this.tick(isLast),
      restTicks: () => this.#restTicks(),
      timer: this.#timer,
    })
    this.arena = new LogArena(shared.arena)
    this.work = shared.workMemory && openWorkModule(shared.workMemory)
    this.arena.reset(recovered.tail.endPosition)
    this.arena.committed = Math.min(recovered.committedPosition, soundPositionOf(recovered.holes))
    this.#recoveredCommit = this.arena.committed
    const isLazy = settings.store.asyncFlush
    this.#storage = new IoClient(shared.ioPort, this.arena, isLazy)
    this.files = new LogFileReader(settings.store, environment.disk, (position) =>
      this.#storage.check(position),
    )
    this.#hub = this.#makeHub(turn, recovered)
    this.replica = this.#makeReplica(recovered)
    this.#members = this.replica.raft.memberList
    this.#repairer = this.#makeRepairer(recovered)
    this.#witnessDuties = new WitnessDuties({
      settings,
      replica: this.replica,
      files: this.files,
      disk: environment.disk ?? new NodeDisk(),
      log: hooks.log,
      onWitnessFull: (full) => hooks.onWitnessFull?.(full),
      trim: (position, committed) => this.trim(position, committed),
      send: (message) => this.#hub.send(message.to, message as unknown as PeerMessage),
    })
    this.#ioHandlers = this.#makeIoHandlers()
    this.health = new OwnHealth({
      selfId: settings.selfId,
      electionTimeoutMs: settings.electionTimeoutMs,
      arena: this.arena,
      storage: this.#storage,
      owner: hooks.watched,
    })
    this.#groupHealth = new GroupHealth({
      selfId: settings.selfId,
      own: this.health,
      usesReserve: settings.store.usesReserve === true,
      raft: this.replica.raft,
      clock: environment.clock ?? systemClock,
      payloadScale: environment.payloadScale,
      log: hooks.log,
      // A peer that connects gets a new report.
      send: (report) =>
        !this.isConnected(report.to) || this.#hub.send(report.to, report as unknown as PeerMessage),
      drop: (id, reason) => this.#hub.drop(id, reason),
      onChange: () => hooks.onHealth?.(),
      onDiskLevel: hooks.onDiskLevel,
    })
  }

  /** Port for peers; 0 before `start`. */
  get peerPort(): number {
    return this.#hub.port
  }

  /**
   * Opens the peer port, if `members` is set, and joins the Raft group.
   * @throws LedgerError PORT_BUSY, BAD_CONFIG
   */
  async start(): Promise<void> {
    if (this.#members.firstPosition >= 0) this.#useMembers()
    if (this.#settings.members.length > 0) await this.#hub.listen()
    this.#ticker.start()
  }

  /** Sends a non-Raft message to a peer's owner; false if the peer is disconnected or busy. */
  sendForeign(to: string, message: ForeignMessage, pieces: readonly PeerPiece[]): boolean {
    this.#wake()
    return this.#hub.send(to, message as unknown as PeerMessage, pieces)
  }

  isConnected(id: string): boolean {
    return this.#hub.isConnected?.(id) ?? true
  }

  /** First half of a turn's end: handles what the I/O thread has reported. */
  pollStorage(): void {
    this.#storage.writesWake = this.replica.awaitsOwnDisk
    this.#storage.poll(this.#ioHandlers)
  }

  /** Second half: sends the turn's entries to the disk and to the peers. */
  endTurn(): void {
    if (this.#trimBelow >= 0) this.#trim()
    this.replica.endTurn()
    if (this.replica.raft.memberList !== this.#members) this.#useMembers()
    // After this turn, so that no request waits while the skipped ticks are delivered.
    if (this.#ticker.isQuiescent && !this.#isIdle()) this.#timer.afterTurn(() => this.#wake())
  }

  /** Something happens that needs a turn, and may need the clock. */
  #happens(): void {
    this.#hooks.touch()
    if (this.#ticker.isQuiescent) this.#wake()
  }

  #restTicks(): number {
    const ticks = this.#idleTicks < IDLE_TICKS ? 0 : this.replica.raft.restTicks
    if (ticks > 0 && !this.#hasRested) {
      this.#hasRested = true
      this.#hooks.onFirstRest?.()
    }
    return ticks
  }

  #wake(): void {
    this.#idleTicks = 0
    this.#ticker.wake()
  }

  /** Whether the log and the leader are unchanged since the last check, and no trim is due. */
  #isIdle(): boolean {
    const seen = this.#seen
    const { endPosition, commitPosition, term, leaderId } = this.replica.raft
    const isIdle =
      endPosition === seen.endPosition &&
      commitPosition === seen.commitPosition &&
      term === seen.term &&
      leaderId === seen.leaderId
    if (!isIdle) this.#seen = { endPosition, commitPosition, term, leaderId }
    return isIdle && !this.#witnessDuties.needsTick
  }

  /**
   * Deletes whole segments below `position`, and reports it with `onTrimmed`. `committed` is the
   * end of a committed entry at or above `position`. Ignored while that end is not yet readable
   * from the local files, as on a replica that is catching up; call again later.
   */
  trim(position: number, committed: CommittedBoundary): void {
    assert(position <= committed.position, 'only committed entries are deleted')
    if (committed.position > this.#storedPosition) return
    this.#trimBelow = Math.max(this.#trimBelow, position)
    this.#trimCommitted = committed
    this.#hooks.touch()
  }

  /**
   * Like `trim`, for an owner that has applied the log up to `position`, and knows no indexes. It
   * does not wait for the files to reach the commit position, which under load they may never do.
   */
  trimApplied(position: number): void {
    const boundary = { ...this.replica.committedBoundary }
    const isCovered = position <= boundary.position
    // After a start there is no boundary until a leader commits more than the store has recorded.
    const isRecorded = isCovered || position <= this.#recoveredCommit
    if (!isRecorded || position > this.#storedPosition) return
    this.#trimBelow = Math.max(this.#trimBelow, position)
    if (isCovered) this.#trimCommitted = boundary
    this.#hooks.touch()
  }

  /** The end of the committed entries in the local files. */
  get #storedPosition(): number {
    return Math.min(this.arena.committed, this.arena.durable)
  }

  /**
   * Transfers leadership to `targetId`, or to the best follower. `onTransferred` has the result.
   */
  transfer(targetId?: string): void {
    const status = this.replica.raft.status()
    const best = status.peers
      .filter((peer) => peer.connected && peer.votes && !peer.recovering && !peer.witness)
      .find((peer) => peer.id === (targetId ?? this.replica.raft.heirId))
    if (status.role !== Role.leader || best === undefined) {
      const isLeader = status.role === Role.leader
      this.#hooks.onTransferred(
        false,
        isLeader ? whyNoHeir(status.peers, targetId) : 'this replica is not the leader',
      )
      return
    }
    this.#wake()
    this.#transferDeadline = this.#ticks + TRANSFER_TICKS
    this.replica.transfer(best.id)
    this.#hooks.touch()
  }

  /**
   * Adds or promotes a learner, or removes a replica. `ended` receives the reason for a failure, or
   * '' once the change is committed.
   */
  changeMembers(change: MembershipChange, ended: (refusal: string) => void): void {
    if (!this.replica.leading) {
      ended('this replica is not the leader')
    } else if (change.kind === 'add' && this.#hub.port === 0) {
      ended('this replica has no peer port: it was opened without `members`')
    } else if (
      change.kind === 'promote' &&
      this.replica.raft.degradationOf(change.id) === 'restoring'
    ) {
      ended(`${change.id} is still restoring its state`)
    } else {
      this.#wake()
      this.#changes.set(change, ended)
      this.replica.changeMembers(change)
      this.#hooks.touch()
    }
  }

  /** While the owner's state is far behind the log, other replicas are the better leaders. */
  setRestoring(isRestoring: boolean): void {
    this.health.isRestoring = isRestoring
    this.#groupHealth.announceRestoring()
    this.#hooks.touch()
  }

  /** Overrides the configured `preferredLeaderId`. */
  preferLeader(id: string): void {
    this.replica.raft.preferLeader(id)
  }

  /** See `Raft.vetoFounding`. */
  vetoFounding(reason: string): void {
    this.replica.raft.vetoFounding(reason)
  }

  /** The replicas and, on the leader, their progress. */
  get groupView(): RaftGroupView {
    const { members, changing, peers, endPosition } = this.replica.raft.status()
    const leaderId = this.replica.raft.dataLeaderId
    const leads = leaderId === this.#settings.selfId
    const progress = new Map(peers.map((peer) => [peer.id, peer]))
    return {
      leaderId: leaderId ?? '',
      leads,
      changing,
      supportsWitnesses: true,
      members: members.map(({ id, address, votes, witness }) => {
        const peer = progress.get(id)
        const isSelf = id === this.#settings.selfId
        const behindBytes = peer === undefined ? 0 : Math.max(0, endPosition - peer.matchPosition)
        const connected = isSelf || peer?.connected === true
        const disk = witness && leads ? this.#witnessDuties.diskOf(id) : undefined
        const release = witness && this.#hub.releaseOf?.(id)
        const view = { id, address: address || this.#addressOf(id), votes, connected, behindBytes }
        return {
          ...view,
          ...(witness && { witness }),
          ...(release && { release }),
          ...(disk && { disk }),
          ...(peer?.recovering && { recovering: true }),
          ...this.#groupHealth.viewOf(id),
        }
      }),
    }
  }

  /**
   * Disconnects from the peers, closes the store and stops the I/O thread. Turns must continue
   * until this resolves.
   */
  async close(): Promise<void> {
    this.#ticker.stop()
    await this.#hub.close()
    this.#checkpoint()
    const closed = new Promise<void>((resolve) => {
      this.#onClosed = resolve
    })
    this.#storage.close()
    this.#storage.flush()
    // During a long sync the I/O thread's ring may be full: a later turn then sends CLOSE.
    if (this.#storage.waits) await closed
    this.#closeFiles()
  }

  /** Disconnects from the peers without closing the store, as a crash would. */
  async abandon(): Promise<void> {
    this.#ticker.stop()
    await this.#hub.close()
    this.#closeFiles()
  }

  /**
   * One tick of Raft's clock, called by the timer of `start` or by a test. Not `isLast`: the
   * next one follows at once, after a rest.
   */
  tick(isLast = true): void {
    this.#ticks += 1
    const needsClock = this.#transferDeadline >= 0 || this.#repairer.count > 0
    this.#idleTicks = this.#isIdle() && !needsClock ? this.#idleTicks + 1 : 0
    this.replica.tick(isLast)
    this.health.advance(TICK_MS)
    if (!isLast) return
    this.#storage.tick()
    this.#groupHealth.update()
    this.#repairer.tick()
    this.#witnessDuties.tick(this.#ticks * TICK_MS)
    if (this.#ticks % CHECKPOINT_TICKS === 0) this.#checkpoint()
    if (this.#ticks % BLOCKED_TICKS === 0) this.#logBlock()
    if (this.#transferDeadline >= 0) this.#watchTransfer()
    this.#hooks.onTick?.()
    this.#hooks.touch()
  }

  /** Empty until the Raft group has a committed id. */
  get groupId(): string {
    const { groupId, groupCommitted } = this.replica.raft.identity
    return groupCommitted ? groupId : ''
  }

  /** Why no leader can be elected, and what to do; empty if no such reason is known. */
  get blocked(): string {
    return this.replica.raft.blocked
  }

  /** See `PeerHub`, like the next. */
  get admitsWithoutSecret(): boolean | undefined {
    return this.#hub.admitsWithoutSecret
  }

  get secretMismatchIds(): readonly string[] | undefined {
    return this.#hub.secretMismatchIds
  }

  #logBlock(): void {
    const { blocked } = this
    if (blocked === this.#loggedBlock) return
    this.#loggedBlock = blocked
    if (blocked !== '')
      logEvent(this.#hooks.log, blocked, 'raft.election_blocked', {
        replica: this.#settings.selfId,
      })
  }

  #useMembers(): void {
    this.#members = this.replica.raft.memberList
    const members = this.#members.members.map(({ id, address, witness }) => ({
      ...memberAt(id, address || this.#addressOf(id)),
      witness,
    }))
    this.#hub.setPeers?.(members)
    this.#hooks.onMembers?.()
  }

  #addressOf(id: string): string {
    const member = this.#settings.members.find((one) => one.id === id)
    return member === undefined ? '' : `${member.host}:${member.port}`
  }

  #onChangeEnded({ change, done, reason }: ChangeEnded): void {
    this.#changes.get(change)?.(done ? '' : reason)
    this.#changes.delete(change)
  }

  #watchTransfer(): void {
    const gone = !this.replica.leading
    if (gone) this.#endTransfer(true, 'leadership transferred')
    else if (this.#ticks >= this.#transferDeadline) {
      this.#endTransfer(false, 'no follower became the leader in time')
    }
  }

  #endTransfer(done: boolean, reason: string): void {
    if (this.#transferDeadline < 0) return
    this.#transferDeadline = -1
    this.#hooks.onTransferred(done, reason)
  }

  #trim(): void {
    // The checkpoint must cover the segments before they are deleted. While commands wait for a
    // slow disk, checkpoints are skipped.
    if (this.#storage.waits) return
    const committed = this.#trimCommitted
    if (committed !== undefined) this.#storage.checkpoint(committed.position, committed.index)
    this.replica.expectTrim(this.#trimBelow)
    this.#storage.removeBelow(this.#trimBelow)
    this.#trimBelow = -1
  }

  #onFound(finding: Finding): void {
    const { path, position, reason, repaired } = finding
    const where = position < 0 ? path : `${path}, position ${position}`
    const then = repaired
      ? ''
      : '; the entry is not served until another replica has sent an intact copy'
    logEvent(
      this.#hooks.log,
      `corruption in ${where}: ${reason}${then}`,
      repaired ? 'disk.corruption_repaired' : 'disk.corruption',
      { path, position },
    )
    this.#hooks.onFound?.(finding)
  }

  #checkpoint(): void {
    const { position, index } = this.replica.committedBoundary
    if (index < 0 || position === this.#savedPosition) return
    if (!this.#storage.waits) this.#savedPosition = position
    this.#storage.checkpoint(position, index)
    this.#storage.flush()
  }

  /** The number of corrupt entries that are not repaired yet. */
  get damagedEntries(): number {
    return this.#repairer.count
  }

  /** For an owner that has further sources for a corrupt entry than the peers. */
  get repairs(): Pick<Repairer, 'isDamaged' | 'offer' | 'unrepaired'> {
    return this.#repairer
  }

  /** The other replicas on a leader; otherwise empty. */
  get peers(): readonly PeerStatus[] {
    return this.replica.raft.status().peers
  }

  /**
   * A reader detected corruption at `position`: the I/O thread verifies the entry and has it
   * repaired.
   */
  check(position: number): void {
    this.#storage.check(position)
    this.#storage.flush()
  }

  /** Scrubs the whole store immediately. Completes with `onScrubbed`. */
  scrub(): void {
    this.#storage.scrub()
    this.#storage.flush()
  }

  #makeRepairer(recovered: Recovered): Repairer {
    const settings = this.#settings
    const hub = this.#hub
    const { log } = this.#hooks
    for (const { position, index, reason } of recovered.holes) {
      logEvent(
        log,
        `entry ${index} at position ${position} is corrupt (${reason})`,
        'disk.corruption',
        { index, position },
      )
    }
    const { healing = null } = healingOf(recovered)
    if (isRecovering(healing)) log('info', 'this replica is not admitted yet, and does not vote')
    else if (healing !== null) {
      logEvent(
        log,
        'this replica has lost acknowledged entries: it does not vote until it has replicated them again',
        'raft.entries_lost',
        { replica: settings.selfId },
      )
    }
    return new Repairer(
      {
        selfId: settings.selfId,
        peerIds: () => this.replica.raft.peerIds,
        send: (to, message, pieces) => hub.send(to, message as unknown as PeerMessage, pieces),
        canAsk: (id) => this.isConnected(id),
        arena: this.arena,
        storage: this.#storage,
        readEntry: (from, to, target) => this.#read(this.files.readEntriesAsync(from, to, target)),
        log,
      },
      recovered.holes,
    )
  }

  #makeHub(turn: Turn, { identity }: Recovered): LedgerHub {
    const settings = this.#settings
    const { makeHub, disk = new NodeDisk() } = this.#environment
    if (makeHub !== undefined) return makeHub(this.#hubHandlers())
    const record = new SecretRecord(settings, disk, this.#hooks.log, identity)
    return new PeerHub<PeerMessage>(
      {
        selfId: settings.selfId,
        group: settings.group,
        segmentBytes: settings.segmentBytes,
        maxEntryBytes: settings.maxEntryBytes,
        entryCapacityBytes: this.arena.entryCapacityBytes,
        host: settings.bindAddress,
        port: settings.members.find((member) => member.id === settings.selfId)?.port ?? 0,
        peers: settings.members,
        joins: settings.joins === true,
        program: settings.barrierChannel === CHANNEL_BARRIER ? 'library' : 'broker',
        tls: settings.tls,
        secrets: settings.secrets,
        awaitsProofs: record.awaitsProofs,
        turn,
        log: this.#hooks.log,
      },
      { ...this.#hubHandlers(), onSecretRequired: () => record.save() },
    )
  }

  #hubHandlers(): PeerHubHandlers<PeerMessage> {
    return {
      onMessage: (from, message, payload, start, end) => {
        if ((message.type as string) === DISK_REPORT) {
          this.#witnessDuties.onDiskReport(from, message as unknown as ForeignMessage)
          return
        }
        if ((message.type as string) === HEALTH_REPORT) {
          this.#groupHealth.onReport(from, message)
          return
        }
        if (message.type === 'appendReply') this.#groupHealth.followers.onReply(from, message.round)
        const isRoutine = this.#ticker.isQuiescent && this.#isRoutine(from, message)
        if (!isRoutine) this.#happens()
        if (isForeign(message)) {
          this.#hooks.onForeign?.(from, message, payload, start, end)
        } else if (isRepairMessage(message)) {
          this.#repairer.onMessage(from, message, payload, start, end)
        } else {
          this.replica.onPeerMessage(from, message, payload, start, end)
        }
        if (isRoutine && !this.#isIdle()) this.#happens()
      },
      onReceiving: (id, arrivedBytes) => {
        this.#happens()
        this.replica.onReceiving(id, arrivedBytes)
      },
      greeting: () => this.#hooks.greeting?.(),
      onGreeting: (id, greeting) => this.#hooks.onGreeting?.(id, greeting),
      identity: () => this.replica.raft.identity,
      checkIdentity: (id, identity) => this.#checkIdentity(id, identity),
      onUnprovenIdentity: ({ supersedes, groupCommitted }) => {
        const claim = supersedes?.find(({ groupId }) => groupId === this.groupId)
        if (claim !== undefined && groupCommitted) this.#hooks.onSuperseded?.(claim)
      },
      onConnected: (id, identity) => {
        this.#happens()
        this.replica.onPeerConnected(id, identity)
        this.#repairer.onPeerConnected(id)
        this.#groupHealth.onConnected(id)
        this.#hooks.onPeerLinked?.()
      },
      onDisconnected: (id) => {
        this.#happens()
        this.replica.onPeerDisconnected(id)
        this.#repairer.onPeerDisconnected(id)
        this.#hooks.onPeerLost?.(id)
      },
    }
  }

  #checkIdentity(id: string, theirs: ReplicaIdentity): string | undefined {
    const ours = this.replica.raft.identity
    const conflict = identityConflict(ours, theirs)
    if (conflict === undefined) return undefined
    // Replicas are forced one by one, so neither side halts for being in the minority meanwhile.
    if (ours.supersedes?.some(({ groupId }) => groupId === theirs.groupId)) {
      return `${id} belongs to the superseded Raft group ${theirs.groupId}`
    }
    const claim = theirs.supersedes?.find(({ groupId }) => groupId === ours.groupId)
    if (claim !== undefined && !theirs.groupCommitted) return conflict
    if (claim !== undefined) this.#hooks.onSuperseded?.(claim)
    this.#happens()
    this.replica.onPeerRejected(id, conflict)
    return claim === undefined ? conflict : `the Raft group of ${id} supersedes ${ours.groupId}`
  }

  /**
   * A heartbeat or its response neither wakes a quiescent ticker nor triggers a turn on its own.
   */
  #isRoutine(from: string, message: PeerMessage): boolean {
    const { leaderId, term } = this.replica.raft
    if (message.term !== term) return false
    if (message.type !== 'append') return message.type === 'appendReply'
    const isHeartbeat = from === leaderId && message.endPosition === message.prevPosition
    if (isHeartbeat) this.#skip(this.#ticker.restartQuiescence())
    return isHeartbeat
  }

  /** An idle follower gets no ticks, and must still notice that a thread is stuck or is back. */
  #skip(ticks: number): void {
    this.replica.raft.step({ type: 'ticksSkipped', ticks })
    this.health.advance(ticks * TICK_MS)
    this.#groupHealth.update()
    this.#hooks.onTick?.()
  }

  #makeReplica(recovered: Recovered): Replica {
    const { tail, lastChainCrc, committedPosition } = recovered
    const { endPosition, lastIndex, lastTerm } = tail
    const { random = Math.random } = this.#environment
    const end: LogEnd = { endPosition, lastIndex, lastTerm, lastChainCrc }
    return new Replica({
      raft: makeRaft(this.#settings, recovered, this.arena.sizeBytes, random),
      arena: this.arena,
      end,
      committedPosition,
      soundPosition: soundPositionOf(recovered.holes),
      segmentBytes: this.#settings.segmentBytes,
      storage: this.#storage,
      peers: this.#hub,
      peerIds: this.#settings.members
        .map((member) => member.id)
        .filter((id) => id !== this.#settings.selfId),
      reader: this.#makeCatchUpReader(),
      entryCheck: this.work && new EntryCheck(this.work),
      entrySeal: this.work && new EntrySeal(this.work),
      syncBeforeAck: this.#settings.syncBeforeAck,
      writeBeforeAck: this.#settings.store.asyncFlush,
      hasLostPower: recovered.hasLostPower,
      maxUncommittedBytes: this.arena.sizeBytes / 2,
      barrierChannel: this.#settings.barrierChannel ?? CHANNEL_NORMAL,
      hooks: {
        ...this.#hooks,
        // Readers that are ahead of a log without space could not save their progress, which
        // they must before a segment is deleted.
        mayReadUnsynced: () => !this.health.isDiskFull && this.#hooks.mayReadUnsynced?.() === true,
        onTransferEnded: (_target, done, reason) => {
          if (done) this.#hooks.onHandedOver?.()
          this.#endTransfer(done, reason)
        },
        onChangeEnded: (ended) => this.#onChangeEnded(ended),
        onReadIndex: (id, position) => {
          this.#hooks.touch()
          this.#hooks.onReadIndex?.(id, position)
        },
      },
      wake: () => this.#hooks.touch(),
    })
  }

  /** Lets the replica read the log files for a peer that lags behind. */
  #makeCatchUpReader(): CatchUpReader {
    const { files } = this
    return {
      readBatch: (...batch) => this.#read(files.readBatch(...batch)),
      range: (from, limit, maxBytes) => files.range(from, limit, maxBytes),
      aroundBytes: BLOCKS_AROUND_BYTES,
      readAsync: (from, to, target) => this.#read(files.readEntriesPastCache(from, to, target)),
    }
  }

  /** A read has several steps, so one that outlasts this object opens files again. */
  #read<Result>(read: Promise<Result>): Promise<Result> {
    return read.finally(() => this.#areFilesClosed && this.files.close())
  }

  #closeFiles(): void {
    this.#areFilesClosed = true
    this.files.close()
  }

  #setDiskFull(isFull: boolean): void {
    this.health.isDiskFull = isFull
    this.#hooks.onDiskFull(isFull)
    this.replica.onHealth(this.#settings.selfId, this.health.forRaft)
    this.#groupHealth.showDiskLevels()
  }

  #makeIoHandlers(): IoEventHandlers {
    const { replica } = this
    const hooks = this.#hooks
    return {
      onDurable: (position) => replica.onDurable(position),
      onWritten: (position) => replica.onWritten(position),
      onHardStateSaved: (id) => replica.onHardStateSaved(id),
      onTruncated: (truncated) => {
        this.files.forget(truncated.endPosition)
        // A reset is reported as a truncation too, and deletes everything before its position.
        this.#repairer.forget(truncated.endPosition, replica.raft.status().firstPosition)
        hooks.onCut?.(truncated.endPosition, truncated.lastIndex)
        replica.onTruncated(truncated.id, truncated)
      },
      onFailed: (file, error) => {
        hooks.onStorageFailed?.(file, error)
        replica.onStorageFailed(`${file}: ${error}`)
      },
      onDiskFull: () => {
        this.#setDiskFull(true)
        logEvent(
          hooks.log,
          `the disk is full: new ${this.#settings.store.usesReserve ? 'messages' : 'writes'} are rejected until space is freed`,
          'disk.full',
          { path: this.#settings.store.rootDirectory },
        )
      },
      onDiskOk: () => {
        this.#setDiskFull(false)
        hooks.log('info', 'the disk has space again: new writes are accepted')
      },
      onClosed: () => this.#onClosed(),
      onFound: (finding) => this.#onFound(finding),
      onHole: (hole) => this.#repairer.damaged(hole),
      onRepaired: ({ position, soundPosition, lastChainCrc, refusal }) => {
        this.#repairer.onRepaired(position, refusal)
        if (refusal !== '') return
        replica.onMended(soundPosition, lastChainCrc)
        hooks.onRepaired?.(position)
      },
      onScrubbed: () => hooks.onScrubbed?.(),
      onRemoved: (firstPosition, firstIndex, soundPosition, isDone) => {
        // Cached parts of the files may belong to deleted ones.
        this.files.forget(0)
        this.#repairer.forget(Number.POSITIVE_INFINITY, firstPosition)
        replica.onTrimmed(firstPosition, firstIndex, soundPosition)
        hooks.onTrimmed?.(firstPosition, firstIndex, isDone)
      },
    }
  }
}

function whyNoHeir(peers: readonly PeerStatus[], targetId: string | undefined): string {
  const witnessIds = peers.filter(({ witness }) => witness).map(({ id }) => id)
  if (targetId === undefined)
    return `every other ${witnessIds.length > 0 ? 'data ' : ''}replica is disconnected`
  return `${targetId} is ${witnessIds.includes(targetId) ? 'a witness, which serves no client' : 'disconnected'}`
}
