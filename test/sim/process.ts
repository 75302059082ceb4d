/**
 * One process of a node: the shipped core (Raft, replica, arena, IO client, catch-up) and the
 * shipped IO agent with its store, which are two threads of a broker, on a simulated disk and
 * network. This file only connects them and reports events to the machine; it checks and repairs
 * nothing.
 */
import { type Clock, type Random, seededRandom } from '@ringledger/base'
import {
  type LogPiece,
  type MembershipChange,
  type PeerMessage,
  type Raft,
  type Replica,
  Role,
} from '@ringledger/consensus'
import {
  LedgerCore,
  type LedgerCoreHooks,
  type LedgerHub,
  type LedgerSettings,
  TICK_MS,
} from '@ringledger/engine/internal'
import type { SharedMemory as WorkMemory } from '@ringledger/hot-path'
import {
  IoAgent,
  type IoPort,
  type LogStore,
  type Recovered,
  type StoreConfig,
} from '@ringledger/io'
import { type PeerHubHandlers, Turn } from '@ringledger/network'
import type { Membership } from '@ringledger/protocol'
import { LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { Dispatcher } from './dispatcher.ts'
import type { SimSettings } from './settings.ts'
import type { SimDisk } from './sim-disk.ts'
import { SimTimer, type TimerHost } from './sim-timer.ts'

/** A turn ends after this many ticks, even if nothing happened. */
const TURN_TICKS = 8
const LEADER_TURN_TICKS = 2
const BARRIER = Buffer.alloc(40, 0xba)

/** An entry that a client waits for. */
interface Pending {
  readonly index: number
  readonly end: number
  readonly chain: number
}

/** What a process uses of its machine, and the events that it reports to it. */
export interface Host extends TimerHost {
  readonly name: string
  readonly names: readonly string[]
  readonly preferred: readonly string[]
  readonly settings: SimSettings
  readonly storeConfig: StoreConfig
  readonly disk: SimDisk
  readonly random: Random
  readonly clock: Clock
  readonly arenaShared: LogArenaShared
  readonly workMemory: WorkMemory | undefined
  readonly port: IoPort
  readonly coreBell: SharedArrayBuffer
  touch(): void
  look(): void
  onRole(role: Role, term: number, reason: string): void
  onRead(floor: number, position: number): void
  onTransferred(done: boolean): void
  onChangeEnded(change: MembershipChange, rejection: string): void
  onHalted(reason: string): void
  onFound(repaired: boolean): void
  onScrubbed(): void
  onCut(): void
  onResetBegins(): void
  onLogReset(position: number, index: number): void
  onTrimmed(firstIndex: number): void
  onLog(level: string, line: string): void
  onShown(position: number): void
  onAcknowledged(index: number, chain: number): void
  onSend(message: PeerMessage): void
  onDropped(id: string, reason: string): void
}

export class SimProcess {
  readonly core: LedgerCore
  readonly replica: Replica
  readonly raft: Raft
  readonly agent: IoAgent
  readonly store: LogStore
  readonly timer: SimTimer
  /** Witnesses have none, nor has the library. */
  readonly dispatcher: Dispatcher | undefined
  /** Set as soon as the core has made its connections. */
  handlers: PeerHubHandlers<PeerMessage> | undefined
  diskFull = false
  isWitnessFull = false
  closing = false
  /** From then on, nothing that the process still does has an effect. */
  ended = false
  turnPlanned = false
  /** Number of the planned disk event that counts; earlier ones are ignored. */
  diskStamp = 0
  diskAt: number = Number.POSITIVE_INFINITY
  /** The commit position at the last check. */
  seenCommit: number
  /** Whether it lacked its vote at the last check. */
  wasHealing = false
  /** Raft has begun an empty log, and the arena has not yet. */
  isResetting = false
  /** The members that it led at the last check. */
  seenMembers: Membership | undefined
  pending: Pending[] = []
  /** Reads in progress, each with the lowest position that it may return. */
  readonly reads: Map<number, number> = new Map()
  readonly #machine: Host
  #ticks = 0
  #ticking = false

  constructor(machine: Host, store: LogStore, recovered: Recovered) {
    this.#machine = machine
    this.store = store
    this.timer = new SimTimer(machine)
    const { arenaShared: arena, workMemory, port: ioPort, coreBell } = machine
    const dispatches = machine.settings.dispatches && !machine.storeConfig.isWitness
    this.dispatcher = dispatches ? new Dispatcher(new LogArena(arena), machine.clock) : undefined
    this.core = new LedgerCore(
      settingsOf(machine),
      { arena, workMemory, ioPort, coreBell },
      recovered,
      new Turn(),
      this.#makeHooks(),
      {
        clock: machine.clock,
        disk: machine.disk,
        timer: this.timer,
        payloadScale: machine.settings.payloadScale,
        random: seededRandom(Math.floor(machine.random() * 2 ** 31)),
        makeHub: (handlers) => {
          this.handlers = handlers
          return hubOf(machine, this)
        },
      },
    )
    this.replica = this.core.replica
    this.raft = this.replica.raft
    this.agent = new IoAgent({
      store,
      port: ioPort,
      arena: new LogArena(arena),
      coreDoorbell: coreBell,
      clock: machine.clock,
    })
    this.seenCommit = this.raft.commitPosition
  }

  /** Returns true if nothing can have changed, so that the end of the turn may be left out. */
  tick(stamp: number): boolean {
    const hasRested = this.timer.intervalTicks > 1
    this.#ticking = true
    const hasTicked = this.timer.fire(stamp)
    this.#ticking = false
    if (!hasTicked) return true
    if (hasRested || ++this.#ticks % TURN_TICKS === 0) return false
    if (this.replica.leading) return this.#ticks % LEADER_TURN_TICKS !== 0
    return this.raft.role === Role.follower
  }

  /**
   * Appends up to `count` entries and returns how many were taken. With `whole`, takes all or none.
   */
  append(count: number, whole: boolean, sizeOf: () => number): number {
    const { replica } = this
    if (!replica.leading || this.diskFull || this.isWitnessFull || this.closing) return 0
    const before = replica.end
    const waiting = this.pending.length
    for (let taken = 0; taken < count; taken++) {
      const bodyBytes = sizeOf()
      const offset = replica.claim(bodyBytes)
      if (offset < 0) {
        if (!whole) return taken
        replica.takeBack(before)
        this.pending.length = waiting
        return 0
      }
      const { number, fill } = this.#machine.world.nextBody()
      replica.bytes.fill(fill, offset, offset + bodyBytes)
      if (bodyBytes >= 4) replica.view.setInt32(offset, number)
      replica.seal()
      const end = replica.end
      this.pending.push({ index: end.lastIndex, end: end.endPosition, chain: end.lastChainCrc })
    }
    return count
  }

  changeMembers(change: MembershipChange): void {
    this.core.changeMembers(change, (rejection) => {
      if (!this.ended) this.#machine.onChangeEnded(change, rejection)
    })
    // Only a leader's lists are noted, and this one may lose its office before its turn ends.
    this.#machine.look()
  }

  /** Begins an orderly end; the IO agent reports when it is done. */
  close(): void {
    this.closing = true
    this.#machine.world.settleSoon()
    this.core.close()
  }

  #makeHooks(): LedgerCoreHooks {
    const machine = this.#machine
    return {
      touch: () => {
        if (!this.#ticking && !this.ended) machine.touch()
      },
      ...(this.dispatcher && { watched: this.dispatcher, mayReadUnsynced: () => true }),
      barrier: () => BARRIER,
      patchBarrier: () => {},
      onRole: (role, term, _leaderId, _end, reason) => {
        this.pending = []
        if (role === Role.candidate) machine.world.handovers.onCampaign(machine.name, term)
        machine.onRole(role, term, reason)
      },
      onCommit: (position) => this.#onCommit(position),
      onReadIndex: (id, position) => {
        const floor = this.reads.get(id)
        this.reads.delete(id)
        if (floor !== undefined) machine.onRead(floor, position)
      },
      onTransferred: (done) => machine.onTransferred(done),
      onHalted: (reason) => machine.onHalted(reason),
      onDiskFull: (full) => {
        this.diskFull = full
      },
      onWitnessFull: (full) => {
        this.isWitnessFull = full
      },
      onFound: ({ repaired }) => machine.onFound(repaired),
      onScrubbed: () => machine.onScrubbed(),
      onCut: () => machine.onCut(),
      onResetBegins: () => machine.onResetBegins(),
      onLogReset: (position, index) => machine.onLogReset(position, index),
      onTrimmed: (_position, firstIndex) => machine.onTrimmed(firstIndex),
      log: (level, line) => {
        if (!this.ended) machine.onLog(level, line)
      },
    }
  }

  #onCommit(position: number): void {
    this.#machine.onShown(position)
    if (!this.replica.leading) return
    let done = 0
    while (done < this.pending.length && (this.pending[done] as Pending).end <= position) {
      const { index, chain } = this.pending[done] as Pending
      this.#machine.onAcknowledged(index, chain)
      done++
    }
    if (done > 0) this.pending.splice(0, done)
  }
}

/** So long that a saved membership configuration spans several sectors, and can be torn. */
export function hostOf(id: string): string {
  return `${id}.${'rack.'.repeat(16)}example.org`
}

function settingsOf(machine: Host): LedgerSettings {
  const { settings, name, names, number, preferred, storeConfig } = machine
  const joins = number >= settings.members
  const known = joins ? [name] : names.slice(0, settings.members)
  const foundingWaitMs = settings.foundsByMajority ? 2000 : Number.POSITIVE_INFINITY
  return {
    group: 'sim',
    selfId: name,
    members: known.map((id) => {
      return { id, host: hostOf(id), port: 1, witness: settings.witnesses.includes(peerNumber(id)) }
    }),
    joins,
    foundingWaitMs,
    bindAddress: '',
    preferredLeaderIds: preferred,
    electionTimeoutMs: settings.electionTicksMin * TICK_MS,
    heartbeatIntervalMs: settings.heartbeatTicks * TICK_MS,
    quietHeartbeatIntervalMs: settings.electionTicksMin * TICK_MS,
    store: storeConfig,
    segmentBytes: settings.segmentBytes,
    syncBeforeAck: true,
    arenaBytes: settings.arenaBytes,
    maxEntryBytes: settings.maxEntryBytes,
  }
}

function hubOf(machine: Host, process: SimProcess): LedgerHub {
  const { world, number } = machine
  const { network } = world
  return {
    // A core without a port for other members takes no new ones.
    port: 1,
    listen: async () => {},
    close: async () => {
      if (!process.ended) network.nodeGone(number, false)
    },
    send: (to: string, message: PeerMessage, pieces?: readonly LogPiece[]): boolean => {
      if (process.ended) return false
      machine.onSend(message)
      const sent = network.send(number, peerNumber(to), message, pieces)
      if (sent && message.type === 'timeoutNow') world.onHandover(message)
      return sent
    },
    queuedBytes: (id) => network.queuedBytes(number, peerNumber(id)),
    unflushedPosition: (id) => network.unflushedPosition(number, peerNumber(id ?? '')),
    drop: (id, reason) => {
      if (process.ended) return
      machine.onDropped(id, reason)
      network.drop(number, peerNumber(id))
    },
  }
}

function peerNumber(id: string): number {
  return id.charCodeAt(1) - 48
}
