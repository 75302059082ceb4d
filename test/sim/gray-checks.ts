/**
 * What docs/guarantees.md promises while a slow fault lasts. The checks know which faults were
 * injected and what clients see, and never ask a replica whether it considers itself healthy.
 */
import { TICK_MS } from '@ringledger/engine/internal'
import { ensure } from './failure.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'
import type { SimProcess } from './process.ts'

/** Called once in every tick. @throws SimFailure */
export type Check = () => void

/** A frame may take 2 s, and 1 s more for each 128 KiB. A slower link counts as failed. */
const FRAME_GRACE_MS = 2000
export const TRICKLE_BYTES_PER_SECOND: number = 128 * 1024

export function ticksOf(durationMs: number): number {
  return Math.ceil(durationMs / TICK_MS)
}

/** A leader may lag for 3 s or five election timeouts, and three times as long if it is busy. */
export function lagTicks({ settings }: Group, isBusy = false): number {
  return Math.max(ticksOf(3000), 5 * settings.electionTicksMin) * (isBusy ? 3 : 1)
}

/** How long a host with this bandwidth may take to send one batch to all of its peers. */
export function batchTicks({ settings }: Group, bytesPerSecond: number): number {
  const { arenaBytes, maxEntryBytes, payloadScale, nodes } = settings
  const batchBytes = (arenaBytes / 16 + maxEntryBytes) * payloadScale
  const wholeMs = (1000 * batchBytes * (nodes - 1)) / bytesPerSecond
  const shortfall = Math.max(0, 1 - bytesPerSecond / TRICKLE_BYTES_PER_SECOND)
  return ticksOf(Math.min(wholeMs, FRAME_GRACE_MS / shortfall))
}

/** In any `boundTicks`, an append is acknowledged, and a leader serves all that was committed. */
export function makesProgress(world: Group, boundTicks: number): Check {
  const { history, machines } = world
  const past: { acknowledged: number; committed: number }[] = []
  let readable = 0
  return () => {
    for (const { leads, isWitness, shownIndex, log, process } of machines) {
      if (!leads || isWitness) continue
      readable = Math.max(readable, process?.dispatcher?.dispatch() ?? log.endOf(shownIndex))
    }
    past.push({ acknowledged: history.acknowledgedIndex, committed: history.last })
    const then = past.at(-1 - boundTicks)
    if (then === undefined) return
    ensure(
      readable >= history.committed.endOf(then.committed),
      `entry ${then.committed} is readable at no leader ${boundTicks} ticks after its commit`,
    )
    ensure(
      history.acknowledgedIndex > then.acknowledged,
      `no append is acknowledged for ${boundTicks} ticks while a slow fault lasts`,
    )
  }
}

/** The present leader keeps its term, unless it transfers leadership to a more preferred replica. */
export function leaderStays(world: Group, situation: string): Check {
  const leader = world.leader as Machine
  const { raft } = leader.process as SimProcess
  const { term } = raft
  return () => {
    if (leader.leads && raft.term === term) return
    const heirs = world.handovers.heirsOf({ term, transferTarget: null })
    ensure(
      leader.morePreferred.some((name) => heirs.has(name)),
      `${leader.name} lost its leadership of term ${term} ${situation}`,
    )
  }
}

export async function watch(world: Group, ticks: number, checks: readonly Check[]): Promise<void> {
  await world.pass(ticks, () => {
    for (const check of checks) check()
    return false
  })
}
