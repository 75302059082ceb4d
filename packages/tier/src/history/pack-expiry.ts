/**
 * Finds the packs at the start of a topic's history that have only old messages. Invariants: it
 * checks the time of each pack or group that it passes, so one wrong time expires no other pack; a
 * lost pack is passed only once a later one, or the log, shows that its messages are old.
 */

import { pushAll } from '@ringledger/base'
import { ObjectStoreError } from '../objects/object-store.ts'
import type { Expiry, SpanRun } from './contract.ts'
import { ENDS, type QueueEnd, SLICES } from './pack-format.ts'
import type { Pack } from './pack-reader.ts'
import { orFailure, orIfLost, type Search } from './pack-search.ts'

const MAX_STEPS = 1_024

/** The packs of a span below `endPack` are old. Without `pack` the last of them are lost. */
interface Passed {
  readonly spanId: number
  readonly endPack: number
  readonly pack?: Pack
  /** An index stands for its group. */
  readonly isIndex?: boolean
}

/** No message of the first pack is later; undefined if no pack tells that. */
export async function firstPackStoredMs(
  search: Search,
  spans: readonly SpanRun[],
): Promise<number | undefined> {
  let time: 'maxStoredMs' | 'minStoredMs' = 'maxStoredMs'
  let inheritedMs: number | undefined
  for (const span of spans) {
    for (let next = span.firstPack; next < span.endPack; next++) {
      const pack = await orIfLost(search.open(span, next))
      if (pack !== undefined)
        return Math.min(pack.summary[time], inheritedMs ?? Number.POSITIVE_INFINITY)
      inheritedMs ??= inheritedMsOf(span, next)
      time = 'minStoredMs'
    }
  }
  return inheritedMs
}

function inheritedMsOf({ inherited }: SpanRun, pack: number): number | undefined {
  return inherited !== undefined && pack < inherited.endPack ? inherited.storedMs : undefined
}

export async function findExpiry(
  search: Search,
  spans: readonly SpanRun[],
  beforeMs: number,
): Promise<Expiry> {
  const firstOffsets = new Map<number, number>()
  const firstPacks = new Map<number, number>()
  let hasLostPack = false
  for (const { spanId, endPack, pack, isIndex } of await oldPacksOf(search, spans, beforeMs)) {
    const isBefore = (row: QueueEnd): boolean => row.spanId < spanId
    const isWithin = (row: QueueEnd): boolean => row.spanId === spanId
    const read = (from: Pack): Promise<QueueEnd[]> =>
      isIndex
        ? search.reader.rows(from, ENDS, isBefore, isWithin)
        : search.reader.rows(from, SLICES, isBefore, isWithin)
    const rows = pack && (await orIfLost(read(pack)))
    hasLostPack ||= rows === undefined
    for (const { queueId, endOffset } of rows ?? []) {
      firstOffsets.set(queueId, Math.max(endOffset, firstOffsets.get(queueId) ?? 0))
    }
    firstPacks.set(spanId, endPack)
  }
  return { firstOffsets: [...firstOffsets], firstPacks: [...firstPacks], hasLostPack }
}

/** It ends at the first young pack, because a later span's first offsets would hide the rest. */
async function oldPacksOf(
  search: Search,
  spans: readonly SpanRun[],
  beforeMs: number,
): Promise<Passed[]> {
  let passed: Passed[] = []
  const lost = new Map<number, Passed>()
  let steps = 0
  for (const span of spans) {
    const { spanId } = span
    let triedIndex = -1
    for (let next = span.firstPack; next < span.endPack;) {
      const last = search.indexOf(next)
      const mayUseIndex = last < span.endPack && last !== triedIndex
      triedIndex = last
      const index = mayUseIndex ? await oldIndexOf(search, span, next, beforeMs) : undefined
      const pack = index ?? (await orIfLost(search.open(span, next)))
      next = index === undefined ? next + 1 : last + 1
      if (pack === undefined) {
        lost.set(spanId, { spanId, endPack: next })
        if ((inheritedMsOf(span, next - 1) ?? beforeMs) >= beforeMs) continue
        pushAll(passed, lost.values())
        lost.clear()
        continue
      }
      if (pack.summary.minStoredMs >= beforeMs) return passed
      pushAll(passed, lost.values())
      lost.clear()
      if (index === undefined && pack.summary.maxStoredMs >= beforeMs) return passed
      // Ends are cumulative, so a complete index replaces all before it.
      if ((index?.summary.index?.unindexed[1] ?? Number.NaN) <= span.firstPack) {
        passed = passed.filter((one) => one.spanId !== spanId)
      }
      passed.push({ spanId, endPack: next, pack, isIndex: index !== undefined })
      if (++steps === MAX_STEPS) return passed
    }
  }
  return passed
}

/** The index of the group of `next`, if it covers the rest of that group, and all of it is old. */
async function oldIndexOf(
  search: Search,
  span: SpanRun,
  next: number,
  beforeMs: number,
): Promise<Pack | undefined> {
  const last = search.indexOf(next)
  const pack = await orFailure(search.open(span, last))
  if (pack instanceof ObjectStoreError) return undefined
  const { index } = pack.summary
  const isComplete = index && (index.unindexed[1] <= next || index.unindexed[0] > last)
  return isComplete && index.maxStoredMs < beforeMs ? pack : undefined
}
