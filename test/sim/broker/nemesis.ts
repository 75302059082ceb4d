/**
 * Injects the faults, most of them at the leader, and ends all of them on request. Owns the rule
 * that it stays within what the guarantees cover: only one replica of a run loses or corrupts data.
 */

import { dirname } from 'node:path'
import { type Random, randomBetween } from '@ringledger/base'
import type { FakeDisk, FakeOperation } from '@ringledger/io'
import {
  CQ_UNIT_BYTES,
  fileNameOfOffset,
  KEY_INDEX_ENTRY_BYTES,
  keyIndexEntryAt,
  keyIndexSlotAt,
} from '@ringledger/protocol'
import { Ending } from '../ending.ts'
import type { Environment } from './environment.ts'
import type { Task } from './event-loop.ts'
import { backdateSegments } from './kept-log.ts'
import type { SimNode } from './node.ts'
import { type Fault, pick } from './settings.ts'
import type { SimWitness } from './witness.ts'

/** How full a disk must be for retention to delete expired segments, any segments, and be full. */
export const UsedRatio = { EXPIRED: 0.8, FORCED: 0.87, FULL: 0.95 } as const
const STEPS_MS = [400, 3_000, 120_000, 2 * 3_600_000]
/** What a start must build again from the log if somebody has removed it. */
const DERIVED_FILES = ['consumequeue', 'consumequeue/T/1', 'index', 'ringledger-dispatch']
const LAG_MS = 7_000
const OPERATIONS: readonly FakeOperation[] = ['write', 'write', 'fdatasync', 'open', 'rename']

export interface Cluster extends Environment {
  readonly nodes: readonly SimNode[]
  readonly witness: SimWitness | undefined
}

export class Nemesis {
  readonly #world: Cluster
  readonly #random: Random
  readonly #cures = new Map<Task, () => void>()
  readonly #victim: SimNode
  #backup: FakeDisk | undefined
  #hasLostDisk = false
  #lagsUntilMs = 0

  constructor(world: Cluster) {
    this.#world = world
    this.#random = world.random
    this.#victim = pick(world.random, world.nodes)
  }

