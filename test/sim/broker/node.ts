/**
 * A replica of the simulated broker group: its host and disk, which outlive its processes, and the
 * process that runs there now. Owns the rule that a process ends only for an injected fault.
 */
import { LedgerError, randomBetween, seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import type { ReplicaEnvironment } from './environment.ts'
import { Host } from './event-loop.ts'
import type { SlowSyncs } from './gray/slow-syncs.ts'
import type { Unit } from './history.ts'
import { type ProcessHost, SimProcess } from './process.ts'
import { addressOf, nodeSettingsOf } from './settings.ts'
import { showSettings } from './shown-settings.ts'

/** The log line of a start that gives up queues and index, unless a reset of the log forces it. */
const REBUILD = /and key index from the log: (?!the log starts after the dispatch checkpoint)/

export class SimNode implements ProcessHost {
  readonly world: ReplicaEnvironment
  readonly number: number
  readonly name: string
  readonly host: Host
  readonly settings: NodeSettings
  disk: FakeDisk
  process: SimProcess | undefined
  boots = 0
  /** When its last process ended. */
  endedMs = 0
  hasCrashed = false
  slowDiskMs = 0
  slowSyncs: SlowSyncs | undefined
  readFailureRate = 0
  maxReadMs: number
  /** Calls that have changed the disk. */
  diskChanges = 0
  /** A failure of the disk was injected since the last start, so the process may end. */
  hasDiskFault = false
  /** Files of queues or index were removed or corrupted. Nothing else may cost their rebuild. */
  hasBadDerivedFiles = false
  readonly corruptUnits: Set<Unit> = new Set()
  /** The process ends in the middle of a change of the disk, when so many more have been done. */
  #changesLeft = Number.POSITIVE_INFINITY
  #starts = 0
  #isSwitchedOff = false
  #ending: Ending = Ending.kill

  constructor(world: ReplicaEnvironment, number: number) {
    this.world = world
    this.number = number
    this.name = `n${number}`
    this.host = new Host(addressOf(world.scenario, number))
    this.settings = nodeSettingsOf(world.scenario, number)
    if (world.scenario.standby ?? world.scenario.gray ?? world.scenario.calm)
      showSettings(this.settings)
    this.maxReadMs = world.scenario.maxReadMs
    this.disk = this.newDisk()
  }

  get store(): BrokerStore | undefined {
    return this.process?.broker?.store
  }

  get isServing(): boolean {
    return this.process?.registration?.isServing === true && !this.process.isClosing
  }

  /** Peers can connect to it now. */
  get isReachable(): boolean {
    const core = this.process?.handlers && this.process.threads.core
    return core !== undefined && core.stalledUntilMs <= this.world.loop.nowMs && !core.backlog[0]
  }

  newDisk(): FakeDisk {
    const random = seededRandom(Math.floor(this.world.random() * 2 ** 31))
    const disk = new FakeDisk(random, this.world.scenario.fileSystems?.[this.number])
    disk.directBlockBytes = this.world.scenario.directBlockBytes
    disk.wallMs = () => this.world.loop.wallMs(this.host)
    disk.beforeChange = () => {
      this.diskChanges++
      if (--this.#changesLeft < 0) throw new Error('the process has ended')
    }
    return disk
  }

  start(): void {
    if (this.process !== undefined || this.#isSwitchedOff) return
    this.world.say(this.name, 'starts')
    this.world.count('starts')
    this.#starts++
    this.process = new SimProcess(this)
  }

  /** Ends the process at once, and starts the next one after `downMs`. */
  stop(wanted: Ending, downMs: number = randomBetween(this.world.random, 20, 1_500)): void {
    const { loop, network, wires, random } = this.world
    const ending = this.world.scenario.keepsPower ? Ending.kill : wanted
    const isSilent = ending === Ending.power && random() < 0.5
    this.world.say(this.name, `ends: ${ending}`)
    this.hasCrashed ||= ending === Ending.power || this.process?.isClosing !== true
    this.process?.end()
    this.process = undefined
    this.endedMs = loop.nowMs
    this.stopFaults()
    this.hasDiskFault =
      this.disk.capacityBytes < Number.POSITIVE_INFINITY || this.readFailureRate > 0
    if (ending === Ending.power) this.boots++
    if (ending === Ending.power) this.disk.crash()
    else this.disk.kill()
    network.nodeGone(this.number, isSilent)
    wires.closeAll(this.host, isSilent ? downMs : 0)
    loop.plan(loop.director, downMs, () => this.start())
  }

  /** For good: not even the start that an earlier fault has planned happens. */
  switchOff(): void {
    this.#isSwitchedOff = true
    this.stop(Ending.kill, 0)
  }

  stopInOrder(downMs?: number): void {
    const { process } = this
    if (process === undefined || !process.isStarted || process.isClosing) return
    this.world.loop.spawn(process.threads.main, async () => {
      await process.close()
      this.stop(this.world.random() < 0.5 ? Ending.kill : Ending.power, downMs)
    })
  }

  /** Also meets the next process while it recovers, if there is none now. */
  stopInChange(changes: number, ending: Ending): void {
    this.#changesLeft = changes
    this.#ending = ending
  }

  /** Cancels the faults that have not happened yet. */
  stopFaults(): void {
    this.#changesLeft = Number.POSITIVE_INFINITY
    this.disk.clearFaults()
  }

  guard(run: () => void): void {
    try {
      run()
    } catch (error) {
      if (this.#changesLeft >= 0) this.#onError(error)
    }
    if (this.#changesLeft < 0) this.stop(this.#ending)
  }

  onHalted(reason: string): void {
    ensure(this.hasDiskFault, `${this.name} leaves its group without a fault: ${reason}`)
    this.stop(Ending.kill)
  }

  onLog(level: string, line: string): void {
    this.world.say(this.name, `${level}: ${line}`)
    // An aged store begins with a log and no queues.
    const mayRebuild = this.hasBadDerivedFiles || this.#starts === 1
    ensure(mayRebuild || !REBUILD.test(line), `${this.name} has lost files: ${line}`)
  }

  #onError(error: unknown): void {
    if (!(error instanceof LedgerError)) throw error
    const isOfDisk = error.code.startsWith('DISK_') && this.hasDiskFault
    // A queue that a start has not opened shows only at its first use that it lacks units.
    const isOfQueue = this.hasBadDerivedFiles && error.message.startsWith('/store/consumequeue/')
    if (!isOfDisk && !(isOfQueue && error.code === 'CORRUPT')) throw error
    this.onLog('error', error.message)
    this.stop(Ending.kill)
  }
}
