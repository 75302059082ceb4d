/**
 * Finds the packs at the start of a topic's history that have only old messages. Invariant: it
 * checks the time of each pack or group that it passes, so one wrong time expires no other pack.
 */
import { ObjectStoreError } from '../objects/object-store.ts'
import type { Expiry, SpanRun } from './contract.ts'
import { ENDS, type QueueEnd, SLICES } from './pack-format.ts'
import type { Pack } from './pack-reader.ts'
import { orFailure, type Search } from './pack-search.ts'

const MAX_STEPS = 1_024

export async function findExpiry(
  search: Search,
  spans: readonly SpanRun[],
  beforeMs: number,
): Promise<Expiry> {
  const firstOffsets = new Map<number, number>()
  const firstPacks: [number, number][] = []
  for (const span of spans) {
    const passed = await oldPacksOf(search, span, beforeMs)
    const isBefore = ({ spanId }: QueueEnd): boolean => spanId < span.spanId
    const isWithin = ({ spanId }: QueueEnd): boolean => spanId === span.spanId
    for (const { pack, isIndex } of passed) {
      const rows = isIndex
        ? await search.reader.rows(pack, ENDS, isBefore, isWithin)
        : await search.reader.rows(pack, SLICES, isBefore, isWithin)
      for (const { queueId, endOffset } of rows) {
        firstOffsets.set(queueId, Math.max(endOffset, firstOffsets.get(queueId) ?? 0))
      }
    }
    const firstPack = (passed.at(-1)?.pack.summary.pack ?? span.firstPack - 1) + 1
    if (passed.length > 0) firstPacks.push([span.spanId, firstPack])
    // A later span's first offsets would hide the rest of this one.
    if (firstPack < span.endPack) break
  }
  return { firstOffsets: [...firstOffsets], firstPacks }
}

/** An index stands for its group. */
async function oldPacksOf(
  search: Search,
  span: SpanRun,
  beforeMs: number,
): Promise<{ pack: Pack; isIndex: boolean }[]> {
  const passed: { pack: Pack; isIndex: boolean }[] = []
  let triedIndex = -1
  for (let next = span.firstPack, step = 0; next < span.endPack && step < MAX_STEPS; step++) {
    const last = search.indexOf(next)
    if (last < span.endPack && last !== triedIndex) {
      triedIndex = last
      const pack = await orFailure(search.open(span, last))
      const index = pack instanceof ObjectStoreError ? undefined : pack.summary.index
      const isComplete = index && (index.unindexed[1] <= next || index.unindexed[0] > last)
      if (isComplete && index.maxStoredMs < beforeMs) {
        // Ends are cumulative, so a complete index replaces all before it.
        if (index.unindexed[1] <= span.firstPack) passed.length = 0
        passed.push({ pack: pack as Pack, isIndex: true })
        next = last + 1
        continue
      }
    }
    const pack = await search.open(span, next++)
    if (pack.summary.maxStoredMs >= beforeMs) break
    passed.push({ pack, isIndex: false })
  }
  return passed
}