  strike(chosen?: Fault): void {
    const { nodes, scenario, witness } = this.#world
    if (witness !== undefined && chosen === undefined && this.#random() < 0.3)
      this.#strikeWitness(witness)
    const weights = Object.entries(scenario.faults) as [Fault, number][]
    let dice = this.#random() * weights.reduce((sum, [, weight]) => sum + weight, 0)
    const fault = chosen ?? weights.find(([, weight]) => (dice -= weight) < 0)?.[0] ?? 'transfer'
    const leader = this.#random() < 0.7 ? nodes.find(({ isServing }) => isServing) : undefined
    const node = leader ?? pick(this.#random, nodes)
    const lastsMs = randomBetween(this.#random, 50, 2_500)
    this.#world.say('nemesis', `${fault} at ${node.name} for ${lastsMs} ms`)
    this.#world.count('faults')
    this.#faults[fault](node, lastsMs)
  }

  /** The replica deletes as much of its log as its settings allow. */
  #press(node: SimNode, lastsMs: number): void {
    backdateSegments(node, this.#world)
    this.#set(node.disk, 'shownUsedRatio', UsedRatio.FORCED, 0, lastsMs)
  }

  #strikeWitness(witness: SimWitness): void {
    const { nodes, scenario } = this.#world
    const lastsMs = randomBetween(this.#random, 50, 2_500)
    const dice = this.#random()
    const leader = nodes.find(({ isServing }) => isServing)
    if (dice < 0.3) witness.stop(pick(this.#random, [Ending.kill, Ending.power]), lastsMs)
    else if (dice < 0.4) this.#block(witness, lastsMs, true, true)
    else if (dice < 0.5 && scenario.faults.lostDisk > 0 && !this.#hasLostDisk) {
      this.#hasLostDisk = true
      witness.loseDisk()
    } else if (leader !== undefined) {
      // Only the witness has what the leader commits until it fails too.
      for (const follower of this.#others(leader)) follower.stop(Ending.kill, lastsMs)
      this.#toggle(lastsMs, (isOn) => isOn || leader.stop(Ending.kill, 2 * lastsMs))
    }
  }

  isolate(node: SimNode, lastsMs: number): void {
    this.#block(node, lastsMs, true, true)
  }

  /** No replica runs, or none can be reached by clients, name servers and other broker groups. */
  takeAllDown(lastsMs: number): void {
    const ending = pick(this.#random, [Ending.kill, Ending.power, undefined])
    this.#world.say('nemesis', `outage by ${ending ?? 'the network'} for ${lastsMs} ms`)
    this.#world.count('outages')
    for (const node of this.#world.nodes) {
      if (ending === undefined) this.#set(node.host, 'isCutOff', true, false, lastsMs)
      else node.stop(ending, lastsMs)
    }
  }

  healAll(): void {
    const { nodes, network, clocks } = this.#world
    for (const [task, cure] of this.#cures) {
      task.cancel()
      cure()
    }
    network.heal()
    this.#world.witness?.start()
    for (const node of nodes) {
      node.stopFaults()
      clocks.set(node.host, 0)
      node.start()
    }
  }

  readonly #faults: Record<Fault, (node: SimNode, lastsMs: number) => void> = {
    link: (node) => {
      const peer = pick(this.#random, this.#others(node))
      if (peer) this.#world.network.breakLink(node.number, peer.number, this.#random() < 0.3)
    },
    partition: (node, lastsMs) => this.#block(node, lastsMs, true, true),
    oneWay: (node, lastsMs) => {
      const isOutward = this.#random() < 0.5
      this.#block(node, lastsMs, isOutward, !isOutward)
    },
    slowSocket: (node, lastsMs) => {
      for (const peer of this.#others(node).slice(0, 1)) {
        this.#toggle(lastsMs, (isOn) => {
          this.#world.network.setSlowSocket(node.number, peer.number, isOn)
        })
      }
    },
    cutOff: (node, lastsMs) => {
      this.#block(node, lastsMs, true, true)
      this.#set(node.host, 'isCutOff', true, false, lastsMs)
    },
    stall: ({ process }, lastsMs) => {
      const all = process?.allThreads ?? []
      for (const thread of this.#random() < 0.4 ? all : all.filter(() => this.#random() < 0.3)) {
        thread.stalledUntilMs = Math.max(thread.stalledUntilMs, this.#world.loop.nowMs + lastsMs)
      }
    },
    stallInDuty: (node, lastsMs) => this.#stallInDuty(node, lastsMs),
    skew: ({ host }, lastsMs) =>
      this.#set(host, 'timerFactor', 0.7 + this.#random() * 0.6, 1, lastsMs),
    clockStep: (node, lastsMs) => {
      const offsetMs = pick(this.#random, STEPS_MS) * (this.#random() < 0.6 ? 1 : -1)
      this.#toggle(lastsMs, (isOn) => this.#world.clocks.set(node.host, isOn ? offsetMs : 0))
    },
    kill: (node, lastsMs) => node.stop(Ending.kill, lastsMs),
    power: (node, lastsMs) => node.stop(Ending.power, lastsMs),
    powerOfAll: () => {
      for (const node of this.#world.nodes) node.stop(Ending.power)
    },
    endInWrite: (node) => {
      const ending = pick(this.#random, [Ending.kill, Ending.power])
      if (this.#random() < 0.3) node.stop(ending, 50)
      node.stopInChange(randomBetween(this.#random, 0, 60), ending)
    },
    stop: (node) => node.stopInOrder(),
    diskError: (node) => {
      const path = pick(this.#random, ['dledger-', 'consumequeue', '/store/index', '/store/'])
      const after = randomBetween(this.#random, 0, 10)
      node.hasDiskFault = true
      node.disk.failOn({ operation: pick(this.#random, OPERATIONS), path, errno: 'EIO', after })
    },
    fullDisk: (node, lastsMs) => {
      const { disk } = node
      node.hasDiskFault = true
      this.#set(disk, 'shownUsedRatio', UsedRatio.FULL, 0, lastsMs)
      if (this.#random() < 0.5) return
      this.#world.history.hasFilledDisk = true
      this.#set(disk, 'capacityBytes', disk.usedBytes + 2_048, Number.POSITIVE_INFINITY, lastsMs)
    },
    slowDisk: (node, lastsMs) => this.#set(node, 'slowDiskMs', lastsMs / 10, 0, lastsMs),
    readError: (node, lastsMs) => {
      node.hasDiskFault = true
      this.#set(node, 'readFailureRate', 0.3, 0, lastsMs)
    },
    transfer: (node) => this.#transfer(node),
    retention: (node, lastsMs) => {
      for (const one of this.#random() < 0.5 ? [node] : this.#world.nodes) this.#press(one, lastsMs)
    },
    lagBehindRetention: () => {
      const { loop, nodes } = this.#world
      if (loop.nowMs < this.#lagsUntilMs) return
      const node = pick(this.#random, nodes)
      this.#lagsUntilMs = loop.nowMs + LAG_MS
      node.stop(Ending.kill, LAG_MS)
      for (const other of this.#others(node)) this.#press(other, LAG_MS)
    },
    lostDisk: () => this.#loseDisk(this.#victim),
    lostFiles: (node, lastsMs) => {
      const path = `${node.settings.storePathRootDir}/${pick(this.#random, DERIVED_FILES)}`
      node.stop(Ending.kill, lastsMs)
      node.hasBadDerivedFiles = true
      node.disk.removeAll(path)
      if (node.disk.exists(dirname(path))) node.disk.syncDirectory(dirname(path))
      this.#world.say(node.name, `loses ${path}`)
    },
    rot: () => this.#corrupt(this.#victim),
    unitRot: (node, lastsMs) => this.#rotUnit(node, lastsMs),
    indexRot: (node, lastsMs) => this.#rotIndex(node, lastsMs),
    nameServer: (_node, lastsMs) => this.#world.nameServers.restartOne(lastsMs),
  }

  #others(node: SimNode | SimWitness): SimNode[] {
    return this.#world.nodes.filter((other) => other !== node)
  }

  #toggle(lastsMs: number, set: (isOn: boolean) => void): void {
    const { loop } = this.#world
    const task = loop.plan(loop.director, lastsMs, () => {
      this.#cures.delete(task)
      set(false)
    })
    this.#cures.set(task, () => set(false))
    set(true)
  }

  #set<Owner, Key extends keyof Owner>(
    owner: Owner,
    key: Key,
    faulty: Owner[Key],
    healthy: Owner[Key],
    lastsMs: number,
  ): void {
    this.#toggle(lastsMs, (isOn) => {
      owner[key] = isOn ? faulty : healthy
    })
  }

  #block(node: SimNode | SimWitness, lastsMs: number, isOutward: boolean, isInward: boolean): void {
    const { network, witness } = this.#world
    const all =
      witness === undefined || witness === node
        ? this.#others(node)
        : [...this.#others(node), witness]
    const peers = all.filter(() => this.#random() < 0.9)
    this.#toggle(lastsMs, (isOn) => {
      for (const peer of peers) {
        if (isOutward) network.setBlocked(node.number, peer.number, isOn)
        if (isInward) network.setBlocked(peer.number, node.number, isOn)
      }
    })
  }

  #transfer({ process }: SimNode): void {
    if (!process?.isStarted || process.isClosing) return
    this.#world.loop.plan(process.threads.core, 0, () => process.core?.transfer())
  }

  /** Meanwhile leadership leaves, and may come back. */
  #stallInDuty(node: SimNode, lastsMs: number): void {
    const { loop, nodes } = this.#world
    if (!node.process?.isStarted) return
    node.process.stallInDuty(lastsMs)
    for (const share of [0.2, 0.5, 0.7]) {
      loop.plan(loop.director, lastsMs * share, () => {
        const leader = nodes.find(({ process }) => process?.registration?.role === 'leader')
        if (leader !== undefined && (leader !== node || share === 0.2)) this.#transfer(leader)
      })
    }
  }

  /** The first time it may only take the backup that is put back the second time. */
  #loseDisk(node: SimNode): void {
    if (this.#hasLostDisk) return
    if (this.#backup === undefined && this.#random() < 0.4) {
      this.#backup = node.newDisk()
      node.disk.copyTo(this.#backup)
      return
    }
    this.#hasLostDisk = true
    node.stop(Ending.power)
    node.disk = this.#backup ?? node.newDisk()
    this.#world.network.diskReplaced(node.number)
    this.#world.count('lostDisks')
  }

  /** Flips a bit in a committed part of the log that a start cannot take for a torn write. */
  #corrupt(node: SimNode): void {
    const { process, store, settings, disk } = node
    if (process?.log === undefined || store === undefined) return
    const provenEnd = process.log.end.position - process.log.unsyncedIndexBytes
    const end = Math.min(provenEnd, store.dispatchedPosition) - 2 * settings.maxMessageSize
    const first = this.#world.scenario.age.position
    if (end <= first) return
    const position = randomBetween(this.#random, first, end)
    const offset = position % settings.mappedFileSizeCommitLog
    const path = `${settings.storePathDLedgerCommitLog}/${`${position - offset}`.padStart(20, '0')}`
    disk.flipBit(path, offset, randomBetween(this.#random, 0, 8))
    this.#world.say(node.name, `a bit flips at ${position}`)
    this.#world.count('flips')
  }

  /** Flips a bit in a consume queue's unit, while the process is down. */
  #rotUnit(node: SimNode, downMs: number): void {
    const { storePathRootDir, mappedFileSizeConsumeQueue } = node.settings
    const known = pick(this.#random, this.#world.history.allUnits())
    if (known === undefined) return
    const { topic, unit } = known
    const position = unit.queueOffset * CQ_UNIT_BYTES
    const offset = position % mappedFileSizeConsumeQueue
    const file = `${topic}/${unit.queueId}/${fileNameOfOffset(position - offset)}`
    node.stop(Ending.kill, downMs / 4)
    node.corruptUnits.add(unit)
    const byte = offset + randomBetween(this.#random, 0, CQ_UNIT_BYTES)
    this.#flipDerived(node, `${storePathRootDir}/consumequeue/${file}`, byte)
  }

  /** Flips a bit in a slot or link of the newest index file. A power loss has it checked. */
  #rotIndex(node: SimNode, downMs: number): void {
    const { storePathRootDir, maxHashSlotNum } = node.settings
    const number = randomBetween(this.#random, 1, 20)
    const link = keyIndexEntryAt(number, maxHashSlotNum) + KEY_INDEX_ENTRY_BYTES - 4
    const word = pick(this.#random, [link, keyIndexSlotAt(number, maxHashSlotNum)])
    const directory = `${storePathRootDir}/index`
    node.stop(Ending.power, downMs / 4)
    this.#flipDerived(node, `${directory}/${node.disk.list(directory).at(-1)}`, word + 3)
  }

  #flipDerived(node: SimNode, path: string, position: number): void {
    if (position >= (node.disk.stat(path)?.sizeBytes ?? 0)) return
    node.hasBadDerivedFiles = true
    node.disk.flipBit(path, position, randomBetween(this.#random, 0, 8))
    this.#world.say(node.name, `a bit flips at ${position} of ${path}`)
    this.#world.count('derivedFlips')
  }
}
