/**
 * A node of the simulated group: its disk, which outlives its processes, and the process that runs
 * on it now. Handles the events of its life (start, turn, tick, disk work, crash). No process
 * receives or sends anything after its end.
 */
import {
  type Clock,
  type Random,
  type ReplicaIdentity,
  randomBetween,
  seededRandom,
  UNKNOWN_LOSS,
} from '@ringledger/base'
import { type MembershipChange, type PeerMessage, Role } from '@ringledger/consensus'
import {
  type IoPort,
  type LogStore,
  type MemberAddress,
  openStore,
  type Recovered,
  type StoreConfig,
} from '@ringledger/io'
import type { Membership } from '@ringledger/protocol'
import type { LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { type DiskRecord, mayHaveVotedFor } from './disk-record.ts'
import { Ending, Stopped } from './ending.ts'
import type { Environment } from './environment.ts'
import { ensure, isCausedLine } from './failure.ts'
import { decodeFrame, type Frame, payloadStartOf } from './frames.ts'
import type { Observed } from './history.ts'
import { NodeLog } from './node-log.ts'
import { type Host, hostOf, SimProcess } from './process.ts'
import { EventKind, SLOT_MS, TICK_SLOTS } from './scheduler.ts'
import { Scrubbing } from './scrubbing.ts'
import type { SimSettings } from './settings.ts'
import { clearShared, type SharedMemory } from './shared-memory.ts'
import { SimDisk } from './sim-disk.ts'
import { SlowSyncs } from './slow-syncs.ts'

/** As `Doorbell.listen` says it. A ring changes it. */
const CORE_SLEEPS = 1
const NOBODY: Membership = { firstPosition: -1, term: -1, members: [] }

export const FOREIGN_GROUP_ID = 'foreign-group'

/** A copy of a machine's files, with what the checks know of them. */
export interface Backup extends DiskRecord {
  readonly files: SimDisk
  readonly cutPending: number
  readonly resetPending: LogStart | undefined
  readonly configurations: readonly (readonly string[])[]
}

interface LogStart {
  readonly position: number
  readonly index: number
}

export class Machine implements Observed, Host {
  readonly world: Environment
  readonly number: number
  readonly name: string
  readonly isWitness: boolean
  readonly names: readonly string[]
  readonly settings: SimSettings
  readonly random: Random
  disk: SimDisk
  storeConfig: StoreConfig
  readonly arenaShared: LogArenaShared
  readonly workMemory: Host['workMemory']
  readonly port: IoPort
  readonly coreBell: SharedArrayBuffer
  /** The word of its bell that says whether the core thread sleeps. */
  readonly #coreState: Int32Array
  readonly clock: Clock
  readonly log: NodeLog = new NodeLog()
  readonly preferred: readonly string[]
  readonly slowSyncs: SlowSyncs = new SlowSyncs()
  process: SimProcess | undefined
  syncedEnd = 0
  /** The position of a truncation in progress; Infinity for none. */
  cutPending: number = Number.POSITIVE_INFINITY
  /** A reset of the log in progress. */
  #resetPending: LogStart | undefined
  formerDisks: DiskRecord[] = []
  /** Its disk has not durably met a group. */
  isNew = true
  /** Until then: the sets of voters with which it might found one. */
  configurations: readonly (readonly string[])[]
  /** Where its log ended when the disk was new. */
  #newEnd = 0
  /** Its store belongs to another group than the one that is checked. */
  isOutcast = false
  committedIndex = -1
  shownIndex = -1
  /** Number of the present process. Events of earlier ones are ignored. */
  life = 0
  pausedUntil = 0
  tickSlots: number = TICK_SLOTS
  /** Additional time that disk work takes. */
  slowDiskSlots = 0
  /** The replica did not start because of corruption that the simulation injected. */
  wasStartRejected = false
  /** When it was last up. */
  #memberList: Membership | undefined
  /** Number of bits flipped in its log and index since they were last whole. */
  flips = 0
  /** The entry that the last of them hit. */
  flippedIndex = -1
  /** Since the last start, a bit was flipped in one copy of a record in a slot file. */
  slotRotten = false
  /** The path of that file if its other copy was not synced, so that a power loss can tear it. */
  endangeredSlotPath: string | undefined
  /** The oldest entry kept. */
  firstIndex = 0
  readonly #scrubbing = new Scrubbing()
  /** A restart is planned. */
  #restartPlanned = false
  /**
   * Number of disk changes until the process is stopped in the middle of one; -1 if that is not
   * planned.
   */
  #changesLeft = -1
  #stopBy: Ending = Ending.power
  #stopped = false
  /** Number of injected disk failures that may still halt the node. */
  faultsPending = 0
  /** How many disks it has had. Each has random numbers of its own. */
  #disks = 0
  #isOnLaterDisk = false
  #reads = 0
  /** The next sync of term and vote ends the process, and the next start loses its power. */
  killsBeforeSync = false
  #savedTerm = 0
  #savedVote: string | null = null
  /** Reads from files that wait for the disk. */
  readonly #readers: (() => void)[] = []

  constructor(world: Environment, number: number, shared: SharedMemory) {
    const { settings } = world
    this.world = world
    this.number = number
    this.settings = settings
    this.names = world.names
    this.name = world.names[number] as string
    this.isWitness = settings.witnesses.includes(number)
    this.random = seededRandom(Math.imul(settings.seed, 31) + number * 7919 + 17)
    this.disk = this.#newDisk()
    this.configurations = [this.configuredVoters]
    this.storeConfig = {
      rootDirectory: '/store',
      selfId: this.name,
      isWitness: this.isWitness,
      members: [{ id: this.name, address: this.address }],
      segmentBytes: settings.segmentBytes,
      indexSegmentBytes: settings.indexSegmentBytes,
      minimumFreeBytes: 1,
      zeroAheadBytes: settings.zeroAheadBytes,
      markEveryBytes: settings.markEveryBytes,
    }
    ;({ arena: this.arenaShared, work: this.workMemory } = shared.arena(settings))
    this.port = shared.portFor(settings)
    this.coreBell = shared.coreBell
    this.#coreState = new Int32Array(this.coreBell)
    const nowMs = (): number => world.scheduler.now * SLOT_MS
    this.clock = { wallMs: nowMs, monotonicMs: nowMs }
    this.preferred = settings.preferredLeaders.map((at) => world.names[at] as string)
  }

  /** The nodes that should lead rather than this one. */
  get morePreferred(): readonly string[] {
    const rank = this.preferred.indexOf(this.name)
    return rank < 0 ? this.preferred : this.preferred.slice(0, rank)
  }

  get isCorrupt(): boolean {
    return this.flips > 0
  }

  /** The node reports corruption that it could not get repaired. */
  get reports(): boolean {
    return this.#scrubbing.hasFindings(this.process)
  }

  /** The members as the node knows them, or knew them when it was last up. */
  get memberList(): Membership {
    return this.process?.raft.memberList ?? this.#memberList ?? NOBODY
  }

  get voters(): readonly string[] {
    return votersOf(this.memberList)
  }

  mayHaveVotedFor(name: string, term: number): boolean {
    return [this.#record(this.log), ...this.formerDisks].some((disk) =>
      mayHaveVotedFor(disk, name, term),
    )
  }

  #record(log: NodeLog): DiskRecord {
    const { syncedEnd } = this
    return { log, syncedEnd, savedTerm: this.#savedTerm, savedVote: this.#savedVote }
  }

  /** The voters in its settings; none if it is to join. */
  get configuredVoters(): readonly string[] {
    const { members } = this.settings
    return this.number < members ? this.names.slice(0, members) : []
  }

  get address(): string {
    return `${hostOf(this.name)}:1`
  }

  /** As a request to add it names it. */
  get place(): MemberAddress {
    return { id: this.name, address: this.address, ...(this.isWitness && { witness: true }) }
  }

  get isOnLaterDisk(): boolean {
    return this.#isOnLaterDisk
  }

  /** What it says in its HELLO. */
  get identity(): ReplicaIdentity | undefined {
    return this.process?.handlers?.identity?.()
  }

  get up(): boolean {
    return this.process !== undefined
  }

  /** Peers can connect to it now. */
  get reachable(): boolean {
    return this.process !== undefined && !this.process.closing && !this.paused
  }

  get leads(): boolean {
    return this.process?.replica.leading ?? false
  }

  get paused(): boolean {
    return this.pausedUntil > this.world.scheduler.now
  }

  /** A planned restart is due. Nobody starts a store that was left behind by a new group. */
  onRestart(): void {
    this.#restartPlanned = false
    if (!this.isOutcast) this.start()
  }

  /** Opens the store and joins the group. Tries again later if the disk fails. */
  start(): void {
    const { world } = this
    if (this.up || this.wasStartRejected) return
    clearShared(this.arenaShared, this.port)
    let opened: ReturnType<typeof openStore>
    try {
      opened = openStore(this.storeConfig, this.disk)
    } catch (error) {
      this.#notStarted(error)
      return
    }
    this.#changesLeft = -1
    // Only now: promises of the last process may have asked for reads after its end.
    this.#readers.length = 0
    this.life++
    world.counts.restarts++
    this.#checkRecovered(opened.recovered)
    this.syncedEnd = opened.store.end.position
    this.#watchStore(opened.store)
    this.process = new SimProcess(this, opened.store, opened.recovered)
    const { term, votedFor, healing } = this.process.raft.status()
    this.process.wasHealing = healing !== null
    const isKept = term > this.#savedTerm || votedFor === this.#savedVote
    ensure(isKept, `${this.name} starts without the vote that it has cast`)
    world.trace.mix(1, this.number, opened.recovered.tail.lastIndex, this.life)
    world.trace.print && world.trace.line(this.number, `starts with ${this.log.last + 1} entries`)
    this.process.core.start().catch((error) => world.fail(`${this.name} does not start: ${error}`))
    world.settleSoon()
    this.planDisk(randomBetween(this.random, 0, 10))
  }

  /** Ends the process at once. */
  stop(ending: Ending, silently: boolean): void {
    if (this.process !== undefined) {
      this.#memberList = this.process.raft.memberList
      this.process.ended = true
      this.process = undefined
      this.life++
      this.pausedUntil = 0
      this.slowSyncs.onProcessEnded()
      this.world.network.nodeGone(this.number, silently)
    }
    this.#stopped = false
    this.#changesLeft = -1
    this.faultsPending = 0
    if (ending === Ending.power) this.disk.crash()
    else this.disk.kill()
    const { trace } = this.world
    trace.mix(2, this.number, ending === Ending.power ? 1 : 0, this.life)
    trace.print && trace.line(this.number, `ends: ${ending}`)
  }

  /** As a copy of its files would be now. */
  backUp(): Backup {
    const files = this.#newDisk()
    this.disk.copyTo(files)
    const lists = this.process?.store.hardState.current.lists
    const stored = lists && [lists.committed, ...(lists.latest === null ? [] : [lists.latest])]
    return {
      ...this.#record(this.log.snapshot()),
      files,
      cutPending: this.cutPending,
      resetPending: this.#resetPending,
      configurations: stored?.map(votersOf) ?? [this.configuredVoters],
    }
  }

  /**
   * Somebody replaces the disk of the node, which is down, by an empty one or by a copy of
   * `backup`. With `original`, the very disk of which that was made is put back.
   */
  replaceDisk(backup?: Backup, original?: SimDisk): void {
    const { counts, network, trace } = this.world
    this.formerDisks.push(this.#record(this.log.snapshot()))
    this.disk = original ?? this.#newDisk()
    if (original === undefined) backup?.files.copyTo(this.disk)
    network.diskReplaced(this.number)
    this.log.copyFrom(backup?.log ?? this.log, backup?.log.last ?? -1)
    this.syncedEnd = backup?.syncedEnd ?? 0
    this.cutPending = backup?.cutPending ?? Number.POSITIVE_INFINITY
    this.#resetPending = backup?.resetPending
    this.#savedTerm = backup?.savedTerm ?? 0
    this.#savedVote = backup?.savedVote ?? null
    this.configurations = backup?.configurations ?? [this.configuredVoters]
    this.shownIndex = -1
    this.committedIndex = -1
    this.isOutcast = false
    this.wasStartRejected = false
    this.forgetCorruption()
    if (original !== undefined) {
      this.isNew = false
      return
    }
    this.#becomeNew()
    if (backup === undefined) counts.emptiedDisks++
    else counts.restoredDisks++
    trace.print && trace.line(this.number, `gets ${backup ? 'a backup' : 'an empty disk'}`)
  }

  /** Its settings name another address for it from the next start on. */
  relocate(): void {
    const address = `${hostOf(this.name)}:${this.life + 2}`
    this.storeConfig = { ...this.storeConfig, members: [{ id: this.name, address }] }
    this.world.network.diskReplaced(this.number)
    this.#becomeNew()
  }

  #becomeNew(): void {
    this.isNew = true
    this.#isOnLaterDisk = true
    this.#newEnd = Math.max(this.log.endPosition, this.#resetPending?.position ?? 0)
  }

  #newDisk(): SimDisk {
    const settle = (): void => this.world.settleSoon()
    const disk = new SimDisk(
      this.settings,
      this.number + 16 * this.#disks++,
      () => this.#diskTurn(),
      settle,
    )
    disk.beforeChange = () => this.#beforeChange()
    disk.trace = (operation, path) => {
      this.slowSyncs.onOperation(operation, path)
      if (!this.killsBeforeSync || operation !== 'fdatasync' || !this.up) return
      if (path.endsWith('hardstate') || path.endsWith('lost')) this.stopInChange(0, Ending.kill)
    }
    return disk
  }

  restartIn(slots: number): void {
    if (this.#restartPlanned) return
    this.#restartPlanned = true
    this.world.scheduler.plan(slots, EventKind.restart, this.number, 0)
  }

  /** Plans the end of the process in the middle of a disk change, `changes` changes from now. */
  stopInChange(changes: number, ending: Ending): void {
    this.#changesLeft = changes
    this.#stopBy = ending
  }

  /**
   * Checks all files for corruption and has it repaired, until a pass finds nothing. Call it
   * repeatedly until `healthy` is true.
   */
  scrub(): void {
    const { process } = this
    if (process === undefined) return
    if (this.#scrubbing.begin(process, this.life)) this.planDisk(1)
  }

  onFound(repaired: boolean): void {
    this.#scrubbing.onFound(repaired)
  }

  onScrubbed(): void {
    this.#scrubbing.onEnded()
  }

  /** Everything is repaired: the node may be corrupted again. */
  forgetCorruption(): void {
    this.flips = 0
    this.#scrubbing.forget()
  }

  /** True when a pass that began after all repairs has found nothing. */
  get healthy(): boolean {
    return this.#scrubbing.isClean(this.process)
  }

  /** Ends all injected faults. */
  stopFaults(): void {
    this.#changesLeft = -1
    this.killsBeforeSync = false
    this.disk.clearFaults()
    this.disk.capacityBytes = Number.POSITIVE_INFINITY
    this.slowDiskSlots = 0
    this.tickSlots = TICK_SLOTS
  }

  onTick(stamp: number): void {
    if (this.process?.tick(stamp) === false) this.touch()
    else this.#wakeForProbe()
  }

  /** Something arrived: plans the end of the turn for this slot. */
  touch(): void {
    const { process } = this
    if (process === undefined || process.turnPlanned) return
    process.turnPlanned = true
    this.world.scheduler.plan(0, EventKind.turn, this.number, this.life)
  }

  onTurn(): void {
    const { process } = this
    if (process === undefined) return
    process.turnPlanned = false
    if (!this.slowSyncs.isBusy) process.core.pollStorage()
    process.core.endTurn()
    process.timer.onTurnEnded()
    this.look()
    this.#wakeIoThread()
  }

  /** A replica that has lagged probes its idle disk outside of any turn. */
  #wakeForProbe(): void {
    if (this.process?.core.health.peakMs && !this.process.turnPlanned) this.#wakeIoThread()
  }

  #wakeIoThread(): void {
    if (!this.process?.agent.hasWork() || this.slowSyncs.isBusy) return
    this.planDisk(randomBetween(this.random, 0, this.#syncSlots()))
  }

  /** Checks what the process has in its log now. */
  look(): void {
    const { process } = this
    if (process === undefined) return
    if (process.isResetting) return
    const { replica, raft } = process
    const end = replica.endPosition
    if (end < this.log.endPosition) {
      this.log.cutTo(end)
      const isKept = this.log.last >= this.shownIndex && end >= replica.arena.committed
      ensure(isKept, `${this.name} cut off entries shown to readers`)
    }
    if (end > this.log.endPosition) this.log.follow(replica.arena, end, this.#onEntry)
    if (raft.memberList !== process.seenMembers && replica.leading) {
      process.seenMembers = raft.memberList
      this.world.history.members.onLed(this)
      this.world.witnessChecks.onLed(this)
    }
    if (raft.commitPosition !== process.seenCommit) {
      process.seenCommit = raft.commitPosition
      this.world.history.onCommitted(this, raft.term, raft.commitPosition, replica.leading)
    }
    if (process.wasHealing || raft.identity.standing !== 'member') this.#watchHealing(process)
  }

  #watchHealing(process: SimProcess): void {
    const { healing, identity } = process.raft.status()
    const isHealing = healing !== null
    const votesAgain = process.wasHealing && !isHealing && identity.standing === 'member'
    if (votesAgain) this.world.history.onVotesAgain(this)
    process.wasHealing = isHealing
    // By now no leader counts what the former disks had acknowledged.
    if (votesAgain) this.formerDisks = this.formerDisks.slice(-1)
  }

  /** Asks for a linearizable read. */
  read(): void {
    const { process } = this
    if (process === undefined) return
    const id = this.#reads++
    process.reads.set(id, this.world.history.readFloor)
    process.replica.readIndex(id)
    this.touch()
  }

  /** Deletes the segments up to a committed entry, whoever still lacks them. */
  trimTo(index: number): void {
    const { process } = this
    if (process === undefined || process.closing || process.isResetting || index < 0) return
    if (this.isWitness) return
    const committed = process.replica.committedBoundary
    const position = Math.min(this.log.endOf(index), committed.position)
    process.core.trim(position, { ...committed })
  }

  readonly #onEntry = (index: number): void => {
    this.world.history.onEntry(this, index)
  }

  /** Runs one round of the IO agent. */
  onDisk(): void {
    const { process, world } = this
    if (process === undefined) return
    process.diskAt = Number.POSITIVE_INFINITY
    if (this.slowSyncs.isBusy && !this.#endSlowRound(process)) return
    Atomics.store(this.#coreState, 0, CORE_SLEEPS)
    const worked = this.slowSyncs.run(
      () => process.agent.duty(),
      process.core.arena,
      world.scheduler.now,
    )
    const wakesCore = Atomics.load(this.#coreState, 0) !== CORE_SLEEPS
    if (this.#stopped) {
      world.nemesis.onStoppedInCall(this.number, this.#stopBy)
      return
    }
    this.syncedEnd = process.store.end.position
    const { term, votedFor, lists } = process.store.hardState.current
    if (this.number >= this.settings.members && this.syncedEnd > 0 && lists === undefined) {
      world.fail(`${this.name} has joined and has entries, but would start without its members`)
    }
    this.#savedTerm = term
    this.#savedVote = votedFor
    world.trace.mix(3, this.number, this.syncedEnd, term)
    if (wakesCore) {
      world.scheduler.plan(randomBetween(this.random, 0, 2), EventKind.turn, this.number, this.life)
    }
    if (process.agent.closed) {
      // Closing writes what a tick has appended since the last turn.
      this.look()
      world.nemesis.onClosed(this.number)
      return
    }
    const soon = this.slowSyncs.isBusy || (worked && process.agent.hasWork())
    const slots = soon ? this.#syncSlots() : Math.ceil(process.agent.sleepMs / SLOT_MS)
    this.planDisk(worked && !soon ? Math.min(slots, 10) : slots)
  }

  #endSlowRound(process: SimProcess): boolean {
    const leftSlots = this.slowSyncs.advance(process.core.arena, this.world.scheduler.now)
    if (leftSlots > 0) this.planDisk(leftSlots)
    else this.onTurn()
    return leftSlots === 0
  }

  planDisk(slots: number): void {
    const { process, world } = this
    if (process === undefined) return
    const at = world.scheduler.now + slots
    if (process.diskAt <= at) return
    process.diskAt = at
    process.diskStamp++
    world.scheduler.plan(slots, EventKind.disk, this.number, process.diskStamp, this.life)
  }

  receive(frame: Frame): void {
    const { process, world } = this
    if (process === undefined) return
    if (frame.arrivedBytes > 0) {
      process.handlers?.onReceiving?.(this.names[frame.from] as string, frame.arrivedBytes)
      return
    }
    const payloadStart = payloadStartOf(frame)
    const message = decodeFrame(frame, payloadStart, this.names) as PeerMessage
    // Repair responses are asynchronous, even from memory.
    if (message.type.startsWith('repair')) world.settleSoon()
    world.trace.mix(4, frame.from * 16 + frame.to, frame.sizeBytes, message.term)
    world.onArrival(message)
    const hasEntries = message.type === 'append' && frame.sizeBytes > payloadStart
    if (hasEntries && this.number >= this.settings.members) {
      const { lists } = process.store.hardState.current
      ensure(lists !== undefined, `${this.name} is sent entries before it has saved its members`)
    }
    const { handlers } = process
    handlers?.onMessage(message.from, message, frame.bytes, payloadStart, frame.sizeBytes)
    this.#wakeForProbe()
  }

  /** Resolves when the disk has read the data; never if the process ends before. */
  #diskTurn(): Promise<void> {
    const { world } = this
    world.counts.catchUpReads++
    return new Promise((resolve) => {
      this.#readers.push(resolve)
      world.scheduler.plan(this.#syncSlots(), EventKind.read, this.number, this.life)
    })
  }

  onReadDone(): void {
    this.#readers.shift()?.()
    this.world.settleSoon()
  }

  onSend(message: PeerMessage): void {
    this.world.witnessChecks.onSend(this, message)
    if (message.type !== 'voteReply' || !message.granted) return
    ensure(
      this.#savedTerm === message.term && this.#savedVote === message.to,
      `${this.name} votes for ${message.to} in term ${message.term} before that is synced`,
    )
  }

  onCut(): void {
    this.world.counts.truncations++
    this.cutPending = Number.POSITIVE_INFINITY
  }

  onResetBegins(): void {
    this.formerDisks.push(this.#record(this.log.snapshot()))
    if (this.process !== undefined) this.process.isResetting = true
    this.world.counts.logResets++
    if (this.isWitness) this.world.counts.witnessResets++
  }

  onLogReset(position: number, index: number): void {
    this.#beginLog({ position, index })
    if (this.process === undefined) return
    this.process.isResetting = false
    this.process.wasHealing = true
  }

  /** To the checks, an empty log that starts late has the committed entries before its start. */
  #beginLog({ position, index }: LogStart): void {
    const { log } = this
    log.copyFrom(this.world.history.committed, index - 1)
    ensure(position >= log.endPosition, `${this.name} starts its log inside of an entry`)
    log.ends[index - 1] = position
    this.#resetPending = undefined
    this.syncedEnd = position
    this.firstIndex = index
    this.shownIndex = Math.min(this.shownIndex, index - 1)
    this.committedIndex = Math.min(this.committedIndex, index - 1)
  }

  onTrimmed(firstIndex: number): void {
    const hasDeleted = firstIndex > this.firstIndex
    this.firstIndex = firstIndex
    ensure(firstIndex <= this.world.history.last + 1, `${this.name} dropped uncommitted entries`)
    this.world.counts.trims++
    if (this.isWitness && hasDeleted) this.world.witnessChecks.onTrimmed(this)
  }

  onShown(position: number): void {
    this.look()
    const { history, counts } = this.world
    const { core, dispatcher, diskFull, isResetting } = this.process as SimProcess
    const { durable } = core.arena
    // The start of a log that is reset lies after padding.
    const isCommitted = isResetting || position <= history.endPosition
    ensure(isCommitted, `${this.name} shows entries that are not committed`)
    history.onShown(this, Math.min(position, durable))
    if (position <= durable) return
    // docs/design/log-arena.md: "Followers, witnesses, the library and a leader whose disk is full
    // show only what they have synced"
    const mayShow = dispatcher !== undefined && this.leads && !diskFull
    ensure(mayShow, `${this.name} shows entries that it has not synced`)
    counts.shownUnsynced++
  }

  onAcknowledged(index: number, chain: number): void {
    ensure(!this.isWitness, `the witness ${this.name} acknowledged an entry`)
    this.world.history.onAcknowledged(this, index, chain)
    this.world.counts.acknowledged++
  }

  onRead(floor: number, position: number): void {
    if (position < 0) return
    ensure(!this.isWitness, `the witness ${this.name} served a read`)
    this.world.counts.reads++
    this.world.history.onRead(this, floor, position)
  }

  onTransferred(done: boolean): void {
    if (done) this.world.counts.transfers++
  }

  onChangeEnded({ kind, id }: MembershipChange, rejection: string): void {
    const { trace, counts } = this.world
    trace.print && trace.line(this.number, `${kind} ${id}: ${rejection || 'done'}`)
    if (rejection === '') counts.memberChanges++
    else counts.rejectedChanges++
  }

  onRole(role: Role, term: number, reason: string): void {
    const { world } = this
    world.trace.mix(5, this.number, term, role.length)
    world.trace.print && world.trace.line(this.number, `${role} in term ${term}: ${reason}`)
    if (role !== Role.leader && role !== Role.candidate) return
    if (role === Role.leader) world.history.onElected(this, term)
    this.look()
    world.history.onElector(this)
    if (role !== Role.leader) return
    world.counts.elections++
    if (this.isWitness) world.counts.witnessTerms++
    world.history.onLeader(this, term)
  }

  /** Only an injected disk fault may take a node out of the group. */
  onHalted(reason: string): void {
    this.world.trace.print && this.world.trace.line(this.number, `halted: ${reason}`)
    if (this.isOutcast && reason.includes('another group')) return
    // In the outdated list of a node that has left, the one with the foreign store may be alone.
    const meetsForeign = reason.includes(FOREIGN_GROUP_ID) && this.voters.length === 1
    const expected =
      meetsForeign ||
      this.isCorrupt ||
      this.#stopped ||
      (this.faultsPending > 0 && reason.includes('injected'))
    ensure(expected, `${this.name} halted: ${reason}`)
    if (this.#stopped) return
    this.world.counts.failStops++
    this.world.nemesis.onFailStop(this.number)
  }

  onLog(level: string, line: string): void {
    const { world } = this
    world.trace.print && world.trace.line(this.number, `${level}: ${line}`)
    if (!isCausedLine(level, line, world.counts.bitFlips > 0))
      world.fail(`${this.name} says: ${line}`)
  }

  onDropped(id: string, reason: string): void {
    this.world.trace.print && this.world.trace.line(this.number, `drops ${id}: ${reason}`)
  }

  #syncSlots(): number {
    const slots = 1 + randomBetween(this.random, 0, this.settings.maxSyncSlots + 1)
    return slots + this.slowDiskSlots
  }

  #beforeChange(): void {
    if (this.#changesLeft < 0) return
    if (this.#changesLeft-- > 0) return
    this.#stopped = true
    // From now on the process has no effect on the disk.
    this.#changesLeft = 0
    throw new Stopped('the process was stopped in a call')
  }

  #notStarted(error: unknown): void {
    const { world } = this
    if (error instanceof Stopped) {
      if (this.#stopBy === Ending.power) world.counts.powerLossesInRecovery++
      this.stop(this.#stopBy, true)
      this.restartIn(randomBetween(this.random, 1, 200))
      return
    }
    world.nemesis.onFailedStart(this.number, error)
  }

  #checkRecovered(recovered: Recovered): void {
    const { tail, lastChainCrc, hardState, committedPosition } = recovered
    const isEmpty = tail.endPosition === tail.firstPosition
    if (isEmpty && tail.firstPosition === this.#resetPending?.position) {
      this.#beginLog(this.#resetPending)
    }
    this.#resetPending = undefined
    const hasMetGroup = recovered.identity?.standing !== 'new' || recovered.lost !== undefined
    const isForced = recovered.identity?.restored === true
    ensure(
      hasMetGroup || isForced || tail.endPosition <= this.#newEnd,
      `${this.name} has entries from a leader, and has forgotten that its group exists`,
    )
    // After a corrupt last entry the chain checksum is unknown.
    const chained = isEmpty || lastChainCrc < 0 || this.log.chainOf(tail.lastIndex) === lastChainCrc
    ensure(tail.lastIndex <= this.log.last && chained, `${this.name} found a log that it never had`)
    const kept = tail.endPosition >= Math.min(this.syncedEnd, this.cutPending)
    ensure(kept, `${this.name} lost what it had synced`)
    this.cutPending = Number.POSITIVE_INFINITY
    const voteKept =
      hardState.term > this.#savedTerm ||
      (hardState.term === this.#savedTerm &&
        (this.#savedVote === null || hardState.votedFor === this.#savedVote))
    ensure(voteKept, `${this.name} lost its term or vote`)
    this.#savedTerm = hardState.term
    this.#savedVote = hardState.votedFor
    this.log.cut(tail.lastIndex)
    this.firstIndex = tail.firstIndex
    this.slotRotten = false
    this.endangeredSlotPath = undefined
    this.world.history.onRecovered(this, committedPosition, tail.firstPosition)
  }

  /**
   * Watches the store's work. If the process is stopped during a truncation or a reset, that may be
   * done or not.
   */
  #watchStore(store: LogStore): void {
    const truncate = store.truncate.bind(store)
    store.truncate = (position) => {
      this.cutPending = position
      return truncate(position)
    }
    const reset = store.reset.bind(store)
    store.reset = (start, lost) => {
      const isRecorded = lost.untilPosition >= store.end.position
      if (!isRecorded) this.world.fail(`${this.name} gives up more of its log than it records`)
      this.#resetPending = start
      return reset(start, lost)
    }
    const learns = store.learns.bind(store)
    store.learns = (lost) => {
      learns(lost)
      this.isNew &&= lost.term !== UNKNOWN_LOSS
    }
    const saveIdentity = store.saveIdentity.bind(store)
    store.saveIdentity = (identity) => {
      saveIdentity(identity)
      this.isNew &&= identity.standing !== 'member'
    }
  }
}

function votersOf({ members }: Membership): string[] {
  return members.filter(({ votes }) => votes).map(({ id }) => id)
}
