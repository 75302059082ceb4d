/**
 * Reads what a new index needs from the bucket. Invariant: a lost or corrupt pack does not stop
 * the uploads; the index names it as unindexed, and lookups then read it themselves.
 */
import { ObjectStoreError } from '../objects/object-store.ts'
import type { PackRun } from './contract.ts'
import { ENDS, KEYS, type QueueEnd, rowsOf, SLICES } from './pack-format.ts'
import type { Pack, PackReader } from './pack-reader.ts'
import { numbersIn } from './pack-search.ts'
import { copyIndexKeys, type IndexInput, joinTimes, mergeEnds, NO_TIMES } from './pack-writer.ts'

/** Each holds its slices and its keys in memory. */
const PACKS_AT_ONCE = 4

/** For the pack `earlier.endPack`, which has `keyCount` keys. */
export async function readIndexInput(
  reader: PackReader,
  earlier: PackRun,
  spanIds: readonly number[],
  keyCount: number,
): Promise<IndexInput> {
  const start = earlier.endPack + 1 - reader.limits.packsPerIndex
  const needed = new Set(spanIds)
  const isNeeded = ({ spanId }: QueueEnd): boolean => needed.has(spanId)
  let unindexed: [number, number] | undefined
  const leaveOut = (from: number, end: number): void => {
    if (end <= Math.max(from, earlier.firstPack)) return
    unindexed = [Math.min(from, unindexed?.[0] ?? from), Math.max(end, unindexed?.[1] ?? end)]
  }
  const orLeaveOut = (from: number, end: number) => (error: unknown) => {
    if (!(error instanceof ObjectStoreError && error.isLoss)) throw error
    leaveOut(from, end)
  }
  let ends: Buffer = Buffer.alloc(0)
  const carryOver = async (previous: Pack): Promise<void> => {
    const pages = await reader.wholeTable(previous, ENDS)
    ends = mergeEnds(ends, rowsOf(ENDS, pages).filter(isNeeded))
    leaveOut(...(previous.summary.index?.unindexed ?? [earlier.firstPack, start]))
  }
  if (earlier.firstPack < start) {
    await reader
      .open(earlier, start - 1)
      .then(carryOver)
      .catch(orLeaveOut(earlier.firstPack, start))
  }
  const opened = await Promise.all(
    numbersIn(Math.max(start, earlier.firstPack), earlier.endPack).map((pack) =>
      reader.open(earlier, pack).catch(orLeaveOut(pack, pack + 1)),
    ),
  )
  const packs = opened.filter((pack) => pack !== undefined)
  const times = packs.reduce((range, { summary }) => joinTimes(range, summary), NO_TIMES)
  const rowCount = packs.reduce((sum, { summary }) => sum + summary.rowCounts.keys, keyCount)
  const keys = Buffer.allocUnsafeSlow(rowCount * KEYS.rowBytes)
  let keysEnd = 0
  const add = async (pack: Pack): Promise<void> => {
    const member = pack.summary.pack - start
    const slices = await reader.wholeTable(pack, SLICES)
    ends = mergeEnds(ends, rowsOf(SLICES, slices).filter(isNeeded), member)
    for (const page of await reader.wholeTable(pack, KEYS)) {
      copyIndexKeys(page, member, keys, keysEnd)
      keysEnd += page.length
    }
  }
  while (packs.length > 0) {
    const added = packs.splice(0, PACKS_AT_ONCE).map((one) => {
      const { pack } = one.summary
      return add(one).catch(orLeaveOut(pack, pack + 1))
    })
    await Promise.all(added)
  }
  return { ...times, unindexed: unindexed ?? [0, 0], ends, keys, keysEnd }
}
