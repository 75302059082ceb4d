/** The witness of a simulated broker group: the shipped I/O and core threads on a simulated disk. */

import type { Succession } from '@ringledger/base'
import { randomBetween, seededRandom } from '@ringledger/base'
import { allocateLedgerShared, type LedgerShared } from '@ringledger/engine/internal'
import { FakeDisk } from '@ringledger/io'
import { WitnessThread } from '../../../packages/broker/src/core/witness-thread.ts'
import { ledgerSettingsOf } from '../../../packages/broker/src/settings/ledger-settings.ts'
import type { CoreNote } from '../../../packages/broker/src/shared/wiring.ts'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import type { ReplicaEnvironment } from './environment.ts'
import { Host, Thread } from './event-loop.ts'
import type { SlowSyncs } from './gray/slow-syncs.ts'
import { hubOf, type Linked, startAppend, startIo } from './log-threads.ts'
import { addressOf, nodeSettingsOf } from './settings.ts'

const MAX_SEGMENTS = 3

interface WitnessProcess extends Linked {
  readonly threads: { readonly core: Thread; readonly io: Thread; readonly append: Thread }
  readonly shared: LedgerShared
  isReady: boolean
}

export class SimWitness {
  readonly world: ReplicaEnvironment
  readonly number: number
  readonly name: string
  readonly host: Host
  readonly slowDiskMs = 0
  slowSyncs: SlowSyncs | undefined
  disk: FakeDisk
  process: WitnessProcess | undefined
  readonly settings: NodeSettings

  constructor(world: ReplicaEnvironment, number: number = world.scenario.nodes) {
    this.world = world
    this.number = number
    this.name = `n${this.number}`
    this.host = new Host(addressOf(world.scenario, this.number))
    this.settings = nodeSettingsOf(world.scenario, this.number)
    this.disk = this.newDisk()
  }

  get isReachable(): boolean {
    const core = this.process?.handlers && this.process.threads.core
    return core !== undefined && core.stalledUntilMs <= this.world.loop.nowMs && !core.backlog[0]
  }

  /** What is wrong in a healthy broker group; undefined if nothing is. */
  get problem(): string | undefined {
    if (this.process?.isReady !== true) return `the witness ${this.name} is not ready`
    const segments = this.disk.list(this.settings.storePathDLedgerCommitLog).length
    return segments > MAX_SEGMENTS ? `the witness keeps ${segments} segments` : undefined
  }

  start(): void {
    if (this.process !== undefined) return
    const { loop, random } = this.world
    const settings = this.settings
    const shared = allocateLedgerShared(ledgerSettingsOf(settings))
    const threads = {
      core: new Thread(this.host),
      io: new Thread(this.host),
      append: new Thread(this.host),
    }
    const process: WitnessProcess = { threads, shared, handlers: undefined, isReady: false }
    this.process = process
    const onNote = (note: CoreNote): void => {
      ensure(note.kind !== 'halted', `the witness halts: ${JSON.stringify(note)}`)
      if (note.kind === 'log') this.onLog(note.level, note.line)
      if (note.kind === 'superseded') this.onSuperseded?.(note.succession)
      if (note.kind === 'readiness') process.isReady = note.problem === ''
    }
    loop.plan(threads.io, 0, () => {
      const { store, recovered } = startIo(this, settings, shared, threads.io)
      if (store.layout.asyncFlush) startAppend(this, settings, shared, threads.append)
      loop.spawn(threads.core, () =>
        new WitnessThread({ settings, shared, recovered }, onNote, {
          clock: loop.clockOf(this.host),
          disk: this.disk,
          random: seededRandom(Math.floor(random() * 2 ** 31)),
          makeHub: (handlers) => hubOf(this, process, handlers),
        }).start(),
      )
    })
  }

  /** Ends the process at once, and starts the next one after `downMs`. */
  stop(wanted: Ending, downMs: number = randomBetween(this.world.random, 20, 1_500)): void {
    const { loop, network } = this.world
    const ending = this.world.scenario.keepsPower ? Ending.kill : wanted
    this.onLog('info', `ends: ${ending}`)
    if (this.process !== undefined) {
      const { threads, shared } = this.process
      threads.core.isDead = threads.io.isDead = threads.append.isDead = true
      loop.sleepers.delete(shared.ioPort.append!.doorbell)
      for (const bell of [shared.ioPort.doorbell, shared.coreBell]) loop.sleepers.delete(bell)
    }
    this.process = undefined
    if (ending === Ending.power) this.disk.crash()
    else this.disk.kill()
    network.nodeGone(this.number, ending === Ending.power)
    loop.plan(loop.director, downMs, () => this.start())
  }

  loseDisk(): void {
    this.stop(Ending.kill)
    this.disk = this.newDisk()
    this.world.network.diskReplaced(this.number)
  }

  /** Only a witness of a site has it. */
  onSuperseded?(claim: Succession): void

  onLog(level: string, line: string): void {
    if (line.startsWith('passing on the log')) this.world.count('witnessTerms')
    this.world.say(this.name, `${level}: ${line}`)
  }

  newDisk(): FakeDisk {
    return new FakeDisk(seededRandom(Math.floor(this.world.random() * 2 ** 31)))
  }
}
