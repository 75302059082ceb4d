/**
 * Injects faults into the group, one at a time, chosen by the seed; each expires or when the group
 * is to heal. Starts nodes again that ended because of a fault.
 */
import { LedgerError, type Random, randomBetween } from '@ringledger/base'
import { DiskError, type FakeOperation } from '@ringledger/io'
import { flipRandomBit } from './corruption.ts'
import { DiskFaults } from './disk-faults.ts'
import { Ending } from './ending.ts'
import type { Supervisor } from './environment.ts'
import { injectGrayFault } from './gray-faults.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'
import { isLastCopy } from './operator.ts'
import { EventKind, TICK_SLOTS } from './scheduler.ts'
import type { FaultWeights } from './settings.ts'

const DISK_OPERATIONS: readonly FakeOperation[] = [
  'write',
  'fdatasync',
  'fdatasync',
  'fsync',
  'truncate',
  'rename',
  'fsync directory',
  'open',
  'read',
]

type Harm = (machine: Machine) => void

export class Nemesis implements Supervisor {
  readonly diskFaults: DiskFaults
  readonly #world: Group
  readonly #random: Random
  readonly #harms: readonly { weight: number; harm: Harm }[]
  readonly #weight: number
  /**
   * Functions that end a fault. Each is called once, when its time has come or when all faults end.
   */
  readonly #cures = new Map<number, () => void>()
  #cure = 0

