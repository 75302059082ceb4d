/**
 * Finds where a queue's messages end before some packs and begin after them, without those packs.
 * The offsets in between are what their loss or their expiry costs the queue.
 */
import type { LookupRequests, LookupResults, SpanRun } from './contract.ts'
import { endOf, findSlice, firstOffsetOf, orIfLost, type Search, slicesOf } from './pack-search.ts'

export async function findEdges(
  search: Search,
  { before, after, queueId }: LookupRequests['edges'],
): Promise<LookupResults['edges']> {
  const first = findSlice(search, after, { queueId, offset: 0, timeMs: 0 }).then((found) =>
    found === undefined ? Number.POSITIVE_INFINITY : firstOffsetOf(found.slice),
  )
  const [endOffset, firstOffset] = await Promise.all([
    endOffsetIn(search, before, queueId),
    orIfLost(first),
  ])
  return { endOffset, firstOffset }
}

async function endOffsetIn(
  search: Search,
  spans: readonly SpanRun[],
  queueId: number,
): Promise<number> {
  const target = { queueId, offset: 0, timeMs: 0 }
  for (const span of spans.toReversed()) {
    for (let number = span.endPack - 1; number >= span.firstPack; number--) {
      const pack = await search.open(span, number)
      // A complete index has the ends of all packs before it.
      const isComplete = pack.summary.index?.unindexed[1] === 0
      const end = isComplete
        ? await endOf(search, pack, span, queueId)
        : (await slicesOf(search, pack, span, target, Number.POSITIVE_INFINITY)).at(-1)
      if (end !== undefined) return end.endOffset
      if (isComplete) break
    }
  }
  return 0
}
