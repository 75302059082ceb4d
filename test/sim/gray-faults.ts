/**
 * Faults that make a node slow and leave it alive. Severities are log-uniform, from barely
 * noticeable to hung, because a fixed threshold fails in a narrow band of them.
 */
import type { Random } from '@ringledger/base'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'
import { SLOT_MS } from './scheduler.ts'
import { pick } from './settings.ts'

const MILDEST_MS = 20
/** Longer than any fault lasts. */
export const HUNG_MS = 120_000
/** The hub closes a connection that is silent for longer, which makes it a partition. */
const LONGEST_DELAY_MS = 4000
const LOWEST_BYTES_PER_SECOND = 2000

export interface GrayFault {
  /** The bandwidth that is left to the node, if it is limited. */
  readonly bytesPerSecond?: number
  /** Dispatch is slow although its thread runs. */
  readonly isBusy?: boolean
  end(): void
}

export function logUniform(random: Random, low: number, high: number): number {
  return low * (high / low) ** random()
}

export function severityMs(random: Random, highMs: number = HUNG_MS): number {
  return Math.round(logUniform(random, MILDEST_MS, highMs))
}

/** The rate at which the largest entry takes `entryMs`. */
export function rateFor({ settings }: Group, entryMs: number): number {
  return Math.round((settings.maxEntryBytes * settings.payloadScale * 1000) / entryMs)
}

export function injectGrayFault(world: Group, machine: Machine, random: Random): GrayFault {
  world.counts.grayFaults++
  return pick(random, [
    () => slowDisk(machine, severityMs(random)),
    () => slowDisk(machine, severityMs(random)),
    () => starve(machine, severityMs(random), severityMs(random, 2000)),
    () => slowThread(machine, severityMs(random), random() < 0.3),
    () => narrowLinks(world, machine, random),
    () => delayLinks(world, machine, random),
  ])()
}

export function slowDisk(machine: Machine, syncMs: number): GrayFault {
  announce(machine, `syncs take ${syncMs} ms`)
  machine.slowSyncs.syncSlots = slotsOf(syncMs)
  const end = (): void => {
    machine.slowSyncs.syncSlots = 0
    machine.planDisk(1)
  }
  return { end }
}

/** Without a dispatching thread this hits the I/O thread, which looks like a slow disk. */
function slowThread(machine: Machine, stepMs: number, isBusy: boolean): GrayFault {
  const dispatcher = machine.process?.dispatcher
  if (dispatcher === undefined) return slowDisk(machine, stepMs)
  announce(machine, `dispatches every ${stepMs} ms, and is ${isBusy ? 'busy' : 'stuck'} in between`)
  dispatcher.setPace(stepMs, !isBusy)
  return { isBusy, end: () => dispatcher.setPace(0, false) }
}

/** All threads of the process stall and run in turns. */
export function starve(machine: Machine, stallMs: number, runMs: number): GrayFault {
  announce(machine, `stalls for ${stallMs} ms after every ${runMs} ms`)
  const { scheduler } = machine.world
  // What a stalled process has deferred cannot be called back, so a long stall is made of pieces.
  const pieceSlots = slotsOf(1000)
  let hasEnded = false
  const stall = (leftSlots: number): void => {
    if (hasEnded) return
    const slots = Math.min(leftSlots, pieceSlots)
    if (machine.up) machine.pausedUntil = Math.max(machine.pausedUntil, scheduler.now + slots)
    if (leftSlots > slots) scheduler.call(slots, () => stall(leftSlots - slots))
    else scheduler.call(slots + slotsOf(runMs), () => stall(slotsOf(stallMs)))
  }
  stall(slotsOf(stallMs))
  const end = (): void => {
    hasEnded = true
  }
  return { end }
}

function narrowLinks(world: Group, machine: Machine, random: Random): GrayFault {
  const { bandwidth } = world.network
  const bytesPerSecond = Math.max(LOWEST_BYTES_PER_SECOND, rateFor(world, severityMs(random)))
  const directions = random() < 0.5 ? undefined : someDirections(world, machine, random)
  announce(machine, `${bytesPerSecond} bytes/s on ${directions?.join(' ') ?? 'its host'}`)
  const limit = (rate: number): void => {
    if (directions === undefined) bandwidth.limitHost(machine.number, rate)
    else for (const [from, to] of directions) bandwidth.limitLink(from, to, rate)
  }
  limit(bytesPerSecond)
  return { bytesPerSecond, end: () => limit(Number.POSITIVE_INFINITY) }
}

function delayLinks(world: Group, machine: Machine, random: Random): GrayFault {
  const delayMs = severityMs(random, LONGEST_DELAY_MS)
  const directions = someDirections(world, machine, random)
  announce(machine, `a delay of ${delayMs} ms on ${directions.join(' ')}`)
  const setDelays = (slots: number): void => {
    for (const [from, to] of directions) world.network.setDelay(from, to, slots)
  }
  setDelays(slotsOf(delayMs))
  return { end: () => setDelays(0) }
}

/** Outward, inward or both, with all peers or with one. */
function someDirections(world: Group, machine: Machine, random: Random): [number, number][] {
  const others = world.machines.filter((one) => one !== machine)
  const peers = random() < 0.25 && others.length > 0 ? [pick(random, others)] : others
  const outward = peers.map(({ number }): [number, number] => [machine.number, number])
  const inward = peers.map(({ number }): [number, number] => [number, machine.number])
  return pick(random, [outward, inward, [...outward, ...inward]])
}

function slotsOf(durationMs: number): number {
  return Math.ceil(durationMs / SLOT_MS)
}

export function announce({ world: { trace }, number }: Machine, fault: string): void {
  trace.print && trace.line(number, `gray: ${fault}`)
}
