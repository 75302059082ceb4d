/**
 * Corruption: flips single bits on a node's disk. The bit is in an entry or index unit of which a
 * start can still tell that it was durable, or in one copy of a record in a slot file.
 */
import { type Random, randomBetween } from '@ringledger/base'
import { sequenceOfSlot, storeLayout } from '@ringledger/io'
import { ENTRY_HEADER_BYTES, INDEX_UNIT_BYTES } from '@ringledger/protocol'
import type { Machine } from './machine.ts'

/** Number of bytes in a slot that are used. */
const SLOT_BYTES = 48
const SLOT_DISTANCE = 4096
const SLOT_FILES = ['hardstate', 'durable', 'identity', 'lost'].map((name) => `ringledger-${name}`)

/** Flips one bit; returns false if there is no place for it now. */
export function flipRandomBit(machine: Machine, random: Random): boolean {
  const dice = random()
  if (dice < 0.6) return rotEntry(machine, random)
  if (dice < 0.8) return rotIndex(machine, random)
  return rotSlot(machine, random)
}

/**
 * Chooses an entry whose index unit is synced. For later entries, nothing proves that a torn end
 * was durable.
 */
function provenIndex(machine: Machine, random: Random): number {
  const { process, log } = machine
  if (process === undefined || process.isResetting) return -1
  const end = process.store.end.position - process.store.unsyncedIndexBytes
  let last = log.last
  while (last >= 0 && log.endOf(last) > end) last--
  const first = machine.firstIndex
  if (last < first) return -1
  // A start checks only the end of the log, so that gets more than its share.
  return randomBetween(random, random() < 0.4 ? Math.max(first, last - 2) : first, last + 1)
}

export function rotEntry(machine: Machine, random: Random): boolean {
  const index = provenIndex(machine, random)
  if (index < 0) return false
  const end = machine.log.endOf(index)
  const start = Math.max(machine.log.endOf(index - 1), end - ENTRY_HEADER_BYTES - 200)
  const position = randomBetween(random, start, end)
  const { segmentBytes } = machine.settings
  const base = position - (position % segmentBytes)
  if (!flip(machine, `data/${fileName(base)}`, position - base, random)) return false
  machine.flips++
  machine.flippedIndex = index
  return true
}

function rotIndex(machine: Machine, random: Random): boolean {
  const index = provenIndex(machine, random)
  if (index < 0) return false
  const { indexSegmentBytes } = machine.settings
  const position = index * INDEX_UNIT_BYTES + randomBetween(random, 0, INDEX_UNIT_BYTES)
  const base = position - (position % indexSegmentBytes)
  if (!flip(machine, `index/${fileName(base)}`, position - base, random)) return false
  machine.flips++
  machine.flippedIndex = index
  return true
}

/**
 * Corrupts one copy of two. The other one must be readable, so a loss of power must not have torn
 * it.
 */
function rotSlot(machine: Machine, random: Random): boolean {
  if (machine.slotRotten) return false
  const name = SLOT_FILES[randomBetween(random, 0, SLOT_FILES.length)] as string
  const slot = randomBetween(random, 0, 2)
  const at = slot * SLOT_DISTANCE + randomBetween(random, 0, SLOT_BYTES)
  if (isTorn(machine, name)) return false
  if (!flip(machine, name, at, random)) return false
  machine.slotRotten = true
  const path = pathOf(machine, name)
  if (machine.disk.hasUnsyncedWrites(path)) machine.endangeredSlotPath = path
  return true
}

function pathOf({ storeConfig }: Machine, name: string): string {
  return `${storeLayout(storeConfig).directory}/${name}`
}

function isTorn(machine: Machine, name: string): boolean {
  const { disk } = machine
  const path = pathOf(machine, name)
  if (!disk.exists(path)) return false
  const content = disk.content(path)
  const slots = [0, SLOT_DISTANCE].map((at) => content.subarray(at, at + SLOT_DISTANCE))
  return slots.some((slot) => sequenceOfSlot(slot) === 0)
}

function flip(machine: Machine, name: string, position: number, random: Random): boolean {
  const path = pathOf(machine, name)
  if (!machine.disk.exists(path)) return false
  if (position >= machine.disk.content(path).length) return false
  machine.disk.flipBit(path, position, randomBetween(random, 0, 8))
  const { trace } = machine.world
  trace.print && trace.line(machine.number, `a bit flips in ${name} at ${position}`)
  return true
}

function fileName(position: number): string {
  return String(position).padStart(20, '0')
}