  constructor(world: Group, random: Random) {
    this.#world = world
    this.#random = random
    this.diskFaults = new DiskFaults(world, random)
    const harms: Readonly<Record<keyof FaultWeights, Harm>> = {
      link: (machine) => this.#breakLink(machine),
      partition: () => this.#partition(),
      oneWay: (machine) => this.#blockOneWay(machine),
      pause: (machine) => this.#pause(machine),
      skew: (machine) => this.#skew(machine),
      power: (machine) => this.#losePower(machine),
      powerInCall: (machine) => this.#stopInCall(machine),
      kill: (machine) => this.#kill(machine),
      stop: (machine) => this.#stopCleanly(machine),
      diskError: (machine) => this.#failDisk(machine),
      fullDisk: (machine) => this.#fillDisk(machine),
      slowDisk: (machine) => this.#slowDisk(machine),
      slowSocket: (machine) => this.#slowSocket(machine),
      gray: (machine) => this.#slowDown(machine),
      transfer: (machine) => this.#transfer(machine),
      trim: (machine) => this.#trim(machine),
      flip: (machine) => this.#corrupt(machine),
      lostDisk: (machine) => this.#loseDisks(machine),
      killBeforeSync: (machine) => this.#killBeforeSync(machine),
    }
    const { faults } = world.settings
    this.#harms = (Object.keys(harms) as (keyof FaultWeights)[]).map((kind) => ({
      weight: faults[kind],
      harm: harms[kind],
    }))
    this.#weight = this.#harms.reduce((sum, { weight }) => sum + weight, 0)
  }

  /** Injects one fault. */
  strike(): void {
    const machines = this.#world.machines
    const machine = machines[randomBetween(this.#random, 0, machines.length)] as Machine
    // Prefer the leader: a fault there does the most harm.
    const leader = machines.find((one) => one.leads)
    const victim = leader !== undefined && this.#random() < 0.4 ? leader : machine
    let dice = this.#random() * this.#weight
    for (const { weight, harm } of this.#harms) {
      dice -= weight
      if (dice >= 0) continue
      harm(victim)
      return
    }
  }

  /** Asks whoever leads to add some node, to give it a vote or to remove it. */
  changeMembers(): void {
    const { machines } = this.#world
    const { name: id, place } = machines[randomBetween(this.#random, 0, machines.length)] as Machine
    const leader = this.#world.machines.find((one) => one.leads && !one.paused)
    const process = leader?.process
    if (leader === undefined || process === undefined || process.closing) return
    const member = leader.memberList.members.find((one) => one.id === id)
    // A group that only shrank would seldom have a majority to lose.
    const chance = member?.votes !== true ? 0.1 : leader.voters.length > 3 ? 0.7 : 0.25
    const leaves = member !== undefined && this.#random() < chance
    if (member?.votes === true && !leaves) return
    const others = leader.voters.filter((name) => name !== id)
    const after = leaves || member === undefined ? others : [...others, id]
    if (!this.#isMinor(after)) return
    process.changeMembers(
      member === undefined
        ? { kind: 'add', ...place }
        : { kind: leaves ? 'remove' : 'promote', id },
    )
    leader.touch()
  }

  /** Ends all faults and starts the nodes that are down. */
  healAll(): void {
    for (const cure of [...this.#cures.keys()]) this.onCure(cure)
    const { network, machines } = this.#world
    network.heal()
    for (const machine of machines) {
      machine.stopFaults()
      if (!machine.up) machine.start()
    }
  }

  /**
   * Lets corrupt members check their files. Returns true once all corruption was found and
   * repaired.
   */
  repair(): boolean {
    let done = true
    for (const machine of this.#world.machines) {
      if (!machine.isCorrupt || machine.wasStartRejected) continue
      machine.scrub()
      done = done && machine.healthy
    }
    return done
  }

  /**
   * An operator empties a member whose corruption cannot be repaired: the bounds of an entry are
   * unknown because its index unit is corrupt too, every other member has deleted it, or the node
   * has left the group and nobody sends it what it lacks. Any other flipped bit must be repaired.
   */
  replaceReported(): void {
    for (const machine of this.#world.machines) {
      const isBeyondRepair =
        machine.reports && (machine.flips >= 2 || isLastCopy(this.#world, machine))
      const isStranded = this.#hasLeftHalfway(machine)
      if (!machine.wasStartRejected && !isBeyondRepair && !isStranded) continue
      this.#world.counts.reported++
      machine.stop(Ending.kill, false)
      machine.replaceDisk()
      machine.start()
    }
  }

  #hasLeftHalfway({ name, isCorrupt, process }: Machine): boolean {
    const isMember = this.#world.leader?.memberList.members.some(({ id }) => id === name) ?? true
    return isCorrupt && !isMember && (process?.raft.status().healing?.untilPosition ?? 0) > 0
  }

  /** Everything is repaired: members may be corrupted again. */
  forgetRepaired(): void {
    for (const machine of this.#world.machines) {
      if (!machine.isCorrupt || machine.wasStartRejected) continue
      machine.forgetCorruption()
      this.#world.counts.repairs++
    }
  }

  /**
   * Whether corruption is, or would be, in a minority of `voters` only, also of those that no
   * longer start.
   */
  #isMinor(voters: readonly string[], more?: string): boolean {
    const corrupted = this.#world.machines.filter(
      (machine) => voters.includes(machine.name) && (machine.isCorrupt || machine.name === more),
    )
    return corrupted.length === 0 || corrupted.length * 2 < voters.length
  }

  onCure(cure: number): void {
    const end = this.#cures.get(cure)
    this.#cures.delete(cure)
    end?.()
  }

  onStoppedInCall(node: number, ending: Ending): void {
    const machine = this.#machine(node)
    this.#world.counts.powerLossesInCalls++
    machine.stop(ending, ending === Ending.power)
    this.#restart(machine)
    if (machine.killsBeforeSync)
      machine.stopInChange(randomBetween(this.#random, 0, 12), Ending.power)
    machine.killsBeforeSync = false
  }

  /** A process that left the group because of its disk ends; an operator starts it again. */
  onFailStop(node: number): void {
    const machine = this.#machine(node)
    const { life, process } = machine
    this.#after(randomBetween(this.#random, 1, 40), () => {
      if (machine.life !== life || machine.process !== process) return
      machine.stop(this.#random() < 0.5 ? Ending.power : Ending.kill, false)
      this.#restart(machine)
    })
  }

  onClosed(node: number): void {
    const machine = this.#machine(node)
    const { life } = machine
    this.#after(0, () => {
      if (machine.life !== life) return
      machine.stop(this.#random() < 0.3 ? Ending.power : Ending.kill, false)
      this.#restart(machine)
    })
  }

  onFailedStart(node: number, error: unknown): void {
    const machine = this.#machine(node)
    const { trace, counts } = this.#world
    const text = error instanceof Error ? error.message : String(error)
    trace.print && trace.line(machine.number, `does not start: ${text}`)
    if (error instanceof DiskError && (machine.faultsPending > 0 || error.code === 'DISK_FULL')) {
      machine.stop(Ending.kill, false)
      this.#restart(machine)
      return
    }
    const path = machine.endangeredSlotPath
    const hasCause = machine.isCorrupt || (path !== undefined && text.includes(path))
    if (!hasCause || !(error instanceof LedgerError) || error.code !== 'CORRUPT') throw error
    counts.rejectedStarts++
    machine.wasStartRejected = true
    machine.stop(Ending.kill, false)
  }

  #machine(node: number): Machine {
    return this.#world.machines[node] as Machine
  }

  #breakLink(machine: Machine): void {
    const peer = this.#other(machine)
    if (peer === undefined) return
    this.#world.network.breakLink(machine.number, peer.number, this.#random() < 0.3)
  }

  #partition(): void {
    const { network, machines, counts } = this.#world
    const side = machines.map(() => this.#random() < 0.5)
    counts.partitions++
    for (const a of machines) {
      for (const b of machines) {
        if (a === b || side[a.number] === side[b.number]) continue
        network.setBlocked(a.number, b.number, true)
        this.#openLater(a, b)
      }
    }
  }

  #blockOneWay(machine: Machine): void {
    const { network, counts } = this.#world
    const peer = this.#other(machine)
    if (peer === undefined) return
    counts.oneWayPartitions++
    const all = this.#random() < 0.5
    const inward = this.#random() < 0.5
    for (const other of this.#world.machines) {
      if (other === machine || (!all && other !== peer)) continue
      const [from, to] = inward ? [other, machine] : [machine, other]
      network.setBlocked(from.number, to.number, true)
      this.#openLater(from, to)
    }
  }

  #openLater(from: Machine, to: Machine): void {
    this.#after(this.#ticks(5, 200), () => {
      this.#world.network.setBlocked(from.number, to.number, false)
    })
  }

  #pause(machine: Machine): void {
    if (!machine.up) return
    this.#world.counts.pauses++
    const until = this.#world.scheduler.now + this.#ticks(1, 80)
    machine.pausedUntil = Math.max(machine.pausedUntil, until)
  }

  #skew(machine: Machine): void {
    this.#world.counts.clockSkews++
    machine.tickSlots = TICK_SLOTS * (0.7 + this.#random() * 0.6)
    this.#after(this.#ticks(100, 800), () => {
      machine.tickSlots = TICK_SLOTS
    })
  }

  /** Cuts the power of one node, of some, or of all. */
  #losePower(machine: Machine): void {
    const dice = this.#random()
    for (const one of this.#world.machines) {
      const hit = one === machine || dice < 0.15 || (dice < 0.4 && this.#random() < 0.5)
      if (!hit || !one.up) continue
      this.#world.counts.powerLosses++
      one.stop(Ending.power, this.#random() < 0.5)
      this.#restart(one)
    }
  }

  #kill(machine: Machine): void {
    if (!machine.up) return
    this.#world.counts.kills++
    machine.stop(Ending.kill, false)
    this.#restart(machine)
  }

  #stopInCall(machine: Machine): void {
    const ending = this.#random() < 0.7 ? Ending.power : Ending.kill
    machine.stopInChange(randomBetween(this.#random, 0, 30), ending)
  }

  #stopCleanly(machine: Machine): void {
    const { process } = machine
    if (process === undefined || process.closing) return
    this.#world.counts.cleanStops++
    process.close()
    machine.planDisk(2)
  }

  #failDisk(machine: Machine): void {
    this.#world.counts.diskErrors++
    machine.faultsPending++
    machine.disk.failOn({
      operation: DISK_OPERATIONS[
        randomBetween(this.#random, 0, DISK_OPERATIONS.length)
      ] as FakeOperation,
      path: '/',
      errno: 'EIO',
      after: randomBetween(this.#random, 0, 6),
    })
  }

  #fillDisk(machine: Machine): void {
    this.#world.counts.fullDisks++
    const { disk } = machine
    disk.capacityBytes = 1
    disk.capacityBytes = disk.usedBytes + randomBetween(this.#random, 0, 4) * 512
    this.#after(this.#ticks(20, 300), () => {
      disk.capacityBytes = Number.POSITIVE_INFINITY
    })
  }

  #slowDisk(machine: Machine): void {
    this.#world.counts.slowDisks++
    machine.slowDiskSlots = this.#ticks(2, 40)
    this.#after(this.#ticks(20, 300), () => {
      machine.slowDiskSlots = 0
    })
  }

  #slowDown(machine: Machine): void {
    this.#after(this.#ticks(40, 600), injectGrayFault(this.#world, machine, this.#random).end)
  }

  #slowSocket(machine: Machine): void {
    const peer = this.#other(machine)
    if (peer === undefined) return
    const { network, counts } = this.#world
    counts.slowSockets++
    network.setSlowSocket(machine.number, peer.number, true)
    this.#after(this.#ticks(20, 300), () => {
      network.setSlowSocket(machine.number, peer.number, false)
    })
  }

  #transfer(machine: Machine): void {
    const peer = this.#other(machine)
    if (peer === undefined) return
    const { process } = machine
    if (process === undefined || process.closing) return
    const { trace } = this.#world
    trace.print && trace.line(machine.number, `is asked to hand over to ${peer.name}`)
    process.core.transfer(peer.name)
  }

  /** Deletes up to the commit position or a little less, whoever lags behind. */
  #trim(machine: Machine): void {
    const kept = this.#random() < 0.5 ? 0 : randomBetween(this.#random, 0, 40)
    machine.trimTo(machine.committedIndex - kept)
  }

  /** Takes a backup, or replaces the disk of one node or of several. */
  #loseDisks(machine: Machine): void {
    const dice = this.#random()
    if (dice < 0.4) {
      for (const one of this.#world.machines) this.diskFaults.backUp(one)
      return
    }
    for (const one of this.#world.machines) {
      const hit = one === machine || (dice < 0.5 && this.#random() < 0.5)
      if (hit && this.diskFaults.replace(one)) this.#restart(one)
    }
  }

  /** A change of the members is what makes the record of term and vote differ in several sectors. */
  #killBeforeSync(machine: Machine): void {
    machine.killsBeforeSync = true
    this.changeMembers()
  }

  /** Only a minority is corrupt at any time. */
  #corrupt(machine: Machine): void {
    const { machines, counts } = this.#world
    // Every membership configuration that some node goes by must keep a healthy majority.
    if (!machines.every(({ voters }) => this.#isMinor(voters, machine.name))) return
    if (!flipRandomBit(machine, this.#random)) return
    counts.bitFlips++
    if (this.#random() < 0.3) this.#kill(machine)
  }

  #restart(machine: Machine): void {
    if (this.#random() < 0.2) machine.stopInChange(randomBetween(this.#random, 0, 25), Ending.power)
    machine.restartIn(this.#random() < 0.6 ? this.#ticks(1, 20) : this.#ticks(20, 300))
  }

  #other(machine: Machine): Machine | undefined {
    const { machines } = this.#world
    if (machines.length < 2) return undefined
    const step = randomBetween(this.#random, 1, machines.length)
    return machines[(machine.number + step) % machines.length]
  }

  /** A random number of ticks, in slots. */
  #ticks(low: number, high: number): number {
    // Short times are more frequent.
    const span = this.#random() ** 2 * (high - low)
    return Math.round((low + span) * TICK_SLOTS)
  }

  #after(slots: number, end: () => void): void {
    const cure = this.#cure++
    this.#cures.set(cure, end)
    this.#world.scheduler.plan(slots, EventKind.heal, 0, cure)
  }
}
