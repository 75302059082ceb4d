/**
 * A ledger's consensus thread: the log's core, the rings to the application's thread, and the
 * shared state. Invariant: each turn ends in this order: disk results, application requests, new
 * entries to disk and peers, the state that readers see, responses, and the application's doorbell.
 */
import {
  ALL_DEGRADATIONS,
  DebugLog,
  type LogEvent,
  type LogLevel,
  logEvent,
  systemClock,
} from '@ringledger/base'
import { type RaftStatus, Role } from '@ringledger/consensus'
import { IoClient } from '@ringledger/io'
import { Turn } from '@ringledger/network'
import { Doorbell, LogArena, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { LedgerCore, type LedgerCoreHooks, TICK_MS } from '../core/ledger-core.ts'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { LedgerCommand, LedgerNote, LedgerWorkerData } from '../shared/ledger-notes.ts'
import {
  LedgerStateWriter,
  PEER_STATES,
  PeerWord,
  ROLES,
  StateWord,
} from '../shared/ledger-state.ts'
import type { LedgerShared } from '../shared/log-memory.ts'
import { memberIdsOf, shownRole } from '../shared/settings.ts'
import { ApplicationWatch } from './application-watch.ts'
import { CommitIndex } from './commit-index.ts'
import { ReplicaNumbers } from './replica-numbers.ts'
import { RequestHandler } from './request-handler.ts'

/** The maximum number of unhandled notes. Beyond it, log lines are dropped and counted. */
const MAX_UNTAKEN_NOTES = 1_024
/** For a slower commit, the wait for a tick matters little. */
const FORWARDED_TICKS = 8
/** How long `close` waits for the leadership transfer. */
const CLOSE_TRANSFER_TICKS = 40

/** Closes the store, which stops the I/O thread, if the start failed before the core existed. */
export function closeStore(shared: LedgerShared): void {
  const storage = new IoClient(shared.ioPort, new LogArena(shared.arena))
  storage.close()
  storage.flush()
}

export class LedgerThread {
  readonly #data: LedgerWorkerData
  readonly #note: (note: LedgerNote) => void
  readonly #turn = new Turn()
  readonly #core: LedgerCore
  readonly #requests: RequestHandler
  readonly #state: LedgerStateWriter
  readonly #committed: CommitIndex
  readonly #numbers: ReplicaNumbers
  readonly #bellListener: { close(): void }
  #notesSent = 0
  #linesDropped = 0
  #leader = -1
  #leaderId = ''
  #commitMoved = false
  /** Above 0 while a follower probably waits for the commit of its proposal. */
  #forwardedTicks = 0
  /** A state that ends before this index needs a snapshot. */
  #neededIndex = -1
  #standing = { groupId: '', blocked: '' }
  #transferEnded: (() => void) | undefined

  constructor(data: LedgerWorkerData, note: (note: LedgerNote) => void) {
    this.#data = data
    this.#note = note
    const { settings, shared, rings, recovered } = data
    this.#numbers = new ReplicaNumbers(memberIdsOf(settings))
    this.#state = new LedgerStateWriter(data.state)
    this.#core = new LedgerCore(settings, shared, recovered, this.#turn, this.#makeHooks())
    const { arena, files, replica } = this.#core
    this.#committed = new CommitIndex(arena, files, recovered)
    this.#requests = new RequestHandler({
      requests: new SpscRing(rings.requests),
      responses: new SpscRing(rings.responses),
      bell: new Doorbell(rings.bell),
      replica,
      leaderNumber: () => this.#leader,
      committed: this.#committed,
      syncBeforeAck: settings.syncBeforeAck,
      group: {
        selfId: settings.selfId,
        leaderId: () => this.#leaderId,
        canAsk: (id) => this.#core.isConnected(id),
        send: (to, message) => void this.#core.sendForeign(to, message, []),
      },
    })
    this.#state.set(StateWord.firstIndex, recovered.tail.firstIndex)
    this.#state.set(StateWord.firstPosition, recovered.tail.firstPosition)
    const hasHistory = recovered.tail.lastIndex >= 0 || settings.joins === true
    this.#core.health.isRestoring = data.hasState === true && hasHistory
    this.#showStatus()
    this.#turn.onEnd(() => this.#endTurn())
    // The log's tick does the same as the bell's own safety net.
    this.#bellListener = new Doorbell(shared.coreBell).listen(() => this.#turn.schedule(), 0)
  }

  /**
   * Opens the peer port, if there is one.
   * @throws LedgerError PORT_BUSY, BAD_CONFIG
   */
  async start(): Promise<void> {
    await this.#core.start()
    this.#showStanding()
    this.#send({ kind: 'joined', peerPort: this.#core.peerPort })
  }

  onCommand(command: LedgerCommand): void {
    switch (command.kind) {
      case 'transfer':
        this.#core.transfer(command.targetId)
        return
      case 'trim':
        this.#trim(command.throughIndex)
        return
      case 'check':
        this.#core.check(command.position)
        return
      case 'tell':
        this.#sendToPeer(command.message, command.bytes)
        return
      case 'state':
        this.#core.setRestoring(command.isRestoring || command.index < this.#neededIndex)
        return
      case 'changeMembers':
        this.#core.changeMembers(command.change, (refusal) => {
          this.#send({ kind: 'membersChanged', id: command.id, refusal })
        })
        return
      case 'groupView':
        this.#send({ kind: 'groupView', id: command.id, view: this.#core.groupView })
        return
      default:
        void this.#close()
    }
  }

  /** Cleans up after a failed start. */
  async abandonStart(): Promise<void> {
    await this.#core.close()
    this.#bellListener.close()
  }

  async #close(): Promise<void> {
    if (this.#core.replica.leading && this.#core.replica.raft.peerIds.length > 0) {
      const ended = new Promise<void>((resolve) => {
        this.#transferEnded = resolve
      })
      const giveUp = setTimeout(() => this.#transferEnded?.(), CLOSE_TRANSFER_TICKS * TICK_MS)
      this.#core.transfer()
      await ended
      clearTimeout(giveUp)
    }
    await this.#core.close()
    this.#bellListener.close()
    this.#send({ kind: 'closed' })
  }

  #endTurn(): void {
    this.#core.pollStorage()
    if (this.#requests.drain()) this.#turn.schedule()
    this.#core.endTurn()
    if (this.#forwardedTicks > 0) this.#core.replica.flushCommit()
    this.#showEnds()
    this.#requests.complete()
    const moved = this.#commitMoved
    this.#commitMoved = false
    this.#requests.flush(moved && this.#state.wantsCommits)
  }

  #showHealing({ healing }: Pick<RaftStatus, 'healing'>): void {
    this.#state.set(StateWord.healing, healing === null ? 0 : 1)
  }

  #showStanding(): void {
    const { groupId, blocked } = this.#core
    if (groupId === this.#standing.groupId && blocked === this.#standing.blocked) return
    this.#standing = { groupId, blocked }
    this.#send({ kind: 'standing', groupId, blocked })
  }

  #onTick(): void {
    if (this.#forwardedTicks > 0) this.#forwardedTicks -= 1
    this.#requests.memberReads.tick()
    const status = this.#core.replica.raft.status()
    this.#state.set(StateWord.damagedEntries, this.#core.damagedEntries)
    this.#showHealing(status)
    this.#showStanding()
    this.#showPeers(status)
  }

  #makeHooks(): LedgerCoreHooks {
    const { selfId } = this.#data.settings
    return {
      touch: () => this.#turn.schedule(),
      onTick: () => this.#onTick(),
      ...(this.#data.hasState === true && { watched: this.#makeWatch() }),
      // The body is arbitrary; the leader's id helps when inspecting the files.
      barrier: () => Buffer.from(selfId, 'utf8'),
      patchBarrier: () => {},
      onRole: (role, term, leaderId, _end, reason) => this.#onRole(role, term, leaderId, reason),
      onCommit: (position) => {
        this.#committed.advance(position)
        this.#commitMoved = true
      },
      onReadIndex: (id, position) => this.#requests.onReadIndex(id, position),
      onForeign: (from, message, payload, start, end) => {
        const isForImporter = /^member(Snapshot|Change|Machine)/.test(message.type)
        if (!isForImporter) this.#requests.memberReads.onMessage(from, message)
        else this.#pass(from, message, Uint8Array.prototype.slice.call(payload, start, end))
      },
      onHalted: (reason) => {
        this.#requests.onHalted()
        this.#showStatus()
        this.#send({ kind: 'halted', reason })
        this.#turn.schedule()
      },
      onMembers: () => this.#onMembers(),
      onHealth: () => this.#showHealth(),
      onStorageFailed: (file, error) => this.#send({ kind: 'storageFailed', file, error }),
      onDiskFull: (full) => {
        this.#requests.diskFull = full
        this.#state.set(StateWord.diskFull, full ? 1 : 0)
        this.#send({ kind: 'diskFull', full })
      },
      onWitnessFull: (full) => {
        this.#requests.witnessFull = full
      },
      onTransferred: (done, reason) => {
        if (this.#transferEnded === undefined) this.#send({ kind: 'transferred', done, reason })
        else this.#transferEnded()
      },
      onTrimmed: (firstPosition, firstIndex, isDone) => {
        this.#showFirst(firstPosition, firstIndex)
        if (isDone) this.#send({ kind: 'trimmed', firstIndex })
      },
      onCut: (position, index) => {
        this.#committed.cut(position, index)
        this.#state.storeChanged()
      },
      onResetBegins: () => {
        this.#state.set(StateWord.resetting, 1)
        this.#state.publish()
        this.#neededIndex = Number.POSITIVE_INFINITY
        if (this.#data.hasState === true) this.#core.setRestoring(true)
      },
      onLogReset: (firstPosition, firstIndex) => this.#onLogReset(firstPosition, firstIndex),
      log: (level, line, event) => this.#log(level, line, event),
      debug: this.#makeDebugLog(),
    }
  }

  /** Without a state machine, appends and reads of other replicas need no application here. */
  #makeWatch(): ApplicationWatch {
    return new ApplicationWatch({
      notesSent: () => this.#notesSent,
      notesTaken: () => this.#state.notesTaken,
      sendPulse: () => this.#send({ kind: 'pulse' }),
      isRestoring: () => this.#core.health.isRestoring,
    })
  }

  #onRole(raftRole: Role, term: number, raftLeaderId: string, reason: string): void {
    const role = shownRole(raftRole, this.#data.settings)
    const leaderId = role === raftRole ? raftLeaderId : ''
    this.#leader = this.#numbers.of(leaderId)
    this.#leaderId = leaderId
    this.#requests.onRole()
    this.#showStatus()
    this.#showStanding()
    this.#send({ kind: 'role', role, term, leaderId, reason })
  }

  #onLogReset(firstPosition: number, firstIndex: number): void {
    this.#state.set(StateWord.resetting, 0)
    this.#committed.reset(firstPosition, firstIndex - 1)
    this.#commitMoved = true
    this.#neededIndex = firstIndex - 1
    this.#showFirst(firstPosition, firstIndex)
    this.#send({ kind: 'snapshotNeeded', firstIndex })
  }

  #onMembers(): void {
    const view = this.#core.groupView
    this.#numbers.learn(view.members.map(({ id }) => id))
    this.#leader = this.#numbers.of(this.#leaderId)
    this.#send({ kind: 'members', names: this.#numbers.names, view })
    this.#showStatus()
  }

  /** Passes on a message from another replica's application thread. */
  #pass(from: string, message: ForeignMessage, bytes: Uint8Array): void {
    // The sender finds out that it is lost, so a blocked application does not have to collect it.
    if (this.#isOverrun && message.type.startsWith('memberMachine')) return
    if (message.type === 'memberMachinePropose') this.#forwardedTicks = FORWARDED_TICKS
    this.#send({ kind: 'told', message: { ...message, from }, bytes })
  }

  #sendToPeer(message: ForeignMessage, bytes: Uint8Array): void {
    if (!this.#core.isConnected(message.to)) return
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const piece = { buffer, offset: 0, sizeBytes: bytes.length, position: 0, pinned: false }
    this.#core.sendForeign(message.to, message, bytes.length === 0 ? [] : [piece])
    this.#turn.schedule()
  }

  /** `throughIndex` is committed: the application's thread checks that. */
  #trim(throughIndex: number): void {
    const { position, index } = this.#committed
    // The padding after an entry counts as part of the next one.
    const end =
      throughIndex < index ? this.#core.files.entryPositionOfIndex(throughIndex + 1) : position
    this.#core.trim(Math.max(0, end), { position, index })
  }

  /** Readers see the log up to the end published here, so this must precede the responses. */
  #showEnds(): void {
    const { replica } = this.#core
    const state = this.#state
    state.set(StateWord.committedIndex, this.#committed.index)
    state.set(StateWord.committedPosition, this.#committed.position)
    state.set(StateWord.endIndex, replica.raft.lastIndex)
    state.set(StateWord.endPosition, replica.raft.endPosition)
    state.set(StateWord.serving, replica.raft.serving ? 1 : 0)
    state.publish()
  }

  #showFirst(firstPosition: number, firstIndex: number): void {
    this.#state.set(StateWord.firstIndex, firstIndex)
    this.#state.set(StateWord.firstPosition, firstPosition)
    this.#state.storeChanged()
    this.#showEnds()
  }

  #showStatus(): void {
    const status = this.#core.replica.raft.status()
    const state = this.#state
    const role = shownRole(status.role, this.#data.settings)
    state.set(StateWord.role, ROLES.indexOf(role === Role.preCandidate ? Role.candidate : role))
    state.set(StateWord.term, status.term)
    // A reader that sees the leader must also see whether this replica is healing.
    this.#showHealing(status)
    state.set(StateWord.leader, this.#leader)
    this.#showPeers(status)
    this.#showEnds()
  }

  #showHealth(): void {
    const { cause, pendingWriteMs } = this.#core.health.view
    this.#state.set(
      StateWord.degraded,
      cause === undefined ? 0 : ALL_DEGRADATIONS.indexOf(cause) + 1,
    )
    this.#state.set(StateWord.pendingWriteMs, pendingWriteMs)
    this.#showEnds()
  }

  #showPeers(status: RaftStatus): void {
    for (const peer of status.peers) {
      const number = this.#numbers.of(peer.id)
      if (number < 0) continue
      const state = this.#state
      state.setPeer(number, PeerWord.connected, peer.connected ? 1 : 0)
      state.setPeer(number, PeerWord.state, PEER_STATES.indexOf(peer.state))
      state.setPeer(number, PeerWord.matchPosition, peer.matchPosition)
      state.setPeer(number, PeerWord.silentMs, peer.silentTicks * TICK_MS)
    }
  }

  #makeDebugLog(): DebugLog | undefined {
    if (this.#data.hasDebugLog !== true) return undefined
    return new DebugLog(this.#log.bind(this), () => true, systemClock)
  }

  get #isOverrun(): boolean {
    return ((this.#notesSent - this.#state.notesTaken) | 0) > MAX_UNTAKEN_NOTES
  }

  #log(level: LogLevel, line: string, event?: LogEvent): void {
    if (this.#isOverrun) {
      this.#linesDropped += 1
      return
    }
    if (this.#linesDropped > 0) {
      const count = this.#linesDropped
      const dropped = `${count} log lines were dropped: the program did not read them in time`
      this.#linesDropped = 0
      logEvent((level, line, event) => this.#log(level, line, event), dropped, 'log.dropped', {
        count,
      })
    }
    this.#send({ kind: 'log', level, line, event })
  }

  #send(note: LedgerNote): void {
    this.#notesSent += 1
    this.#note(note)
  }
}
