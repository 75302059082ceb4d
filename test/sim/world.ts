/**
 * A whole group in a world made from one seed. A run alternates between fault phases and fault-free
 * phases, in which the group must recover within a bounded time. Nothing here depends on anything
 * but the settings.
 */
import { InvariantError, type Random, randomBetween, seededRandom } from '@ringledger/base'
import type { PeerMessage, TimeoutNow } from '@ringledger/consensus'
import { HEALTH_REPORT } from '../../packages/engine/src/core/group-health.ts'
import { type Counts, noCounts } from './counts.ts'
import { diskDrillOf } from './disk-drills.ts'
import { drillOf } from './drills.ts'
import { ensure, SimFailure } from './failure.ts'
import type { Frame } from './frames.ts'
import { grayDrillOf } from './gray-drills.ts'
import type { Group } from './group.ts'
import { Handovers } from './handovers.ts'
import { History } from './history.ts'
import { Machine } from './machine.ts'
import { memberDrillOf } from './member-drills.ts'
import { Nemesis } from './nemesis.ts'
import { SimNetwork } from './network.ts'
import { forceGroup, hasLostMajority } from './operator.ts'
import { EventKind, Scheduler, TICK_SLOTS } from './scheduler.ts'
import type { SimSettings } from './settings.ts'
import { SharedMemory } from './shared-memory.ts'
import { checkStores } from './store-check.ts'
import { Trace } from './trace.ts'
import { WitnessChecks } from './witness-checks.ts'
import { witnessDrillOf } from './witness-drills.ts'

/** Ticks within which the group must have a leader that commits, once all faults have ended. */
const PROGRESS_TICKS = 400
/** Ticks within which, after that, all members must have everything. */
const AGREEMENT_TICKS = 1500
/** Twice the 10 s of timely writes after which a replica is healthy again. */
const HEALTH_TICKS = 800
/** Enough rounds of the microtask queue for a read from files to continue. */
const SETTLE_TURNS = 32
/** Mean pause in ticks between two batches of a client while there are no faults. */
const IDLE_TICKS = 12
/** An append that met a stalled leader is retried in every tick after this long. */
const RETRY_TICKS = 150
const BODY_SIZES = [8, 20, 60, 120, 200]

/** Memory that is kept between runs, so that a run allocates little. */
export class SimMemory {
  readonly scheduler: Scheduler = new Scheduler()
  readonly shared: SharedMemory[] = []

  of(member: number): SharedMemory {
    this.shared[member] ??= new SharedMemory()
    return this.shared[member] as SharedMemory
  }
}

export interface RunResult {
  readonly seed: number
  readonly digest: string
  readonly counts: Counts
  /** Why the run failed; empty if all promises held. */
  readonly failure: string
  readonly tick: number
}

export class World implements Group {
  readonly settings: SimSettings
  readonly names: readonly string[]
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly counts: Counts = noCounts()
  readonly network: SimNetwork
  readonly machines: readonly Machine[]
  readonly history: History
  readonly witnessChecks: WitnessChecks
  readonly handovers: Handovers
  readonly nemesis: Nemesis
  readonly #random: Random
  #settle = false
  #bodies = 0
  #writing = true
  #retryTick = Number.POSITIVE_INFINITY
  #failure: SimFailure | undefined

