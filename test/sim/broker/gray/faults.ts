/** Injects the lasting fault of a gray seed. Invariant: a majority of the voters stays alive. */
import { Ending } from '../../ending.ts'
import { SLOT_MS } from '../../scheduler.ts'
import type { Thread } from '../event-loop.ts'
import { type Cluster, UsedRatio } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { pick } from '../settings.ts'
import type { SimWitness } from '../witness.ts'
import { type GrayKind, type GrayScenario, LARGE_MESSAGE_BYTES } from './scenario.ts'

type Voter = SimNode | SimWitness

/** Between two pauses of a slow thread. */
const RUNNING_MS = 3 * SLOT_MS
/** The peers of a core thread that is silent for so long close their connections. */
const SILENCE_MS = 4_000
const FROZEN_DISK_MS = 5_000

export class GrayFault {
  readonly victims: readonly Voter[]
  readonly #group: Cluster
  readonly #gray: GrayScenario
  readonly #voters: readonly Voter[]
  readonly #untilMs: number

  /** Disks and threads recover after `lastsMs`. Call `heal` then. */
  constructor(group: Cluster, gray: GrayScenario, leader: SimNode, lastsMs: number) {
    const { nodes, witness, loop } = group
    this.#group = group
    this.#gray = gray
    this.#voters = witness === undefined ? nodes : [...nodes, witness]
    this.#untilMs = loop.nowMs + lastsMs
    this.victims = this.#chooseVictims(leader)
    const names = this.victims.map(({ name }) => name).join(' ')
    group.say('nemesis', `${gray.kind} of ${gray.severityMs} ms at ${names}; ${leader.name} leads`)
    for (const victim of this.victims) this.#faults[gray.kind](victim)
    if (gray.hasRetention) for (const { disk } of nodes) disk.shownUsedRatio = UsedRatio.FORCED
    if (gray.kind !== 'vote') return
    const spare = nodes.filter((node) => node !== leader && !this.victims.includes(node))
    const dying = [leader, ...spare].slice(0, this.#voters.length >> 1)
    for (const node of dying) node.stop(pick(group.random, [Ending.kill, Ending.power]), lastsMs)
  }

  heal(): void {
    this.#group.network.heal()
    for (const victim of this.victims) victim.slowSyncs = undefined
    if (this.#gray.hasRetention) for (const { disk } of this.#group.nodes) disk.shownUsedRatio = 0
  }

  #chooseVictims(leader: SimNode): readonly Voter[] {
    const { nodes, witness, random } = this.#group
    const { kind, role, hasSecondVictim } = this.#gray
    if (kind === 'allDisks' || kind === 'largeMessages') return this.#voters
    const followers = nodes.filter((node) => node !== leader)
    const first = { leader, witness, follower: pick(random, followers) }[role] as Voter
    const rest = followers.filter((node) => node !== first)
    return hasSecondVictim ? [first, pick(random, rest)] : [first]
  }

  readonly #faults: Record<GrayKind, (victim: Voter) => void> = {
    disk: (victim) => this.#slowDisk(victim),
    vote: (victim) => this.#slowDisk(victim),
    allDisks: (victim) => {
      this.#slowDisk(victim)
      const { threads } = victim.process!
      const { severityMs, sharesDisk } = this.#gray
      // Such a disk also delays the broker thread's few file calls, as that of a status request.
      if (sharesDisk && severityMs >= FROZEN_DISK_MS && 'broker' in threads) {
        this.#slowThreads(victim, [threads.broker])
      }
    },
    ioThread: (victim) => this.#slowThreads(victim, [victim.process!.threads.io]),
    coreThread: (victim) => this.#slowThreads(victim, [victim.process!.threads.core]),
    brokerThread: (victim) => {
      const { broker, writer } = (victim as SimNode).process!.threads
      this.#slowThreads(victim, [this.#gray.sharesDisk ? broker : writer])
    },
    networkThread: (victim) => {
      this.#slowThreads(victim, (victim as SimNode).process!.networkThreads.slice(0, 1))
    },
    mainThread: (victim) => this.#slowThreads(victim, [(victim as SimNode).process!.threads.main]),
    allThreads: (victim) => {
      const process = victim.process!
      const all = 'allThreads' in process ? process.allThreads : Object.values(process.threads)
      this.#slowThreads(victim, all)
    },
    linkDelay: (victim) => {
      const slots = Math.ceil(this.#gray.severityMs / SLOT_MS)
      for (const [from, to] of this.#linksOf(victim)) this.#group.network.setDelay(from, to, slots)
    },
    linkRate: (victim) => this.#narrowLinks(victim, 16 * 1024),
    largeMessages: (victim) => this.#narrowLinks(victim, LARGE_MESSAGE_BYTES),
  }

  #slowDisk(victim: Voter): void {
    const { severityMs, sharesDisk } = this.#gray
    victim.slowSyncs = { syncMs: severityMs, untilMs: this.#untilMs, includesStore: sharesDisk }
  }

  #slowThreads(victim: Voter, threads: readonly Thread[]): void {
    const { loop, network } = this.#group
    const pauseMs = Math.min(this.#gray.severityMs, this.#untilMs - loop.nowMs)
    if (pauseMs <= 0) return
    for (const thread of threads) thread.stalledUntilMs = loop.nowMs + pauseMs
    loop.plan(loop.director, pauseMs + RUNNING_MS, () => this.#slowThreads(victim, threads))
    if (pauseMs <= SILENCE_MS || !threads.includes(victim.process!.threads.core)) return
    loop.plan(loop.director, SILENCE_MS, () => {
      for (const [from, to] of this.#linksOf(victim)) network.breakLink(from, to, false)
    })
  }

  /** So that `sizeBytes` take as long as the severity says. */
  #narrowLinks(victim: Voter, sizeBytes: number): void {
    const bytesPerSecond = (sizeBytes * 1_000) / this.#gray.severityMs
    for (const [from, to] of this.#linksOf(victim)) {
      this.#group.network.bandwidth.limitLink(from, to, bytesPerSecond)
    }
  }

  *#linksOf(victim: Voter): Generator<[from: number, to: number]> {
    const { direction } = this.#gray
    for (const { number } of this.#voters.filter((peer) => peer !== victim)) {
      if (direction !== 'in') yield [victim.number, number]
      if (direction !== 'out') yield [number, victim.number]
    }
  }
}