  constructor(settings: SimSettings, memory: SimMemory, print?: (line: string) => void) {
    this.settings = settings
    this.names = Array.from({ length: settings.nodes }, (_, at) => `n${at}`)
    this.scheduler = memory.scheduler
    this.scheduler.reset()
    this.trace = new Trace(this.scheduler)
    this.trace.print = print
    this.#random = seededRandom(Math.imul(settings.seed, 0x85ebca6b) ^ 0xabcdef)
    this.network = new SimNetwork(
      this.scheduler,
      seededRandom(Math.imul(settings.seed, 0xc2b2ae35) ^ 0x123456),
      settings,
      this.counts,
      {
        reachable: (node) => this.#machine(node).reachable,
        identity: (node) => this.#machine(node).identity,
        admits: (node, peer, identity) => {
          const { process } = this.#machine(node)
          const name = this.names[peer] as string
          return process?.handlers?.checkIdentity?.(name, identity) === undefined
        },
        connected: (node, peer, identity) => {
          this.#machine(node).process?.handlers?.onConnected(this.names[peer] as string, identity)
        },
        disconnected: (node, peer) => {
          this.#machine(node).process?.handlers?.onDisconnected(this.names[peer] as string)
        },
      },
    )
    this.network.bandwidth.payloadScale = settings.payloadScale
    this.network.unrepeatedTypes = [HEALTH_REPORT]
    this.machines = this.names.map((_, at) => new Machine(this, at, memory.of(at)))
    this.history = new History(this.machines)
    this.witnessChecks = new WitnessChecks(this.machines, this.history, this.counts)
    this.handovers = new Handovers(this.scheduler)
    this.nemesis = new Nemesis(this, this.#random)
  }

  get tick(): number {
    return Math.floor(this.scheduler.now / TICK_SLOTS)
  }

  /** Runs to the end, or to the first broken promise. */
  async run(): Promise<RunResult> {
    let failure = ''
    try {
      await this.#runPhases()
    } catch (error) {
      failure = describe(error)
    }
    const { counts } = this
    counts.runs = 1
    counts.ticks = this.tick
    counts.events = this.scheduler.handled
    counts.committed = this.history.last + 1
    this.trace.mix(99, this.history.last, this.history.acknowledgedIndex, counts.events)
    return { seed: this.settings.seed, digest: this.trace.digest, counts, failure, tick: this.tick }
  }

  /** Asynchronous work is pending: the microtasks run before the next slot. */
  settleSoon(): void {
    this.#settle = true
  }

  fail(promise: string): void {
    this.#failure ??= new SimFailure(promise)
  }

  nextBody(): { number: number; fill: number } {
    this.#bodies++
    return { number: this.#bodies, fill: this.#bodies & 0xff }
  }

  /** A leader tells another node to campaign. */
  onHandover({ from, to, term }: TimeoutNow): void {
    this.handovers.onTold(to, term)
    this.trace.print && this.trace.line(Number(from.slice(1)), `hands over to ${to}`)
  }

  onArrival(message: PeerMessage): void {
    if (message.type === 'timeoutNow') this.handovers.onArrived(message.to, message.term)
    if (this.trace.print === undefined) return
    const { type, from, to, ...rest } = message
    this.trace.line(Number(to.slice(1)), `from ${from}: ${type} ${JSON.stringify(rest)}`)
  }

  /** Lets `ticks` pass; `done` ends it earlier. True if it did. */
  async pass(ticks: number, done?: () => boolean): Promise<boolean> {
    const { scheduler } = this
    const end = scheduler.now + ticks * TICK_SLOTS
    while (scheduler.now < end) {
      if (scheduler.now % TICK_SLOTS === 0) {
        if (done?.()) return true
        this.#clients()
      }
      scheduler.runSlot(this.#handle)
      if (this.#settle) {
        this.#settle = false
        for (let turn = 0; turn < SETTLE_TURNS; turn++) await undefined
      }
      if (this.#failure !== undefined) throw this.#failure
    }
    return done?.() ?? false
  }

  restartHistory(machine: Machine): void {
    this.history.restartHistory(machine)
    this.nemesis.diskFaults.forgetBackups()
    for (const one of this.machines) one.formerDisks = []
  }

  async withoutClients(scenario: () => Promise<void>): Promise<void> {
    this.#writing = false
    await scenario()
    this.#writing = true
  }

  /** The one leader that may serve, if there is one. */
  get leader(): Machine | undefined {
    return this.machines.find((one) => one.process?.raft.serving)
  }

  async #runPhases(): Promise<void> {
    const { ticks } = this.settings
    for (const machine of this.machines) machine.start()
    this.network.start()
    if (!this.settings.startsWithFaults) await this.#recoveryPhase()
    else for (let faults = 0; faults < 4; faults++) this.nemesis.strike()
    while (this.tick < ticks) {
      await this.#faultPhase(Math.min(randomBetween(this.#random, 200, 1500), ticks - this.tick))
      await this.#recoveryPhase()
      const drill =
        grayDrillOf(this.#random, this) ??
        witnessDrillOf(this.#random, this) ??
        diskDrillOf(this.#random, this) ??
        memberDrillOf(this.#random, this) ??
        drillOf(this.#random, this)
      if (drill === undefined || this.tick >= ticks) continue
      this.counts.drills++
      await drill(this)
      await this.#recoveryPhase()
    }
    checkStores(this.machines)
  }

  async #faultPhase(ticks: number): Promise<void> {
    const end = this.tick + ticks
    this.network.troubled = true
    while (this.tick < end) {
      const pause = Math.ceil(-Math.log(1 - this.#random()) * this.settings.faultTicks)
      await this.pass(Math.min(pause, end - this.tick))
      this.nemesis.strike()
      if (this.#random() < this.settings.changeRate) this.nemesis.changeMembers()
    }
  }

  /** Ends all faults. The group must make progress, and all logs must converge. */
  async #recoveryPhase(): Promise<void> {
    this.nemesis.healAll()
    this.counts.healed++
    await this.#progress()
    this.#writing = false
    let agree = await this.pass(AGREEMENT_TICKS, () => this.nemesis.repair() && this.agreed)
    if (!agree) {
      this.nemesis.replaceReported()
      this.#writing = true
      await this.#progress()
      this.#writing = false
      agree = await this.pass(AGREEMENT_TICKS, () => this.nemesis.repair() && this.agreed)
    }
    ensure(this.agreed, `members differ ${AGREEMENT_TICKS} ticks after all faults ended`)
    ensure(agree, `rot is not repaired ${AGREEMENT_TICKS} ticks after all faults ended`)
    await this.#awaitHealth()
    await this.#awaitTrimmedWitnesses()
    this.nemesis.forgetRepaired()
    this.#writing = true
  }

  /** Although nobody writes, no member may go on calling itself or another one degraded. */
  async #awaitHealth(): Promise<void> {
    const members = this.machines.filter(({ name }) => isMember(this.leader as Machine, name))
    const complaints = (): string[] =>
      members.flatMap(({ name, process }) =>
        (process?.core.groupView.members ?? [])
          .filter(({ degraded }) => degraded)
          .map(({ id, degraded }) => `${name} reports ${degraded} of ${id}`),
      )
    if (complaints().length === 0) return
    this.counts.degradations++
    const end = this.tick + HEALTH_TICKS
    while (complaints().length > 0 && this.tick < end) await this.pass(IDLE_TICKS)
    ensure(complaints().length === 0, `${complaints()[0]} long after all faults ended`)
    // A preferred replica that has recovered takes over.
    ensure(await this.pass(PROGRESS_TICKS, () => this.agreed), 'healthy members differ')
  }

  /** No data replica lags now, so a witness keeps at most two segments. */
  async #awaitTrimmedWitnesses(): Promise<void> {
    const { machines, settings } = this
    if (settings.witnesses.length === 0) return
    // docs/operate/witness.md: "While a data replica is down, it keeps everything that is written"
    const isDown = ({ isWitness, name, wasStartRejected }: Machine): boolean =>
      wasStartRejected && !isWitness && this.leader?.voters.includes(name) === true
    if (machines.some(isDown)) return
    const isTooLong = ({ isWitness, name, process, log }: Machine): boolean =>
      isWitness &&
      process !== undefined &&
      (this.leader === undefined || isMember(this.leader, name)) &&
      log.endPosition - process.raft.status().firstPosition > 2 * settings.segmentBytes
    await this.pass(PROGRESS_TICKS, () => this.agreed && !machines.some(isTooLong))
    ensure(!machines.some(isTooLong), 'a witness keeps entries that every data replica has')
  }

  /** The group must commit something new. An operator helps only if it has lost too many disks. */
  async #progress(): Promise<void> {
    const commits = (): Promise<boolean> => {
      const before = this.history.acknowledgedIndex
      return this.pass(PROGRESS_TICKS, () => {
        return this.leader !== undefined && this.history.acknowledgedIndex > before
      })
    }
    if (await commits()) return
    const isHelped = hasLostMajority(this)
    if (isHelped) await forceGroup(this, this.#random)
    const promise = `no progress within ${PROGRESS_TICKS} ticks after all faults ended`
    ensure(isHelped && (await commits()), promise)
  }

  /**
   * True if all running members, learners too, have the same log, all of it is committed, and one
   * of them leads.
   */
  get agreed(): boolean {
    const { leader, history } = this
    if (leader === undefined) return false
    for (const machine of this.machines) {
      if (machine.wasStartRejected || !isMember(leader, machine.name)) continue
      if (machine.log.last !== history.last || machine.committedIndex !== history.last) return false
      if (machine.syncedEnd !== machine.log.endPosition) return false
      if (!history.holdsAll(machine) || machine.process?.replica.leading !== (machine === leader)) {
        return false
      }
      if (machine.process.raft.term !== leader.process?.raft.term) return false
      if (machine.process.raft.identity.standing !== 'member') return false
    }
    return true
  }

  /** What clients do in each tick. */
  #clients(): void {
    if (!this.#writing) return
    const dice = this.#random() * (this.network.troubled ? this.settings.appendTicks : IDLE_TICKS)
    if (this.network.troubled) this.#retryTick = Number.POSITIVE_INFINITY
    if (dice < 1 || this.tick >= this.#retryTick) this.#append()
    else if (dice < 1.5) this.#read()
  }

  #append(): void {
    const machine = this.#someLeader()
    const isStalled = machine === undefined && this.machines.some((one) => one.leads && one.paused)
    if (isStalled) this.#retryTick = Math.min(this.#retryTick, this.tick + RETRY_TICKS)
    else this.#retryTick = Number.POSITIVE_INFINITY
    if (machine?.process === undefined) return
    const random = this.#random
    const count = random() < 0.1 ? randomBetween(random, 8, 20) : randomBetween(random, 1, 5)
    const large = random() < 0.1
    const taken = machine.process.append(count, random() < 0.3, () =>
      large ? randomBetween(random, 200, 900) : (BODY_SIZES[randomBetween(random, 0, 5)] as number),
    )
    if (taken < count) this.counts.rejected++
    machine.touch()
  }

  #read(): void {
    this.#someLeader()?.read()
  }

  /** Clients also meet nodes that wrongly believe that they lead. */
  #someLeader(): Machine | undefined {
    const first = randomBetween(this.#random, 0, this.machines.length)
    for (let step = 0; step < this.machines.length; step++) {
      const machine = this.#machine((first + step) % this.machines.length)
      if (machine.leads && !machine.paused) return machine
    }
    return undefined
  }

  readonly #handle = (kind: number, node: number, stamp: number, item: unknown): void => {
    const machine = this.#machine(node)
    if (machine.paused && this.#defer(machine, kind, node, stamp, item)) return
    switch (kind) {
      case EventKind.tick:
        if (machine.life === item) machine.onTick(stamp)
        return
      case EventKind.turn:
        if (machine.life === stamp) machine.onTurn()
        return
      case EventKind.disk:
        if (machine.life === item && machine.process?.diskStamp === stamp) machine.onDisk()
        return
      case EventKind.deliver:
        this.#deliver(machine, item as Frame)
        return
      case EventKind.told:
        this.network.onTold(node, item as number, stamp)
        return
      case EventKind.reconnect:
        this.network.onReconnect(node, item as number)
        return
      case EventKind.silence:
        this.network.onSilence(node, item as number, stamp)
        return
      case EventKind.flush:
        this.network.flush(node, item as number)
        return
      case EventKind.transmit:
        this.network.onTransmit()
        return
      case EventKind.call:
        ;(item as () => void)()
        return
      case EventKind.restart:
        machine.onRestart()
        return
      case EventKind.read:
        if (machine.life === stamp) machine.onReadDone()
        return
      default:
        this.nemesis.onCure(stamp)
    }
  }

  /** A stopped process handles nothing until it continues; what it was sent waits. */
  #defer(machine: Machine, kind: number, node: number, stamp: number, item: unknown): boolean {
    const waits =
      kind === EventKind.tick ||
      kind === EventKind.turn ||
      kind === EventKind.deliver ||
      kind === EventKind.told ||
      kind === EventKind.disk ||
      kind === EventKind.read
    if (!waits) return false
    const slots = machine.pausedUntil - this.scheduler.now
    this.scheduler.plan(slots, kind as EventKind, node, stamp, item)
    return true
  }

  #deliver(machine: Machine, frame: Frame): void {
    if (this.network.arrives(frame)) machine.receive(frame)
    this.network.pool.give(frame)
  }

  #machine(node: number): Machine {
    return this.machines[node] as Machine
  }
}

function isMember({ memberList }: Machine, name: string): boolean {
  return memberList.members.some(({ id }) => id === name)
}

function describe(error: unknown): string {
  if (error instanceof SimFailure) return error.message
  if (error instanceof InvariantError) return `assertion of the shipped code: ${error.stack}`
  return error instanceof Error ? `${error.stack}` : String(error)
}
